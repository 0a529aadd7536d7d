// Shows the events of the audit log. docs/formats/audit.md describes their fields.

/** @import { Child } from "../../kit/index.js" */
import { badge, button, code, copyButton, dialog, format, h } from "../../kit/index.js";

/**
 * @typedef {object} AuditFields
 * @property {string} [time]
 * @property {number} [count]
 * @property {string} [type]
 * @property {string} [outcome]
 * @property {number} [broker]
 * @property {string} [principal]
 * @property {string} [user]
 * @property {string} [source]
 * @property {string} [address]
 * @property {string} [mechanism]
 * @property {string} [reason]
 * @property {string} [operation]
 * @property {string} [resource_type]
 * @property {string} [resource]
 * @property {string} [category]
 * @property {Record<string, unknown>} [details]
 */

/** @typedef {AuditFields & {text: string}} AuditEvent */

/** Number of characters of a change's details that a row shows. */
const DETAILS_LENGTH_MAX = 160;

/** @type {Record<string, "good" | "warn" | "bad" | undefined>} */
const TONES = { succeeded: "good", allowed: "good", failed: "bad", denied: "bad", would_deny: "warn", unknown: "warn" };

/**
 * Returns the event of a record's value. A value that is no JSON object keeps only its text.
 * @param {string} text
 * @returns {AuditEvent}
 */
export function parseEvent(text) {
  try {
    return { ...JSON.parse(text), text };
  } catch {
    return { text };
  }
}

/** @type {{key: string, title: string, wide?: boolean, cell: (event: AuditEvent) => Child}[]} */
export const EVENT_COLUMNS = [
  { key: "time", title: "Time", cell: when },
  { key: "who", title: "Who", cell: who },
  { key: "what", title: "What", cell: what },
  { key: "outcome", title: "Outcome", cell: outcome },
  { key: "actions", title: "", cell: (event) => button("Details", () => showDetails(event), { small: true }) },
];

/** @param {AuditEvent} event */
function when({ time }) {
  return time && h("time", { class: "nowrap", datetime: time, title: time }, format.dateTime(Date.parse(time)));
}

/** @param {AuditEvent} event */
function who({ principal, user, source, address, broker }) {
  const name = principal ?? (user && `User:${user}`) ?? source ?? (address ? "Unknown user" : `Broker ${broker ?? ""}`);
  return h("div", { class: "security-who" },
    h("strong", { class: "break" }, name), address && h("div", { class: "muted small" }, address));
}

/** @param {AuditEvent} event */
function what(event) {
  const remarks = [event.reason, event.details && summary(event.details)].filter(Boolean).join("; ");
  const shown = remarks.length > DETAILS_LENGTH_MAX ? `${remarks.slice(0, DETAILS_LENGTH_MAX)}…` : remarks;
  return [action(event), shown && h("div", { class: "muted small break" }, shown)];
}

/**
 * @param {AuditEvent} event
 * @returns {Child}
 */
function action({ type, mechanism, operation, resource_type: kind, resource, category }) {
  const name = kind !== "Cluster" && h("code", { class: "break" }, resource);
  switch (type) {
    case "authentication": return `Sign in with ${mechanism}`;
    case "authorization": return [`Right to ${operation} on ${kind} `, name];
    case "change": return [`${operation}: ${kind} `, name];
    case "dropped": return `Events of the category ${category} were not recorded`;
    case "started": return "The broker started";
    case "stopped": return "The broker stopped";
    default: return type ?? "A record in an unknown format";
  }
}

/**
 * Returns details as one line, without the empty ones.
 * @param {unknown} value
 * @returns {string}
 */
function summary(value) {
  if (Array.isArray(value)) return value.map(summary).join(", ");
  if (typeof value !== "object") return String(value);
  const members = Object.entries(value ?? {}).map(([key, member]) => [key, summary(member)]);
  return members.filter(([, text]) => text).map((member) => member.join(" ")).join(", ");
}

/** @param {AuditEvent} event */
function outcome({ outcome: name, count = 1 }) {
  return h(
    "span",
    { class: "nowrap" },
    name && badge(name.replace("_", " "), TONES[name] ?? "neutral"),
    count > 1 && h("span", { class: "muted small" }, ` ${format.count(count)} times`),
  );
}

/** @param {AuditEvent} event */
function showDetails({ text }) {
  dialog({ title: "Audit record", wide: true }, code(format.json(text) ?? text), h("div", null, copyButton(text)));
}
