// JSON with colours and folds. It is split into tokens and never parsed into values, so large
// numbers, escapes and repeated keys stay as they were written.

import { fill, h } from "./dom.js";
import { jsonTokens, plural } from "./format.js";

/** @import { Child } from "./dom.js" */

/** The tokens that are shown at once. Larger parts begin folded, and long lists continue on request. */
const SHOWN_TOKENS_MAX = 5000;
/** Deeper parts begin folded, and are not indented further. */
const OPEN_DEPTH_MAX = 32;
/** A text with the colon that makes it a name, a text that is cut off, or a literal. */
const COLOURED = /"[^"\\]*(?:\\.[^"\\]*)*(?:"(\s*:)?|\\?$)|-?\d[\d.eE+-]*|true|false|null/g;

/**
 * Returns JSON with colours and unchanged white space. The text may be cut off.
 * @param {string} text
 * @returns {Child}
 */
export function colouredJson(text) {
  const parts = [];
  let end = 0;
  for (const { 0: match, 1: colon = "", index } of text.matchAll(COLOURED)) {
    parts.push(text.slice(end, index), coloured(match.slice(0, match.length - colon.length), colon !== ""), colon);
    end = index + match.length;
  }
  return [parts, text.slice(end)];
}

/**
 * Returns indented JSON with colours and folds, or null if the text is not JSON. The folds are one
 * stop of the Tab key, and the arrow keys move among them.
 * @param {string} text
 * @param {(token: string) => string} [shown] Changes the text of each token.
 */
export function foldedJson(text, shown = (token) => token) {
  const tokens = jsonTokens(text);
  if (tokens === null) return null;
  const element = h("span", { class: "json", onkeydown: moveFocus, onfocusin: keepTabStop });
  fill(element, new JsonLayout(tokens, shown).value(0, 0));
  element.querySelector(".json-fold")?.setAttribute("tabindex", "0");
  return element;
}

/** Builds the elements of a document, each when it is first shown. */
class JsonLayout {
  /** The tokens that may still be shown before the next action of the user. */
  #budget = SHOWN_TOKENS_MAX;
  #tokens;
  #shown;
  /** For each token that begins a value, the index of the value's last token. */
  #ends;

  /**
   * @param {string[]} tokens
   * @param {(token: string) => string} shown
   */
  constructor(tokens, shown) {
    this.#tokens = tokens;
    this.#shown = shown;
    this.#ends = Uint32Array.from(tokens.keys());
    const open = [];
    for (const [index, token] of tokens.entries()) {
      if (token === "{" || token === "[") open.push(index);
      else if (token === "}" || token === "]") this.#ends[open.pop() ?? 0] = index;
    }
  }

  /**
   * Returns the value that begins at a token.
   * @param {number} at
   * @param {number} depth
   * @returns {Child}
   */
  value(at, depth) {
    const [token, end] = [this.#tokens[at], this.#ends[at]];
    this.#budget -= 1;
    if (end === at) return /^[[{]/.test(token) ? token.replace(/\s/g, "") : coloured(this.#shown(token), false);
    const name = this.#tokens[at - 1] === ":" ? this.#shown(this.#tokens[at - 2].slice(0, 80)) : null;
    const label = `Fold ${name ?? (token === "{" ? "the object" : "the array")}`;
    const fold = h("button", { type: "button", class: "json-fold", tabindex: -1, "aria-label": label });
    const content = h("span");
    const summary = h("span", { class: "json-summary", onclick: () => fold.click() });
    const show = (/** @type {boolean} */ isOpen) => {
      if (isOpen && !content.firstChild) fill(content, this.#members(at + 1, end, depth + 1), newLine(depth));
      fold.ariaExpanded = String(isOpen);
      content.hidden = !isOpen;
      summary.textContent = isOpen ? "" : ` ${plural(this.#count(at + 1, end), token === "{" ? "field" : "item")} `;
    };
    fold.addEventListener("click", () => {
      this.#budget = SHOWN_TOKENS_MAX;
      show(fold.ariaExpanded !== "true");
    });
    show(depth === 0 || (end - at <= this.#budget && depth < OPEN_DEPTH_MAX));
    return [token, fold, summary, content, this.#tokens[end]];
  }

  /**
   * Returns the members between two tokens, each on its line.
   * @param {number} from
   * @param {number} to
   * @param {number} depth
   * @returns {Child}
   */
  #members(from, to, depth) {
    /** @type {Child[]} */
    const lines = [];
    let at = from;
    while (at < to && (at === from || this.#budget > 0)) {
      const isNamed = this.#tokens[at + 1] === ":";
      const start = isNamed ? at + 2 : at;
      const name = isNamed && [coloured(this.#shown(this.#tokens[at]), true), ": "];
      this.#budget -= start - at + 1;
      at = this.#ends[start] + 2;
      lines.push(newLine(depth), name, this.value(start, depth), at < to && ",");
    }
    return [lines, at < to && this.#continuation(at, to, depth)];
  }

  /**
   * Returns a button that shows the next members in its place.
   * @param {number} from
   * @param {number} to
   * @param {number} depth
   */
  #continuation(from, to, depth) {
    const onclick = () => {
      this.#budget = SHOWN_TOKENS_MAX;
      fill(rest, this.#members(from, to, depth));
      rest.closest("pre")?.focus({ preventScroll: true });
    };
    const label = `Show more of the remaining ${plural(this.#count(from, to), "entry", "entries")}`;
    const rest = h("span", null, newLine(depth), h("button", { type: "button", class: "json-more", onclick }, label));
    return rest;
  }

  /**
   * Returns the number of members between two tokens.
   * @param {number} from
   * @param {number} to
   */
  #count(from, to) {
    let count = 0;
    for (let at = from; at < to; count++) at = this.#ends[this.#tokens[at + 1] === ":" ? at + 2 : at] + 2;
    return count;
  }
}

/** @param {number} depth */
function newLine(depth) {
  return `\n${"  ".repeat(Math.min(depth, OPEN_DEPTH_MAX))}`;
}

/**
 * @param {string} token
 * @param {boolean} isName
 */
function coloured(token, isName) {
  const kind = isName ? "name" : token[0] === '"' ? "text" : /^[tfn]/.test(token) ? "word" : "number";
  return h("span", { class: `json-${kind}` }, token);
}

/** @param {KeyboardEvent} event */
function moveFocus(event) {
  const { key, target, currentTarget } = event;
  if (!(target instanceof HTMLElement && currentTarget instanceof HTMLElement) || !key.startsWith("Arrow")) return;
  if (!target.matches(".json-fold") || event.altKey || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  if (key === "ArrowLeft" || key === "ArrowRight") {
    if (target.ariaExpanded === String(key === "ArrowLeft")) target.click();
    return;
  }
  const folds = [...currentTarget.querySelectorAll(".json-fold")].filter((fold) => !fold.closest("[hidden]"));
  const next = folds[folds.indexOf(target) + (key === "ArrowDown" ? 1 : -1)];
  if (next instanceof HTMLElement) next.focus();
}

/**
 * Makes the fold with the focus the one at which the Tab key stops.
 * @param {FocusEvent} event
 */
function keepTabStop({ target, currentTarget }) {
  if (!(target instanceof HTMLElement && currentTarget instanceof HTMLElement) || !target.matches(".json-fold")) return;
  currentTarget.querySelector(".json-fold[tabindex='0']")?.setAttribute("tabindex", "-1");
  target.tabIndex = 0;
}
