// The table of brokers.

import { badge, brokerHref, format, h, link, meter, plainTable } from "../../kit/index.js";

/** @import { Activity } from "./charts.js" */
/** @import { Member, Overview } from "./health.js" */
/** @typedef {Member & {activity: Activity | undefined}} Row */

/** A disk is shown as nearly full from this share on. It is the default of balance.disk.max.percent. */
const DISK_WARNING = 0.8;

/**
 * @param {Overview} overview
 * @param {Activity[]} activities
 */
export function brokerTable({ brokers, controller }, activities) {
  const rows = brokers.map((broker) => ({ ...broker, activity: activities.find((it) => it.id === broker.id) }));
  /** @type {(title: string, cell: (row: Row) => string) => {key: string, title: string, cell: typeof cell}} */
  const number = (title, cell) => ({ key: title, title, cell, ...{ numeric: true, wide: true } });
  return plainTable({
    label: "Brokers",
    rows,
    columns: [
      { key: "id", title: "Broker", cell: (row) => link(brokerHref(row.id), `Broker ${row.id}`) },
      { key: "state", title: "State", cell: (row) => stateBadges(row, row.id === controller) },
      number("Leaders", (row) => format.count(row.leaders)),
      number("Replicas", (row) => format.count(row.replicas)),
      number("In", (row) => format.byteRate(row.activity?.bytes_in_per_second)),
      number("Out", (row) => format.byteRate(row.activity?.bytes_out_per_second)),
      number("Stored", (row) => format.bytes(row.activity?.log_bytes)),
      { key: "disk", title: "Disk", cell: disk },
    ],
  });
}

/**
 * @param {{state: string, mode: string | null}} row
 * @param {boolean} isController
 */
export function stateBadges(row, isController) {
  const isChanging = row.state === "starting" || row.state === "stopping";
  return h(
    "span",
    { class: "row" },
    badge(row.state, row.state === "serving" ? "good" : isChanging ? "warn" : "bad"),
    row.mode && badge(row.mode, "warn"),
    isController && badge("controller", "neutral"),
  );
}

/** @param {Row} row */
function disk({ id, activity }) {
  const [used, free] = [activity?.disk_used_bytes ?? null, activity?.disk_free_bytes ?? null];
  if (used === null || free === null) return "–";
  const share = used / Math.max(1, used + free);
  const bar = meter(share, { label: `Disk of broker ${id}`, tone: share >= DISK_WARNING ? "warn" : "good" });
  return h("span", { class: "row" }, bar, h("span", { class: "muted small nowrap" }, `${format.bytes(free)} free`));
}
