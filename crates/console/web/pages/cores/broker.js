// One broker on the map, with its shards. The elements last from one update to the next, so that
// focus and animations do too.

import { badge, brokerHref, button, fill, format, h, link } from "../../kit/index.js";
import { heat, nameOf, showPercent } from "./model.js";

/** @import { Broker, CoreMap, Replica, Shard } from "./model.js" */
/** @typedef {(broker: Broker, action: "drain" | "resume" | "decommission" | "shards") => Promise<void>} OnAction */

const ROLES = {
  leader: "leader",
  follower: "follower",
  behind: "not in sync",
  leaderless: "no leader",
  offline: "offline",
};

/**
 * Makes `children` the children of `parent`, and leaves those alone that are in their place.
 * @param {HTMLElement} parent
 * @param {HTMLElement[]} children
 */
export function arrange(parent, children) {
  const wanted = new Set(/** @type {Element[]} */ (children));
  [...parent.children].filter((child) => !wanted.has(child)).forEach((child) => child.remove());
  let next = parent.firstElementChild;
  for (const child of children) {
    if (child === next) next = child.nextElementSibling;
    else parent.insertBefore(child, next);
  }
}

/**
 * Describes a replica in a few words.
 * @param {Replica} replica
 */
export function summary(replica) {
  const load = replica.load_percent > 0 ? `${showPercent(replica.load_percent)} of a core` : "idle";
  return [ROLES[replica.role], replica.motion, load].filter(Boolean).join(", ");
}

/**
 * Gives a tile the look and the label of its replica.
 * @param {HTMLElement} tile
 * @param {Replica} replica
 */
export function paint(tile, replica) {
  const label = `${nameOf(replica)}, ${summary(replica)}`;
  if (tile.getAttribute("aria-label") === label) return;
  tile.setAttribute("aria-label", label);
  const { role, motion, partition } = replica;
  Object.assign(tile.dataset, { role, motion: motion ?? "", heat: heat(replica.load_percent), number: partition });
}

/** One shard: its CPU time, and a tile for each named replica. */
class ShardBox {
  #title = h("span", { class: "cores-shard-name" });
  #cpu = h("span", { class: "cores-shard-cpu num" });
  #tiles = h("div", { class: "cores-tiles" });
  #foot = h("p", { class: "cores-shard-foot" });
  element = h(
    "div",
    { class: "cores-shard", role: "group" },
    h("div", { class: "cores-shard-head" }, this.#title, this.#cpu),
    h("div", { class: "cores-gauge" }),
    this.#tiles,
    this.#foot,
  );

  /**
   * @param {Broker} broker
   * @param {Shard} shard
   * @param {HTMLElement[]} tiles
   */
  update(broker, shard, tiles) {
    const name = shard.id === null ? "Not open" : `Shard ${shard.id}`;
    const isSpare = shard.id !== null && broker.active_shards !== null && shard.id >= broker.active_shards;
    const cpu = shard.cpu_percent;
    this.element.setAttribute("aria-label", `${name} of broker ${broker.id}`);
    this.element.classList.toggle("cores-spare", isSpare);
    this.element.style.setProperty("--cores-cpu", `${Math.min(100, cpu ?? 0)}%`);
    this.#title.textContent = name;
    this.#cpu.textContent = isSpare ? "spare" : cpu === null ? "" : `${showPercent(cpu)} CPU`;
    arrange(this.#tiles, tiles);
    // A shard is one stop of the Tab key.
    const stop = tiles.find((tile) => tile === document.activeElement) ?? tiles[0];
    for (const tile of tiles) tile.tabIndex = tile === stop ? 0 : -1;
    const unnamed = shard.matching_count - shard.replicas.length;
    const counts = `${format.plural(shard.replica_count, "replica")} · ${format.count(shard.leader_count)} leading`;
    const hidden = shard.replica_count - shard.matching_count;
    fill(
      this.#foot,
      shard.replica_count > 0 && counts,
      hidden > 0 && ` · ${format.count(hidden)} hidden`,
      unnamed > 0 && h("b", null, `+${format.count(unnamed)} more`),
    );
  }
}

/** One broker: its state, its actions and its shards. */
export class BrokerBox {
  #badges = h("span", { class: "row" });
  #facts = h("p", { class: "cores-broker-facts" });
  #actions = h("div", { class: "cores-actions" });
  #list = h("div", { class: "cores-shards" });
  /** @type {Map<number | null, ShardBox>} */
  #shards = new Map();
  #offered = "";
  #broker;
  #onAction;

  /**
   * @param {Broker} broker
   * @param {OnAction} onAction
   */
  constructor(broker, onAction) {
    this.#broker = broker;
    this.#onAction = onAction;
    const name = h("h2", null, link(brokerHref(broker.id), `Broker ${broker.id}`));
    const title = h("div", { class: "cores-broker-title" }, name, this.#badges);
    this.element = h(
      "section",
      { class: "cores-broker", "aria-label": `Broker ${broker.id}` },
      h("div", { class: "cores-broker-head" }, h("div", null, title, this.#facts), this.#actions),
      this.#list,
    );
  }

  /**
   * @param {Broker} broker
   * @param {CoreMap} map
   * @param {(replica: Replica) => HTMLElement} tileOf
   */
  update(broker, map, tileOf) {
    this.#broker = broker;
    const isDown = broker.state === "unreachable" || broker.state === "out of disk space";
    this.element.dataset.tone = isDown ? "bad" : broker.mode || broker.state !== "serving" ? "warn" : "good";
    fill(
      this.#badges,
      broker.state !== "serving" && badge(broker.state, isDown ? "bad" : "warn"),
      broker.mode && badge(broker.mode, "warn"),
      broker.id === map.controller && badge("controller", "neutral"),
    );
    this.#facts.textContent = factsOf(broker).join(" · ");
    this.#offer(map.may_change);
    const boxes = broker.shards.map((shard) => {
      const box = this.#shards.get(shard.id) ?? new ShardBox();
      this.#shards.set(shard.id, box);
      box.update(broker, shard, shard.replicas.map(tileOf));
      return box.element;
    });
    arrange(this.#list, boxes);
  }

  /** @param {boolean} mayChange */
  #offer(mayChange) {
    const { id, mode, active_shards: active } = this.#broker;
    const offered = [mayChange, mode, active === null].join();
    if (offered === this.#offered) return;
    this.#offered = offered;
    const hadFocus = this.#actions.contains(document.activeElement);
    /** @type {(text: string, action: Parameters<OnAction>[1], label?: string) => HTMLElement} */
    const offer = (text, action, label = `${text} broker ${id}`) => {
      const kind = action === "resume" ? "primary" : "quiet";
      return button(text, () => this.#onAction(this.#broker, action), { small: true, writes: true, kind, label });
    };
    const buttons = [
      mode ? offer("Resume", "resume") : offer("Drain", "drain"),
      active !== null && offer("Shards", "shards", `Shards of broker ${id}`),
      mode !== "decommissioning" && offer("Decommission", "decommission"),
    ];
    fill(this.#actions, mayChange && buttons);
    if (hadFocus) this.#actions.querySelector("button")?.focus();
  }
}

/** @param {Broker} broker */
function factsOf(broker) {
  const sum = (/** @type {(shard: Shard) => number} */ of) => broker.shards.reduce((all, it) => all + of(it), 0);
  const [leaders, replicas] = [sum((it) => it.leader_count), sum((it) => it.replica_count)];
  return [
    `Leads ${format.count(leaders)} of ${format.plural(replicas, "replica")}`,
    broker.disk_percent !== null && `disk ${broker.disk_percent} % full`,
    broker.rack !== null && `rack ${broker.rack}`,
  ].filter(Boolean);
}
