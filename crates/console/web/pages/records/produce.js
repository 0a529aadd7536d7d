// The dialog that writes one record.

import { button, field, format, formDialog, h, input, select, textarea, toast } from "../../kit/index.js";
import { recordsPath } from "./api.js";
import { hexToBase64 } from "./bytes.js";

/** @import { Topic } from "./api.js" */

const TEXT = { value: "text", label: "Text" };
const JSON_TEXT = { value: "json", label: "JSON" };
const HEX = { value: "hex", label: "Hex" };
const BY_SCHEMA = { value: "schema", label: "JSON by schema" };
const NULL = { value: "null", label: "Null" };
const NOTATIONS = [
  { value: "readable", label: "Readable: 12.34" },
  { value: "standard", label: "Standard notation" },
];

/**
 * Returns whether a record was written.
 * @param {Topic} topic
 */
export function produceDialog(topic) {
  const keyInput = input({ class: "mono" });
  const key = bytesEditor("Key", keyInput, [NULL, TEXT, JSON_TEXT, BY_SCHEMA, HEX]);
  const keySchema = schemaChooser("Key", key, topic);
  const valueInput = textarea({ class: "mono", rows: 8 });
  const tombstone = { ...NULL, label: "Null (tombstone)" };
  const value = bytesEditor("Value", valueInput, [TEXT, JSON_TEXT, BY_SCHEMA, HEX, tombstone]);
  const valueSchema = schemaChooser("Value", value, topic);
  const partition = input({ type: "number", min: 0, max: 2 ** 31 - 1, placeholder: "Chosen by the key" });
  const headers = headersEditor();

  async function onSubmit() {
    const record = { key: key.read(), value: value.read(), headers: headers.read() };
    const schemas = { key_schema: keySchema(), value_schema: valueSchema() };
    const chosen = partition.value === "" ? null : Number(partition.value);
    const stored = await topic.view.post(recordsPath(topic), { ...record, ...schemas, partition: chosen });
    toast(`Stored at offset ${stored.offset} of partition ${stored.partition}.`);
  }

  return formDialog(
    { title: "Produce a record", submit: "Produce", onSubmit, wide: true },
    key.element,
    value.element,
    headers.element,
    field("Partition", partition),
  );
}

/**
 * Returns an input for bytes, with the choice of how its text is read.
 * @param {string} label
 * @param {HTMLInputElement | HTMLTextAreaElement} control
 * @param {{value: string, label: string}[]} encodings
 */
function bytesEditor(label, control, encodings) {
  const encoding = select(encodings);
  // Null never goes together with text that would be lost.
  control.addEventListener("input", () => {
    if (encoding.value === NULL.value) encoding.value = TEXT.value;
  });
  encoding.addEventListener("change", () => {
    if (encoding.value === NULL.value) control.value = "";
  });
  const element = h("div", { class: "records-editor" }, field(label, control), field(`${label} as`, encoding));
  return { element, encoding, read: () => encode(label.toLowerCase(), control.value, encoding.value) };
}

/**
 * Adds the choice of a schema to an editor, and returns the function that reads it. If the topic has the usual
 * subject, the editor begins with it.
 * @param {string} label
 * @param {{element: HTMLElement, encoding: HTMLSelectElement}} editor
 * @param {Topic} topic
 */
function schemaChooser(label, { element, encoding }, topic) {
  const subject = input({ class: "mono", required: true, value: `${topic.name}-${label.toLowerCase()}` });
  const version = input({ type: "number", min: 1, max: 2 ** 31 - 1, placeholder: "The latest" });
  const message = input({ class: "mono", placeholder: "The first" });
  const notation = select(NOTATIONS, { value: topic.decoding.isStandard ? "standard" : "readable" });
  const fields = h("div", { class: "records-schema" },
    field("Subject", subject), field("Version", version), field("Protobuf message", message),
    field("Decimals and dates", notation));
  const isChosen = () => encoding.value === BY_SCHEMA.value;
  const show = () => (isChosen() ? element.append(fields) : fields.remove());
  encoding.addEventListener("change", show);
  if (topic.subjects.includes(subject.value)) encoding.value = BY_SCHEMA.value;
  show();
  return () => {
    const number = version.value === "" ? null : Number(version.value);
    const schema = { subject: subject.value, version: number, message: message.value.trim() || null };
    return isChosen() ? { ...schema, [notation.value]: true } : undefined;
  };
}

/**
 * @param {string} what
 * @param {string} text
 * @param {string} encoding
 */
function encode(what, text, encoding) {
  if (encoding === NULL.value) return null;
  const isJson = encoding === JSON_TEXT.value || encoding === BY_SCHEMA.value;
  if (isJson && format.json(text) === null) throw new Error(`The ${what} is not valid JSON.`);
  if (encoding !== HEX.value) return { text };
  const base64 = hexToBase64(text);
  if (base64 === null) throw new Error(`The ${what} must consist of pairs of hexadecimal digits, such as 00 ff.`);
  return { base64 };
}

function headersEditor() {
  /** @type {Set<() => object>} */
  const readers = new Set();
  const rows = h("div", { class: "stack" });
  const adder = button("Add header", add, { small: true, icon: "plus" });

  function add() {
    const name = input({ class: "mono", required: true });
    const value = bytesEditor("Header value", input({ class: "mono" }), [TEXT, HEX, NULL]);
    const read = () => ({ key: name.value, value: value.read() });
    const remove = () => {
      readers.delete(read);
      row.remove();
      adder.focus();
    };
    const remover = button("", remove, { kind: "quiet", icon: "trash", label: "Remove header" });
    const row = h("div", { class: "records-header-editor" }, field("Header name", name), value.element, remover);
    readers.add(read);
    rows.append(row);
    name.focus();
  }

  const element = h("div", { class: "records-headers-editor" }, rows, h("div", null, adder));
  return { element, read: () => [...readers].map((read) => read()) };
}
