// The records of a topic: search, live tail, produce, replay and export.

import {
  badge, button, card, empty, failure, fill, format, h, meter, notice, report, tabs, topicTabs,
} from "../../kit/index.js";
import { loadWhole, subjectsOf } from "./api.js";
import { recordDialog } from "./detail.js";
import { exportDialog } from "./export.js";
import { recordList } from "./list.js";
import { produceDialog } from "./produce.js";
import { searchForm } from "./query.js";
import { replayDialog } from "./replay.js";
import { SearchSession, TAIL_RECORDS_MAX } from "./session.js";

/** @import { View } from "../../kit/index.js" */
/** @import { Topic, TopicRecord } from "./api.js" */

export const style = new URL("style.css", import.meta.url);

const OFFSETS_TOPIC = "__consumer_offsets";
const TOO_FAST = "Records arrived too fast to show them all. A filter helps.";

/** @param {View} view */
export async function render(view) {
  const name = view.path[1];
  /** @type {Topic} */
  const topic = { view, name, subjects: await subjectsOf(view, name), decoding: { isStandard: false } };
  const results = new Results(topic);
  const form = searchForm(view, topic.subjects.length > 0 || name === OFFSETS_TOPIC, search);

  function search() {
    const committed = form.commit();
    topic.decoding = committed.decoding;
    results.begin(committed.search);
  }

  const produce = async () => void ((await produceDialog(topic)) && results.showWritten());
  view.heading({
    title: topic.name,
    crumbs: [{ label: "Topics", href: "#/topics" }],
    actions: button("Produce record", produce, { icon: "plus", writes: true }),
  });
  view.root.append(tabs(view, topicTabs(topic.name), { current: "records" }), form.element, results.element);
  search();
  const place = /^(\d+):(\d+)$/.exec(view.params.get("record") ?? "");
  if (place) {
    const whole = loadWhole(topic, { partition: Number(place[1]), offset: Number(place[2]) });
    await whole.then((record) => results.open(record), report);
  }
}

/** The found records, with the state of their search and the actions on them. */
class Results {
  /** @type {SearchSession | null} */
  #session = null;
  #status = h("div", { class: "row", role: "status" });
  #notes = h("div", { class: "records-notes" });
  #placeholder = h("div");
  #toggle = button("Stop", () => this.#stopOrContinue(), { small: true });
  #more = button("Load more", () => void (this.#session?.isRunning || this.#session?.run()));
  #replay = button("Replay…", () => this.#replaySelected(), { small: true, icon: "refresh", writes: true });
  #export = button("Export…", () => this.#exportShown(), { small: true, icon: "download" });
  #list;

  /** @param {Topic} topic */
  constructor(topic) {
    this.topic = topic;
    this.#list = recordList(topic, { onOpen: (record) => this.open(record), onSelect: () => this.#showActions() });
    const state = h("div", { class: "row" }, this.#status, this.#toggle);
    const actions = h("div", { class: "row" }, this.#replay, this.#export);
    const bar = h("div", { class: "spread records-bar" }, state, actions);
    const more = h("div", { class: "records-more" }, this.#more);
    this.element = card({}, bar, this.#notes, this.#list.element, this.#placeholder, more);
    this.element.classList.add("records-results");
  }

  /** @param {import("./api.js").Search} search */
  begin(search) {
    this.#session?.stop();
    this.#list.clear();
    const session = new SearchSession(this.topic, search, (records) => {
      if (session.isLive) this.#list.prepend(records, TAIL_RECORDS_MAX);
      else this.#list.append(records);
      this.#show(session);
    });
    this.#session = session;
    // A screen reader would never finish announcing a tail.
    this.#status.setAttribute("aria-live", session.isLive ? "off" : "polite");
    void session.run();
  }

  /** Searches again if new records belong at the top of the list, or the list is empty. */
  showWritten() {
    const session = this.#session;
    if (!session || session.isLive) return;
    if (session.search.start === "newest" || this.#list.records().length === 0) this.begin(session.search);
  }

  /** @param {TopicRecord} record */
  open(record) {
    recordDialog(this.topic, record, () => this.showWritten());
  }

  #stopOrContinue() {
    const session = this.#session;
    if (!session?.isRunning) return void session?.run();
    session.stop();
    this.#show(session);
  }

  async #replaySelected() {
    if (await replayDialog(this.topic, this.#list.selected())) this.showWritten();
  }

  #exportShown() {
    const selected = this.#list.selected();
    const session = this.#session;
    const search = session && !session.isLive ? session.search : null;
    if (selected.length > 0) return exportDialog(this.topic, { records: selected, kind: "selected", gaps: [] }, search);
    const records = this.#list.records();
    const gaps = [...(session?.notes.list() ?? []), ...(session?.hasSkippedAmongRows ? [TOO_FAST] : [])];
    // A full tail drops its oldest rows but keeps its notes, which have no position among the rows.
    const gapsMayBeOlder = session?.isLive && records.length === TAIL_RECORDS_MAX && !session.hasSkippedAmongRows;
    return exportDialog(this.topic, { records, kind: "listed", gaps, gapsMayBeOlder }, search);
  }

  #showActions() {
    this.#replay.disabled = this.#list.selected().length === 0;
    this.#replay.title = this.#replay.disabled ? "Select records to replay them" : "";
    this.#export.disabled = this.#list.records().length === 0;
  }

  /** @param {SearchSession} session */
  #show(session) {
    const count = this.#list.records().length;
    const { error, isLive, isRunning, isStopped, page } = session;
    fill(this.#status, isLive ? tailStatus(session, count) : searchStatus(session, count));
    this.#status.setAttribute("aria-busy", String(isRunning && page === null));
    const [stop, resume] = isLive ? ["Pause", "Resume"] : ["Stop", isStopped ? "Continue" : "Try again"];
    this.#toggle.textContent = isRunning ? stop : resume;
    this.#toggle.hidden = !isRunning && !isStopped && page?.outcome !== "unavailable";
    this.#more.hidden = isLive || isStopped || error !== null || count === 0 || page?.outcome === "end";
    const skipped = session.hasSkipped && notice("info", TOO_FAST);
    fill(this.#notes, session.notes.list().map((note) => notice("warn", note)), skipped);
    fill(this.#placeholder, error === null ? count === 0 && emptyState(session) : errorState(session));
  }
}

/**
 * @param {SearchSession} session
 * @param {number} count
 */
function searchStatus({ error, isRunning, isStopped, page, scannedBytes, scannedRecords, search }, count) {
  if (page === null) return error === null && (isRunning ? "Searching…" : "Stopped");
  const { offsets_left: left, offsets_total: total } = page.progress;
  const found = h("strong", null, format.plural(count, search.filter ? "matching record" : "record"));
  if (!search.filter && !isRunning) {
    return [found, left > 0 && h("span", { class: "muted" }, `of about ${format.count(total)}`)];
  }
  const done = total === 0 ? 1 : 1 - left / total;
  const read = `${format.plural(scannedRecords, "record")} read (${format.bytes(scannedBytes)})`;
  const state = page.outcome === "end" ? "Searched to the end" : `${format.percent(done)} searched`;
  return [
    found,
    isStopped && badge("Stopped", "warn"),
    page.outcome !== "end" && meter(done, { label: "Progress of the search", tone: "accent" }),
    h("span", { class: "muted" }, `${state}, ${read}`),
  ];
}

/**
 * @param {SearchSession} session
 * @param {number} count
 */
function tailStatus({ isRunning, page, scannedRecords, search }, count) {
  if (isRunning && page === null) return "Finding the end of the topic…";
  const behind = page?.progress.offsets_left ?? 0;
  const details = [
    search.filter && `${format.plural(scannedRecords, "record")} read`,
    behind > 0 && `${format.count(behind)} behind`,
  ];
  return [
    isRunning ? badge("Live", "good") : badge("Paused", "warn"),
    h("strong", null, count === TAIL_RECORDS_MAX ? `The latest ${count} records` : format.plural(count, "new record")),
    h("span", { class: "muted" }, details.filter(Boolean).join(", ")),
  ];
}

/** @param {SearchSession} session */
function emptyState({ isLive, isRunning, page, search }) {
  if (isLive) return isRunning && empty("Waiting for new records", "They appear here as they arrive.");
  if (page?.outcome !== "end") return false;
  if (search.filter && page.progress.offsets_total > 0) {
    return empty("No record matches", 'Texts must match in case, and the number 7 is not the text "7".');
  }
  if (search.start === "offset" || search.start === "time" || search.partitions) {
    return empty("No records here", "Choose an earlier start, or other partitions.");
  }
  return empty("No records yet", "Produce one, or choose the live tail to watch them arrive.");
}

/** @param {SearchSession} session */
function errorState(session) {
  const { status, message } = /** @type {{status?: number, message: string}} */ (session.error);
  // Trying the same search again would not help.
  if (status === 400) return h("div", { role: "alert" }, notice("bad", message));
  return failure(session.error, () => void session.run());
}
