// The dead-letter queue of a share group, and the dialog that sends its records back.

import { button, card, checkbox, empty, facts, fill, format, formDialog, h, href, link } from "../../kit/index.js";
import { live, notice, plainTable, report, sentence, toast } from "../../kit/index.js";
import { shownId, topicLink } from "./model.js";

/** @import { Child, Column, View } from "../../kit/index.js" */

/** @typedef {{partition: number, offset: number, reason: string}} Unsendable */

/**
 * @typedef {object} Counts
 * @property {number} letters
 * @property {Record<string, number>} topics
 * @property {Record<string, number>} causes
 * @property {number} maybe_repeated
 * @property {number} duplicates
 * @property {number} foreign
 * @property {number} unsendable_count
 * @property {Unsendable[]} unsendable
 * @property {number} postponed
 * @property {number} unread
 */

/** @typedef {{topic: string | null, blocked_by: string[] | null, counts: Counts}} Queue */

const POSTPONED = "Some dead letters wait for open transactions. Send them back when these have ended.";

/**
 * Returns the content of the tab. It loads only on demand, because counting reads the queue.
 * @param {View} view
 * @param {string} id
 */
export function deadLetters(view, id) {
  const panel = live(view, { load: () => view.get("/groups/dead-letters", { id }), render });

  /**
   * @param {Queue} queue
   * @returns {Child}
   */
  function render({ topic, blocked_by: reasons, counts }) {
    if (topic === null) {
      return empty("No dead-letter queue", "The group's setting errors.deadletterqueue.topic.name names one.");
    }
    const waiting = counts.letters + counts.unsendable_count;
    async function send() {
      const preview = await view.get("/groups/dead-letters/preview", { id });
      // The button is busy only until the dialog opens.
      sendBack(view, id, preview).then(panel.refresh, report);
    }
    const actions = [
      button("Refresh", panel.refresh),
      button("Send back", send, { kind: "primary", writes: true, disabled: waiting + counts.unread === 0 }),
    ];
    return [
      reasons?.map((reason) => {
        return notice("bad", h("strong", null, "The queue is blocked."), sentence(reason.replaceAll("`", "")));
      }),
      card({ title: "Dead letters", subtitle: "Records that the group gave up, and that were not sent back", actions },
        facts([
          ["Queue", topicLink(topic)],
          ["Waiting", `${counts.unread > 0 ? "at least " : ""}${format.count(waiting)}`],
          counts.unread > 0 && ["Not counted", format.plural(counts.unread, "record")],
          counts.duplicates > 0 && ["Duplicates", format.count(counts.duplicates)],
          counts.foreign > 0 && ["Of other groups or producers", format.count(counts.foreign)],
          reasons === null && ["Blocked", "unknown without the right Describe on the cluster"],
        ])),
      countTable("Cause", counts.causes, (cause) => h("span", { class: "break" }, cause)),
      countTable("Topic", counts.topics, topicLink),
      unsendableTable(topic, counts),
    ];
  }
  return panel.element;
}

/**
 * Asks for a confirmation, and sends until the ends of the preview or until the dialog is closed.
 * @param {View} view
 * @param {string} id
 * @param {{topic: string, ends: number[], counts: Counts}} preview
 */
async function sendBack(view, id, { topic, ends, counts }) {
  const copies = checkbox("Send the copy if the original is gone. Any writer of the queue can forge such a copy.");
  const skip = checkbox("Skip dead letters that cannot be sent back. They are not tried again.");
  const obstacles = h("div", { class: "stack" }, counts.unsendable_count > 0 && choice(counts));
  const status = h("p", { class: "muted", role: "status" });
  const run = { sent: 0, skipped: 0, isClosed: false };

  /** @param {Counts} found */
  function choice(found) {
    return [unsendableTable(topic, found), copies.element, skip.element];
  }

  async function onSubmit() {
    const order = { id, topic, ends, from_copies: copies.input.checked, skip_unsendable: skip.input.checked };
    while (!run.isClosed) {
      /** @type {Counts} */
      const step = await view.post("/groups/dead-letters/send-back", order);
      run.sent += step.letters;
      fill(status, `${format.count(run.sent)} sent back, ${format.plural(step.unread, "record")} left to read.`);
      if (step.unsendable_count > 0 && !order.skip_unsendable) {
        fill(obstacles, choice(step));
        throw new Error("Sending has stopped before a dead letter that cannot be sent back.");
      }
      run.skipped += step.unsendable_count;
      if (step.unread === 0 && step.postponed > 0) throw new Error(POSTPONED);
      if (step.unread === 0) return;
    }
  }

  const onClose = () => (run.isClosed = true);
  const title = `Send the dead letters of ${shownId(id)} back?`;
  const isDone = await formDialog({ title, submit: "Send back", wide: true, onSubmit, onClose },
    effects(counts), countTable("Topic", counts.topics, topicLink), obstacles, status);
  const skipped = run.skipped > 0 ? `, and skipped ${format.count(run.skipped)}` : "";
  if (isDone || run.sent > 0) toast(`Sent ${format.plural(run.sent, "dead letter")} back${skipped}.`);
}

/** @param {Counts} counts */
function effects({ letters, unread, postponed, maybe_repeated: old }) {
  const more = unread > 0 ? `, and those among ${format.plural(unread, "further record")} of the queue,` : "";
  return [
    h("p", null, `This writes ${format.plural(letters, "dead letter")}${more} to the original partitions.`),
    notice("warn", "All groups that read these topics get the records again, as the newest of their keys."),
    postponed > 0 && notice("warn", POSTPONED),
    old > 0 && notice("warn", `A run more than 7 days ago may have sent ${format.count(old)} of them already.`),
  ];
}

/**
 * @param {string} title
 * @param {Record<string, number>} counts
 * @param {(name: string) => Child} nameCell
 */
function countTable(title, counts, nameCell) {
  /** @type {Column<[string, number]>[]} */
  const columns = [
    { key: "name", title, cell: ([name]) => nameCell(name) },
    { key: "count", title: "Records", numeric: true, cell: ([, count]) => format.count(count) },
  ];
  const rows = Object.entries(counts).sort((a, b) => b[1] - a[1]);
  return rows.length > 0 && plainTable({ label: `Dead letters by ${title.toLowerCase()}`, columns, rows });
}

/**
 * @param {string} topic
 * @param {Counts} counts
 */
function unsendableTable(topic, { unsendable: rows, unsendable_count: count }) {
  /** @param {Unsendable} letter */
  function offsetCell({ partition, offset }) {
    return link(href(["topics", topic, "records"], { partition, offset }), format.count(offset));
  }
  /** @type {Column<Unsendable>[]} */
  const columns = [
    { key: "reason", title: `${format.count(count)} cannot be sent back`, cell: ({ reason }) => sentence(reason) },
    { key: "partition", title: "Partition", numeric: true },
    { key: "offset", title: "Offset", numeric: true, cell: offsetCell },
  ];
  return count > 0 && plainTable({ label: "Dead letters that cannot be sent back", columns, rows });
}
