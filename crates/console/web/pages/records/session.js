// One search of the page: its requests, its progress, and stopping and continuing it.

import { searchOnce, searchPages } from "./api.js";
import { SearchNotes } from "./notes.js";

/** @import { Page, Search, Topic, TopicRecord } from "./api.js" */

/** Records that the first request and each "Load more" ask for. */
const PAGE_RECORDS = 50;
/** Rows that a live tail keeps. */
export const TAIL_RECORDS_MAX = 200;
/** Offsets by which a tail may lag. If the lag still grows, the tail jumps to the end. */
const TAIL_BEHIND_MAX = 2000;
/** Time for which the broker waits for a new record. */
const TAIL_WAIT_MS = 2000;
/** Pause between two requests of a tail. It limits how often the rows move. */
const TAIL_PAUSE_MS = 250;
/** Pause of a tail after a broker has failed. */
const TAIL_RETRY_MS = 2000;

export class SearchSession {
  /** @type {Page | null} The latest response. */
  page = null;
  /** @type {unknown} Why the latest request has failed. */
  error = null;
  scannedRecords = 0;
  scannedBytes = 0;
  isStopped = false;
  /** Whether a tail has left out records, because they arrived faster than it shows them. */
  hasSkipped = false;
  /** Records that a tail has received since it last jumped to the end. */
  #recordsSinceSkip = 0;
  /** @type {AbortController | null} */
  #running = null;

  /**
   * @param {Topic} topic
   * @param {Search} search
   * @param {(records: TopicRecord[]) => void} onChange Called with the new records, which may be none.
   */
  constructor(topic, search, onChange) {
    this.topic = topic;
    this.search = search;
    this.onChange = onChange;
    this.isLive = search.start === "end";
    this.notes = new SearchNotes(this.isLive);
  }

  get isRunning() {
    return this.#running !== null;
  }

  /** Whether a tail still keeps rows from before its latest jump to the end. */
  get hasSkippedAmongRows() {
    return this.hasSkipped && this.#recordsSinceSkip < TAIL_RECORDS_MAX;
  }

  /** Continues at the cursor, until a page of records is found or the search is stopped. */
  async run() {
    const running = new AbortController();
    const signal = AbortSignal.any([running.signal, this.topic.view.signal]);
    this.#running = running;
    this.error = null;
    this.isStopped = false;
    this.onChange([]);
    try {
      await (this.isLive ? this.#follow(signal) : this.#fill(signal));
    } catch (error) {
      if (!signal.aborted) this.error = error;
    }
    if (signal.aborted) return;
    this.#running = null;
    this.onChange([]);
  }

  /** The broker keeps no state, so that a search ends when nothing asks for more. */
  stop() {
    this.#running?.abort();
    this.#running = null;
    this.isStopped = true;
  }

  /** @param {AbortSignal} signal */
  async #fill(signal) {
    const options = { count: PAGE_RECORDS, cursor: this.page?.cursor, signal };
    for await (const page of searchPages(this.topic, this.search, options)) this.#accept(page, signal);
  }

  /** @param {AbortSignal} signal */
  async #follow(signal) {
    let cursor = this.page?.cursor;
    while (!signal.aborted) {
      let pause = TAIL_PAUSE_MS;
      try {
        // The first request only finds the end, from which the tail is live.
        const request = { ...this.search, cursor, limit: TAIL_RECORDS_MAX, wait_ms: cursor ? TAIL_WAIT_MS : 0 };
        const page = await searchOnce(this.topic, request, signal);
        const [before, behind] = [this.page?.progress.offsets_left ?? 0, page.progress.offsets_left];
        const isFallingBehind = page.outcome === "limit" && before > TAIL_BEHIND_MAX && behind > before;
        cursor = isFallingBehind ? undefined : page.cursor;
        this.hasSkipped ||= isFallingBehind;
        this.#accept(page, signal);
        this.#recordsSinceSkip = isFallingBehind ? 0 : this.#recordsSinceSkip + page.records.length;
        if (page.outcome === "budget") continue;
      } catch (error) {
        const status = /** @type {{status?: number}} */ (error).status;
        if (signal.aborted || (status !== 0 && status !== 429 && status !== 503)) throw error;
        this.notes.accept([`${/** @type {Error} */ (error).message} The tail continues when the broker answers.`]);
        this.onChange([]);
        pause = TAIL_RETRY_MS;
      }
      await new Promise((resolve) => setTimeout(resolve, pause));
    }
  }

  /**
   * @param {Page} page
   * @param {AbortSignal} signal
   */
  #accept(page, signal) {
    signal.throwIfAborted();
    this.page = page;
    this.scannedRecords += page.progress.scanned_records;
    this.scannedBytes += page.progress.scanned_bytes;
    this.notes.accept(page.notes);
    this.onChange(page.records);
  }
}
