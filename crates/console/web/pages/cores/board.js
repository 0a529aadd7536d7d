// The map of all brokers. It keeps one tile for each named replica, and animates what has moved.

import { fill, h, svg } from "../../kit/index.js";
import { arrange, BrokerBox, paint, summary } from "./broker.js";
import { placesOf, Tracker } from "./changes.js";
import { nameOf } from "./model.js";
import { fly, isAnimated, line, slide } from "./motion.js";

/** @import { OnAction } from "./broker.js" */
/** @import { Change, Place } from "./changes.js" */
/** @import { CoreMap, Partition } from "./model.js" */
/** @import { Point } from "./motion.js" */

/** Maximum number of moves that are drawn as lines. */
const LINES_MAX = 60;
/** Tiles are large if no shard has more than `LARGE_MAX` of them, and medium up to `MEDIUM_MAX`. */
const [LARGE_MAX, MEDIUM_MAX] = [24, 60];

/** The brokers with their shards and tiles, and the overlay on top of them. */
export class Board {
  #list = h("div", { class: "cores-brokers" });
  #lines = svg("g");
  #trails = svg("g");
  #tip = h("div", { class: "cores-tip", hidden: true });
  #layer = h("div", { class: "cores-overlay", "aria-hidden": "true" }, svg("svg", {}, this.#lines, this.#trails));
  element = h("div", { class: "cores-board" }, this.#list, this.#layer, this.#tip);

  /** @type {Map<number, BrokerBox>} */
  #brokers = new Map();
  /** @type {Map<string, HTMLElement>} */
  #tiles = new Map();
  /** @type {WeakMap<EventTarget, Place>} */
  #placeOf = new WeakMap();
  /** @type {Map<string, Place[]>} */
  #places = new Map();
  #tracker = new Tracker();
  /** @type {string | null} */
  #selected = null;
  /** @type {Place | undefined} */
  #pointed;
  #onAction;

  /** @param {{onSelect: (partition: Partition) => void, onAction: OnAction, signal: AbortSignal}} handlers */
  constructor({ onSelect, onAction, signal }) {
    this.#onAction = onAction;
    const placeAt = (/** @type {Event} */ event) => (event.target ? this.#placeOf.get(event.target) : undefined);
    this.#list.addEventListener("click", (event) => {
      const place = placeAt(event);
      if (place) onSelect(place.replica);
    });
    for (const type of ["pointerover", "focusin"]) this.#list.addEventListener(type, (it) => this.#point(placeAt(it)));
    for (const type of ["pointerleave", "focusout"]) this.#list.addEventListener(type, () => this.#point(undefined));
    this.#list.addEventListener("keydown", (event) => {
      if (event.key === "Escape") this.#point(undefined);
      else if (placeAt(event)) step(event);
    });
    const observer = new ResizeObserver(() => this.#highlight());
    observer.observe(this.#list);
    signal.addEventListener("abort", () => observer.disconnect());
  }

  /** Forgets the last map, so that the next one shows no moves. */
  reset() {
    this.#tracker = new Tracker();
  }

  /**
   * Shows a map, and returns what has moved since the last one.
   * @param {CoreMap} map
   */
  update(map) {
    const places = placesOf(map);
    const changes = this.#tracker.advance(places);
    const before = changes.length > 0 && isAnimated() ? this.#centres() : null;
    const beforeInShard = before && this.#centres(centreInShard);
    this.#places = places;
    const focused = this.#placeOf.get(document.activeElement ?? this.element);
    this.#draw(map);
    this.#keepFocus(focused);
    this.#point(this.#pointed && places.get(this.#pointed.name)?.find((it) => it.key === this.#pointed?.key));
    this.#dimOtherTopics();
    this.#highlight();
    if (before && beforeInShard) {
      this.#slide(changes, beforeInShard);
      this.#fly(changes, before);
    }
    return changes;
  }

  /**
   * Marks the replicas of a partition.
   * @param {Partition | null} partition
   */
  select(partition) {
    this.#selected = partition && nameOf(partition);
    this.#highlight();
  }

  /**
   * Marks a broker, and scrolls to it.
   * @param {number} id
   */
  reveal(id) {
    const element = this.#brokers.get(id)?.element;
    element?.classList.add("cores-revealed");
    element?.scrollIntoView({ block: "nearest" });
  }

  /** @param {CoreMap} map */
  #draw(map) {
    const former = this.#tiles;
    this.#tiles = new Map();
    for (const place of [...this.#places.values()].flat()) {
      const tile = former.get(place.key) ?? h("button", { type: "button", class: "cores-tile" });
      paint(tile, place.replica);
      this.#tiles.set(place.key, tile);
      this.#placeOf.set(tile, place);
    }
    const shards = map.brokers.flatMap((broker) => broker.shards).filter((shard) => shard.id !== null);
    const fullest = Math.max(0, ...shards.map((shard) => shard.replicas.length));
    this.element.dataset.size = fullest <= LARGE_MAX ? "large" : fullest <= MEDIUM_MAX ? "medium" : "small";
    const boxes = map.brokers.map((broker) => {
      const box = this.#brokers.get(broker.id) ?? new BrokerBox(broker, this.#onAction);
      box.update(broker, map, (it) => /** @type {HTMLElement} */ (this.#tiles.get(`${nameOf(it)}@${broker.id}`)));
      return /** @type {const} */ ([broker.id, box]);
    });
    this.#brokers = new Map(boxes);
    arrange(this.#list, boxes.map(([, box]) => box.element));
  }

  /**
   * Returns the focus to a tile that has lost it by moving to another shard or position.
   * @param {Place | undefined} focused
   */
  #keepFocus(focused) {
    const tile = focused && this.#tiles.get(focused.key);
    if (tile && tile !== document.activeElement) tile.focus({ preventScroll: true });
  }

  /**
   * @param {Change[]} changes
   * @param {Map<string, Point>} before The former centres of the tiles within their shards.
   */
  #slide(changes, before) {
    const now = this.#centres(centreInShard);
    const flying = new Set(changes.filter((change) => change.kind !== "leadership").map((change) => change.to.key));
    for (const [key, tile] of this.#tiles) {
      const [from, to] = [before.get(key), now.get(key)];
      if (from && to && !flying.has(key)) slide(tile, from, to);
    }
  }

  /**
   * @param {Change[]} changes
   * @param {Map<string, Point>} before The former centres of the tiles.
   */
  #fly(changes, before) {
    const now = this.#centres();
    const flights = changes.flatMap((change) => {
      const [from, to, tile] = [before.get(change.from.key), now.get(change.to.key), this.#tiles.get(change.to.key)];
      return from && to && tile ? [{ change, from, to, tile }] : [];
    });
    fly({ layer: this.#layer, trails: this.#trails }, flights);
  }

  /** Returns the centre of each tile. */
  #centres(measure = centre) {
    return new Map([...this.#tiles].map(([key, tile]) => [key, measure(tile)]));
  }

  /**
   * Shows the name of the replica under the pointer or the focus, and dims other topics.
   * @param {Place | undefined} place
   */
  #point(place) {
    const tile = place && this.#tiles.get(place.key);
    const isOther = place?.key !== this.#pointed?.key;
    this.#pointed = place;
    this.#tip.hidden = !tile;
    if (tile) {
      fill(this.#tip, h("b", null, place.name), summary(place.replica));
      const { x, y } = centre(tile);
      const left = Math.min(x - this.#tip.offsetWidth / 2, this.element.offsetWidth - this.#tip.offsetWidth);
      this.#tip.style.setProperty("left", `${Math.max(0, left)}px`);
      this.#tip.style.setProperty("top", `${y - tile.offsetHeight / 2}px`);
    }
    if (!isOther) return;
    this.#dimOtherTopics();
    this.#highlight();
  }

  #dimOtherTopics() {
    const topic = this.#pointed?.replica.topic;
    for (const tile of this.#tiles.values()) {
      const isOther = topic !== undefined && topic !== this.#placeOf.get(tile)?.replica.topic;
      tile.classList.toggle("cores-other-topic", isOther);
    }
  }

  /** Marks the selected and the pointed partition, and draws lines to their followers and for each copy. */
  #highlight() {
    const names = new Set([this.#selected, this.#pointed?.name]);
    const marked = [...names].map((name) => this.#places.get(name ?? "") ?? []);
    /** @type {(from: Place | undefined, to: Place, kind: "follows" | "copies") => SVGElement[]} */
    const connect = (from, to, kind) => {
      const [start, end] = [from && this.#tiles.get(from.key), this.#tiles.get(to.key)];
      return start && end && start !== end ? [line(centre(start), centre(end), kind, end.offsetWidth / 2)] : [];
    };
    const leaderOf = (/** @type {Place[]} */ places) => places.find((place) => place.replica.role === "leader");
    const follows = marked.flatMap((places) => places.flatMap((to) => connect(leaderOf(places), to, "follows")));
    const copies = [...this.#places.values()]
      .flatMap((places) => places.filter((it) => it.replica.motion === "arriving").map((to) => ({ places, to })))
      .slice(0, LINES_MAX)
      .flatMap(({ places, to }) => {
        return connect(places.find((it) => it.replica.motion === "leaving") ?? leaderOf(places), to, "copies");
      });
    this.#lines.replaceChildren(...copies, ...follows);
    this.#list.querySelectorAll(".cores-marked").forEach((tile) => tile.classList.remove("cores-marked"));
    marked.flat().forEach((place) => this.#tiles.get(place.key)?.classList.add("cores-marked"));
  }
}

/**
 * Returns the centre of a tile on the board, which is its nearest positioned ancestor.
 * Animations do not change the result.
 * @param {HTMLElement} tile
 * @returns {Point}
 */
function centre(tile) {
  return { x: tile.offsetLeft + tile.offsetWidth / 2, y: tile.offsetTop + tile.offsetHeight / 2 };
}

/**
 * Returns the centre of a tile within the tiles of its shard.
 * @param {HTMLElement} tile
 * @returns {Point}
 */
function centreInShard(tile) {
  const { x, y } = centre(tile);
  return { x: x - (tile.parentElement?.offsetLeft ?? 0), y: y - (tile.parentElement?.offsetTop ?? 0) };
}

/**
 * Moves the focus between the tiles of a shard with the arrow keys, Home and End.
 * @param {KeyboardEvent} event
 */
function step(event) {
  const tile = /** @type {HTMLElement} */ (event.target);
  const tiles = /** @type {HTMLElement[]} */ ([...(tile.parentElement?.children ?? [])]);
  const [at, columns] = [tiles.indexOf(tile), tiles.filter((it) => it.offsetTop === tiles[0]?.offsetTop).length];
  /** @type {Record<string, number>} */
  const targets = {
    ArrowLeft: at - 1,
    ArrowRight: at + 1,
    ArrowUp: at - columns,
    ArrowDown: at + columns,
    Home: 0,
    End: tiles.length - 1,
  };
  const next = tiles[targets[event.key] ?? -1];
  if (!next || event.altKey) return;
  event.preventDefault();
  tile.tabIndex = -1;
  next.tabIndex = 0;
  next.focus();
}
