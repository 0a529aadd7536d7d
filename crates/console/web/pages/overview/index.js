// The page "Overview": the health of the cluster, its last hour, and its brokers.

import { card, empty, h, linkButton, live, segmented } from "../../kit/index.js";
import { brokerTable } from "./brokers.js";
import { charts } from "./charts.js";
import { health } from "./health.js";

/** @import { View } from "../../kit/index.js" */
/** @import { History } from "./charts.js" */
/** @import { Overview } from "./health.js" */

export const style = new URL("style.css", import.meta.url);

const HEALTH_EVERY_MS = 3000;
const HISTORY_EVERY_MS = 10_000;
const TABLE_EVERY_MS = 1000;
const BROKERS_NOTE = "Leaders and replicas include internal topics. Stored is the size of all replicas on the disk.";
/** The times that the charts can cover, in minutes. */
const SPANS = [
  { value: "5", label: "5 min" },
  { value: "15", label: "15 min" },
  { value: "60", label: "1 h" },
];

/** @param {View} view */
export async function render(view) {
  view.heading({ title: "Overview" });
  /** @type {Overview | null} */
  const first = await view.get("/overview").catch((error) => (error?.status === 403 ? null : Promise.reject(error)));
  if (!first) {
    const text = "This page needs the right Describe on the cluster. An administrator can grant it.";
    view.root.append(empty("You may not see the cluster's health", text, linkButton("Go to your topics", "#/topics")));
    return;
  }
  view.heading({ title: "Overview", subtitle: `Cluster ${first.cluster_id}, as broker ${first.seen_by} sees it` });
  view.root.append(...parts(view, first));
}

/**
 * Returns the parts of the page. The table of brokers follows the two others, and asks nothing.
 * @param {View} view
 * @param {Overview} first
 */
function parts(view, first) {
  /** @type {{overview: Overview, history: History | null, isFirst: boolean}} */
  const latest = { overview: first, history: null, isFirst: true };
  const span = () => SPANS.find(({ value }) => value === view.params.get("minutes"))?.value ?? "60";
  const brokers = live(view, {
    load: async () => ({ overview: latest.overview, activities: latest.history?.brokers ?? [] }),
    render: ({ overview, activities }) => brokerTable(overview, activities),
    every: TABLE_EVERY_MS,
  });
  const loadHealth = async () => {
    if (!latest.isFirst) latest.overview = await view.get("/overview");
    latest.isFirst = false;
    return latest.overview;
  };
  const loadHistory = async () => {
    /** @type {History} */
    const history = await view.get("/overview/history");
    const isFirst = latest.history === null;
    latest.history = history;
    if (isFirst) void brokers.refresh();
    return { history, spanMs: Number(span()) * 60_000 };
  };
  const activity = live(view, {
    load: loadHistory,
    render: ({ history, spanMs }) => charts(history, spanMs),
    every: HISTORY_EVERY_MS,
  });
  const choice = segmented("Time span", SPANS, span(), (minutes) => {
    view.setParams({ minutes: minutes === "60" ? null : minutes });
    void activity.refresh();
  });
  return [
    live(view, { load: loadHealth, render: health, every: HEALTH_EVERY_MS }).element,
    h("div", { class: "spread" }, h("h2", null, "Activity"), choice),
    activity.element,
    card({ title: "Brokers", subtitle: BROKERS_NOTE }, brokers.element),
  ];
}
