// The API's answers about topics, and what all views of topics show alike.

import { badge, format } from "../../kit/index.js";

/**
 * @typedef {object} LogFigures
 * @property {number | null} records
 * @property {number | null} size_bytes
 * @property {number | null} total_bytes
 * @property {number | null} remote_bytes
 * @property {number | null} upload_pending_ms
 * @property {number | null} records_per_second
 * @property {number | null} bytes_per_second
 */

/**
 * @typedef {object} TopicFacts
 * @property {string} name
 * @property {boolean} internal
 * @property {boolean} mirrored
 * @property {boolean} tiered
 * @property {boolean | null} compacted
 * @property {number} partition_count
 * @property {number} replicas
 * @property {number} leaderless
 * @property {number} under_replicated
 */

/**
 * @typedef {object} Placement
 * @property {number} partition
 * @property {number | null} leader
 * @property {number[]} replicas
 * @property {number[]} in_sync
 * @property {number | null} start_offset
 * @property {number | null} end_offset
 */

/** @typedef {Placement & LogFigures} Partition */
/** @typedef {TopicFacts & LogFigures & {groups: number, lag: number | null}} ListedTopic */
/** @typedef {TopicFacts & LogFigures & {id: string, total: number, partitions: Partition[], notes: string[]}} Topic */

/**
 * @typedef {object} SettingHelp
 * @property {string} name
 * @property {string} help
 * @property {string | null} unit
 * @property {string | null} valid
 * @property {string[]} choices
 * @property {string | null} default
 * @property {string | null} no_effect
 */

/** @typedef {SettingHelp & {value: string | null, source: "topic" | "broker" | "default"}} Setting */

/** Milliseconds between two loads of a view. */
export const REFRESH_MS = 5000;

/**
 * Returns the path of a topic in the API.
 * @param {string} name
 */
export function topicPath(name) {
  return `/topics/${encodeURIComponent(name)}`;
}

/**
 * Returns badges for whatever is unusual about a topic.
 * @param {TopicFacts} topic
 */
export function topicBadges({ internal, mirrored, tiered, compacted, leaderless, under_replicated: lagging }) {
  return [
    internal && badge("internal"),
    mirrored && badge("mirrored, read-only", "info"),
    tiered && badge("tiered", "info"),
    compacted && badge("compacted"),
    leaderless > 0 && badge(`${format.count(leaderless)} without a leader`, "bad"),
    lagging > 0 && badge(`${format.count(lagging)} under-replicated`, "warn"),
  ];
}
