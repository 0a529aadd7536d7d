// The areas of the console, and the folder in `pages/` that shows an address.

/** @import { IconName } from "../kit/icons.js" */

/** @type {{id: IconName, label: string}[]} In the order of the navigation. The first is the home page. */
export const AREAS = [
  { id: "overview", label: "Overview" },
  { id: "cores", label: "Cores" },
  { id: "requests", label: "Requests" },
  { id: "topics", label: "Topics" },
  { id: "schemas", label: "Schemas" },
  { id: "tables", label: "Tables" },
  { id: "groups", label: "Groups" },
  { id: "transactions", label: "Transactions" },
  { id: "mirrors", label: "Mirrors" },
  { id: "security", label: "Security" },
];

/**
 * Returns the area of an address, if there is one. The pages of brokers belong to the overview.
 * @param {string[]} path
 */
export function areaOf(path) {
  return AREAS.find(({ id }) => id === (path[0] === "brokers" ? "overview" : path[0]));
}

/**
 * Returns the folder of the page for an address whose area exists.
 * @param {string[]} path
 */
export function folderOf(path) {
  return path[0] === "topics" && path[2] === "records" ? "records" : path[0];
}
