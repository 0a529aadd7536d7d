// The records API, and the loop that continues a search.

/** @import { View } from "../../kit/index.js" */

/**
 * @typedef {{text?: string, base64?: string, size_bytes: number, truncated: boolean}} Field
 * @typedef {{schema_id: number | null, json: Field | null, readable?: Field, error: string | null}} Decoded
 * @typedef {{partition: number, offset: number}} Place
 * @typedef {{partition: number, offset: number, timestamp_ms: number | null, size_bytes: number, truncated: boolean,
 *   key: Field | null, value: Field | null, headers: {key: Field, value: Field | null}[],
 *   decoded_key?: Decoded, decoded_value?: Decoded}} TopicRecord
 * @typedef {{start: string, offset?: number, timestamp_ms?: number, partitions?: number[], filter?: string,
 *   isolation?: string, whole?: boolean, decode?: boolean, key_as?: string, value_as?: string,
 *   wait_ms?: number}} Search
 * @typedef {{scanned_records: number, scanned_bytes: number, offsets_total: number, offsets_left: number}} Progress
 * @typedef {{records: TopicRecord[], outcome: "limit" | "budget" | "end" | "unavailable", cursor: string,
 *   progress: Progress, notes: string[]}} Page
 * @typedef {{decode?: boolean, key_as?: string, value_as?: string, isStandard: boolean}} Decoding
 * @typedef {{view: View, name: string, subjects: string[], decoding: Decoding}} Topic
 */

/** The largest number of records in one response, and in one replay. */
export const PAGE_RECORDS_MAX = 500;
/** Time for which the first search waits to learn whether its topic has schemas. */
const SUBJECTS_WAIT_MS = 2000;

/** @param {Topic} topic */
export function recordsPath(topic) {
  return `/topics/${encodeURIComponent(topic.name)}/records`;
}

/**
 * Returns the name of a record in addresses.
 * @param {Place} place
 */
export function idOf(place) {
  return `${place.partition}:${place.offset}`;
}

/**
 * Sends one request of a search.
 * @param {Topic} topic
 * @param {Search & {limit: number, cursor?: string}} request
 * @param {AbortSignal} signal
 * @returns {Promise<Page>}
 */
export function searchOnce(topic, request, signal) {
  return topic.view.post(`${recordsPath(topic)}/search`, request, {}, { signal });
}

/**
 * Repeats a search until it has `count` records or cannot continue, and yields each response.
 * @param {Topic} topic
 * @param {Search} search
 * @param {{count: number, cursor?: string, signal: AbortSignal}} options
 * @returns {AsyncGenerator<Page>}
 */
export async function* searchPages(topic, search, { count, cursor, signal }) {
  for (let missing = count; missing > 0; ) {
    const page = await searchOnce(topic, { ...search, cursor, limit: Math.min(missing, PAGE_RECORDS_MAX) }, signal);
    yield page;
    if (page.outcome === "end" || page.outcome === "unavailable") return;
    missing -= page.records.length;
    cursor = page.cursor;
  }
}

/**
 * Loads a record with all its bytes.
 * @param {Topic} topic
 * @param {Place} place
 * @returns {Promise<TopicRecord>}
 */
export function loadWhole(topic, place) {
  const { decode, key_as, value_as } = topic.decoding;
  return topic.view.get(`${recordsPath(topic)}/${place.partition}/${place.offset}`, { decode, key_as, value_as });
}

/**
 * Returns the JSON of a decoded key or value in the chosen notation, if there is any.
 * @param {Topic} topic
 * @param {Decoded} [decoded]
 */
export function jsonOf(topic, decoded) {
  return (topic.decoding.isStandard ? null : decoded?.readable) ?? decoded?.json ?? null;
}

/**
 * Returns those of the subjects TOPIC-key and TOPIC-value that exist. A broker without a registry has none.
 * @param {View} view
 * @param {string} topic
 * @returns {Promise<string[]>}
 */
export async function subjectsOf(view, topic) {
  try {
    const signal = AbortSignal.timeout(SUBJECTS_WAIT_MS);
    /** @type {{subjects: {name: string}[]}} */
    const { subjects } = await view.get("/schemas/subjects", { topic }, { signal });
    return subjects.map(({ name }) => name);
  } catch {
    // The subjects only preselect choices that the page shows. A search that decodes reports the failure.
    view.signal.throwIfAborted();
    return [];
  }
}
