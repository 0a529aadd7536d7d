// Elements that show data: cards, key figures, badges, notices.

import { classes, h } from "./dom.js";
import * as format from "./format.js";
import { icon } from "./icons.js";

/** @import { Child } from "./dom.js" */

/** @typedef {"neutral" | "good" | "warn" | "bad" | "info" | "accent"} Tone */

/**
 * @typedef {object} Figure
 * @property {string} label
 * @property {Child} value
 * @property {Child} [note]
 * @property {Tone} [tone]
 * @property {string} [href]
 */

const RELATIVE_TIME_REFRESH_MS = 10_000;

/**
 * Returns a short label for a state.
 * @param {Child} text
 * @param {Tone} [tone]
 */
export function badge(text, tone = "neutral") {
  return h("span", { class: `badge is-${tone}` }, text);
}

/**
 * Returns a message that stands out from the page.
 * @param {Tone} tone
 * @param {...Child} children
 */
export function notice(tone, ...children) {
  const symbol = icon(tone === "bad" || tone === "warn" ? "warning" : tone === "good" ? "check" : "info");
  return h("div", { class: `notice is-${tone}` }, symbol, h("div", null, children));
}

/**
 * Returns a message as a sentence. The API's messages begin in lower case, which a name such as
 * `retention.ms` must keep.
 * @param {string} message
 */
export function sentence(message) {
  return h("div", { class: /^[a-z]+[ ,]/.test(message) ? "sentence" : null }, message);
}

/**
 * Returns a small bar that is filled to a fraction between 0 and 1.
 * @param {number | null | undefined} fraction
 * @param {{label: string, tone?: Tone}} options
 */
export function meter(fraction, { label, tone = "accent" }) {
  const percent = Math.round(100 * Math.min(1, Math.max(0, fraction || 0)));
  const props = { role: "meter", "aria-label": label, "aria-valuenow": percent, style: { "--fill": `${percent}%` } };
  return h("span", { class: `meter is-${tone}`, ...props });
}

/**
 * Returns a section of a page.
 * @param {{title?: Child, subtitle?: Child, actions?: Child}} options
 * @param {...Child} children
 */
export function card({ title, subtitle, actions }, ...children) {
  const head = (title || actions) && h("div", { class: "card-head" },
    h("div", null, title && h("h2", null, title), subtitle && h("p", { class: "muted small" }, subtitle)),
    actions && h("div", { class: "row" }, actions));
  return h("section", { class: "card" }, head, children);
}

/**
 * Returns a row of key numbers.
 * @param {(Figure | false | null)[]} items
 */
export function figures(items) {
  return h("div", { class: "figures" }, items.map((item) => item && figure(item)));
}

/**
 * Returns a list of names and values.
 * @param {(Child[] | false | null)[]} pairs
 */
export function facts(pairs) {
  const rows = pairs.map((pair) => pair && [h("dt", null, pair[0]), h("dd", null, pair[1] ?? "–")]);
  return h("dl", { class: "facts" }, rows);
}

/**
 * Returns a block of text in a fixed-width font.
 * @param {Child} text
 */
export function code(text) {
  return h("pre", { class: "code", tabindex: 0 }, text);
}

/**
 * Returns a time relative to the present, which keeps itself up to date.
 * @param {number | null | undefined} ms
 */
export function time(ms) {
  const datetime = typeof ms === "number" ? new Date(ms).toJSON() : null;
  if (datetime === null) return h("span", null, format.dateTime(ms));
  return h("time", { class: "relative-time", datetime, title: format.dateTime(ms) }, format.ago(ms));
}

/** @param {Figure} item */
function figure({ label, value, note, tone, href }) {
  return h(href ? "a" : "div", { class: "figure", href },
    h("span", { class: "figure-label" }, label),
    h("span", { class: classes("figure-value", tone && `tone-${tone}`) }, value),
    note && h("span", { class: "figure-note" }, note));
}

setInterval(() => {
  for (const element of document.querySelectorAll("time.relative-time")) {
    element.textContent = format.ago(Date.parse(element.getAttribute("datetime") ?? ""));
  }
}, RELATIVE_TIME_REFRESH_MS);
