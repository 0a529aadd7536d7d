// The vocabulary of ACLs, and their table.

/** @import { Child } from "../../kit/index.js" */
import { badge, h } from "../../kit/index.js";

/**
 * @typedef {object} Acl
 * @property {string} permission
 * @property {string} principal
 * @property {string} operation
 * @property {string} resource_type
 * @property {string} pattern
 * @property {string} name
 * @property {string} host
 */

export const CLUSTER_NAME = "kafka-cluster";

/** The types of resources on which brokers check rights. */
export const RESOURCE_TYPES = [
  { value: "Topic", label: "Topic" },
  { value: "Group", label: "Group" },
  { value: "TransactionalId", label: "Transactional id" },
  { value: "Subject", label: "Subject" },
  { value: "Cluster", label: "Cluster" },
];

/** @type {Record<string, string[]>} */
const OPERATIONS = {
  Topic: ["Read", "Write", "Create", "Delete", "Alter", "Describe", "DescribeConfigs", "AlterConfigs"],
  Group: ["Read", "Delete", "Describe", "DescribeConfigs", "AlterConfigs"],
  TransactionalId: ["Write", "Describe"],
  Subject: ["Read", "Write", "Delete", "Describe", "DescribeConfigs", "AlterConfigs"],
  Cluster: ["Create", "Alter", "Describe", "ClusterAction", "DescribeConfigs", "AlterConfigs", "IdempotentWrite"],
};

/** @param {string} type */
export function operationsOf(type) {
  return OPERATIONS[type] ?? [];
}

/**
 * Returns the resources of an ACL in words, like "Topics that begin with logs-".
 * @param {Pick<Acl, "resource_type" | "pattern" | "name">} acl
 * @returns {Child}
 */
export function resources({ resource_type: type, pattern, name }) {
  const noun = RESOURCE_TYPES.find(({ value }) => value === type)?.label ?? type;
  if (type === "Cluster") return "The cluster";
  if (pattern === "literal" && name === "*") return `All ${noun.toLowerCase()}s`;
  return [pattern === "prefixed" ? `${noun}s that begin with ` : `${noun} `, h("code", { class: "break" }, name)];
}

/** @param {Acl} acl */
function permission(acl) {
  return acl.permission === "allow" ? badge("Allow", "good") : badge("Deny", "bad");
}

/** @param {Acl} acl */
function host(acl) {
  return acl.host === "*" ? h("span", { class: "muted" }, "anywhere") : h("code", { class: "break" }, acl.host);
}

/** @type {{key: string, title: string, cell: (acl: Acl) => Child}[]} */
export const ACL_COLUMNS = [
  { key: "permission", title: "Permission", cell: permission },
  { key: "principal", title: "Principal", cell: (acl) => h("strong", { class: "break" }, acl.principal) },
  { key: "operation", title: "Operation", cell: (acl) => acl.operation },
  { key: "name", title: "Resource", cell: resources },
  { key: "host", title: "From", cell: host },
];
