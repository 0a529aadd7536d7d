// The tasks of a streams group, and the columns that its members have.

import { badge, empty, format, h, notice, table } from "../../kit/index.js";
import { memberName, topicLink } from "./model.js";

/** @import { Column, Tone, View } from "../../kit/index.js" */
/** @import { Group, Member, Streams, Task } from "./model.js" */

/** @typedef {Task & {activeName: string, targetName: string, standbyNames: string[]}} TaskRow */

/** Tasks that the row of a member names. */
const NAMED_MAX = 24;

/** @type {Record<string, Tone>} */
const TONES = { assigned: "good", moving: "warn", unassigned: "neutral" };

/** @type {Column<TaskRow>[]} */
const TASK_COLUMNS = [
  { key: "id", title: "Task", sortable: true, cell: ({ id }) => h("span", { class: "mono break" }, id) },
  { key: "state", title: "State", sortable: true, cell: ({ state }) => badge(state, TONES[state]) },
  { key: "topics", title: "Reads", wide: true, cell: ({ topics }) => lines(topics.map(topicLink)) },
  { key: "lag", title: "Lag", sortable: true, numeric: true, cell: ({ lag }) => format.count(lag) },
  { key: "activeName", title: "Active on", sortable: true, wide: true, cell: activeCell },
  { key: "standbyNames", title: "Standby on", wide: true, cell: ({ standbyNames }) => lines(standbyNames) },
];

/** @type {Column<Member>[]} */
export const THREAD_COLUMNS = [
  { key: "process", title: "Process", sortable: true, value: (it) => it.streams?.process_id, cell: processCell },
  tasksColumn("active_tasks", "Active tasks"),
  { ...tasksColumn("standby_tasks", "Standby tasks"), wide: true },
];

/**
 * @param {View} view
 * @param {() => Group} group
 */
export function taskTable(view, group) {
  return table(view, {
    label: "Tasks",
    search: "Search tasks",
    sort: "id",
    columns: TASK_COLUMNS,
    empty: empty("No tasks", "The group gets tasks when the topics of its topology exist."),
    rows: () => (group().streams?.tasks ?? []).map((task) => taskRow(task, group().members)),
  });
}

/** @param {Streams} streams */
export function streamsNotices({ missing_topics: missing, task_count: count, tasks }) {
  return [
    missing.length > 0 && notice("warn", `These source topics are missing: ${missing.join(", ")}.`),
    count > tasks.length && notice("info", `The ${format.count(tasks.length)} tasks with the most lag are shown.`),
  ];
}

/**
 * @param {Task} task
 * @param {Member[]} members
 * @returns {TaskRow}
 */
function taskRow(task, members) {
  const [activeName, targetName] = [task.active, task.target].map((at) => (at === null ? "" : memberName(members[at])));
  const standbyNames = task.standbys.map(({ member, lag }) => {
    return memberName(members[member]) + (lag ? ` (${format.plural(lag, "record")} behind)` : "");
  });
  return { ...task, activeName, targetName, standbyNames };
}

/** @param {TaskRow} task */
function activeCell({ state, activeName, targetName }) {
  return lines([activeName, state === "moving" && targetName ? `moves to ${targetName}` : ""].filter(Boolean));
}

/** @param {Member} member */
function processCell({ streams }) {
  return [
    h("div", { class: "mono small break" }, streams?.process_id),
    h("div", { class: "muted small break" }, streams?.endpoint),
  ];
}

/**
 * @param {"active_tasks" | "standby_tasks"} key
 * @param {string} title
 * @returns {Column<Member>}
 */
function tasksColumn(key, title) {
  return { key, title, value: (it) => it.streams?.[key], cell: (it) => taskList(it.streams?.[key] ?? []) };
}

/** @param {string[]} ids */
function taskList(ids) {
  const others = ids.length > NAMED_MAX ? ` and ${format.count(ids.length - NAMED_MAX)} more` : "";
  return lines(ids.length > 0 ? [ids.slice(0, NAMED_MAX).join(", ") + others] : []);
}

/** @param {(string | HTMLElement)[]} items */
function lines(items) {
  return items.length > 0 ? items.map((it) => h("div", { class: "break" }, it)) : h("span", { class: "muted" }, "–");
}
