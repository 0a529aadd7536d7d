// The differences between two versions of a subject.

import { card, empty, h, notice } from "../../kit/index.js";
import { visible } from "../records/bytes.js";

/**
 * @typedef {{change: "same" | "removed" | "added", text: string}} Line
 * @typedef {{lines: Line[], backward_problems: string[], forward_problems: string[]}} Difference
 */

/** The unchanged lines that are shown before and after each change. */
const CONTEXT_LINES = 5;

/**
 * @param {Difference} difference
 * @param {number[]} pair The old and the new version.
 */
export function differenceCard({ lines, backward_problems: backward, forward_problems: forward }, [older, newer]) {
  const title = `From version ${older} to version ${newer}`;
  if (lines.every(({ change }) => change === "same")) return card({ title }, empty("The schemas do not differ"));
  return card(
    { title },
    h("div", { class: "grid" }, verdict("Backward", newer, older, backward), verdict("Forward", older, newer, forward)),
    h("pre", { class: "code schemas-lines", tabindex: 0 }, changedParts(lines)),
  );
}

/**
 * @param {string} direction
 * @param {number} reader
 * @param {number} writer
 * @param {string[]} problems
 */
function verdict(direction, reader, writer, problems) {
  const isFine = problems.length === 0;
  return notice(
    isFine ? "good" : "warn",
    h("strong", null, `${direction}: `),
    `version ${reader} ${isFine ? "can" : "cannot"} read all data of version ${writer}.`,
    !isFine && h("ul", { class: "schemas-problems" }, problems.map((problem) => h("li", null, visible(problem)))),
  );
}

/**
 * Returns the changed lines with their neighbours. An ellipsis stands for other lines.
 * @param {Line[]} lines
 */
function changedParts(lines) {
  const isShown = lines.map((_, at) => {
    return lines.slice(Math.max(0, at - CONTEXT_LINES), at + CONTEXT_LINES + 1).some(({ change }) => change !== "same");
  });
  return lines.map(({ change, text }, at) => {
    if (!isShown[at]) return isShown[at - 1] !== false && h("span", { class: "muted" }, "  …\n");
    if (change === "same") return h("span", null, `  ${visible(text)}\n`);
    return change === "added" ? h("ins", null, `+ ${visible(text)}\n`) : h("del", null, `- ${visible(text)}\n`);
  });
}
