// The table of found records, with their selection.

import { format, h } from "../../kit/index.js";
import { idOf } from "./api.js";
import { decodedPreview } from "./detail.js";

/** @import { Topic, TopicRecord } from "./api.js" */

/**
 * Rows are added and removed one by one, so that focus and selected text survive a live tail.
 * @param {Topic} topic
 * @param {{onOpen(record: TopicRecord): void, onSelect(): void}} events
 */
export function recordList(topic, { onOpen, onSelect }) {
  /** @type {{record: TopicRecord, row: HTMLElement, box: HTMLInputElement}[]} */
  let entries = [];
  const body = h("tbody");
  const all = h("input", { type: "checkbox", "aria-label": "Select all records" });
  all.addEventListener("change", () => {
    for (const { box } of entries) box.checked = all.checked;
    changed();
  });
  const head = h(
    "tr",
    null,
    h("th", { scope: "col", class: "records-select" }, all),
    ["Partition", "Offset", "Time", "Key", "Value", "Size"].map((title) => {
      return h("th", { scope: "col", class: `records-${title.toLowerCase()}` }, title);
    }),
  );
  const table = h("table", { class: "records-list", "aria-label": "Records" }, h("thead", null, head), body);
  const element = h("div", { class: "table" }, table);

  function selected() {
    return entries.filter(({ box }) => box.checked).map(({ record }) => record);
  }

  function changed() {
    const count = selected().length;
    all.checked = count > 0 && count === entries.length;
    all.indeterminate = count > 0 && !all.checked;
    element.hidden = entries.length === 0;
    onSelect();
  }

  /** @param {TopicRecord} record */
  function entryOf(record) {
    const name = `offset ${record.offset} of partition ${record.partition}`;
    const box = h("input", { type: "checkbox", "aria-label": `Select ${name}`, onchange: changed });
    const opener = h("button", { type: "button", class: "records-open", "aria-label": `Open ${name}` }, record.offset);
    const selector = h("td", { class: "records-select" }, box);
    const row = h(
      "tr",
      { "data-record": idOf(record) },
      selector,
      h("td", { class: "records-partition" }, record.partition),
      h("td", { class: "records-offset" }, opener),
      h("td", { class: "records-time" }, format.instant(record.timestamp_ms)),
      h("td", { class: "records-key" }, decodedPreview(topic, record.key, record.decoded_key)),
      h("td", { class: "records-value" }, decodedPreview(topic, record.value, record.decoded_value)),
      h("td", { class: "records-size" }, format.bytes(record.size_bytes)),
    );
    row.addEventListener("click", ({ target }) => {
      const isSelecting = selector.contains(/** @type {Node} */ (target)) || getSelection()?.isCollapsed === false;
      if (target === opener || !isSelecting) onOpen(record);
    });
    return { record, row, box };
  }

  return {
    element,
    selected,
    records: () => entries.map(({ record }) => record),
    /** @param {TopicRecord[]} records */
    append(records) {
      const added = records.map(entryOf);
      entries.push(...added);
      body.append(...added.map(({ row }) => row));
      changed();
    },
    /**
     * Puts records at the top, the last one first, and keeps at most `count` rows.
     * @param {TopicRecord[]} records
     * @param {number} count
     */
    prepend(records, count) {
      const added = records.slice(-count).map(entryOf).reverse();
      entries.unshift(...added);
      body.prepend(...added.map(({ row }) => row));
      for (const { row } of entries.splice(count)) row.remove();
      changed();
    },
    clear() {
      entries = [];
      body.replaceChildren();
      changed();
    },
  };
}
