// The API's answers about groups, and what all views of groups show alike.

import { badge, h, href, link } from "../../kit/index.js";

/**
 * @typedef {object} ListedGroup
 * @property {string} id
 * @property {string} type
 * @property {string} state
 * @property {number | null} members
 * @property {number} topic_count
 * @property {string[]} topics
 * @property {number | null} lag
 */

/**
 * @typedef {object} Progress
 * @property {string} topic
 * @property {number} partition
 * @property {number | null} offset
 * @property {number | null} start_offset
 * @property {number | null} end_offset
 * @property {number | null} lag
 * @property {number | null} lag_seconds
 * @property {number[]} readers
 */

/**
 * @typedef {object} Member
 * @property {string} id
 * @property {string | null} instance_id
 * @property {string} client_id
 * @property {string} host
 * @property {Record<string, number[]> | null} assignment
 * @property {Thread | null} streams
 */

/** @typedef {{process_id: string, endpoint: string | null, active_tasks: string[], standby_tasks: string[]}} Thread */

/**
 * @typedef {object} Task
 * @property {string} id
 * @property {string} state
 * @property {string[]} topics
 * @property {number | null} lag
 * @property {number | null} active
 * @property {number | null} target
 * @property {{member: number, lag: number | null}[]} standbys
 */

/** @typedef {{missing_topics: string[], process_count: number, task_count: number, tasks: Task[]}} Streams */

/**
 * @typedef {object} Group
 * @property {string} id
 * @property {string} type
 * @property {string} state
 * @property {string | null} assignor
 * @property {number} coordinator
 * @property {number | null} lag
 * @property {number | null} lag_seconds
 * @property {{topic: string, lag: number | null}[]} topics
 * @property {number} partition_count
 * @property {number} uncommitted_count
 * @property {Progress[]} partitions
 * @property {Member[]} members
 * @property {Streams | null} streams
 * @property {{timestamps_ms: number[], topics: Record<string, (number | null)[]>}} history
 * @property {number} timestamp_ms
 * @property {string[]} notes
 */

/** Milliseconds between two loads of a view. */
export const REFRESH_MS = 5000;

/**
 * Returns a badge for Kafka's name of a state.
 * @param {string} state
 */
export function stateBadge(state) {
  if (state === "Stable") return badge(state, "good");
  if (state === "NotReady") return badge("Not ready", "warn");
  return badge(state.replace("Rebalance", " rebalance"), state === "Empty" || state === "Dead" ? "neutral" : "warn");
}

/** @param {string} topic */
export function topicLink(topic) {
  return h("span", { class: "break" }, link(href(["topics", topic]), topic));
}

/** @param {Member} member */
export function memberName(member) {
  return member.instance_id ?? (member.client_id || member.id);
}

/**
 * Returns a group's id so that different ids look different: invisible characters, and spaces that
 * a page would not show, become escapes.
 * @param {string} id
 */
export function shownId(id) {
  return id.replace(/[\p{Cc}\p{Cf}]|[^\S ]|^ | $| (?= )/gu, (character) => {
    return `\\u${(character.codePointAt(0) ?? 0).toString(16).padStart(4, "0")}`;
  });
}
