// The list of moves, grouped by their reason.

import { badge, format, h, href, notice } from "../../kit/index.js";
import { nameOf, sentence } from "./model.js";

/** @import { MoveGroup, Partition } from "./model.js" */
/** @typedef {{groups: MoveGroup[], pause: string | null, notes: string[]}} MoveList */

/** The number of partitions that a group names on the page. */
const NAMED_MAX = 4;
/** The number of groups that are shown without a click. */
const UNFOLDED_MAX = 4;

/**
 * For each state: its label, its tone, and the noun for its count.
 * @type {Record<string, [string, "neutral" | "good" | "warn" | "bad" | "info" | "accent", string]>}
 */
const STATES = {
  blocked: ["Blocked", "bad", "partition"],
  waiting: ["Waiting", "warn", "partition"],
  copying: ["Copying", "info", "partition"],
  switching: ["Switching", "info", "partition"],
  proposed: ["Planned", "accent", "partition"],
  staying: ["Stays", "neutral", "partition"],
  substituted: ["Led elsewhere", "warn", "partition"],
  moved: ["Moved", "good", "partition"],
  relocated: ["Changed shard", "good", "replica"],
};

/**
 * Returns the badge for the state of a move.
 * @param {string} state
 */
export function stateBadge(state) {
  return badge(STATES[state]?.[0] ?? state, STATES[state]?.[1]);
}

/**
 * Describes the bytes and the time that a copy still needs.
 * @param {{left_bytes: number, time_left_ms: number | null}} move
 */
export function remainder({ left_bytes: bytes, time_left_ms: time }) {
  if (bytes <= 0) return null;
  return `${format.bytes(bytes)} to copy${time === null ? "" : `, about ${format.duration(Math.max(time, 1000))}`}`;
}

/**
 * Returns the properties of a link that selects a partition without drawing the map anew.
 * @param {Partition} selected
 * @param {(partition: Partition) => void} onSelect
 */
export function selecting({ topic, partition }, onSelect) {
  const onclick = (/** @type {MouseEvent} */ event) => {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    onSelect({ topic, partition });
  };
  return { href: href(["cores"], { topic, partition }), onclick };
}

/**
 * Returns the groups as a list. With `onSelect`, their partitions are links.
 * @param {MoveGroup[]} groups
 * @param {(partition: Partition) => void} [onSelect]
 */
export function groupList(groups, onSelect) {
  return h("ol", { class: "cores-moves" }, groups.map((group) => groupItem(group, onSelect)));
}

/**
 * @param {MoveGroup} group
 * @param {(partition: Partition) => void} [onSelect]
 */
function groupItem(group, onSelect) {
  const named = group.partitions.slice(0, NAMED_MAX);
  const chips = named.map((moved) => {
    const { from, to } = moved;
    const way = from.length > 0 && to.length > 0 && h("span", null, ` ${from.join(",")} → ${to.join(",")}`);
    if (!onSelect) return h("span", { class: "cores-chip" }, nameOf(moved), way);
    return h("a", { class: "cores-chip", ...selecting(moved, onSelect) }, nameOf(moved), way);
  });
  const more = group.count - named.length;
  const left = remainder(group);
  return h(
    "li",
    { "data-tone": STATES[group.state]?.[1] },
    h(
      "div",
      { class: "cores-move-head" },
      stateBadge(group.state),
      h("b", null, format.plural(group.count, STATES[group.state]?.[2] ?? "partition")),
      group.age_ms !== null && h("span", { class: "muted small" }, format.ago(Date.now() - group.age_ms)),
    ),
    h("p", null, sentence(group.reason)),
    left && h("p", { class: "muted small" }, left),
    named.length > 0 &&
      h("div", { class: "cores-chips" }, chips, more > 0 && h("span", { class: "muted" }, `+${format.count(more)}`)),
  );
}

/**
 * Returns the content of the card "Moves".
 * @param {MoveList} list
 * @param {(partition: Partition) => void} onSelect
 */
export function moveList({ groups, pause, notes }, onSelect) {
  const folded = groups.slice(UNFOLDED_MAX);
  const isQuiet = groups.length === 0 && notes.length === 0;
  const quiet = "Nothing has moved in the last hour. Partitions move by themselves when brokers or loads change.";
  return h(
    "div",
    { class: "stack" },
    notes.map((note) => notice("warn", note)),
    pause !== null && h("p", { class: "muted small" }, `Load is not evened out at present, because ${pause}.`),
    isQuiet && h("p", { class: "muted" }, quiet),
    groups.length > 0 && groupList(groups.slice(0, UNFOLDED_MAX), onSelect),
    folded.length > 0 &&
      h("details", null, h("summary", null, format.plural(folded.length, "more reason")), groupList(folded, onSelect)),
  );
}
