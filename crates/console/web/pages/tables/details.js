// One table: its lag, its size, its errors, and the lines for its readers.

import { button, card, code, confirm, copyButton, dialog, facts, figures, fill, format } from "../../kit/index.js";
import { h, href, link, live, notice, sentence, time, toast } from "../../kit/index.js";
import { visible } from "../records/bytes.js";
import { REFRESH_MS, tableBadges } from "./model.js";

/** @import { View } from "../../kit/index.js" */
/** @import { TableDetails, TableStatus } from "./model.js" */

/**
 * @param {View} view
 * @param {string} topic
 */
export async function renderDetails(view, topic) {
  const heading = { title: topic, crumbs: [{ label: "Tables", href: href(["tables"]) }] };
  view.heading(heading);
  /** @type {TableDetails} */
  const first = await view.get(tablePath(topic));
  const badges = h("span", { class: "row" });
  const summary = live(view, {
    every: REFRESH_MS,
    load: () => view.get(tablePath(topic)),
    render: (/** @type {TableDetails} */ details) => {
      fill(badges, tableBadges(details.status));
      return [keyFigures(details.status), remarks(details), factsCard(details.status)];
    },
  });
  const mayRetry = first.may_retry && first.status.mode !== "none";
  const actions = [
    mayRetry && button("Retry rejected records", () => retry(view, topic).then(summary.refresh), { writes: true }),
    first.may_drop && button("Drop", () => dropTable(view, topic), { kind: "danger", icon: "trash", writes: true }),
  ];
  view.heading({ ...heading, badges, actions });
  view.root.append(summary.element, readersCard(first));
}

/** @param {string} topic */
function tablePath(topic) {
  return `/tables/${encodeURIComponent(topic)}`;
}

/** @param {TableStatus} status */
function keyFigures({ rows, bytes, files, lag_records: lag, lag_ms: behind, rejected_records: rejected, retrying }) {
  return figures([
    { label: "Rows", value: format.count(rows) },
    { label: "Size", value: format.bytes(bytes), note: files !== null && format.plural(files, "file") },
    { label: "Lag", value: format.count(lag), note: "records that only the topic has" },
    { label: "Behind by", value: format.duration(behind) },
    { label: "Rejected", value: format.count(rejected), note: retrying && "being converted again" },
  ]);
}

/** @param {TableDetails} details */
function remarks({ status: { state, error, missed_records: missed }, advice }) {
  const steps = advice?.split("`").map((part, place) => (place % 2 === 1 ? h("code", null, part) : part));
  return [
    error !== null && notice(state === "stopped" ? "bad" : "warn", sentence(visible(error))),
    steps && notice("info", h("div", { class: "sentence" }, steps)),
    missed ? notice("warn", `The table lacks ${format.plural(missed, "record")} that the topic has deleted.`) : null,
  ];
}

/** @param {TableStatus} status */
function factsCard(status) {
  return card({ title: "Table" }, facts([
    ["Name", status.table],
    ["Rejected records", status.rejected_table],
    status.mode !== "none" && ["Topic", link(href(["topics", status.topic]), status.topic)],
    ["Mode", status.mode],
    ["Last commit", time(status.committed_ms)],
    ["Snapshots", format.count(status.snapshots)],
    ["Metadata", status.metadata_location && visible(status.metadata_location)],
  ]));
}

/** @param {TableDetails} details */
function readersCard({ readers, readers_error: error }) {
  const blocks = readers.map(({ reader, lines }) => h("div", null,
    h("div", { class: "row" }, h("h3", null, reader), copyButton(lines, `Copy the lines for ${reader}`)), code(lines)));
  const subtitle = "A reader also needs access to the files in the object store.";
  return card({ title: "Query", subtitle }, error === null ? blocks : notice("info", sentence(error)));
}

/**
 * @param {View} view
 * @param {string} topic
 */
async function retry(view, topic) {
  await view.post(`${tablePath(topic)}/retry`);
  toast("The rejected records are being converted again.");
}

/**
 * @param {View} view
 * @param {string} topic
 */
async function dropTable(view, topic) {
  let dropped = { folders: [""] };
  const isDone = await confirm({
    title: `Drop the table of ${topic}?`,
    text: "This removes the table and its rejected records from the catalog. A topic that still has an iceberg.mode "
      + "gets a new table, with only the records that it retains.",
    action: "Drop table",
    typed: topic,
    onConfirm: async () => (dropped = await view.delete(tablePath(topic))),
  });
  if (!isDone) return;
  const folders = code(dropped.folders.map((folder) => visible(folder)).join("\n"));
  await dialog({ title: "The table is dropped" }, h("p", null, "Its files stay until you delete:"), folders).closed;
  if (!view.signal.aborted) view.navigate(href(["tables"]));
}
