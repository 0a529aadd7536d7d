// Schemas: the subjects at `#/schemas`, those of one schema at `#/schemas?id=ID`, and one at `#/schemas?subject=NAME`.

import { ApiError, empty, h, href, link, sentence, table } from "../../kit/index.js";
import { visible } from "../records/bytes.js";
import { registerButton } from "./register.js";
import { formatBadge, renderSubject } from "./subject.js";

/** @import { Column, View } from "../../kit/index.js" */

/** @typedef {{name: string, version: number | null, id: number | null, format: string | null}} ListedSubject */

export const style = new URL("style.css", import.meta.url);

/** @type {Column<ListedSubject>[]} */
const COLUMNS = [
  { key: "name", title: "Subject", cell: nameCell },
  { key: "format", title: "Format", cell: ({ format }) => (format ? formatBadge(format) : "–") },
  { key: "version", title: "Latest version", numeric: true, cell: ({ version }) => version ?? "–" },
  { key: "id", title: "Its id", numeric: true, wide: true, cell: ({ id }) => id ?? "–" },
];

/** @param {View} view */
export async function render(view) {
  const [subject, id] = [view.params.get("subject"), view.params.get("id")];
  if (subject) {
    await renderSubject(view, subject);
    return;
  }
  const crumbs = [{ label: "Schemas", href: "#/schemas" }];
  const heading = id ? { title: `Subjects with schema ${id}`, crumbs } : { title: "Schemas" };
  view.heading(heading);
  // The table reports any other failure.
  const problem = await view.get("/schemas/subjects", { limit: 1 }).then(() => null, (error) => error);
  if (problem instanceof ApiError && problem.status === 409) {
    view.root.append(empty("The brokers serve no schemas", sentence(problem.message)));
    return;
  }
  view.heading({ ...heading, actions: registerButton(view, "Register schema", () => ({})) });
  const text = "Register a schema here, or let a serializer do it. "
    + "Subjects that you may not describe are not listed.";
  const subjects = table(view, {
    label: "Subjects",
    search: "Search subjects",
    columns: COLUMNS,
    empty: empty("No subjects to show", text),
    load: async ({ search, offset, limit }) => {
      const [topic, context] = [view.params.get("topic"), view.params.get("context")];
      /** @type {{total: number, subjects: ListedSubject[]}} */
      const page = await view.get("/schemas/subjects", { search, offset, limit, id, topic, context });
      return { total: page.total, rows: page.subjects };
    },
  });
  view.root.append(subjects.element);
}

/** @param {ListedSubject} subject */
function nameCell({ name }) {
  return h("span", { class: "break" }, link(href(["schemas"], { subject: name }), visible(name)));
}
