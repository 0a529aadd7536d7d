// The slowest requests of all brokers, and the stages of one of them.

/** @import { View } from "../../kit/index.js" */
import {
  ApiError, badge, brokerHref, button, dialog, empty, facts, format, h, href, link, plainTable, segmented, table, time,
} from "../../kit/index.js";
import { visible } from "../records/bytes.js";

export const style = new URL("style.css", import.meta.url);

/** @typedef {{stage: string, broker: number | null, offset_us: number, duration_us: number}} Stage */

/**
 * @typedef {object} Timed
 * @property {number} broker
 * @property {string} api
 * @property {number} start_us
 * @property {number} duration_us
 * @property {number} throttle_us
 * @property {number} delay_us
 * @property {string} cause
 * @property {number | null} cause_broker
 * @property {boolean} abandoned
 * @property {string | null} client_id
 * @property {string | null} principal
 * @property {string | null} client_address
 * @property {string | null} topic
 * @property {number | null} partition
 * @property {number} partition_count
 * @property {number[]} lagging_brokers
 * @property {Stage[]} stages
 */

const REFRESH_MS = 5000;
const KINDS = [{ value: "slow", label: "Slow" }, { value: "sampled", label: "Sampled" }];
const PERIODS = [{ value: "5", label: "5 min" }, { value: "60", label: "1 h" }, { value: "0", label: "All" }];

/** @param {View} view */
export function render(view) {
  view.heading({ title: "Requests", subtitle: "The slowest recent requests, and what has delayed them." });
  let isSampled = view.params.has("sampled");
  let minutes = PERIODS.find(({ value }) => value === view.params.get("minutes"))?.value ?? "0";
  const change = () => {
    view.setParams({ sampled: isSampled ? 1 : null, minutes: minutes === "0" ? null : minutes });
    return list.reset();
  };
  const kinds = segmented("Requests", KINDS, isSampled ? "sampled" : "slow", (value) => {
    isSampled = value === "sampled";
    return change();
  });
  const periods = segmented("Period", PERIODS, minutes, (value) => {
    minutes = value;
    return change();
  });
  const list = table(view, {
    label: "Requests",
    search: "Search topics, clients and causes",
    limit: 20,
    every: REFRESH_MS,
    toolbar: [kinds, periods],
    columns: [
      { key: "request", title: "Request", cell: requestCell },
      { key: "delay", title: "Delay", numeric: true, cell: (row) => micros(row.delay_us) },
      { key: "cause", title: "Cause", cell: (row) => badge(stageName(row.cause, row.cause_broker)) },
      { key: "partition", title: "Partition", wide: true, cell: partition },
      { key: "client", title: "Client", wide: true, cell: client },
      { key: "stages", title: "", cell: (row) => button("Stages", () => showStages(row), { small: true }) },
    ],
    load: (query) => load(view, { ...query, sampled: isSampled, minutes }),
    empty: empty("No requests", "A request is slow from slow.request.threshold.ms on."),
  });
  view.root.append(h("section", { class: "card" }, list.element));
}

/**
 * @param {View} view
 * @param {{search: string, offset: number, limit: number, sampled: boolean, minutes: string}} query
 */
async function load(view, { search, offset, limit, sampled, minutes }) {
  try {
    /** @type {{total: number, requests: Timed[], notes: string[]}} */
    const page = await view.get("/requests", { search, offset, limit, sampled: String(sampled), minutes });
    return { total: page.total, rows: page.requests, note: page.notes.join(" ") };
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 403) throw error;
    return { total: 0, rows: [], note: "Requests need the right Describe on the cluster." };
  }
}

/** @param {number} amount */
function micros(amount) {
  return h("span", { class: "nowrap" }, format.duration(amount / 1000));
}

/**
 * @param {string} stage
 * @param {number | null} broker
 */
function stageName(stage, broker) {
  return broker === null ? stage : `${stage} ${broker}`;
}

/** @param {Timed} row */
function requestCell(row) {
  const origin = h("div", { class: "muted small" }, `broker ${row.broker}, `, time(row.start_us / 1000));
  return [h("strong", null, row.api), origin];
}

/** @param {Timed} row */
function partition({ topic, partition: number, partition_count: count }) {
  if (topic === null) return "–";
  const others = count > 1 ? ` and ${format.count(count - 1)} more` : "";
  const detail = h("span", { class: "muted" }, ` ${number ?? ""}${others}`);
  return h("span", { class: "break" }, link(href(["topics", topic]), topic), detail);
}

/** @param {Timed} row */
function client({ client_id: id, principal, client_address: address }) {
  const origin = [principal, address].filter((part) => part !== null).join(", ");
  return [h("div", { class: "break" }, visible(id ?? "–")), h("div", { class: "muted small break" }, visible(origin))];
}

/** @param {Timed} row */
function showStages(row) {
  const throttle = {
    stage: "quota, after the response", broker: null, offset_us: row.duration_us, duration_us: row.throttle_us,
  };
  const total = Math.max(1, row.duration_us + row.throttle_us);
  /** @param {Stage} stage */
  const bar = (stage) => h("div", {
    class: `stage-bar ${stage.stage === "wait" ? "is-neutral" : "is-accent"}`,
    style: { "--from": `${(100 * stage.offset_us) / total}%`, "--length": `${(100 * stage.duration_us) / total}%` },
  });
  dialog(
    { title: `${row.api} of ${format.duration(row.delay_us / 1000)}`, wide: true },
    facts([
      ["Start", format.instant(row.start_us / 1000)],
      ["Broker", link(brokerHref(row.broker), `Broker ${row.broker}`)],
      ["Client", client(row)],
      row.topic !== null && ["Partition", partition(row)],
      row.lagging_brokers.length > 0 && ["Followers behind", row.lagging_brokers.join(", ")],
      row.abandoned && ["Response", "The connection ended before it was sent."],
    ]),
    plainTable({
      label: "Stages",
      rows: row.throttle_us > 0 ? [...row.stages, throttle] : row.stages,
      columns: [
        { key: "stage", title: "Stage", cell: (stage) => stageName(stage.stage, stage.broker) },
        { key: "time", title: "Time", numeric: true, cell: (stage) => micros(stage.duration_us) },
        { key: "timeline", title: "Timeline", wide: true, cell: bar },
      ],
    }),
  );
}
