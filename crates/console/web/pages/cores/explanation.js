// The explanation of the selected partition.

import { brokerHref, button, card, failure, fill, format, h, href, link, loading } from "../../kit/index.js";
import { brokersNamed, nameOf, sentence, showPercent } from "./model.js";
import { remainder, stateBadge } from "./moves.js";

/** @import { View } from "../../kit/index.js" */
/** @import { Partition } from "./model.js" */

/**
 * @typedef {object} ExplainedReplica
 * @property {number} broker
 * @property {number | null} shard
 * @property {string | null} condition
 * @property {number} cpu_percent
 * @property {number} bytes_in_per_second
 * @property {number} bytes_out_per_second
 * @property {number} size_bytes
 * @property {string | null} relocation
 *
 * @typedef {object} Explained
 * @property {string} state
 * @property {string} reason
 * @property {number | null} leader
 * @property {string | null} substitution
 * @property {number[]} from
 * @property {number[]} to
 * @property {number} left_bytes
 * @property {number | null} time_left_ms
 * @property {string | null} last_move
 * @property {number | null} last_move_age_ms
 * @property {ExplainedReplica[]} replicas
 */

/** The card that explains one partition. It is hidden while none is selected. */
export class Explanation {
  element = h("div", { class: "cores-explanation", role: "region", "aria-label": "Explanation", tabindex: -1 });
  #body = h("div", { class: "stack" });
  /** @type {Partition | null} */
  #partition = null;
  #view;
  #onClose;

  /**
   * @param {View} view
   * @param {() => void} onClose
   */
  constructor(view, onClose) {
    this.#view = view;
    this.#onClose = onClose;
    this.element.hidden = true;
    this.element.addEventListener("keydown", (event) => event.key === "Escape" && onClose());
  }

  /** @param {Partition | null} partition */
  async show(partition) {
    this.#partition = partition;
    this.element.hidden = !partition;
    if (!partition) return;
    const { topic, partition: number } = partition;
    const close = button("Close", this.#onClose, { small: true, kind: "quiet" });
    const links = [
      link(href(["topics", topic]), "Topic"),
      link(href(["topics", topic, "records"], { partition: number }), "Records"),
    ];
    fill(this.#body, loading());
    const content = h("div", { class: "stack" }, this.#body, h("div", { class: "row small" }, links));
    fill(this.element, card({ title: nameOf(partition), actions: close }, content));
    await this.refresh();
  }

  /** Asks for the explanation again. */
  async refresh() {
    const partition = this.#partition;
    if (!partition) return;
    const path = `/cores/partitions/${encodeURIComponent(partition.topic)}/${partition.partition}`;
    const content = await this.#view.get(path).then(explain, (error) => failure(error));
    const selection = window.getSelection();
    const isBeingCopied = selection && !selection.isCollapsed && this.#body.contains(selection.anchorNode);
    if (partition === this.#partition && !isBeingCopied) fill(this.#body, content);
  }
}

/** @param {Explained} it */
function explain(it) {
  const isMoving = it.from.join() !== it.to.join();
  const way = isMoving ? `From ${brokersNamed(it.from)} to ${brokersNamed(it.to)}` : `On ${brokersNamed(it.from)}`;
  const left = remainder(it);
  const ago = format.ago(Date.now() - (it.last_move_age_ms ?? 0));
  return [
    h("div", { class: "cores-move-head" }, stateBadge(it.state), h("b", null, way)),
    h("p", null, sentence(it.reason), left && ` ${left}.`),
    it.leader === null && h("p", { class: "tone-bad" }, "The partition has no leader, so clients cannot use it."),
    it.substitution && h("p", null, `Broker ${it.leader} leads, because ${it.substitution}.`),
    it.last_move && h("p", null, `It last moved ${ago}. The reason then: ${it.last_move}.`),
    h("ul", { class: "cores-replicas" }, it.replicas.map(replicaItem)),
  ];
}

/** @param {ExplainedReplica} replica */
function replicaItem(replica) {
  const { broker, shard, condition } = replica;
  const isWell = condition === null || condition === "leader" || condition === "in sync";
  /** @type {(label: string, value: string) => HTMLElement} */
  const figure = (label, value) => h("div", null, h("dt", null, label), h("dd", null, value));
  return h(
    "li",
    null,
    h(
      "div",
      { class: "spread" },
      h("b", null, link(brokerHref(broker), `Broker ${broker}`), shard !== null && `, shard ${shard}`),
      h("span", { class: isWell ? "muted" : "tone-bad" }, condition ?? "moving"),
    ),
    condition !== "unreachable" &&
      h(
        "dl",
        null,
        figure("CPU", showPercent(replica.cpu_percent)),
        figure("In", format.byteRate(replica.bytes_in_per_second)),
        figure("Out", format.byteRate(replica.bytes_out_per_second)),
        figure("Size", format.bytes(replica.size_bytes)),
      ),
    replica.relocation && h("p", { class: "muted" }, `It came to this shard because ${replica.relocation}.`),
  );
}
