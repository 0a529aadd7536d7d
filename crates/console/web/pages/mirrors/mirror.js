// One mirror: its lag, its notes, its source and its topics.

import { ApiError, badge, button, card, empty, facts, figures, fill, format, h, href } from "../../kit/index.js";
import { HOLD_MAX_MS, isInUse, link, notice, sentence, swap, table, toast } from "../../kit/index.js";
import { visible } from "../records/bytes.js";
import { LAG_COLUMNS, REFRESH_MS, lag, mirrorBadges, progress, timeLeft } from "./model.js";

/** @import { Child, Column, View } from "../../kit/index.js" */
/** @import { Mirror, MirrorList, MirroredTopic } from "./model.js" */

/** @typedef {MirroredTopic & {isPaused: boolean}} TopicRow */

/** @type {Column<TopicRow>[]} */
const COLUMNS = [
  { key: "name", title: "Topic", cell: nameCell },
  { key: "state", title: "State", cell: stateCell },
  { key: "partitions", title: "Partitions", numeric: true, wide: true, cell: partitionsCell },
  ...LAG_COLUMNS,
];

/** @type {WeakMap<HTMLElement, number>} */
const updatedAt = new WeakMap();

/**
 * @param {View} view
 * @param {string} name
 */
export function renderMirror(view, name) {
  const [badges, actions] = [h("span", { class: "row" }), h("span", { class: "row" })];
  const [summary, definition] = [h("div", { class: "stack" }), h("div", null)];
  view.heading({ title: name, crumbs: [{ label: "Mirrors", href: href(["mirrors"]) }], badges, actions });
  const topics = table(view, {
    label: "Topics",
    search: "Search topics",
    every: REFRESH_MS,
    columns: COLUMNS,
    empty: empty("No topics", "The mirror has not found a topic to copy."),
    load: async ({ search, offset, limit }) => {
      /** @type {MirrorList} */
      const { mirrors: [mirror], may_change: mayChange } = await view.get("/mirrors", { name, search, offset, limit });
      if (!mirror) {
        [badges, actions, summary, definition].forEach((part) => fill(part));
        throw new ApiError(404, "not_found", "there is no such mirror");
      }
      fill(badges, mirrorBadges(mirror));
      update(actions, mayChange && mirror.state !== "promoted" && pauseButton(view, mirror, () => topics.refresh()));
      update(summary, [keyFigures(mirror), remarks(mirror)]);
      update(definition, sourceCard(mirror));
      return { total: mirror.total, rows: mirror.topics.map((it) => ({ ...it, isPaused: mirror.state === "paused" })) };
    },
  });
  view.root.append(summary, card({ title: "Topics" }, topics.element), definition);
}

/**
 * Replaces the content of a part. A click or a selection delays that for a limited time.
 * @param {HTMLElement} part
 * @param {Child} content
 */
function update(part, content) {
  if (isInUse(part) && Date.now() - (updatedAt.get(part) ?? 0) < HOLD_MAX_MS) return;
  swap(part, content);
  updatedAt.set(part, Date.now());
}

/**
 * @param {View} view
 * @param {Mirror} mirror
 * @param {() => Promise<void>} refresh
 */
function pauseButton(view, { name, state }, refresh) {
  const paused = state !== "paused";
  return button(paused ? "Pause" : "Resume", async () => {
    await view.patch(`/mirrors/${encodeURIComponent(name)}`, { paused });
    toast(`${paused ? "Paused" : "Resumed"} the mirror ${name}.`);
    await refresh();
  }, { icon: paused ? "pause" : "play", writes: true });
}

/** @param {Mirror} mirror */
function keyFigures(mirror) {
  const { figures: sums, limit_bytes_per_second: limit } = mirror;
  if (mirror.state === "promoted") return notice("good", "The copy has ended, and clients can write to its topics.");
  const unknown = sums.unknown_partitions > 0 && `unknown for ${format.plural(sums.unknown_partitions, "partition")}`;
  return sums.partitions > 0 && figures([
    { label: "Lag", value: lag(sums), note: unknown || "records that only the source has" },
    { label: "Behind by", value: format.duration(sums.lag_ms), note: "in the slowest partition" },
    { label: "Copied", value: progress(mirror), note: format.plural(sums.copied_records, "record") },
    { label: "Time left", value: timeLeft(sums), note: expectedEnd(mirror) },
    {
      label: "Rate",
      value: format.byteRate(sums.bytes_per_second),
      note: limit === null ? "no limit" : `limited to ${format.byteRate(limit)}`,
    },
  ]);
}

/** @param {Mirror} mirror */
function expectedEnd({ state, figures: sums }) {
  if (state === "paused") return "the mirror is paused";
  if (sums.stopped_partitions > 0) return "partitions are stopped";
  if (sums.remaining_ms === null) return sums.unknown_partitions === 0 && "the lag does not shrink";
  return sums.lag_records > 0 && `expected end ${format.dateTime(Date.now() + sums.remaining_ms)}`;
}

/** @param {Mirror} mirror */
function remarks({ problems, notes, figures: { missed_records: missed } }) {
  const sentences = (/** @type {string[]} */ all) => all.map((text) => sentence(visible(text)));
  return [
    problems.length > 0 && notice("bad", sentences(problems)),
    missed > 0 && notice("warn", `The source has deleted ${format.plural(missed, "record")} before they were copied.`),
    notes.length > 0 && notice("info", sentences(notes)),
  ];
}

/** @param {Mirror} mirror */
function sourceCard(mirror) {
  const list = (/** @type {string[]} */ all) => visible(all.join(", "));
  return card({ title: "Source" }, facts([
    ["Brokers", list(mirror.source)],
    ["Cluster id", visible(mirror.source_cluster_id)],
    ["Topics", list(mirror.included)],
    mirror.excluded.length > 0 && ["Excluded", list(mirror.excluded)],
    ["Mirrored since", format.dateTime(mirror.created_ms)],
  ]));
}

/** @param {TopicRow} topic */
function nameCell({ name }) {
  return h("span", { class: "break" }, link(href(["topics", name]), name));
}

/** @param {TopicRow} topic */
function partitionsCell(topic) {
  return format.count(topic.figures.partitions);
}

/** @param {TopicRow} topic */
function stateCell({ promoted, fault, isPaused, figures: sums }) {
  if (promoted) return badge("promoted");
  if (fault !== null) {
    const reason = h("div", { class: "mirrors-fault muted small" }, visible(fault));
    return [badge(`${format.count(sums.stopped_partitions)} stopped`, "bad"), reason];
  }
  if (sums.unchecked_partitions > 0) return badge(`${format.count(sums.unchecked_partitions)} unchecked`, "warn");
  if (isPaused) return badge("paused", "warn");
  if (sums.unknown_partitions > 0) return badge("starting");
  return sums.lag_records > 0 ? badge("copying", "info") : badge("up to date", "good");
}
