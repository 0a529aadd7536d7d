// The overlay of the map: the animations of moves, and the lines between replicas.

import { h, svg } from "../../kit/index.js";
import { heat } from "./model.js";

/** @import { Change } from "./changes.js" */
/** @typedef {{x: number, y: number}} Point */

/** Maximum number of moves that one update animates. Further moves are shown without animation. */
const FLIGHTS_MAX = 160;
const FLIGHT_MS = 1000;
/** The animations of one update start within this time, so that all end before the next update. */
const DEPARTURES_MS = 400;

/** Returns whether the user accepts animations. */
export function isAnimated() {
  return !window.matchMedia("(prefers-reduced-motion: reduce)").matches;
}

/**
 * Returns the path of an arc between two points.
 * @param {Point} from
 * @param {Point} to
 */
function arc(from, to) {
  const [dx, dy] = [to.x - from.x, to.y - from.y];
  const bend = Math.min(0.25, 60 / Math.max(1, Math.hypot(dx, dy)));
  return `M ${from.x} ${from.y} Q ${from.x + dx / 2 + dy * bend} ${from.y + dy / 2 - dx * bend} ${to.x} ${to.y}`;
}

/**
 * Returns a line between two replicas.
 * @param {Point} from
 * @param {Point} to
 * @param {"follows" | "copies"} kind
 * @param {number} radius The distance from each point at which the line ends.
 */
export function line(from, to, kind, radius) {
  const part = radius / Math.max(2 * radius, Math.hypot(to.x - from.x, to.y - from.y));
  const at = (/** @type {number} */ t) => ({ x: from.x + (to.x - from.x) * t, y: from.y + (to.y - from.y) * t });
  return svg("path", { class: `cores-line cores-line-${kind}`, d: arc(at(part), at(1 - part)) });
}

/**
 * Animates each change along an arc to its tile. The tile of a replica appears when the animation ends.
 * @param {{layer: HTMLElement, trails: SVGElement}} overlay
 * @param {{change: Change, from: Point, to: Point, tile: HTMLElement}[]} flights
 */
export function fly({ layer, trails }, flights) {
  const shown = flights.slice(0, FLIGHTS_MAX);
  shown.forEach(({ change, from, to, tile }, index) => {
    const timing = { duration: FLIGHT_MS, delay: (index * DEPARTURES_MS) / shown.length, easing: "ease-in-out" };
    const isLeadership = change.kind === "leadership";
    const body = h("span", {
      class: isLeadership ? "cores-flight cores-spark" : "cores-flight",
      "data-heat": heat(change.to.replica.load_percent),
      style: { "offset-path": `path("${arc(from, to)}")` },
    });
    const trail = svg("path", { class: "cores-line cores-line-trail", d: arc(from, to), pathLength: 1 });
    layer.append(body);
    trails.append(trail);
    trail.animate({ strokeDashoffset: [0.35, -0.65] }, timing);
    // The property `scale` would also stretch the path.
    const transform = ["scale(1)", "scale(1.35)", "scale(1)"];
    body.animate({ offsetDistance: ["0%", "100%"], transform, opacity: [1, 1] }, timing).onfinish = () => {
      body.remove();
      trail.remove();
      tile.animate({ scale: [1.45, 1] }, { duration: 350, easing: "ease-out" });
    };
    const waiting = isLeadership ? 0.4 : 0;
    tile.animate({ opacity: [waiting, waiting] }, { duration: timing.delay + FLIGHT_MS });
  });
}

/**
 * Slides a tile from its former position, after tiles before it were added or removed.
 * @param {HTMLElement} tile
 * @param {Point} from
 * @param {Point} to
 */
export function slide(tile, from, to) {
  if (Math.hypot(to.x - from.x, to.y - from.y) < 1) return;
  tile.animate({ translate: [`${from.x - to.x}px ${from.y - to.y}px`, "0 0"] }, { duration: 450, easing: "ease" });
}
