// The API's answers about mirrors, and what both views show alike.

import { badge, format, h, meter } from "../../kit/index.js";

/** @import { Column, Tone } from "../../kit/index.js" */

/**
 * @typedef {object} CopyFigures
 * @property {number} partitions
 * @property {number} stopped_partitions
 * @property {number} unchecked_partitions
 * @property {number} unknown_partitions
 * @property {number} copied_records
 * @property {number} lag_records
 * @property {number} lag_ms
 * @property {number} missed_records
 * @property {number} bytes_per_second
 * @property {number | null} remaining_ms
 */

/** @typedef {{name: string, promoted: boolean, fault: string | null, figures: CopyFigures}} MirroredTopic */

/**
 * @typedef {object} Mirror
 * @property {string} name
 * @property {string} state
 * @property {number} created_ms
 * @property {string[]} source
 * @property {string} source_cluster_id
 * @property {string[]} included
 * @property {string[]} excluded
 * @property {number | null} limit_bytes_per_second
 * @property {string[]} problems
 * @property {string[]} notes
 * @property {CopyFigures} figures
 * @property {number} total
 * @property {MirroredTopic[]} topics
 */

/** @typedef {{may_change: boolean, mirrors: Mirror[]}} MirrorList */
/** @typedef {{name: string, figures: CopyFigures, promoted?: boolean}} Copy A mirror, or one of its topics. */

/** Milliseconds between two loads of a view. */
export const REFRESH_MS = 3000;

/** @type {Record<string, Tone>} */
const TONES = { copying: "good", paused: "warn" };

/** @type {Column<Copy>[]} */
export const LAG_COLUMNS = [
  { key: "lag", title: "Lag", numeric: true, cell: whileCopied((it) => lag(it.figures)) },
  { key: "behind", title: "Behind by", numeric: true, cell: whileCopied((it) => format.duration(it.figures.lag_ms)) },
  { key: "progress", title: "Copied", numeric: true, cell: whileCopied(progress) },
  { key: "end", title: "Time left", numeric: true, wide: true, cell: whileCopied((it) => timeLeft(it.figures)) },
  {
    key: "rate",
    title: "Rate",
    numeric: true,
    wide: true,
    cell: whileCopied((it) => format.byteRate(it.figures.bytes_per_second)),
  },
];

/**
 * Returns badges for the state of a mirror, and for whatever is wrong with it.
 * @param {Mirror} mirror
 */
export function mirrorBadges({ state, problems, figures }) {
  const { stopped_partitions: stopped, unchecked_partitions: unchecked, missed_records: missed } = figures;
  return [
    badge(state, TONES[state]),
    stopped > 0 && badge(`${format.plural(stopped, "partition")} stopped`, "bad"),
    unchecked > 0 && badge(`${format.plural(unchecked, "partition")} unchecked`, "warn"),
    problems.length > 0 && badge(format.plural(problems.length, "problem"), "bad"),
    missed > 0 && badge(`${format.plural(missed, "record")} missed`, "warn"),
  ];
}

/**
 * Returns the lag in records, which is only a lower bound while that of some partitions is unknown.
 * @param {CopyFigures} figures
 */
export function lag({ lag_records: records, unknown_partitions: unknown }) {
  if (unknown === 0) return format.count(records);
  return records > 0 ? `≥ ${format.count(records)}` : "unknown";
}

/**
 * Returns the copied share of the records with a bar. It is 100 % only if nothing is missing.
 * @param {Copy} copy
 */
export function progress({ name, figures }) {
  const { copied_records: copied, lag_records: missing } = figures;
  if (figures.unknown_partitions > 0) return "unknown";
  const fraction = missing > 0 ? Math.min(99, Math.floor((100 * copied) / (copied + missing))) / 100 : 1;
  const tone = figures.stopped_partitions > 0 ? "bad" : "accent";
  const bar = meter(fraction, { label: `Progress of ${name}`, tone });
  return h("span", { class: "mirrors-progress" }, format.percent(fraction), bar);
}

/**
 * Returns the expected time until nothing is missing.
 * @param {CopyFigures} figures
 */
export function timeLeft({ remaining_ms: remaining, lag_records: missing }) {
  if (remaining === null) return "unknown";
  return missing === 0 ? "up to date" : format.duration(Math.max(1, Math.ceil(remaining / 1000)) * 1000);
}

/**
 * Returns a cell that has a dash for a row without partitions that are being copied.
 * @param {NonNullable<Column<Copy>["cell"]>} cell
 */
function whileCopied(cell) {
  return (/** @type {Copy} */ copy) => (copy.promoted || copy.figures.partitions === 0 ? "–" : cell(copy));
}
