// The dialog that saves records in a file.

import { dialog, download, field, format, formDialog, h, notice, select, toast } from "../../kit/index.js";
import { jsonOf, loadWhole, searchPages } from "./api.js";
import { FORMATS } from "./formats.js";
import { SearchNotes } from "./notes.js";

/** @import { Decoded, Field, Search, Topic, TopicRecord } from "./api.js" */
/** @import { Exported } from "./formats.js" */

/** The file is built in the browser's memory. */
const EXPORT_RECORDS_MAX = 100_000;
const EXPORT_BYTES_MAX = 128 << 20;
const LIMITS = `at most ${format.count(EXPORT_RECORDS_MAX)} records or ${format.bytes(EXPORT_BYTES_MAX)}`;
const CONTENTS = [
  { value: "decoded", label: "Decoded, as on the page" },
  { value: "stored", label: "The stored bytes" },
];
const FORMAT_HINT = "JSON lines of the stored bytes are exact. CSV puts an apostrophe before text that looks "
  + "like a formula, and has text with control characters in Base64.";

/**
 * @param {Topic} topic
 * @param {{records: TopicRecord[], kind: "selected" | "listed", gaps: string[], gapsMayBeOlder?: boolean}} shown
 *   Records of the page. `gaps` are the notes on records that are missing among them. With
 *   `gapsMayBeOlder`, the missing records may instead precede them all.
 * @param {Search | null} search The search, if all its matches can be exported.
 */
export async function exportDialog(topic, { records, kind: adjective, gaps, gapsMayBeOlder }, search) {
  const scope = select([
    { value: "these", label: `The ${format.plural(records.length, `${adjective} record`)}` },
    ...(search ? [{ value: "all", label: "All matches of the search" }] : []),
  ]);
  const kind = select(Object.entries(FORMATS).map(([value, { label }]) => ({ value, label })));
  const { decode, key_as: keyAs, value_as: valueAs } = topic.decoding;
  const canDecode = [keyAs, valueAs].some((name) => (name ? name !== "stored" : decode));
  const content = select(CONTENTS, { value: canDecode ? "decoded" : "stored" });
  const status = h("p", { class: "muted small", role: "status" });
  const closed = new AbortController();
  const signal = AbortSignal.any([closed.signal, topic.view.signal]);
  const saved = { count: "", gaps, isCertain: true };

  async function save() {
    const { head, line, type } = FORMATS[kind.value];
    const notes = new SearchNotes(false);
    const isAll = search !== null && scope.value === "all";
    const source = isAll ? allMatches(topic, search, notes, signal) : completed(topic, records);
    const lines = [];
    let size = 0;
    let isCut = false;
    for await (const part of source) {
      signal.throwIfAborted();
      for (const record of part) {
        isCut ||= lines.length >= EXPORT_RECORDS_MAX || size >= EXPORT_BYTES_MAX;
        if (isCut) break;
        if (record.truncated) throw new Error(`The record at offset ${record.offset} has too many headers to export.`);
        lines.push(line(exported(topic, record, content.value === "decoded")));
        size += lines[lines.length - 1].length;
      }
      if (isCut) break;
      status.textContent = `${format.plural(lines.length, "record")} so far…`;
    }
    download(`${topic.name}.${kind.value}`, head + lines.join(""), type);
    const cut = isCut ? [`An export has ${LIMITS}. Use ailurus consume for more.`] : [];
    saved.count = format.plural(lines.length, "record");
    saved.gaps = [...(isAll ? notes.list() : gaps), ...cut];
    saved.isCertain = isCut || !gapsMayBeOlder;
  }

  const isSaved = await formDialog(
    { title: "Export records", submit: "Export", onSubmit: save, onClose: () => closed.abort() },
    field("Records", scope, `Values are never cut. An export has ${LIMITS}.`),
    field("Format", kind, FORMAT_HINT),
    canDecode && field("Content", content, "Only the stored bytes can be produced again unchanged."),
    status,
  );
  if (isSaved) reportExport(saved);
}

/**
 * Chooses the form of a record's key and value. One that cannot be decoded keeps its bytes.
 * @param {Topic} topic
 * @param {TopicRecord} record
 * @param {boolean} decodes
 * @returns {Exported}
 */
function exported(topic, record, decodes) {
  /** @type {(field: Field | null, decoded?: Decoded) => Exported["key"]} */
  const content = (field, decoded) => (decodes ? { field, json: jsonOf(topic, decoded)?.text, decoded } : { field });
  const [key, value] = [content(record.key, record.decoded_key), content(record.value, record.decoded_value)];
  return { topic: topic.name, record, key, value };
}

/**
 * A toast would disappear unread after a long export, so an incomplete file gets a dialog.
 * @param {{count: string, gaps: string[], isCertain: boolean}} saved
 */
function reportExport({ count, gaps, isCertain }) {
  if (gaps.length === 0) return toast(`Exported ${count}.`);
  const [title, lack] = isCertain
    ? ["The export is incomplete", "Some records are missing:"]
    : ["The export may be incomplete", "The tail has left out records, which may be older than those in the file:"];
  dialog({ title }, h("p", null, `The file has ${count}. ${lack}`), gaps.map((gap) => notice("warn", gap)));
}

/**
 * @param {Topic} topic
 * @param {TopicRecord[]} records
 */
async function* completed(topic, records) {
  for (const record of records) yield [record.truncated ? await loadWhole(topic, record) : record];
}

/**
 * Throws if a partition is unavailable, and adds the notes on missing records to `notes`.
 * @param {Topic} topic
 * @param {Search} search
 * @param {SearchNotes} notes
 * @param {AbortSignal} signal
 */
async function* allMatches(topic, search, notes, signal) {
  for await (const page of searchPages(topic, { ...search, whole: true }, { count: Infinity, signal })) {
    if (page.outcome === "unavailable") throw new Error(`The export would be incomplete. ${page.notes.join(" ")}`);
    notes.accept(page.notes);
    yield page.records;
  }
}
