// A table of groups: all of them, or those that read one topic.

import { format, h, href, link, select, table } from "../../kit/index.js";
import { REFRESH_MS, shownId, stateBadge } from "./model.js";

/** @import { Child, Column, View } from "../../kit/index.js" */
/** @import { ListedGroup } from "./model.js" */

const TYPES = [
  { value: "", label: "All types" },
  { value: "classic", label: "Classic" },
  { value: "consumer", label: "Consumer" },
  { value: "share", label: "Share" },
  { value: "streams", label: "Streams" },
];

/** @type {Column<ListedGroup>[]} */
const COLUMNS = [
  { key: "id", title: "Group", sortable: true, cell: idCell },
  { key: "state", title: "State", sortable: true, cell: (group) => stateBadge(group.state) },
  { key: "type", title: "Type", sortable: true, wide: true },
  { key: "topics", title: "Topics", wide: true, cell: topicsCell },
  { key: "members", title: "Members", sortable: true, numeric: true, wide: true, cell: (it) => amount(it.members) },
  { key: "lag", title: "Lag", sortable: true, numeric: true, cell: lagCell },
];

/**
 * @param {View} view
 * @param {{topic?: string, empty: Child}} options
 */
export function groupTable(view, { topic, empty }) {
  const type = select(TYPES, { "aria-label": "Type of group" });
  type.value = TYPES.find(({ value }) => value === view.params.get("type"))?.value ?? "";
  const groups = table(view, {
    label: "Groups",
    search: "Search groups",
    sort: topic ? "lag" : "id",
    descending: Boolean(topic),
    every: REFRESH_MS,
    columns: COLUMNS.filter(({ key }) => !topic || key !== "topics"),
    toolbar: h("div", null, type),
    empty,
    load: async (query) => {
      /** @type {{total: number, groups: ListedGroup[], notes: string[]}} */
      const page = await view.get("/groups", { ...query, topic, type: type.value });
      return { total: page.total, rows: page.groups, note: page.notes.join(" ") };
    },
  });
  type.addEventListener("change", () => {
    view.setParams({ type: type.value });
    return groups.reset();
  });
  return groups.element;
}

/** @param {ListedGroup} group */
function idCell({ id }) {
  return id ? h("span", { class: "break" }, link(href(["groups"], { id }), shownId(id))) : h("em", null, "empty id");
}

/** @param {ListedGroup} group */
function topicsCell({ topics, topic_count: count }) {
  const links = topics.map((name, index) => [index > 0 && ", ", link(href(["topics", name]), name)]);
  const others = count > topics.length && ` and ${format.count(count - topics.length)} more`;
  return h("span", { class: "break muted" }, count === 0 ? "–" : links, others);
}

/** @param {ListedGroup} group */
function lagCell({ lag, topic_count: count }) {
  const title = "The group reads, but no committed offset is known from which its lag could be counted.";
  return lag === null && count > 0 ? h("span", { class: "muted nowrap", title }, "no offset") : amount(lag);
}

/** @param {number | null} number */
function amount(number) {
  return h("span", { class: number ? null : "muted" }, format.count(number));
}
