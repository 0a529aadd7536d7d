// The dialog that shows one record as text, JSON or hexadecimal bytes.

import {
  badge, button, colouredJson, copyButton, dialog, facts, fill, foldedJson, format, h, href, link, notice, plainTable,
  segmented,
} from "../../kit/index.js";
import { idOf, jsonOf, loadWhole } from "./api.js";
import { bytesOf, hexDump, toHex, visible } from "./bytes.js";
import { replayDialog } from "./replay.js";

/** @import { Child } from "../../kit/index.js" */
/** @import { Decoded, Field, Topic, TopicRecord } from "./api.js" */

/** Characters of a key or value in a row of a table. */
const PREVIEW_CHARACTERS_MAX = 240;
/** Bytes of a binary key or value in a row of a table. */
const PREVIEW_BYTES_MAX = 48;
/** Characters of a text that gets colours although it may not be whole JSON. */
const COLOURED_CHARACTERS_MAX = 8192;
const JSON_START = /^\s*(\{\s*"|\[\s*[{["]|\[[-\d\s.,]*(\]\s*)?$)/;

/**
 * Returns a key or value for one line, as its schema reads it if it has one.
 * @param {Topic} topic
 * @param {Field | null} field
 * @param {Decoded} [decoded]
 */
export function decodedPreview(topic, field, decoded) {
  return [decoded?.error && [badge("not decoded", "warn"), " "], preview(jsonOf(topic, decoded) ?? field)];
}

/**
 * Returns a key or value for one line.
 * @param {Field | null} field
 * @param {number} [length] The largest number of characters.
 */
function preview(field, length = PREVIEW_CHARACTERS_MAX) {
  if (field === null || field.size_bytes === 0) return absence(field);
  if (field.text !== undefined) {
    const isCut = field.truncated || field.text.length > length;
    const text = visible(field.text.slice(0, length));
    const isJson = text.length <= COLOURED_CHARACTERS_MAX && JSON_START.test(text);
    return h("span", { class: "mono" }, isJson ? colouredJson(text) : text, isCut && "…");
  }
  const bytes = bytesOf(field).subarray(0, Math.max(PREVIEW_BYTES_MAX, length / 5));
  return [badge("hex"), " ", h("span", { class: "mono" }, toHex(bytes), bytes.length < field.size_bytes && "…")];
}

/** @param {Field | null} field */
function absence(field) {
  return h("span", { class: "records-absent" }, field === null ? "null" : "empty");
}

/**
 * Shows a record, and names it in the address while it is open.
 * @param {Topic} topic
 * @param {TopicRecord} record
 * @param {() => void} onWritten Called after a replay to the same topic.
 */
export function recordDialog(topic, record, onWritten) {
  const body = h("div", { class: "stack" });

  async function replay() {
    if (await replayDialog(topic, [record])) onWritten();
  }

  /** @param {TopicRecord} shown */
  function show(shown) {
    async function complete() {
      show(await loadWhole(topic, shown));
      body.querySelector("pre")?.focus();
    }
    const actions = [
      shown.truncated && button("Load the whole record", complete, { kind: "primary", small: true }),
      button("Replay…", replay, { small: true, icon: "refresh", writes: true }),
    ];
    const summary = facts([["Time", format.instant(shown.timestamp_ms)], ["Size", format.bytes(shown.size_bytes)]]);
    const top = h("div", { class: "spread" }, summary, h("div", { class: "row" }, actions));
    const key = viewer(topic, "Key", shown.key, shown.decoded_key);
    fill(body, top, key, viewer(topic, "Value", shown.value, shown.decoded_value), headersOf(shown));
  }

  show(record);
  topic.view.setParams({ record: idOf(record) });
  const title = `Partition ${record.partition}, offset ${record.offset}`;
  void dialog({ title, wide: true }, body).closed.then(() => {
    if (!topic.view.signal.aborted) topic.view.setParams({ record: null });
  });
}

/**
 * @param {Topic} topic
 * @param {string} label
 * @param {Field | null} field
 * @param {Decoded} [decoded]
 */
function viewer(topic, label, field, decoded) {
  const title = h("h3", null, label);
  if (field === null || (field.size_bytes === 0 && !decoded)) {
    return h("section", { class: "row records-part", "aria-label": label }, title, absence(field));
  }
  const content = jsonOf(topic, decoded) ?? field;
  const json = jsonView(content, content !== field);
  /** @type {Record<string, () => Child>} */
  const views = {
    ...(json !== null && { JSON: () => json }),
    Text: () => visible(field.text ?? new TextDecoder().decode(bytesOf(field))),
    Hex: () => hexDump(bytesOf(field)),
  };
  const block = h("pre", { class: "records-bytes", tabindex: 0 });
  /** @param {string} name */
  function choose(name) {
    fill(block, views[name]());
    block.classList.toggle("records-hex", name === "Hex");
  }
  const first = content.text === undefined ? "Hex" : Object.keys(views)[0];
  choose(first);
  const size = format.bytes(field.size_bytes);
  const isCut = field.truncated || content.truncated;
  const extent = isCut ? badge(`Only the beginning of ${size}`, "warn") : h("span", { class: "muted" }, size);
  const copy = copyButton(content.text ?? content.base64 ?? "", content.text === undefined ? "Copy as Base64" : "Copy");
  const id = decoded?.schema_id;
  const schema = id && link(href(["schemas"], { id, topic: topic.name }), `Schema ${id}`);
  const problem = decoded?.error && notice("warn", `This cannot be decoded: ${visible(decoded.error)}.`);
  const tools = [segmented(`${label} as`, Object.keys(views), first, choose), !isCut && copy];
  const head = [h("div", { class: "row" }, title, extent, schema), h("div", { class: "row" }, tools)];
  const bar = h("div", { class: "spread" }, head);
  return h("section", { class: "records-part", "aria-label": label }, bar, problem, block);
}

/**
 * Returns a key or value as JSON, or null if it is none. Only whole JSON has folds.
 * @param {Field} field
 * @param {boolean} isDecoded
 */
function jsonView({ text, truncated }, isDecoded) {
  if (text === undefined) return null;
  if (truncated) return isDecoded || JSON_START.test(text) ? colouredJson(visible(text)) : null;
  return foldedJson(text, visible) ?? (isDecoded ? visible(text) : null);
}

/** @param {TopicRecord} record */
function headersOf(record) {
  const title = h("h3", null, "Headers");
  if (record.headers.length === 0) {
    return h("section", { class: "row records-part" }, title, h("span", { class: "muted" }, "None"));
  }
  /** @param {Field | null} field */
  const cell = (field) => h("span", { class: "break" }, preview(field, Infinity));
  const table = plainTable({
    label: "Headers",
    columns: [
      { key: "key", title: "Name", cell: (header) => cell(header.key) },
      { key: "value", title: "Value", cell: (header) => cell(header.value) },
    ],
    rows: record.headers,
  });
  return h("section", { class: "records-part" }, title, table);
}
