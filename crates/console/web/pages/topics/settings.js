// The settings of a topic.

import { badge, button, checkbox, confirm, empty, field, formDialog, h, table, toast } from "../../kit/index.js";
import { helpText, spoken, valueControl, valueHint } from "./help.js";
import { topicPath } from "./model.js";

/** @import { Column, View } from "../../kit/index.js" */
/** @import { Setting } from "./model.js" */

/** @typedef {(setting: Setting, value: string | null) => Promise<void>} Save */

/** The settings that people look for most. They follow those that the topic sets itself. */
const COMMON = ["cleanup.policy", "retention.ms", "retention.bytes", "max.message.bytes", "min.insync.replicas"];
const ROWS_MAX = 200;

/**
 * @param {View} view
 * @param {string} name
 */
export function renderSettings(view, name) {
  const path = `${topicPath(name)}/settings`;
  const own = checkbox("Only those set on this topic", {
    checked: view.params.has("own"),
    onchange: () => {
      view.setParams({ own: own.input.checked ? 1 : null });
      return settings.reset();
    },
  });

  /** @returns {Promise<Setting[]>} */
  const load = async () => (await view.get(path)).settings;

  /** @type {Save} */
  async function save(setting, value) {
    const stored = (await load()).find((each) => each.name === setting.name);
    if (stored && stored.value !== setting.value && stored.value !== value) {
      // The user knows this value from here on, so the next attempt replaces it.
      setting.value = stored.value;
      void settings.refresh();
      throw new Error(`The value has changed to “${stored.value ?? ""}” since it was loaded. Try again to replace it.`);
    }
    await view.patch(path, { settings: { [setting.name]: value } });
    toast(value === null ? `Reset ${setting.name}.` : `Changed ${setting.name}.`);
    await settings.refresh();
  }

  const settings = table(view, {
    label: "Settings",
    search: "Search settings",
    limit: ROWS_MAX,
    columns: columns(save),
    toolbar: own.element,
    empty: empty("This topic sets nothing itself", "All its settings are the defaults of the brokers."),
    rows: async () => {
      const shown = (await load()).filter(({ source }) => source === "topic" || !view.params.has("own"));
      return shown.sort((a, b) => rank(a) - rank(b));
    },
  });
  return settings.element;
}

/** @param {Setting} setting */
function rank({ name, source, no_effect: noEffect }) {
  if (source === "topic") return -1;
  return COMMON.includes(name) ? COMMON.indexOf(name) : COMMON.length + Number(noEffect !== null);
}

/**
 * @param {Save} save
 * @returns {Column<Setting>[]}
 */
function columns(save) {
  return [
    { key: "name", title: "Setting", value: ({ name, help }) => `${name} ${help}`, cell: nameCell },
    { key: "value", title: "Value", cell: valueCell },
    { key: "source", title: "Set by", wide: true, cell: sourceCell },
    { key: "actions", title: "", cell: (setting) => actions(setting, save) },
  ];
}

/** @param {Setting} setting */
function nameCell(setting) {
  return [
    h("div", { class: "row" },
      h("span", { class: "mono break" }, setting.name), setting.no_effect && badge("no effect")),
    h("p", { class: "topics-help muted small" }, helpText(setting)),
  ];
}

/** @param {Setting} setting */
function valueCell(setting) {
  const words = spoken(setting, setting.value);
  if (!setting.value) return h("span", { class: "muted" }, setting.value === null ? "not set" : "empty");
  const exact = h("div", { class: words ? "topics-value mono muted small" : "topics-value mono" }, setting.value);
  return [words && h("div", null, words), exact];
}

/** @param {Setting} setting */
function sourceCell({ source }) {
  if (source === "default") return h("span", { class: "muted" }, source);
  return badge(source, source === "topic" ? "accent" : "info");
}

/**
 * @param {Setting} setting
 * @param {Save} save
 */
function actions(setting, save) {
  const look = /** @type {const} */ ({ kind: "quiet", small: true, writes: true });
  return [
    setting.source === "topic"
      && button("Reset", () => reset(setting, save), { ...look, label: `Reset ${setting.name}` }),
    button(null, () => edit(setting, save), { ...look, icon: "edit", label: `Edit ${setting.name}` }),
  ];
}

/**
 * @param {Setting} setting
 * @param {Save} save
 */
function edit(setting, save) {
  const control = valueControl(setting, setting.value);
  return formDialog({ title: setting.name, submit: "Save", onSubmit: () => save(setting, control.value.trim()) },
    h("p", null, helpText(setting)),
    field("Value", control, valueHint(setting)));
}

/**
 * @param {Setting} setting
 * @param {Save} save
 */
function reset(setting, save) {
  return confirm({
    title: `Reset ${setting.name}?`,
    text: `The topic's own value ${setting.value} is removed, and the default of the brokers applies at once.`,
    action: "Reset setting",
    onConfirm: () => save(setting, null),
  });
}
