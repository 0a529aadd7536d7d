// Addresses of views, such as `#/topics/orders?tab=settings`.

import { h } from "./dom.js";

/** @import { Child } from "./dom.js" */

/** @typedef {string | number | boolean | null | undefined} QueryValue */
/** @typedef {Record<string, QueryValue | QueryValue[]>} Query */

/**
 * Returns a query with its `?`, or nothing. Missing and empty values are left out; lists repeat.
 * @param {Query | URLSearchParams} [query]
 */
export function queryString(query = {}) {
  const params = new URLSearchParams();
  for (const [name, values] of query instanceof URLSearchParams ? query : Object.entries(query)) {
    for (const value of [values].flat()) {
      if (value !== null && value !== undefined && value !== "") params.append(name, String(value));
    }
  }
  return params.size > 0 ? `?${params}` : "";
}

/**
 * Returns the address of a view.
 * @param {(string | number)[]} segments
 * @param {Query | URLSearchParams} [query]
 */
export function href(segments, query) {
  return `#/${segments.map(encodeURIComponent).join("/")}${queryString(query)}`;
}

/**
 * Splits an address. A segment with a broken escape is taken as it is written.
 * @param {string} address
 */
export function parseAddress(address) {
  const [path, ...query] = address.replace(/^#/, "").split("?");
  return { path: path.split("/").filter(Boolean).map(decode), params: new URLSearchParams(query.join("?")) };
}

/**
 * Returns a link to a view.
 * @param {string} address
 * @param {...Child} children
 */
export function link(address, ...children) {
  return h("a", { href: address }, children);
}

/**
 * Returns the address of a broker's page.
 * @param {number} id
 * @param {{isNode?: boolean}} [options] Whether the id is one that Kafka clients see. It may be that of a shard.
 */
export function brokerHref(id, { isNode } = {}) {
  return href(["brokers", id], { node: isNode ? 1 : null });
}

/** @param {string} segment */
function decode(segment) {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}
