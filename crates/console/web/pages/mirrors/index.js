// Mirrors: the list at `#/mirrors`, and one mirror at `#/mirrors/NAME`.

import { ApiError, code, empty, h, href, link, table } from "../../kit/index.js";
import { visible } from "../records/bytes.js";
import { renderMirror } from "./mirror.js";
import { LAG_COLUMNS, REFRESH_MS, mirrorBadges } from "./model.js";

/** @import { Column, View } from "../../kit/index.js" */
/** @import { Mirror } from "./model.js" */

export const style = new URL("style.css", import.meta.url);

/** @type {Column<Mirror>[]} */
const COLUMNS = [
  { key: "name", title: "Mirror", cell: nameCell },
  { key: "state", title: "State", cell: (mirror) => h("span", { class: "row" }, mirrorBadges(mirror)) },
  { key: "source", title: "Source", wide: true, cell: sourceCell },
  ...LAG_COLUMNS,
];

/** @param {View} view */
export async function render(view) {
  const name = view.path[1];
  view.heading(name ? { title: name, crumbs: [{ label: "Mirrors", href: href(["mirrors"]) }] } : { title: "Mirrors" });
  // No mirror has this name, so the request only checks the right. The table reports any other failure.
  const problem = await view.get("/mirrors", { name: "." }).then(() => null, (error) => error);
  if (problem instanceof ApiError && problem.status === 403) {
    view.root.append(empty("You may not see mirrors", "They need the right Describe on the cluster."));
  } else if (name) renderMirror(view, name);
  else renderList(view);
}

/** @param {View} view */
function renderList(view) {
  const text = "A mirror copies the topics of another Kafka-compatible cluster with their offsets. Create one with:";
  const mirrors = table(view, {
    label: "Mirrors",
    every: REFRESH_MS,
    columns: COLUMNS,
    empty: empty("No mirrors", [text, code("ailurus mirror create NAME --from HOST:PORT")]),
    rows: async () => (await view.get("/mirrors", { limit: 1 })).mirrors,
  });
  view.root.append(mirrors.element);
}

/** @param {Mirror} mirror */
function nameCell({ name }) {
  return h("span", { class: "break" }, link(href(["mirrors", name]), name));
}

/** @param {Mirror} mirror */
function sourceCell({ source }) {
  return h("span", { class: "break muted" }, visible(source[0] ?? "–"), source.length > 1 && ", …");
}
