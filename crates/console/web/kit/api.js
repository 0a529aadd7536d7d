// The client of the broker's HTTP API. It keeps the session's token, and reports through
// `connection` when the broker stops answering or no longer accepts the session.

import { queryString } from "./address.js";

/** @import { Query } from "./address.js" */

/**
 * @typedef {object} Session
 * @property {string} principal
 * @property {boolean} anonymous
 * @property {boolean} read_only
 * @property {number} broker_id
 * @property {string} version
 */

/**
 * @typedef {object} RequestOptions
 * @property {Query} [query]
 * @property {unknown} [body]
 * @property {AbortSignal} [signal]
 * @property {string} [authorization] Replaces the session's token.
 */

/** Relative to this file, so that a proxy can serve the console below a prefix. */
export const API_URL = new URL("../../api/v1", import.meta.url).href;
/** The key in `localStorage`. */
export const TOKEN_KEY = "ailurus.session";
/** The broker ends each request after 15 s. Without an answer by this time, it is unreachable. */
const TIMEOUT_MS = 20_000;
/** A proxy answers with these statuses if it cannot reach the broker. */
const GATEWAY_STATUSES = [502, 503, 504];
const TOO_LARGE = "A proxy in front of the broker refuses a request of this size. In nginx, see client_max_body_size.";
/** A POST to these paths changes nothing. */
const READING_PATH = /\/(search|preview)$/;

/** A refusal by the API. The status is 0 if the broker did not answer. */
export class ApiError extends Error {
  /**
   * @param {number} status
   * @param {string} code
   * @param {string} message
   */
  constructor(status, code, message) {
    super(message);
    this.name = "ApiError";
    this.status = status;
    this.code = code;
  }
}

/** Sends the events `lost`, `restored` and `unauthenticated`. */
export const connection = new EventTarget();
let isReachable = true;

/**
 * Keeps the token of a new session, or forgets it.
 * @param {string | null} token
 */
export function storeToken(token) {
  if (token === null) localStorage.removeItem(TOKEN_KEY);
  else localStorage.setItem(TOKEN_KEY, token);
}

/** Returns the token of the session, if there is one. */
export function storedToken() {
  return localStorage.getItem(TOKEN_KEY);
}

/**
 * Sends a request, and returns the JSON of the answer, or null if it has no body.
 * @param {string} method
 * @param {string} path The path below `/api/v1`.
 * @param {RequestOptions} [options]
 * @returns {Promise<any>}
 * @throws {ApiError}
 */
export async function request(method, path, options = {}) {
  const { response, text } = await exchange(method, path, options);
  const refusal = response.ok ? null : parseRefusal(response.status, text);
  if (refusal === null && GATEWAY_STATUSES.includes(response.status)) throw unreachable(method, path);
  setReachable(true);
  if (response.ok) return text === "" ? null : JSON.parse(text);
  if (response.status === 401 && path !== "/session") connection.dispatchEvent(new Event("unauthenticated"));
  const unexpected = response.status === 413 ? TOO_LARGE : `The broker answered with status ${response.status}.`;
  throw refusal ?? new ApiError(response.status, "unexpected", unexpected);
}

/**
 * Returns whether an error only says that the user has left the view.
 * @param {unknown} error
 */
export function isAbort(error) {
  return error instanceof DOMException && error.name === "AbortError";
}

/**
 * Returns whether an error says that the broker did not answer.
 * @param {unknown} error
 */
export function isUnreachable(error) {
  return error instanceof ApiError && error.status === 0;
}

/**
 * Returns the message of anything that was thrown.
 * @param {unknown} error
 */
export function messageOf(error) {
  return error instanceof Error ? error.message : String(error);
}

/**
 * @param {string} method
 * @param {string} path
 * @param {RequestOptions} options
 */
async function exchange(method, path, { query, body, signal, authorization }) {
  const token = storedToken();
  // The second header proves the page's origin behind a reverse proxy that replaces `Host`.
  const headers = new Headers({ Accept: "application/json", "X-Requested-With": "ailurus-console" });
  if (authorization ?? token) headers.set("Authorization", authorization ?? `Session ${token}`);
  const json = body === undefined || body === null ? null : JSON.stringify(body);
  if (json !== null) headers.set("Content-Type", "application/json");
  const end = AbortSignal.any([AbortSignal.timeout(TIMEOUT_MS), ...(signal ? [signal] : [])]);
  try {
    const response = await fetch(API_URL + path + queryString(query), { method, headers, body: json, signal: end });
    return { response, text: await response.text() };
  } catch {
    signal?.throwIfAborted();
    throw unreachable(method, path);
  }
}

/**
 * @param {number} status
 * @param {string} text
 */
function parseRefusal(status, text) {
  try {
    const { code, message } = JSON.parse(text).error;
    return typeof message === "string" ? new ApiError(status, code, message) : null;
  } catch {
    return null;
  }
}

/**
 * @param {string} method
 * @param {string} path
 */
function unreachable(method, path) {
  setReachable(false);
  const isRead = method === "GET" || (method === "POST" && READING_PATH.test(path));
  const doubt = isRead ? "" : " It may or may not have carried out the request.";
  return new ApiError(0, "unreachable", `The broker does not answer.${doubt}`);
}

/** @param {boolean} reachable */
function setReachable(reachable) {
  if (reachable === isReachable) return;
  isReachable = reachable;
  connection.dispatchEvent(new Event(reachable ? "restored" : "lost"));
}
