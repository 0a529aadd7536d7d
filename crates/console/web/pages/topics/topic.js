// One topic: its partitions, its groups and its settings.

import { badge, brokerHref, button, card, empty, figures, fill, format, h, href, link } from "../../kit/index.js";
import { meter, table, tabs, topicTabs } from "../../kit/index.js";
import { groupTable } from "../groups/list.js";
import { addPartitions, deleteTopic, trimTopic } from "./actions.js";
import { REFRESH_MS, topicBadges, topicPath } from "./model.js";
import { renderSettings } from "./settings.js";

/** @import { Child, Column, View } from "../../kit/index.js" */
/** @import { Partition, Topic } from "./model.js" */

/** @typedef {Partition & {fraction: number}} PartitionRow */

/**
 * @param {View} view
 * @param {string} name
 */
export async function renderTopic(view, name) {
  const heading = { title: name, crumbs: [{ label: "Topics", href: href(["topics"]) }] };
  view.heading(heading);
  /** @type {Topic} */
  const topic = await view.get(topicPath(name), { limit: 1 });
  const badges = h("span", { class: "row" }, topicBadges(topic));
  const isWritable = !topic.internal && !topic.mirrored;
  const actions = [
    isWritable && button("Add partitions", () => addPartitions(view, name), { icon: "plus", writes: true }),
    isWritable && button("Trim", () => trimTopic(view, name), { writes: true }),
    button("Delete", () => deleteTopic(view, name), { kind: "danger", icon: "trash", writes: true }),
  ];
  view.heading({ ...heading, badges, actions });
  const noGroups = empty("No group reads this topic", "A group appears here once it subscribes or commits.");
  /** @type {Record<string, () => Child>} */
  const renderers = {
    overview: () => overview(view, topic, (current) => fill(badges, topicBadges(current))),
    consumers: () => groupTable(view, { topic: name, empty: noGroups }),
    settings: () => renderSettings(view, name),
  };
  view.root.append(tabs(view, topicTabs(name).map((tab) => ({ ...tab, render: renderers[tab.id] }))));
}

/**
 * @param {View} view
 * @param {Topic} first
 * @param {(topic: Topic) => void} onLoad
 */
function overview(view, first, onLoad) {
  const summary = h("div", null, keyFigures(first));
  const partitions = table(view, {
    label: "Partitions",
    every: REFRESH_MS,
    columns: columns(first),
    load: async ({ offset, limit }) => {
      /** @type {Topic} */
      const topic = await view.get(topicPath(first.name), { offset, limit });
      if (topic.id !== first.id) view.reload();
      fill(summary, keyFigures(topic));
      onLoad(topic);
      const most = Math.max(1, ...topic.partitions.map(({ records }) => records ?? 0));
      const rows = topic.partitions.map((partition) => ({ ...partition, fraction: (partition.records ?? 0) / most }));
      return { total: topic.total, rows, note: topic.notes.join(" ") };
    },
  });
  return [summary, card({ title: "Partitions", subtitle: `Topic id ${first.id}` }, partitions.element)];
}

/** @param {Topic} topic */
function keyFigures(topic) {
  const { total_bytes: size, bytes_per_second: bytes, replicas } = topic;
  const onDisks = replicas > 1 ? `for each of ${replicas} replicas` : "in a single replica";
  const copies = topic.tiered ? "on disk or in the store" : onDisks;
  const isHidden = size === null && topic.records !== null;
  const { remote_bytes: remote, upload_pending_ms: pending } = topic;
  const uploads = pending ? `records have waited for ${format.duration(pending)}` : "no upload is waiting";
  return figures([
    { label: "Records", value: format.count(topic.records), note: "offsets between start and end" },
    { label: "Size", value: format.bytes(size), note: isHidden ? "needs Describe on the cluster" : copies },
    pending !== null && { label: "On disk", value: format.bytes(topic.size_bytes), note: "may also be in the store" },
    pending !== null && { label: "In the object store", value: format.bytes(remote), note: uploads },
    { label: "Incoming", value: format.rate(topic.records_per_second), note: bytes !== null && format.byteRate(bytes) },
    { label: "Partitions", value: format.count(topic.partition_count), ...health(topic) },
  ]);
}

/**
 * @param {Topic} topic
 * @returns {{note: string, tone?: "bad" | "warn"}}
 */
function health({ leaderless, under_replicated: lagging }) {
  if (leaderless > 0) return { note: `${format.count(leaderless)} without a leader`, tone: "bad" };
  return lagging > 0 ? { note: `${format.count(lagging)} under-replicated`, tone: "warn" } : { note: "all in sync" };
}

/**
 * @param {Topic} topic
 * @returns {Column<PartitionRow>[]}
 */
function columns({ name, upload_pending_ms: pending }) {
  /** @type {Column<PartitionRow>[]} */
  const tiers = [
    { key: "local", title: "On disk", numeric: true, wide: true, cell: (row) => format.bytes(row.size_bytes) },
    { key: "remote", title: "In store", numeric: true, cell: (row) => format.bytes(row.remote_bytes) },
    { key: "pending", title: "Upload lag", numeric: true, cell: (row) => format.duration(row.upload_pending_ms) },
  ];
  const records = (/** @type {PartitionRow} */ { partition }) =>
    link(href(["topics", name, "records"], { partition }), String(partition));
  return [
    { key: "partition", title: "Partition", cell: records },
    { key: "leader", title: "Leader", cell: leaderCell },
    { key: "replicas", title: "Replicas", wide: true, cell: replicasCell },
    { key: "start", title: "Start", numeric: true, wide: true, cell: (row) => format.count(row.start_offset) },
    { key: "end", title: "End", numeric: true, wide: true, cell: (row) => format.count(row.end_offset) },
    { key: "records", title: "Records", numeric: true, cell: recordsCell },
    { key: "size", title: "Size", numeric: true, cell: (row) => format.bytes(row.total_bytes) },
    ...(pending === null ? [] : tiers),
    { key: "rate", title: "Incoming", numeric: true, wide: true, cell: (row) => format.rate(row.records_per_second) },
  ];
}

/** @param {Partition} partition */
function leaderCell({ leader }) {
  return leader === null ? badge("none", "bad") : link(brokerHref(leader, { isNode: true }), `Broker ${leader}`);
}

/** @param {Partition} partition */
function replicasCell({ replicas, in_sync: inSync }) {
  const replica = (/** @type {number} */ id) => {
    return link(brokerHref(id, { isNode: true }), inSync.includes(id) ? badge(id) : badge(`${id} not in sync`, "warn"));
  };
  return h("span", { class: "topics-replicas" }, replicas.map(replica));
}

/** @param {PartitionRow} row */
function recordsCell({ records, fraction }) {
  const bar = meter(fraction, { label: "Compared with the largest partition on this page" });
  return h("span", { class: "topics-amount" }, format.count(records), bar);
}
