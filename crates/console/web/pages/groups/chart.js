// The lag over time: the samples of the coordinator, and finer ones while the page is open.

import { timeChart } from "../../kit/index.js";

/** @import { Group } from "./model.js" */

/** @typedef {{ms: number, lags: Map<string, number | null>}} Sample */

const HOUR_MS = 3_600_000;
const SPAN_MIN_MS = 60_000;
/** The topics with a line of their own. The others are added up. */
const LINES_MAX = 7;

/** Returns a function that takes each new description of a group, and draws the chart. */
export function lagChart() {
  /** @type {Map<number, Sample>} */
  const known = new Map();
  return (/** @type {Group} */ group) => {
    const now = group.timestamp_ms;
    for (const sample of samplesOf(group)) known.set(sample.ms, sample);
    for (const ms of known.keys()) if (ms < now - HOUR_MS) known.delete(ms);
    const samples = [...known.values()].sort((a, b) => a.ms - b.ms);
    const from = Math.min(samples[0].ms, now - SPAN_MIN_MS);
    return timeChart({ label: "Lag over time", series: seriesOf(samples), from, to: now });
  };
}

/**
 * @param {Group} group
 * @returns {Sample[]}
 */
function samplesOf({ history, topics, timestamp_ms: now }) {
  /** @type {Sample[]} */
  const past = history.timestamps_ms.map((ms) => ({ ms, lags: new Map() }));
  for (const [topic, lags] of Object.entries(history.topics)) {
    // Null also stands for the time before and after the group has read the topic.
    const known = lags.flatMap((lag, index) => (lag === null ? [] : [index]));
    const last = topics.some((it) => it.topic === topic) ? lags.length - 1 : Math.max(...known);
    for (let index = Math.min(...known); index <= last; index++) past[index].lags.set(topic, lags[index]);
  }
  return [...past, { ms: now, lags: new Map(topics.map(({ topic, lag }) => [topic, lag])) }];
}

/** @param {Sample[]} samples */
function seriesOf(samples) {
  /** @type {Map<string, number>} */
  const peaks = new Map();
  for (const { lags } of samples) {
    for (const [topic, lag] of lags) if (lag !== null) peaks.set(topic, Math.max(peaks.get(topic) ?? 0, lag));
  }
  const ranked = [...peaks].sort((a, b) => b[1] - a[1]).map(([topic]) => topic);
  const lines = ranked.slice(0, LINES_MAX).sort().map((topic) => ({ name: topic, topics: [topic] }));
  if (ranked.length > LINES_MAX) lines.push({ name: "other topics", topics: ranked.slice(LINES_MAX) });
  return lines.map(({ name, topics }) => ({ name, points: samples.map((sample) => [sample.ms, sum(sample, topics)]) }));
}

/**
 * Returns null if the lag of one of the topics is unknown. A partial sum would look like progress.
 * @param {Sample} sample
 * @param {string[]} topics
 */
function sum({ lags }, topics) {
  if (topics.some((topic) => lags.get(topic) === null)) return null;
  const values = topics.flatMap((topic) => lags.get(topic) ?? []);
  return values.length > 0 ? values.reduce((a, b) => a + b) : null;
}
