// The dialog that checks a schema against a subject, and registers it.

import {
  button, dialog, field, fill, form, h, href, input, notice, select, sentence, textarea, toast,
} from "../../kit/index.js";
import { visible } from "../records/bytes.js";

/** @import { View } from "../../kit/index.js" */

/**
 * @typedef {{name: string, subject: string, version: number | null}} Reference
 * @typedef {{subject: string, format: string, text: string, references: Reference[]}} Proposal
 * @typedef {{problems: string[], existing_version: number | null, compatibility: string, mode: string}} Outcome
 */

/** @type {Record<string, string>} */
export const FORMATS = { AVRO: "Avro", PROTOBUF: "Protobuf", JSON: "JSON Schema" };

/**
 * Returns the button that opens the dialog. A read-only console can still check a schema.
 * @param {View} view
 * @param {string} text
 * @param {() => Promise<Partial<Proposal>> | Partial<Proposal>} begin Gives the first contents of the form.
 */
export function registerButton(view, text, begin) {
  const open = async () => registerDialog(view, await begin());
  if (view.session.read_only) return button("Check a schema", open);
  return button(text, open, { kind: "primary", icon: "plus" });
}

/**
 * @param {View} view
 * @param {Partial<Proposal>} first
 */
function registerDialog(view, first) {
  const subject = input({ class: "mono", required: true, value: first.subject, placeholder: "orders-value" });
  const formats = Object.entries(FORMATS).map(([value, label]) => ({ value, label }));
  const format = select(formats, { value: first.format ?? "AVRO" });
  const text = textarea({ class: "mono", rows: 14, required: true, value: first.text });
  const references = referencesEditor(first.references ?? []);
  const verdict = h("div", { class: "stack schemas-verdict", role: "status" });
  /** @returns {Proposal} */
  function read() {
    return { subject: subject.value, format: format.value, text: text.value, references: references.read() };
  }

  /** @param {Proposal} proposal */
  async function check(proposal) {
    fill(verdict);
    /** @type {Outcome} */
    const outcome = await view.post("/schemas/versions/preview", proposal);
    // The answer says nothing about a text that was edited in the meantime.
    if (JSON.stringify(proposal) === JSON.stringify(read())) fill(verdict, verdictOf(outcome));
    verdict.scrollIntoView({ block: "nearest" });
    return outcome;
  }

  async function register() {
    const proposal = read();
    const { problems, existing_version: existing } = await check(proposal);
    if (problems.length > 0 || existing !== null) return;
    fill(verdict);
    /** @type {{id: number, version: number | null}} */
    const { id, version } = await view.post("/schemas/versions", proposal);
    opened.close();
    toast(`Registered ${version === null ? "the schema" : `version ${version}`} with the id ${id}.`);
    view.navigate(href(["schemas"], { subject: proposal.subject, version }));
  }

  const isReadOnly = view.session.read_only;
  const checker = button("Check", () => editor.reportValidity() && check(read()));
  const actions = [!isReadOnly && checker, button("Cancel", () => opened.close())];
  const editor = form(
    { submit: isReadOnly ? "Check" : "Register", onSubmit: isReadOnly ? () => check(read()) : register, actions },
    h("div", { class: "schemas-target" }, field("Subject", subject), field("Format", format)),
    field("Schema", text),
    references.element,
    verdict,
  );
  for (const type of ["input", "change"]) editor.addEventListener(type, () => fill(verdict));
  const opened = dialog({ title: isReadOnly ? "Check a schema" : "Register a schema", wide: true }, editor);
}

/** @param {Outcome} outcome */
function verdictOf({ problems, existing_version: existing, compatibility, mode }) {
  if (existing !== null) return notice("info", `Version ${existing} has this schema already, so nothing is added.`);
  const reasons = h("ul", { class: "schemas-problems" }, problems.map((it) => h("li", null, sentence(visible(it)))));
  const fits = compatibility === "NONE"
    ? "The schema is valid. The level NONE compares it with no other version."
    : `The schema is valid, and compatible at the level ${compatibility}.`;
  return [
    problems.length === 0 ? notice("good", fits) : notice("bad", "The subject refuses this schema:", reasons),
    mode !== "READWRITE" && notice("warn", `The subject accepts no new version here while its mode is ${mode}.`),
  ];
}

/** @param {Reference[]} first */
function referencesEditor(first) {
  /** @type {Set<() => Reference>} */
  const readers = new Set();
  const rows = h("div", { class: "stack" });
  const adder = button("Add reference", () => add({}).focus(), { small: true, icon: "plus" });

  /** @param {Partial<Reference>} reference */
  function add(reference) {
    const name = input({ class: "mono", required: true, value: reference.name, placeholder: "Type, import or URL" });
    const subject = input({ class: "mono", required: true, value: reference.subject });
    const version = input({ type: "number", min: 1, max: 2 ** 31 - 1, placeholder: "The latest" });
    version.value = String(reference.version ?? "");
    const read = () => ({ name: name.value, subject: subject.value, version: Number(version.value) || null });
    const remove = () => {
      readers.delete(read);
      row.remove();
      rows.dispatchEvent(new Event("change", { bubbles: true }));
      adder.focus();
    };
    const row = h("div", { class: "schemas-reference" },
      field("Name in the text", name), field("Its subject", subject), field("Its version", version),
      button("", remove, { kind: "quiet", icon: "trash", label: "Remove reference" }));
    readers.add(read);
    rows.append(row);
    return name;
  }

  first.forEach(add);
  const element = h("div", { class: "schemas-references" }, rows, h("div", null, adder));
  return { element, read: () => [...readers].map((read) => read()) };
}
