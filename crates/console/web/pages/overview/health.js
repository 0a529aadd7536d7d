// The health of the cluster in sentences.

import { format, h, href, icon, link } from "../../kit/index.js";

/**
 * @typedef {object} Finding
 * @property {boolean} problem
 * @property {string} what
 * @property {string} why
 * @property {string} next
 * @property {number | null} age_ms
 * @property {number} partition_count
 * @property {string[]} partitions
 *
 * @typedef {object} Member
 * @property {number} id
 * @property {string} state
 * @property {string | null} mode
 * @property {string | null} cluster_address
 * @property {number} leaders
 * @property {number} replicas
 *
 * @typedef {object} Overview
 * @property {string} cluster_id
 * @property {string} release
 * @property {number} seen_by
 * @property {number | null} controller
 * @property {boolean} healthy
 * @property {Finding[]} findings
 * @property {number} findings_total
 * @property {Member[]} brokers
 * @property {number} topics
 * @property {number} partitions
 * @property {number} hidden_topics
 * @property {number} internal_topics
 * @property {number} internal_partitions
 * @property {number} moving_partitions
 */

/** The number of partitions that a finding names. A dead broker affects hundreds. */
const NAMED_MAX = 8;

/**
 * Returns the verdict with its findings.
 * @param {Overview} overview
 */
export function health(overview) {
  const { healthy, findings } = overview;
  const more = overview.findings_total - findings.length;
  return h(
    "section",
    { class: "overview-health", "data-healthy": String(healthy), "aria-label": "Health" },
    h(
      "div",
      { class: "overview-verdict" },
      h("span", { class: "overview-mark" }, icon(healthy ? "check" : "warning")),
      h(
        "div",
        null,
        h("h2", null, healthy ? "The cluster is healthy" : "The cluster needs attention"),
        h("p", null, summary(overview)),
      ),
    ),
    findings.length > 0 &&
      h(
        "ul",
        { class: "overview-findings" },
        findings.map(findingItem),
        more > 0 && h("li", null, words(`${format.plural(more, "more finding")}: see \`ailurus cluster health\``)),
      ),
  );
}

/** @param {Overview} overview */
function summary(overview) {
  const { brokers, topics, partitions, moving_partitions: moving } = overview;
  const { hidden_topics: hidden, internal_topics: internal, internal_partitions: internalPartitions } = overview;
  const serving = brokers.filter((broker) => broker.state === "serving").length;
  const all = format.plural(brokers.length, "broker");
  const subject = serving === brokers.length ? all : `${serving} of ${all}`;
  const objects = `${format.plural(topics, "topic")} with ${format.plural(partitions, "partition")}`;
  const verb = serving === 1 ? "serves" : "serve";
  const isMoving = `${format.plural(moving, "partition")} ${moving === 1 ? "is" : "are"} moving`;
  return [
    topics > 0 ? `${subject} ${verb} ${objects}. ` : `${subject} ${verb} clients. There are no topics yet: `,
    topics === 0 && [link("#/topics", "create the first one"), ". "],
    hidden > 0 && `You may not see ${format.count(hidden)} of them. `,
    internal > 0 && [
      link(href(["topics"], { internal: 1 }), format.plural(internal, "internal topic")),
      ` ${internal === 1 ? "adds" : "add"} ${format.plural(internalPartitions, "partition")}. `,
    ],
    moving > 0 && [link("#/cores", isMoving), "."],
  ];
}

/** @param {Finding} finding */
function findingItem(finding) {
  const { partition_count: count, age_ms: age } = finding;
  const partitions = finding.partitions.slice(0, NAMED_MAX);
  const links = partitions.map((name, index) => {
    const colon = name.lastIndexOf(":");
    const address = href(["cores"], { topic: name.slice(0, colon), partition: name.slice(colon + 1) });
    return [index > 0 && ", ", link(address, name)];
  });
  const more = count > partitions.length && ` and ${format.count(count - partitions.length)} more`;
  return h(
    "li",
    { "data-problem": String(finding.problem) },
    h(
      "h3",
      null,
      h("span", { class: "overview-kind" }, finding.problem ? "Problem" : "Note"),
      h("span", null, words(finding.what + (count > 0 ? ` in ${format.plural(count, "partition")}` : ""))),
      age !== null && age >= 1000 && h("span", { class: "muted small" }, `for ${format.duration(age - (age % 1000))}`),
    ),
    h(
      "dl",
      null,
      [h("dt", null, "Why"), h("dd", null, words(finding.why), ".")],
      [h("dt", null, "Next"), h("dd", null, words(finding.next), ".")],
      count > 0 && [h("dt", null, "Where"), h("dd", null, links, more)],
    ),
  );
}

/**
 * Begins a clause of the broker with a capital letter, and shows its commands as code.
 * @param {string} clause
 */
function words(clause) {
  const text = clause.replace(/^[a-z]+(?=[ ,])/, (word) => word.charAt(0).toUpperCase() + word.slice(1));
  return text.split("`").map((part, index) => (index % 2 === 1 ? h("code", null, part) : part));
}
