// The list of topics.

import { button, checkbox, empty, format, h, href, link, table } from "../../kit/index.js";
import { createTopic } from "./create.js";
import { REFRESH_MS, topicBadges } from "./model.js";

/** @import { Column, View } from "../../kit/index.js" */
/** @import { ListedTopic } from "./model.js" */

/**
 * @typedef {{total: number, partition_total: number, internal_omitted: number, topics: ListedTopic[],
 *   notes: string[]}} TopicList
 */

/** @type {Column<ListedTopic>[]} */
const COLUMNS = [
  { key: "name", title: "Name", sortable: true, cell: nameCell },
  figure("partitions", "Partitions", (topic) => format.count(topic.partition_count)),
  { key: "replicas", title: "Replicas", numeric: true, wide: true },
  figure("records", "Records", recordsCell),
  { ...figure("size", "Size", sizeCell), wide: false },
  figure("rate", "Incoming", rateCell),
  figure("groups", "Groups", (topic) => (topic.groups > 0 ? format.count(topic.groups) : quiet("0"))),
  { ...figure("lag", "Largest lag", lagCell), wide: false },
];

/** @param {View} view */
export function renderList(view) {
  const create = button("Create topic", () => createTopic(view), { kind: "primary", icon: "plus", writes: true });
  view.heading({ title: "Topics", actions: create });
  const internal = checkbox("Show internal topics", {
    checked: view.params.has("internal"),
    onchange: () => {
      view.setParams({ internal: internal.input.checked ? 1 : null });
      return topics.reset();
    },
  });
  const totals = h("p", { class: "muted small" });
  const topics = table(view, {
    label: "Topics",
    search: "Search topics",
    sort: "name",
    every: REFRESH_MS,
    columns: COLUMNS,
    toolbar: internal.element,
    empty: empty("No topics to show", "Create the first one. Topics that you may not describe are not listed."),
    load: async (query) => {
      /** @type {TopicList} */
      const page = await view.get("/topics", { ...query, internal: view.params.has("internal") });
      totals.textContent = totalsOf(page);
      return { total: page.total, rows: page.topics, note: page.notes.join(" ") };
    },
  });
  view.root.append(topics.element, totals);
}

/**
 * Says what the list counts, so that it can be compared with the overview.
 * @param {TopicList} page
 */
function totalsOf({ total, partition_total: partitions, internal_omitted: omitted }) {
  const internal = omitted > 0 ? `, without ${format.plural(omitted, "internal topic")}` : "";
  const meaning = "Records are counted by offsets. Records and size are those of one replica of each partition.";
  return `${format.plural(total, "topic")} with ${format.plural(partitions, "partition")}${internal}. ${meaning}`;
}

/**
 * @param {string} key
 * @param {string} title
 * @param {Column<ListedTopic>["cell"]} cell
 * @returns {Column<ListedTopic>}
 */
function figure(key, title, cell) {
  return { key, title, cell, sortable: true, numeric: true, wide: true };
}

/** @param {ListedTopic} topic */
function nameCell(topic) {
  const name = h("span", { class: "break" }, link(href(["topics", topic.name]), topic.name));
  return h("div", { class: "row" }, name, topicBadges(topic));
}

/** @param {ListedTopic} topic */
function recordsCell({ records, compacted }) {
  return [compacted && Boolean(records) && quiet("at most "), format.count(records)];
}

/** @param {ListedTopic} topic */
function sizeCell({ total_bytes: total, size_bytes: local, remote_bytes: remote }) {
  const parts = `${format.bytes(local)} on disk, ${format.bytes(remote)} in the store`;
  return [format.bytes(total), remote !== null && h("div", { class: "muted small topics-tiers" }, parts)];
}

/** @param {ListedTopic} topic */
function rateCell({ records_per_second: records, bytes_per_second: bytes }) {
  if (!records) return quiet(format.rate(records));
  return [format.rate(records), bytes !== null && quiet(` · ${format.byteRate(bytes)}`)];
}

/** @param {ListedTopic} topic */
function lagCell({ name, lag }) {
  return lag ? link(href(["topics", name], { tab: "consumers" }), format.count(lag)) : quiet(format.count(lag));
}

/** @param {string} text */
function quiet(text) {
  return h("span", { class: "muted" }, text);
}
