// Line icons on a grid of 20 by 20. They are decoration: each stands beside a text or a label.

import { svg } from "./dom.js";

const RING = "M10 2.5a7.5 7.5 0 1 0 0 15a7.5 7.5 0 0 0 0-15z";

const PATHS = {
  plus: "M10 4v12M4 10h12",
  search: "M9 3.5a5.5 5.5 0 1 0 0 11a5.5 5.5 0 0 0 0-11zM13 13l4 4",
  trash: "M3.5 5.5h13M8 5.5v-2h4v2M5 5.5l.8 11h8.4l.8-11M8.5 9v4.5M11.5 9v4.5",
  edit: "M3.5 16.5l.8-3.6l9.2-9.2l2.8 2.8l-9.2 9.2zM11.5 5.7l2.8 2.8",
  copy: "M7.5 7.5h9v9h-9zM12.5 7.5v-4h-9v9h4",
  download: "M10 3v10M6 9.5l4 4l4-4M4 16.5h12",
  refresh: "M16.3 11.5a6.5 6.5 0 1 1-1-5.3M16 2.5v4h-4",
  play: "M6 4l10 6l-10 6z",
  pause: "M7 4.5v11M13 4.5v11",
  close: "M5 5l10 10M15 5L5 15",
  check: "M4 10.5l4 4l8-9",
  warning: "M10 3l8 13.5H2zM10 8.5v3.5M10 14.2v.1",
  info: `${RING}M10 9.5v4M10 6.5v.1`,
  left: "M12 5l-5 5l5 5",
  right: "M8 5l5 5l-5 5",
  up: "M10 15V5M6 9l4-4l4 4",
  down: "M10 5v10M6 11l4 4l4-4",
  theme: `${RING}M10 2.5v15M10 7l4-3.3M10 11.5l6.5-5.3M10 16l7.5-6`,
  overview: "M2.5 10.5h3L8 4l4 12l2.5-5.5h3",
  cores: "M5 5h10v10H5zM8.5 8.5h3v3h-3zM8 2v3M12 2v3M8 15v3M12 15v3M2 8h3M2 12h3M15 8h3M15 12h3",
  requests: `${RING}M10 5.5V10l3 2`,
  topics: "M10 3l7.5 3.5L10 10L2.5 6.5zM2.5 10.2L10 13.7l7.5-3.5M2.5 13.8L10 17.3l7.5-3.5",
  schemas: "M7.5 3.5c-3.5 0-.5 6.5-4.5 6.5c4 0 1 6.5 4.5 6.5M12.5 3.5c3.5 0 .5 6.5 4.5 6.5c-4 0-1 6.5-4.5 6.5",
  groups: "M7.5 4a2.7 2.7 0 1 0 0 5.4a2.7 2.7 0 0 0 0-5.4zM2.5 16.5c0-5.5 10-5.5 10 0"
    + "M13 4.2c3 .6 3 4.4 0 5M15 12.5c1.5.6 2.5 2 2.5 4",
  transactions: "M3.5 7h13M13 3.5L16.5 7L13 10.5M16.5 13.5h-13M7 10l-3.5 3.5L7 17",
  tables: "M3 4h14v12H3zM3 8h14M3 12h14M8 8v8",
  mirrors: "M10 2.5v15M7 6v8H2.5zM13 6v8h4.5z",
  security: "M10 2.5l6.5 2.3v5c0 4-3 6.5-6.5 7.7c-3.5-1.2-6.5-3.7-6.5-7.7v-5zM7.3 10l2 2l3.5-4",
};

/** @typedef {keyof typeof PATHS} IconName */

/**
 * Returns an icon in the colour of the text around it.
 * @param {IconName} name
 */
export function icon(name) {
  return svg("svg", { class: "icon", viewBox: "0 0 20 20", "aria-hidden": true }, svg("path", { d: PATHS[name] }));
}
