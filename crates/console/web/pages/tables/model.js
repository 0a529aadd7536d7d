// The API's answers about Iceberg tables, and the badges that both views show.

import { badge, format } from "../../kit/index.js";

/** @import { Tone } from "../../kit/index.js" */

/**
 * @typedef {object} TableStatus
 * @property {string} topic
 * @property {string} table
 * @property {string} rejected_table
 * @property {string} mode
 * @property {string} state
 * @property {string | null} error
 * @property {string | null} metadata_location
 * @property {number | null} committed_ms
 * @property {number | null} lag_records
 * @property {number | null} lag_ms
 * @property {number | null} progress
 * @property {number | null} missed_records
 * @property {number | null} rows
 * @property {number | null} rejected_records
 * @property {boolean} retrying
 * @property {number | null} files
 * @property {number | null} bytes
 * @property {number | null} snapshots
 */

/**
 * @typedef {object} TableDetails
 * @property {TableStatus} status
 * @property {string | null} advice
 * @property {boolean} may_retry
 * @property {boolean} may_drop
 * @property {{reader: string, lines: string}[]} readers
 * @property {string | null} readers_error
 */

/** Milliseconds between two loads of a view. */
export const REFRESH_MS = 3000;

/** @type {Record<string, Tone>} */
const TONES = { following: "good", backfilling: "info", waiting: "warn", unknown: "warn", stopped: "bad" };

/**
 * Returns badges for the state of a table, and for the records that it lacks.
 * @param {TableStatus} status
 */
export function tableBadges({ state, progress, rejected_records: rejected, missed_records: missed }) {
  const share = state === "backfilling" && progress !== null && `, ${Math.floor(100 * progress)} %`;
  return [
    badge([state, share], TONES[state]),
    Boolean(rejected) && badge(`${format.count(rejected)} rejected`, "warn"),
    Boolean(missed) && badge(`${format.count(missed)} missed`, "warn"),
  ];
}
