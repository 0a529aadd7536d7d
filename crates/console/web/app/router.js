// Shows the page for the address, and ends the previous view.

import { href, parseAddress } from "../kit/address.js";
import { connection, isAbort, isUnreachable, request } from "../kit/api.js";
import { linkButton } from "../kit/buttons.js";
import { closeDialogs } from "../kit/dialogs.js";
import { fill, h } from "../kit/dom.js";
import { empty, failure } from "../kit/states.js";
import { openView } from "../kit/view.js";
import { AREAS, areaOf, folderOf } from "./areas.js";

/** @import { Session } from "../kit/api.js" */
/** @import { View } from "../kit/view.js" */

/** @typedef {{render: (view: View) => unknown, style?: URL}} Page */

const HOME = href([AREAS[0].id]);
/** @type {Map<string, Promise<unknown>>} The style sheets that were requested, by their URL. */
const styles = new Map();

/**
 * Shows the current address in `main`, and each later one until `signal` is aborted.
 * @param {{main: HTMLElement, markArea: (id: string) => void, session: Session, signal: AbortSignal}} context
 */
export function startRouter({ main, markArea, session, signal }) {
  let current = new AbortController();

  /** @param {boolean} movesFocus */
  async function show(movesFocus) {
    current.abort();
    current = new AbortController();
    closeDialogs();
    if (parseAddress(location.hash).path.length === 0) history.replaceState(null, "", HOME);
    const wasOnTab = Boolean(document.activeElement?.closest(".tabs"));
    const left = AbortSignal.any([signal, current.signal]);
    const view = openView(main, { session, signal: left, reload: () => show(true) });
    markArea(areaOf(view.path)?.id ?? "");
    main.ariaBusy = "true";
    await renderPage(view);
    if (view.signal.aborted) return;
    main.ariaBusy = "false";
    if (movesFocus) moveFocus(main, wasOnTab);
  }

  window.addEventListener("hashchange", () => {
    window.scrollTo(0, 0);
    show(true);
  }, { signal });
  show(false);
}

/** @param {View} view */
async function renderPage(view) {
  const area = areaOf(view.path);
  view.heading({ title: area?.label ?? "Not found" });
  if (!area) {
    fill(view.root, empty("There is no page at this address", null, linkButton("Go to the overview", HOME)));
    return;
  }
  // Browsers remember that a module failed to load, until the whole document is loaded again.
  let retry = () => location.reload();
  try {
    const page = await loadPage(folderOf(view.path));
    retry = view.reload;
    if (!view.signal.aborted) await page.render(view);
  } catch (error) {
    if (isAbort(error)) return;
    fill(view.root, failure(error, retry));
    if (isUnreachable(error)) connection.addEventListener("restored", retry, { signal: view.signal });
  }
}

/**
 * @param {string} folder
 * @returns {Promise<Page>}
 */
async function loadPage(folder) {
  try {
    /** @type {Page} */
    const page = await import(`../pages/${folder}/index.js`);
    if (page.style) await loadStyle(page.style.href);
    return page;
  } catch (error) {
    // If the cause is that the broker does not answer, this request throws the better error.
    await request("GET", "/session");
    throw error;
  }
}

/** @param {string} url */
function loadStyle(url) {
  const loaded = styles.get(url) ?? new Promise((onload, reject) => {
    const onerror = () => reject(new Error("The page's style sheet could not be loaded."));
    document.head.append(h("link", { rel: "stylesheet", href: url, onload, onerror }));
  });
  styles.set(url, loaded);
  return loaded;
}

/**
 * Lets the keyboard and screen readers continue in the new view, unless the focus is there already.
 * @param {HTMLElement} main
 * @param {boolean} wasOnTab
 */
function moveFocus(main, wasOnTab) {
  if (main.contains(document.activeElement)) return;
  const target = (wasOnTab && main.querySelector(".tabs [aria-current]")) || main.querySelector("h1");
  if (target instanceof HTMLElement) target.focus({ preventScroll: true });
}
