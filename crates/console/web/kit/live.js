// A part of a page that loads its data and keeps it up to date.

import { ApiError, connection, isAbort, isUnreachable, messageOf } from "./api.js";
import { notice, sentence } from "./display.js";
import { fill, h } from "./dom.js";
import * as format from "./format.js";
import { failure, loading } from "./states.js";
import { isInUse, swap } from "./swap.js";
import { logDefect } from "./toasts.js";

/** @import { Child } from "./dom.js" */
/** @import { View } from "./view.js" */

/** After these statuses, the old data is no longer true or no longer allowed. */
const FINAL_STATUSES = [400, 403, 404];
/** The longest time for which selected text keeps newer data from being shown. */
export const HOLD_MAX_MS = 10_000;

/**
 * Returns an element that shows what `load` gives. If a later load fails, the old data stays, with
 * a note. With `every`, it loads again after each pause of so many milliseconds.
 * @template Data
 * @param {View} view
 * @param {{load: () => Promise<Data>, render: (data: Data) => Child, every?: number}} options
 * @returns {{element: HTMLElement, refresh: () => Promise<void>}}
 */
export function live(view, { load, render, every }) {
  const note = h("div", { class: "live-note" });
  const content = h("div", { class: "stack" }, loading());
  const element = h("div", { class: "live stack" }, note, content);
  /** @type {{json: string, loadedAt: number} | null} */
  let shown = null;
  /** @type {unknown} */
  let lastError = null;
  let newestLoad = 0;
  let awaitedLoads = 0;

  /** @param {boolean} isAwaited Whether the user waits for this load, which a timer did not start. */
  async function update(isAwaited) {
    if (!isAwaited && awaitedLoads > 0) return;
    const thisLoad = ++newestLoad;
    element.ariaBusy = String((awaitedLoads += Number(isAwaited)) > 0);
    try {
      const data = await load();
      if (thisLoad === newestLoad && !view.signal.aborted) show(data, isAwaited);
    } catch (error) {
      if (thisLoad === newestLoad && !isAbort(error)) showError(error);
    } finally {
      element.ariaBusy = String((awaitedLoads -= Number(isAwaited)) > 0);
    }
  }

  /**
   * @param {Data} data
   * @param {boolean} isAwaited
   */
  function show(data, isAwaited) {
    if (!isAwaited && shown !== null && Date.now() - shown.loadedAt < HOLD_MAX_MS && isInUse(content)) return;
    const json = JSON.stringify(data);
    if (isAwaited || json !== shown?.json) swap(content, render(data));
    shown = { json, loadedAt: Date.now() };
    lastError = null;
    fill(note);
  }

  /** @param {unknown} error */
  function showError(error) {
    if (lastError !== null && messageOf(error) === messageOf(lastError)) return;
    lastError = error;
    if (error instanceof ApiError && FINAL_STATUSES.includes(error.status)) shown = null;
    if (shown === null) {
      swap(content, failure(error, refresh));
      fill(note);
    } else if (!isUnreachable(error)) {
      logDefect(error);
      fill(note, notice("warn", `This is the state of ${format.clock(shown.loadedAt)}.`, sentence(messageOf(error))));
    }
  }

  function refresh() {
    return update(true);
  }

  if (every) {
    view.poll(() => update(false), every);
  } else {
    connection.addEventListener("restored", () => isUnreachable(lastError) && refresh(), { signal: view.signal });
    // As with polling, the caller has its result before `load` runs.
    queueMicrotask(refresh);
  }
  return { element, refresh };
}
