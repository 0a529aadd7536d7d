// Records as JSON lines and as CSV. A file has no control characters that a terminal would obey.

import { textToBase64, unicodeEscape } from "./bytes.js";

/** @import { Decoded, Field, TopicRecord } from "./api.js" */

/**
 * A key or a value in a file. With `json`, that is written in place of its bytes.
 * @typedef {{field: Field | null, json?: string, decoded?: Decoded}} Content
 * @typedef {{topic: string, record: TopicRecord, key: Content, value: Content}} Exported
 * @typedef {{label: string, type: string, head: string, line(exported: Exported): string}} Format
 */

/** A formula at the beginning of a cell. Programs that split at semicolons, tabs or line ends see further cells. */
const FORMULA = /(^|[;\t\r\n])(?=[ "\u00a0\u3000\ufeff\0]*[=+\-@＝＋－＠])|^(?=[\t\r\n])/g;
/** A control character that is not a tab or a line end, for which CSV has no escape. */
const CONTROL = /(?![\t\n]|\r\n)\p{Cc}/u;

/** @type {Record<string, Format>} */
export const FORMATS = {
  jsonl: { label: "JSON lines", type: "application/x-ndjson", head: "", line: jsonLine },
  csv: {
    label: "CSV",
    type: "text/csv",
    // Spreadsheets recognize UTF-8 by the byte order mark.
    head: "\ufeffpartition,offset,timestamp,key,key_encoding,value,value_encoding,headers\r\n",
    line: csvLine,
  },
};

/**
 * Returns a record as `ailurus consume -f json` writes it, and `ailurus produce -f json` reads it.
 * @param {Exported} exported
 */
function jsonLine({ topic, record, key, value }) {
  const place = { topic, partition: record.partition, offset: record.offset, timestamp: record.timestamp_ms ?? -1 };
  const content = { ...contentMembers("key", key), ...contentMembers("value", value), headers: headersOf(record) };
  return `${escaped(JSON.stringify({ ...place, ...content }))}\n`;
}

/** @param {Exported} exported */
function csvLine({ record, key, value }) {
  const time = new Date(record.timestamp_ms ?? NaN).toJSON() ?? String(record.timestamp_ms ?? "");
  const texts = [time, ...withEncoding(key), ...withEncoding(value), escaped(JSON.stringify(headersOf(record)))];
  return `${[record.partition, record.offset, ...texts.map(csvCell)].join(",")}\r\n`;
}

/**
 * Quotes a cell. An apostrophe keeps a spreadsheet from evaluating it.
 * @param {string} text
 */
function csvCell(text) {
  return `"${text.replace(FORMULA, "$&'").replaceAll('"', '""')}"`;
}

/** @param {Content} content */
function withEncoding({ field, json }) {
  if (json !== undefined) return [escaped(json), "json"];
  if (field === null) return ["", "null"];
  if (field.text === undefined) return [field.base64 ?? "", "base64"];
  return CONTROL.test(field.text) ? [textToBase64(field.text), "base64"] : [field.text, "text"];
}

/**
 * Returns equal JSON on one line. JSON permits DEL, the C1 controls and Unicode's line ends in a
 * string, and tabs and line ends only between tokens.
 * @param {string} json
 */
function escaped(json) {
  return json.replace(/[\t\n\r]/g, " ").replace(/[\p{Cc}\u2028\u2029]/gu, unicodeEscape);
}

/** @param {TopicRecord} record */
function headersOf(record) {
  return record.headers.map(({ key, value }) => ({ ...member("name", key), ...member("value", value) }));
}

/**
 * @param {string} name
 * @param {Content} content
 */
function contentMembers(name, { field, json, decoded }) {
  return {
    ...(json === undefined ? member(name, field) : { [name]: json }),
    [`${name}_schema_id`]: decoded?.schema_id ?? undefined,
    [`${name}_error`]: decoded?.error ?? undefined,
  };
}

/**
 * @param {string} name
 * @param {Field | null} field
 */
function member(name, field) {
  return field?.base64 === undefined ? { [name]: field?.text ?? null } : { [`${name}_base64`]: field.base64 };
}
