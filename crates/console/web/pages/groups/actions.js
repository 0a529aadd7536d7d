// The dialogs that reset the offsets of a group and delete it.

import { badge, confirm, field, format, h, href, notice, plainTable, select, toast } from "../../kit/index.js";
import { firstRows, partitionsField, positionFields, previewDialog } from "../topics/preview.js";
import { shownId } from "./model.js";

/** @import { Column, View } from "../../kit/index.js" */
/** @import { Group } from "./model.js" */

/**
 * @typedef {object} Move
 * @property {string} topic
 * @property {number} partition
 * @property {number | null} offset
 * @property {number} new_offset
 * @property {number | null} lag
 * @property {number} new_lag
 * @property {boolean} limited
 */

/** @typedef {{members: number, partitions: Move[]}} Plan */

/** @type {Column<Move>[]} */
const COLUMNS = [
  { key: "topic", title: "Topic", cell: (move) => h("span", { class: "break" }, move.topic) },
  { key: "partition", title: "Partition", numeric: true },
  { key: "offset", title: "Offset", numeric: true, wide: true, cell: (move) => format.count(move.offset) },
  { key: "new_offset", title: "New offset", numeric: true, cell: newOffsetCell },
  { key: "lag", title: "Lag", numeric: true, wide: true, cell: (move) => format.count(move.lag) },
  { key: "new_lag", title: "New lag", numeric: true, wide: true, cell: (move) => format.count(move.new_lag) },
];

/**
 * Returns whether the offsets were reset.
 * @param {View} view
 * @param {Group} group
 */
export async function resetOffsets(view, { id, topics }) {
  const position = positionFields("Move to", [
    { value: "earliest", label: "The earliest record" },
    { value: "latest", label: "The end" },
    { value: "time", label: "A time" },
    { value: "offset", label: "An offset" },
    { value: "shift", label: "A distance from the present offset" },
  ]);
  const topic = select([{ value: "", label: "All topics" }, ...topics.map((it) => it.topic)]);
  if (topics.length === 1) topic.value = topics[0].topic;
  const partitions = partitionsField();
  const enablePartitions = () => (partitions.control.disabled = !topic.value);
  topic.addEventListener("change", enablePartitions);
  enablePartitions();
  const scope = () => (topic.value ? { topic: topic.value, partitions: partitions.value() } : {});
  const isDone = await previewDialog({
    title: `Reset the offsets of ${shownId(id)}`,
    submit: "Reset",
    /** @returns {Promise<Plan>} */
    load: () => view.post("/groups/offsets/preview", { id, to: position.value(), ...scope() }),
    render: preview,
    apply: (plan) => view.put("/groups/offsets", { id, offsets: plan.partitions.map(newOffset) }),
  }, position.element, h("div", { class: "topics-pair" }, field("Topic", topic), partitions.element));
  if (isDone) toast("The offsets are reset.");
  return isDone;
}

/** @param {Move} move */
function newOffset({ topic, partition, new_offset: offset }) {
  return { topic, partition, offset };
}

/** @param {Plan} plan */
function preview({ members, partitions }) {
  return [
    members > 0
      ? notice("warn", `The group has ${format.plural(members, "member")}. Stop all consumers before the reset.`)
      : notice("info", effect(partitions)),
    firstRows(partitions, (rows) => plainTable({ label: "Old and new offsets", columns: COLUMNS, rows })),
  ];
}

/** @param {Move[]} moves */
function effect(moves) {
  const changes = moves.map((move) => move.new_lag - (move.lag ?? move.new_lag));
  const [again, skipped] = [1, -1].map((sign) => changes.reduce((sum, change) => sum + Math.max(0, sign * change), 0));
  const parts = [
    again > 0 && `read ${format.plural(again, "record")} again`,
    skipped > 0 && `skip ${format.plural(skipped, "record")}`,
  ].filter(Boolean);
  const lag = format.plural(moves.reduce((sum, move) => sum + move.new_lag, 0), "record");
  return parts.length > 0 ? `The group will ${parts.join(" and ")}.` : `The group will have ${lag} to read there.`;
}

/** @param {Move} move */
function newOffsetCell({ offset, new_offset: goal, new_lag: lag, limited }) {
  const limit = limited && [badge(lag === 0 ? "log's end" : "log's start", "warn"), " "];
  return [limit, h(goal === offset ? "span" : "strong", null, format.count(goal))];
}

/**
 * @param {View} view
 * @param {Group} group
 */
export async function deleteGroup(view, { id, type, partition_count: count, members }) {
  const setting = type === "share" ? "the group's share.auto.offset.reset" : "their auto.offset.reset";
  const partitions = format.plural(count, "partition");
  const isDone = await confirm({
    title: "Delete this group?",
    text: [
      h("p", null, "This deletes ", h("strong", { class: "break" }, shownId(id)),
        ` with its offsets in ${partitions}. `,
        `Consumers that join it again begin where ${setting} says.`),
      members.length > 0 && notice("warn", "The group has members. Stop all consumers first."),
    ],
    action: "Delete group",
    onConfirm: () => view.delete("/groups", undefined, { id }),
  });
  if (!isDone) return;
  toast("The group is deleted.");
  if (!view.signal.aborted) view.navigate(href(["groups"]));
}
