// One broker at `#/brokers/ID`: its state, its addresses and its settings.

import { ApiError, badge, card, checkbox, empty, figures, fill, format, h, href } from "../../kit/index.js";
import { linkButton, live, plainTable, table } from "../../kit/index.js";
import { stateBadges } from "../overview/brokers.js";
import { helpText, spoken } from "../topics/help.js";

/** @import { Column, View } from "../../kit/index.js" */

/**
 * @typedef {{id: number, state: string, mode: string | null, controller: boolean, release: string | null,
 *   rack: string | null, cluster_address: string | null, leaders: number, replicas: number,
 *   listeners: {name: string, address: string, shard: number | null}[]}} Broker
 * @typedef {{name: string, value: string | null, secret: boolean, source: string, live: boolean, no_effect: boolean,
 *   help: string, unit: string | null}} Setting
 */

export const style = new URL("../topics/style.css", import.meta.url);

const REFRESH_MS = 5000;
/** The settings that have the addresses of the HTTP listeners. */
const HTTP_ADDRESSES = [
  ["admin.listener", "Console and metrics"],
  ["registry.listener", "Schema registry"],
  ["registry.advertised.url", "Schema registry, from outside"],
  ["proxy.listener", "HTTP proxy"],
  ["proxy.advertised.url", "HTTP proxy, from outside"],
  ["iceberg.listener", "Catalog of tables"],
  ["iceberg.advertised.url", "Catalog of tables, from outside"],
];
/** @type {Record<string, string>} */
const SOURCES = { start: "at the start", broker: "live, this broker", cluster: "live, all brokers" };

/** @type {Column<Setting>[]} */
const COLUMNS = [
  { key: "name", title: "Setting", value: ({ name, help }) => `${name} ${help}`, cell: nameCell },
  { key: "value", title: "Value", cell: valueCell },
  { key: "source", title: "Set", wide: true, cell: sourceCell },
];

/** @param {View} view */
export async function render(view) {
  if (!/^\d{1,9}$/.test(view.path[1] ?? "")) {
    view.root.append(empty("Choose a broker", null, linkButton("Go to the overview", "#/overview")));
    return;
  }
  const crumbs = [{ label: "Overview", href: href(["overview"]) }];
  view.heading({ title: `Broker ${view.path[1]}`, crumbs });
  /** @type {Broker} */
  const { id } = await view.get(`/brokers/${view.path[1]}`, { node: view.params.has("node") });
  const badges = h("span");
  const actions = linkButton("Show its cores", href(["cores"], { broker: id }));
  view.heading({ title: `Broker ${id}`, crumbs, badges, actions });
  /** @type {Promise<Setting[]>} */
  const settings = view.get(`/brokers/${id}/settings`).then((answer) => answer.settings);
  /** @type {Setting[]} */
  let known = [];
  const summary = live(view, {
    every: REFRESH_MS,
    load: async () => {
      /** @type {Broker} */
      const broker = await view.get(`/brokers/${id}`);
      fill(badges, stateBadges(broker, broker.controller));
      return broker;
    },
    render: (broker) => [keyFigures(broker), addressCard(broker, known)],
  });
  const list = h("div", { class: "loading" });
  view.root.append(summary.element, card({ title: "Settings" }, list));
  try {
    known = await settings;
    list.replaceWith(settingTable(view, known));
    await summary.refresh();
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const why = error.status === 403 ? "They need the right DescribeConfigs on the cluster." : error.message;
    list.replaceWith(empty("The settings cannot be shown", why));
  }
}

/** @param {Broker} broker */
function keyFigures({ release, rack, leaders, replicas }) {
  const [version, ...build] = release?.split(" ") ?? ["–"];
  return figures([
    { label: "Version", value: version, note: release === null ? "not announced" : build.join(" ") },
    { label: "Leaders", value: format.count(leaders), note: "with internal topics" },
    { label: "Replicas", value: format.count(replicas), note: "with internal topics" },
    rack !== null && { label: "Rack", value: rack },
  ]);
}

/**
 * @param {Broker} broker
 * @param {Setting[]} settings
 */
function addressCard({ listeners, cluster_address: clusterAddress }, settings) {
  const rows = [
    ...listeners.map(({ name, shard, address }) => {
      return { use: `Kafka clients (${name}${shard === null ? "" : `, shard ${shard}`})`, address };
    }),
    { use: "Other brokers", address: clusterAddress },
    ...HTTP_ADDRESSES.map(([name, use]) => ({ use, address: settings.find((each) => each.name === name)?.value })),
  ].filter(({ address }) => address && address !== "off");
  const subtitle = "Kafka's addresses are the advertised ones. Those of HTTP are shown as the settings have them.";
  return card({ title: "Addresses", subtitle }, plainTable({
    label: "Addresses",
    rows,
    columns: [
      { key: "use", title: "For" },
      { key: "address", title: "Address", cell: ({ address }) => h("span", { class: "mono break" }, address) },
    ],
  }));
}

/**
 * @param {View} view
 * @param {Setting[]} settings
 */
function settingTable(view, settings) {
  const changed = checkbox("Only those that are set", {
    checked: view.params.has("own"),
    onchange: () => {
      view.setParams({ own: changed.input.checked ? 1 : null });
      return list.reset();
    },
  });
  const rank = (/** @type {Setting} */ it) => (it.source === "default" ? 1 + Number(it.no_effect) : 0);
  const sorted = [...settings].sort((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name));
  const list = table(view, {
    label: "Settings",
    search: "Search settings",
    columns: COLUMNS,
    toolbar: changed.element,
    rows: () => sorted.filter(({ source }) => source !== "default" || !view.params.has("own")),
  });
  return list.element;
}

/** @param {Setting} setting */
function nameCell({ name, help, live: isLive, no_effect: hasNoEffect }) {
  const marks = [hasNoEffect && badge("no effect"), isLive && !hasNoEffect && badge("changes live")];
  return [
    h("div", { class: "row" }, h("span", { class: "mono break" }, name), marks),
    h("p", { class: "topics-help muted small" }, helpText({ help, no_effect: null })),
  ];
}

/** @param {Setting} setting */
function valueCell(setting) {
  const { secret, source, value } = setting;
  if (secret && source !== "default") return badge("hidden");
  if (!value) return h("span", { class: "muted" }, value === null ? "not set" : "empty");
  const words = spoken(setting, value);
  const exact = h("div", { class: words ? "topics-value mono muted small" : "topics-value mono" }, value);
  return [words && h("div", null, words), exact];
}

/** @param {Setting} setting */
function sourceCell({ source }) {
  return source in SOURCES ? badge(SOURCES[source], "accent") : h("span", { class: "muted" }, source);
}
