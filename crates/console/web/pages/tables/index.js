// Iceberg tables: the list at `#/tables`, and the table of one topic at `#/tables/TOPIC`.

import { code, empty, format, h, href, link, table } from "../../kit/index.js";
import { visible } from "../records/bytes.js";
import { renderDetails } from "./details.js";
import { REFRESH_MS, tableBadges } from "./model.js";

/** @import { Column, View } from "../../kit/index.js" */
/** @import { TableStatus } from "./model.js" */

/** @type {Column<TableStatus>[]} */
const COLUMNS = [
  { key: "topic", title: "Topic", cell: topicCell },
  { key: "state", title: "State", cell: stateCell },
  { key: "mode", title: "Mode", wide: true },
  { key: "rows", title: "Rows", numeric: true, cell: (it) => format.count(it.rows) },
  { key: "bytes", title: "Size", numeric: true, wide: true, cell: (it) => format.bytes(it.bytes) },
  { key: "lag", title: "Lag", numeric: true, cell: (it) => format.count(it.lag_records) },
  { key: "behind", title: "Behind by", numeric: true, wide: true, cell: (it) => format.duration(it.lag_ms) },
];

/** @param {View} view */
export async function render(view) {
  const topic = view.path[1];
  if (topic) await renderDetails(view, topic);
  else renderList(view);
}

/** @param {View} view */
function renderList(view) {
  view.heading({ title: "Tables" });
  const text = "If the brokers have iceberg.storage.url, one setting turns a topic into an Iceberg table:";
  const tables = table(view, {
    label: "Tables",
    search: "Search tables",
    every: REFRESH_MS,
    columns: COLUMNS,
    empty: empty("No tables", [text, code("ailurus topic alter TOPIC --set iceberg.mode=raw")]),
    load: async ({ search, offset, limit }) => {
      const { total, tables: rows, catalog_error: error } = await view.get("/tables", { search, offset, limit });
      return { total, rows, note: error && `Detached tables may be missing: ${visible(error)}` };
    },
  });
  view.root.append(tables.element);
}

/** @param {TableStatus} status */
function topicCell({ topic }) {
  return h("span", { class: "break" }, link(href(["tables", topic]), topic));
}

/** @param {TableStatus} status */
function stateCell(status) {
  const reason = status.error !== null && h("div", { class: "break muted small" }, visible(status.error));
  return [h("span", { class: "row" }, tableBadges(status)), reason];
}
