// One group: its lag, its partitions and its members.

import { badge, brokerHref, button, card, empty, figures, fill, format, h, href, link } from "../../kit/index.js";
import { live, notice, table, tabs } from "../../kit/index.js";
import { deleteGroup, resetOffsets } from "./actions.js";
import { lagChart } from "./chart.js";
import { deadLetters } from "./dead-letters.js";
import { memberName, REFRESH_MS, shownId, stateBadge, topicLink } from "./model.js";
import { streamsNotices, taskTable, THREAD_COLUMNS } from "./tasks.js";

/** @import { Column, View } from "../../kit/index.js" */
/** @import { Group, Member, Progress } from "./model.js" */

/** @typedef {Progress & {reader: string}} ProgressRow */

/** @type {Column<ProgressRow>[]} */
const PARTITION_COLUMNS = [
  { key: "topic", title: "Topic", sortable: true, cell: ({ topic }) => topicLink(topic) },
  { key: "partition", title: "Partition", numeric: true },
  { key: "offset", title: "Offset", numeric: true, wide: true, cell: offsetCell },
  { key: "end_offset", title: "End", numeric: true, wide: true, cell: (row) => format.count(row.end_offset) },
  { key: "lag", title: "Lag", sortable: true, numeric: true, cell: (row) => quietZero(row.lag, format.count) },
  { key: "lag_seconds", title: "Behind by", sortable: true, numeric: true, cell: ageCell },
  { key: "reader", title: "Read by", sortable: true, wide: true, cell: readerCell },
];

/** @type {Column<Member>[]} */
const MEMBER_COLUMNS = [
  { key: "client_id", title: "Client", sortable: true, value: (it) => `${it.client_id} ${it.id}`, cell: memberCell },
  { key: "host", title: "Host", sortable: true, wide: true },
];

/** @type {Column<Member>[]} */
const CONSUMER_COLUMNS = [
  { key: "assignment", title: "Assignment", value: (it) => Object.keys(it.assignment ?? {}), cell: assignmentCell },
];

/**
 * @param {View} view
 * @param {string} id
 */
export async function renderGroup(view, id) {
  const heading = { title: shownId(id), crumbs: [{ label: "Groups", href: href(["groups"]) }] };
  view.heading(heading);
  /** @type {Group} */
  let group = await view.get("/groups/details", { id });
  let isFirst = true;
  /** @type {{element: HTMLElement, refresh: () => Promise<void>} | undefined} */
  let rows;
  const badges = h("span", { class: "row" });
  const draw = lagChart();

  async function load() {
    if (!isFirst) group = await view.get("/groups/details", { id });
    isFirst = false;
    fill(badges, stateBadge(group.state), badge(`${group.type} group`));
    // A refresh would end a selection.
    const selection = document.getSelection();
    const isSelected = selection?.isCollapsed === false && rows?.element.contains(selection.anchorNode);
    if (!isSelected) await rows?.refresh();
    return group;
  }

  const summary = live(view, { load, every: REFRESH_MS, render: (loaded) => overview(loaded, draw(loaded)) });
  const reset = async () => (await resetOffsets(view, group)) && summary.refresh();
  const actions = [
    button("Reset offsets", reset, { writes: true }),
    button("Delete", () => deleteGroup(view, group), { kind: "danger", icon: "trash", writes: true }),
  ];
  view.heading({ ...heading, badges, actions });
  const tasks = { id: "tasks", label: "Tasks", render: () => (rows = taskTable(view, () => group)).element };
  const queue = { id: "dead-letters", label: "Dead letters", render: () => deadLetters(view, id) };
  view.root.append(summary.element, tabs(view, [
    ...(group.streams ? [tasks] : []),
    { id: "partitions", label: "Partitions", render: () => (rows = partitionTable(view, () => group)).element },
    { id: "members", label: "Members", render: () => (rows = memberTable(view, () => group)).element },
    ...(group.type === "share" ? [queue] : []),
  ]));
}

/**
 * @param {Group} group
 * @param {HTMLElement} chart
 */
function overview(group, chart) {
  const { lag, members, assignor, coordinator, partition_count: count, partitions, streams } = group;
  const isIdle = members.length === 0;
  const extent = `${format.plural(count, "partition")} of ${format.plural(group.topics.length, "topic")}`;
  const uncommitted = group.uncommitted_count > 0 ? `; ${format.count(group.uncommitted_count)} without a commit` : "";
  const omitted = `The table shows the ${format.count(partitions.length)} partitions with the most lag.`;
  return [
    group.notes.length > 0 && notice("warn", group.notes.join(" ")),
    figures([
      { label: "Lag", value: format.count(lag), note: `records in ${extent}${uncommitted}` },
      { label: "Behind by", value: age(group.lag_seconds), note: "age of the oldest unread record" },
      {
        label: "Members",
        value: format.count(members.length),
        note: isIdle ? "no consumer has joined" : assignor && `assignor: ${assignor}`,
        tone: isIdle && lag ? "warn" : undefined,
      },
      streams && {
        label: "Tasks",
        value: format.count(streams.task_count),
        note: `in ${format.plural(streams.process_count, "process", "processes")}`,
      },
      { label: "Coordinator", value: `Broker ${coordinator}`, href: brokerHref(coordinator, { isNode: true }) },
    ]),
    card({ title: "Lag over time", subtitle: "Unread records in each topic, for up to an hour" }, chart),
    count > partitions.length && notice("info", omitted),
    streams && streamsNotices(streams),
  ];
}

/**
 * @param {View} view
 * @param {() => Group} group
 */
function partitionTable(view, group) {
  return table(view, {
    label: "Partitions",
    search: "Search partitions",
    sort: "topic",
    columns: PARTITION_COLUMNS,
    empty: empty("No offsets yet", "The group has not committed an offset in a topic that you may describe."),
    rows: () => group().partitions.map((row) => ({ ...row, reader: readerName(row, group().members) })),
  });
}

/**
 * @param {View} view
 * @param {() => Group} group
 */
function memberTable(view, group) {
  return table(view, {
    label: "Members",
    search: "Search members",
    sort: "client_id",
    columns: [...MEMBER_COLUMNS, ...(group().streams ? THREAD_COLUMNS : CONSUMER_COLUMNS)],
    empty: empty("No members", "No consumer has joined this group, so its offsets can be reset."),
    rows: () => group().members,
  });
}

/**
 * @param {Progress} progress
 * @param {Member[]} members
 */
function readerName({ readers }, members) {
  if (readers.length !== 1) return readers.length === 0 ? "" : format.plural(readers.length, "member");
  return memberName(members[readers[0]]);
}

/** @param {Progress} progress */
function offsetCell({ topic, partition, offset, start_offset: start, end_offset: end }) {
  if (offset === null || start === null || end === null) return format.count(offset);
  if (offset > end) return [badge("after the end", "warn"), " ", format.count(offset)];
  if (offset < start) return [badge("deleted", "warn"), " ", format.count(offset)];
  const address = href(["topics", topic, "records"], { partition, offset });
  return offset === end ? format.count(offset) : link(address, format.count(offset));
}

/** @param {Progress} progress */
function ageCell({ lag_seconds: seconds }) {
  return quietZero(seconds, age);
}

/** @param {ProgressRow} row */
function readerCell({ reader }) {
  return h("span", { class: reader ? "break" : "muted" }, reader || "–");
}

/** @param {number | null} seconds */
function age(seconds) {
  return seconds === 0 ? "0 s" : format.duration(seconds === null ? null : 1000 * seconds);
}

/**
 * @param {number | null} number
 * @param {(number: number | null) => string} text
 */
function quietZero(number, text) {
  return h("span", { class: number ? null : "muted" }, text(number));
}

/** @param {Member} member */
function memberCell({ id, instance_id: instance, client_id: client }) {
  return [
    h("div", { class: "break" }, client || "–", instance !== null && h("span", { class: "muted" }, ` (${instance})`)),
    h("div", { class: "mono muted small break" }, id),
  ];
}

/** @param {Member} member */
function assignmentCell({ assignment }) {
  const topics = Object.entries(assignment ?? {}).filter(([, numbers]) => numbers.length > 0);
  if (topics.length === 0) return h("span", { class: "muted" }, assignment ? "no partitions" : "not a consumer");
  return topics.map(([topic, numbers]) => h("div", null, topicLink(topic), ` ${ranges(numbers)}`));
}

/**
 * Formats numbers like "0–3, 7".
 * @param {number[]} numbers
 */
function ranges(numbers) {
  /** @type {number[][]} */
  const runs = [];
  for (const number of [...numbers].sort((a, b) => a - b)) {
    const last = runs.at(-1);
    if (last && last[1] === number - 1) last[1] = number;
    else runs.push([number, number]);
  }
  return runs.map(([first, last]) => (first === last ? first : `${first}–${last}`)).join(", ");
}
