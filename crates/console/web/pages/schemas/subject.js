// One subject: the text of a version, or its differences from another version.

import {
  ApiError, badge, card, code, copyButton, facts, field, foldedJson, h, href, link, live, notice, select,
} from "../../kit/index.js";
import { visible } from "../records/bytes.js";
import { differenceCard } from "./difference.js";
import { FORMATS, registerButton } from "./register.js";

/** @import { View } from "../../kit/index.js" */
/** @import { Difference } from "./difference.js" */

/**
 * @typedef {{version: number, deleted: boolean}} VersionState
 * @typedef {{name: string, subject: string, version: number}} Reference
 * @typedef {{version: number, id: number, format: string, text: string, problem: string | null,
 *   references: Reference[]}} Version
 */

/** @param {string} format */
export function formatBadge(format) {
  return badge(FORMATS[format] ?? format);
}

/**
 * @param {View} view
 * @param {string} subject
 */
export async function renderSubject(view, subject) {
  const heading = { title: visible(subject), crumbs: [{ label: "Schemas", href: "#/schemas" }] };
  view.heading(heading);
  /** @type {{compatibility: string, versions: VersionState[]}} */
  const { compatibility, versions } = await view.get("/schemas/subject", { subject });
  const { shown, compared } = versionChoices(view, versions);
  const actions = registerButton(view, "New version", () => draftOf(view, subject, shown.value));
  view.heading({ ...heading, badges: badge(`Compatibility: ${compatibility}`, "info"), actions });

  /** @returns {Promise<{version: Version} | {difference: Difference, pair: number[]}>} */
  async function load() {
    const version = shown.value;
    if (compared.value === "") return { version: await view.get("/schemas/version", { subject, version }) };
    const pair = [Number(compared.value), Number(version)].sort((a, b) => a - b);
    return { difference: await view.get("/schemas/difference", { subject, old: pair[0], new: pair[1] }), pair };
  }

  const content = live(view, {
    load,
    render: (data) => {
      return "version" in data ? versionCard(subject, data.version) : differenceCard(data.difference, data.pair);
    },
  });
  const choices = h("div", { class: "schemas-choices" }, field("Version", shown), field("Compare with", compared));
  choices.addEventListener("change", () => {
    view.setParams({ version: shown.value, compare: compared.value });
    return content.refresh();
  });
  view.root.append(choices, content.element);
}

/**
 * Returns a version as the beginning of a new one. A user who may not read it begins without a text.
 * @param {View} view
 * @param {string} subject
 * @param {string} version
 */
async function draftOf(view, subject, version) {
  try {
    /** @type {Version} */
    const { format, text, references } = await view.get("/schemas/version", { subject, version });
    // Without its mark, a subject of the default context would be looked for in the referrer's.
    const isInContext = (/** @type {string} */ name) => name.startsWith(":.");
    const marked = (/** @type {string} */ name) => (isInContext(subject) && !isInContext(name) ? `:.:${name}` : name);
    return { subject, format, text, references: references.map((it) => ({ ...it, subject: marked(it.subject) })) };
  } catch (error) {
    if (error instanceof ApiError && (error.status === 403 || error.status === 404)) return { subject };
    throw error;
  }
}

/**
 * Returns the lists of versions, the newest first, with the choices of the address.
 * @param {View} view
 * @param {VersionState[]} versions
 */
function versionChoices({ params }, versions) {
  const all = versions.map(({ version, deleted }) => {
    return { value: String(version), label: deleted ? `${version} (deleted)` : String(version) };
  }).reverse();
  // A version that the address names stays a choice, so that the page says that it does not exist.
  for (const value of new Set([params.get("version"), params.get("compare")])) {
    if (value && !all.some((choice) => choice.value === value)) all.push({ value, label: value });
  }
  const latest = versions.filter(({ deleted }) => !deleted).at(-1) ?? versions.at(-1);
  return {
    shown: select(all, { value: params.get("version") || String(latest?.version) }),
    compared: select([{ value: "", label: "No other version" }, ...all], { value: params.get("compare") ?? "" }),
  };
}

/**
 * @param {string} subject
 * @param {Version} version
 */
function versionCard(subject, { version, id, format, text, problem, references }) {
  const context = /^:\.([^:]+):/.exec(subject)?.[1] ?? null;
  return card(
    { title: `Version ${version}`, actions: copyButton(text, "Copy") },
    facts([
      ["Id", link(href(["schemas"], { id, context }), id)],
      ["Format", formatBadge(format)],
      references.length > 0 && ["References", references.map(referenceLine)],
    ]),
    problem && notice("warn", `The schema is shown as it is stored: ${visible(problem)}.`),
    code(foldedJson(text, visible) ?? visible(text)),
  );
}

/** @param {Reference} reference */
function referenceLine({ name, subject, version }) {
  const target = link(href(["schemas"], { subject, version }), `${visible(subject)}, version ${version}`);
  return h("div", { class: "break" }, h("code", null, visible(name)), " is ", target);
}
