// Explains settings and their values.

import { format, h, input, select } from "../../kit/index.js";

/** @import { SettingHelp } from "./model.js" */

/** The value with which Kafka's settings say "no limit". */
const LARGEST = "9223372036854775807";
/** Settings in which -1 means "no limit". */
const UNLIMITED_BELOW_ZERO = ["retention.ms", "retention.bytes"];

/**
 * Returns the help of a setting, with the parts between backticks as code.
 * @param {Pick<SettingHelp, "help" | "no_effect">} setting
 */
export function helpText({ help, no_effect: noEffect }) {
  const text = noEffect && !help.includes(noEffect) ? `${help} ${noEffect}.` : help;
  return text.split("`").map((part, index) => (index % 2 === 1 ? h("code", null, part) : part));
}

/**
 * Returns a time or a size as people say it, or null if that adds nothing.
 * @param {Pick<SettingHelp, "name" | "unit">} setting
 * @param {string | null} value
 */
export function spoken({ name, unit }, value) {
  if (value === LARGEST || (value === "-1" && UNLIMITED_BELOW_ZERO.includes(name))) return "no limit";
  const number = Number(value);
  if (unit === "ms" && number >= 1000) return format.duration(number);
  return unit === "bytes" && number >= 1024 ? format.bytes(number) : null;
}

/**
 * Returns a sentence about the values that a setting takes.
 * @param {SettingHelp} setting
 */
export function valueHint({ valid, unit, choices }) {
  const units = unit === "ms" ? "Milliseconds, or a time like 7d." : unit && "Bytes, or a size like 64MiB.";
  return [units, valid && choices.length === 0 && `Valid: ${valid}.`].filter(Boolean).join(" ");
}

/**
 * Returns the control in which a value is entered.
 * @param {SettingHelp} setting
 * @param {string | null} value
 */
export function valueControl({ choices }, value) {
  const control = choices.length > 0 ? select(choices) : input({ class: "mono" });
  control.value = value ?? choices[0] ?? "";
  return control;
}
