// The page "Cores": brokers, their shards and the replicas on them, with each move and its reason.

import { card, checkbox, empty, fill, format, h, input, linkButton, live } from "../../kit/index.js";
import { Board } from "./board.js";
import { busiest, busiestList } from "./busiest.js";
import { describe, withLastShards } from "./changes.js";
import { Explanation } from "./explanation.js";
import { HEAT_STEPS } from "./model.js";
import { moveList } from "./moves.js";
import { change } from "./plans.js";

/** @import { View } from "../../kit/index.js" */
/** @import { CoreMap, Partition } from "./model.js" */

export const style = new URL("style.css", import.meta.url);

/** The pause between two maps. */
const MAP_EVERY_MS = 1500;
/** The pause between two lists of moves, and between two explanations. Each one runs the planner. */
const REASONS_EVERY_MS = 4000;

/** @param {View} view */
export async function render(view) {
  view.heading({ title: "Cores", subtitle: "Each shard is one core, and each tile is a replica of a partition." });
  const first = await loadMap(view).catch((error) => (error?.status === 403 ? null : Promise.reject(error)));
  if (!first) {
    const text = "This page needs the right Describe on the cluster. An administrator can grant it.";
    view.root.append(empty("You may not see the brokers", text, linkButton("Go to your topics", "#/topics")));
    return;
  }
  new CoresPage(view, first).start();
}

/**
 * @param {View} view
 * @returns {Promise<CoreMap>}
 */
function loadMap(view) {
  return view.get("/cores", { search: view.params.get("q"), internal: view.params.has("internal") || null });
}

/** The parts of the page, and the selection that they share. */
class CoresPage {
  #status = h("p", { class: "cores-status", role: "status" });
  /** The number of changes of the filter. An answer for an earlier filter is dropped. */
  #filters = 0;
  #filtersOfMap = 0;
  #isTellingOfMove = false;
  /** @type {Element | null} */
  #opener = null;
  #isFirst = true;
  #map;
  #view;
  #board;
  #explanation;
  #moves;
  #busiest;
  /** @type {{refresh(): Promise<unknown>} | undefined} */
  #polling;

  /**
   * @param {View} view
   * @param {CoreMap} first
   */
  constructor(view, first) {
    this.#view = view;
    this.#map = first;
    const onSelect = (/** @type {Partition} */ partition) => this.#select(partition);
    this.#board = new Board({
      signal: view.signal,
      onSelect,
      onAction: async (broker, action) => {
        await change(view, broker, action);
        void this.#polling?.refresh();
        void this.#moves.refresh();
      },
    });
    this.#explanation = new Explanation(view, () => this.#select(null));
    const load = () => view.get("/cores/moves");
    this.#moves = live(view, { load, render: (list) => moveList(list, onSelect), every: REASONS_EVERY_MS });
    this.#busiest = live(view, {
      load: async () => busiest(this.#map),
      render: (leaders) => busiestList(leaders, onSelect),
      every: MAP_EVERY_MS,
    });
  }

  start() {
    const view = this.#view;
    const map = h("div", { class: "cores-main" }, this.#board.element, legend());
    const hot = card({ title: "Busiest partitions" }, this.#busiest.element);
    const moves = card({ title: "Moves" }, this.#moves.element);
    const side = h("div", { class: "cores-side" }, this.#explanation.element, moves, hot);
    const layout = h("div", { class: "cores-layout" }, map, side);
    view.root.append(h("div", { class: "cores-page" }, this.#toolbar(), layout));
    this.#polling = view.poll(() => this.#update(), MAP_EVERY_MS);
    view.poll(() => this.#explanation.refresh(), REASONS_EVERY_MS);
    const [topic, number] = [view.params.get("topic"), view.params.get("partition") ?? ""];
    if (topic && /^\d{1,9}$/.test(number)) this.#show({ topic, partition: Number(number) });
  }

  #toolbar() {
    const { params } = this.#view;
    const label = "Filter by topic";
    const value = params.get("q") ?? "";
    const search = input({ type: "search", placeholder: label, "aria-label": label, maxlength: 249, value });
    const internal = checkbox("Internal topics", { checked: params.has("internal") });
    let timer = 0;
    const apply = () => {
      if (this.#view.signal.aborted) return;
      this.#view.setParams({ q: search.value.trim() || null, internal: internal.input.checked ? "1" : null });
      this.#filters += 1;
      this.#isTellingOfMove = false;
      this.#board.reset();
      void this.#polling?.refresh();
    };
    search.addEventListener("input", () => {
      window.clearTimeout(timer);
      timer = window.setTimeout(apply, 200);
    });
    internal.input.addEventListener("change", apply);
    return h("div", { class: "cores-toolbar" }, search, internal.element, this.#status);
  }

  async #update() {
    const [filters, isFirst] = [this.#filters, this.#isFirst];
    this.#isFirst = false;
    const loaded = isFirst ? this.#map : await loadMap(this.#view);
    if (filters !== this.#filters) return;
    const map = filters === this.#filtersOfMap ? withLastShards(loaded, this.#map) : loaded;
    this.#map = map;
    this.#filtersOfMap = filters;
    const sentences = describe(this.#board.update(map), map);
    const broker = this.#view.params.get("broker");
    if (isFirst && broker) this.#board.reveal(Number(broker));
    if (sentences.length > 0) {
      this.#isTellingOfMove = true;
      fill(this.#status, h("b", { class: "num" }, format.clock(Date.now())), " ", sentences.join(" "));
      void this.#moves.refresh();
    } else if (!this.#isTellingOfMove) {
      const text = contents(map, this.#view.params);
      if (this.#status.textContent !== text) this.#status.textContent = text;
    }
  }

  /** @param {Partition | null} partition */
  #select(partition) {
    this.#view.setParams({ topic: partition?.topic ?? null, partition: partition && String(partition.partition) });
    this.#show(partition && { topic: partition.topic, partition: partition.partition });
    if (partition) {
      this.#opener = document.activeElement;
      this.#explanation.element.focus();
    } else if (this.#opener instanceof HTMLElement) {
      this.#opener.focus();
    }
  }

  /** @param {Partition | null} partition */
  #show(partition) {
    this.#board.select(partition);
    void this.#explanation.show(partition);
  }
}

/**
 * Says what the map shows.
 * @param {CoreMap} map
 * @param {URLSearchParams} params
 */
function contents(map, params) {
  const isFiltered = params.has("q");
  const shards = map.brokers.flatMap((broker) => broker.shards);
  const named = shards.reduce((sum, shard) => sum + shard.replicas.length, 0);
  const matching = shards.reduce((sum, shard) => sum + shard.matching_count, 0);
  if (matching === 0) {
    return isFiltered ? "No topic matches the filter." : "No partitions to show. Create a topic, and they appear here.";
  }
  const replicas = format.plural(matching, "replica");
  const hidden = shards.reduce((sum, shard) => sum + shard.replica_count, 0) - matching;
  const kinds = isFiltered ? "other" : params.has("internal") ? "restricted" : "internal or restricted";
  const rest = hidden > 0 ? `, without ${format.plural(hidden, "replica")} of ${kinds} topics` : "";
  if (named === matching) return `Showing ${replicas}${rest}. Select one to learn why it is there.`;
  return `Showing ${format.count(named)} of ${replicas}${rest}: the moving and the busiest. Filter to see others.`;
}

function legend() {
  /** @type {(role: string, heat: number, motion?: string) => HTMLElement} */
  const swatch = (role, heat, motion = "") =>
    h("span", { class: "cores-swatch", "data-role": role, "data-heat": heat, "data-motion": motion });
  const ramp = [0, ...HEAT_STEPS].map((_, heat) => swatch("leader", heat));
  const hottest = `${HEAT_STEPS.at(-1)} % of a core`;
  return h(
    "ul",
    { class: "cores-legend", "aria-label": "Legend" },
    h("li", null, "Idle", h("span", { class: "cores-ramp" }, ramp), hottest),
    h("li", null, swatch("leader", 2), "Leader"),
    h("li", null, swatch("follower", 2), "Follower"),
    h("li", null, swatch("behind", 2, "arriving"), "Moving"),
    h("li", null, swatch("behind", 2), "Not in sync"),
    h("li", null, swatch("leaderless", 2), "No leader"),
    h("li", null, swatch("offline", 2), "Offline"),
  );
}
