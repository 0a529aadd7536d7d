//! The fields of a file. The reader accepts exactly these, and the JSON Schema is made from them.

/// One key of a mapping.
pub(crate) struct FieldRow {
    pub(crate) name: &'static str,
    pub(crate) shape: ValueShape,
    pub(crate) is_required: bool,
    pub(crate) doc: &'static str,
}

/// The values that a field takes.
pub(crate) enum ValueShape {
    Text,
    /// A whole number from 1 to this one.
    Count(i64),
    /// A number, or a text with a unit.
    Amount,
    Boolean,
    /// One of these words. The reader ignores case, `-` and `_`.
    Word(&'static [&'static str]),
    /// A list, or one item in place of a list.
    List(&'static ValueShape),
    Mapping(&'static [FieldRow]),
    TopicSettings,
    GroupSettings,
    BrokerSettings,
    /// Anything, because the field has no effect here.
    Ignored,
}

use ValueShape::{
    Amount, Boolean, BrokerSettings, Count, GroupSettings, Ignored, List, Mapping, Text, TopicSettings, Word,
};

const fn optional(name: &'static str, shape: ValueShape, doc: &'static str) -> FieldRow {
    FieldRow { name, shape, is_required: false, doc }
}

const fn required(name: &'static str, shape: ValueShape, doc: &'static str) -> FieldRow {
    FieldRow { name, shape, is_required: true, doc }
}

/// The beginning of the keys of a document that only hold anchors.
pub(crate) const EXTENSION_PREFIX: &str = "x-";

const TEXTS: ValueShape = List(&Text);
const PARTITIONS: ValueShape = Count(i32::MAX as i64);
const REPLICAS: ValueShape = Count(i16::MAX as i64);
const LEVEL: ValueShape =
    Word(&["NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"]);

/// The operations, in the order of their codes.
pub(crate) const OPERATIONS: &[&str] = &[
    "all",
    "read",
    "write",
    "create",
    "delete",
    "alter",
    "describe",
    "cluster-action",
    "describe-configs",
    "alter-configs",
    "idempotent-write",
    "create-tokens",
    "describe-tokens",
    "two-phase-commit",
];

pub(crate) const DOCUMENT: &[FieldRow] = &[
    optional("settings", BrokerSettings, "Dynamic settings of all brokers."),
    optional("topics", List(&Mapping(TOPIC)), "Topics."),
    optional("groups", List(&Mapping(GROUP)), "The settings of consumer, share and streams groups."),
    optional("users", List(&Mapping(USER)), "Users of SCRAM and PLAIN."),
    optional("roles", List(&Mapping(ROLE)), "Roles. ACLs name a role as Role:NAME."),
    optional("acls", List(&Mapping(ACL)), "ACLs. An entry stands for each combination of its lists."),
    optional("quotas", List(&Mapping(QUOTA)), "Quotas."),
    optional("schema_compatibility", LEVEL, "The compatibility level of the whole registry."),
    optional("schemas", List(&Mapping(SCHEMA)), "Schemas. Several entries of one subject are its versions."),
    optional("mirrors", List(&Mapping(MIRROR)), "Mirrors of other clusters."),
    optional("keep", Mapping(KEEP), "Names and patterns that --prune leaves alone."),
];

pub(crate) const TOPIC: &[FieldRow] = &[
    required("name", Text, "The name of the topic."),
    optional("partitions", PARTITIONS, "The number of partitions. It can only grow."),
    optional("replicas", REPLICAS, "The replication factor."),
    optional("settings", TopicSettings, "All settings that differ from the defaults of the brokers."),
];

pub(crate) const GROUP: &[FieldRow] = &[
    required("name", Text, "The id of the group."),
    optional("settings", GroupSettings, "All settings that differ from the defaults of the brokers."),
];

pub(crate) const SECRET: &[FieldRow] = &[
    optional("file", Text, "A file with the value, relative to this file."),
    optional("env", Text, "An environment variable with the value."),
    optional("secret", Text, "The name of a Kubernetes Secret with the value."),
    optional("key", Text, "The key within that Secret. The default is `password`."),
];

pub(crate) const USER: &[FieldRow] = &[
    required("name", Text, "The name, without `User:`."),
    optional("password", Mapping(SECRET), "The source of the password. Without it, the password stays."),
    optional("mechanisms", List(&Word(&["SCRAM-SHA-256", "SCRAM-SHA-512"])), "The default is both."),
];

pub(crate) const ROLE: &[FieldRow] =
    &[required("name", Text, "The name, without `Role:`."), required("members", TEXTS, "Principals, like User:shop.")];

pub(crate) const ACL: &[FieldRow] = &[
    optional("allow", TEXTS, "Principals that get the operations, like User:shop or Role:billing."),
    optional("deny", TEXTS, "Principals to which the operations are denied."),
    required("operations", List(&Word(OPERATIONS)), "The operations."),
    optional("topics", TEXTS, "Topics, or \"*\" for all."),
    optional("groups", TEXTS, "Consumer groups and share groups."),
    optional("cluster", Boolean, "Whether the entry applies to the cluster."),
    optional("transactional_ids", TEXTS, "Transactional ids."),
    optional("delegation_tokens", TEXTS, "Delegation tokens."),
    optional("users", TEXTS, "Users, as the owners of delegation tokens."),
    optional("subjects", TEXTS, "Subjects of the schema registry."),
    optional("prefixed", Boolean, "Whether the names are the beginnings of names."),
    optional("hosts", TEXTS, "Addresses of the clients. The default is all."),
];

pub(crate) const QUOTA: &[FieldRow] = &[
    optional("user", Text, "The user, without `User:`."),
    optional("client_id", Text, "The client id."),
    optional("ip", Text, "The address."),
    optional("default_user", Boolean, "Each user without a quota of its own."),
    optional("default_client_id", Boolean, "Each client id without a quota of its own."),
    optional("default_ip", Boolean, "Each address without a quota of its own."),
    optional("producer_byte_rate", Amount, "Produced bytes per second, like 10MiB."),
    optional("consumer_byte_rate", Amount, "Fetched bytes per second."),
    optional("request_percentage", Amount, "CPU time, in percent of one CPU."),
    optional("controller_mutation_rate", Amount, "Partitions that are created or deleted per second."),
    optional("connection_creation_rate", Amount, "New connections of an address per second."),
];

pub(crate) const SCHEMA: &[FieldRow] = &[
    required("subject", Text, "The subject, like orders-value."),
    optional("compatibility", LEVEL, "The compatibility level of the subject."),
    optional("type", Word(&["avro", "protobuf", "json"]), "Needed unless the file ends in .avsc or .proto."),
    optional("file", Text, "The file with the schema, relative to this file."),
    optional("text", Text, "The schema itself."),
    optional("references", List(&Mapping(REFERENCE)), "The schemas that this one uses."),
];

pub(crate) const REFERENCE: &[FieldRow] = &[
    required("name", Text, "The name by which the text refers to it."),
    required("subject", Text, "Its subject."),
    optional("version", Count(i32::MAX as i64), "Its version. The default is the latest."),
];

pub(crate) const MIRROR: &[FieldRow] = &[
    required("name", Text, "The name of the mirror."),
    required("from", TEXTS, "Brokers of the source, as HOST:PORT."),
    optional("client_properties", Mapping(SECRET), "The properties of a Kafka client for the source."),
    optional("topics", TEXTS, "Names and patterns of the topics to copy. The default is all."),
    optional("exclude", TEXTS, "Names and patterns of the topics to leave out."),
    optional("limit", Amount, "Bytes per second, like 50MiB."),
    optional("settings", TopicSettings, "Settings of all copies, in place of those of the source."),
    optional("groups", Boolean, "Whether committed offsets are copied. The default is true."),
    optional("acls", Boolean, "Whether ACLs are copied. The default is true."),
    optional("schemas", Boolean, "Whether schemas are copied. The default is true."),
];

pub(crate) const KEEP: &[FieldRow] = &[
    optional("topics", TEXTS, "Topics, like \"*-changelog\"."),
    optional("groups", TEXTS, "Groups whose settings stay."),
    optional("users", TEXTS, "Users, with their ACLs, roles and quotas."),
    optional("subjects", TEXTS, "Subjects."),
];

/// The fields of Strimzi's resources. Strimzi publishes their JSON Schema itself.
pub(crate) mod strimzi {
    use super::{
        Amount, Boolean, FieldRow, Ignored, List, Mapping, OPERATIONS, PARTITIONS, REPLICAS, Text, TopicSettings,
        ValueShape, Word,
    };

    const fn optional(name: &'static str, shape: ValueShape) -> FieldRow {
        super::optional(name, shape, "")
    }

    const fn required(name: &'static str, shape: ValueShape) -> FieldRow {
        super::required(name, shape, "")
    }

    pub(crate) const RESOURCE: &[FieldRow] = &[
        required("apiVersion", Text),
        required("kind", Text),
        required("metadata", Ignored),
        optional("spec", Ignored),
        optional("status", Ignored),
    ];

    pub(crate) const TOPIC: &[FieldRow] = &[
        optional("topicName", Text),
        optional("partitions", PARTITIONS),
        optional("replicas", REPLICAS),
        optional("config", TopicSettings),
    ];

    pub(crate) const USER: &[FieldRow] = &[
        optional("authentication", Mapping(AUTHENTICATION)),
        optional("authorization", Mapping(AUTHORIZATION)),
        optional("quotas", Mapping(QUOTAS)),
        optional("template", Ignored),
    ];

    const AUTHENTICATION: &[FieldRow] = &[
        required("type", Word(&["tls", "tls-external", "scram-sha-512"])),
        optional("password", Mapping(&[required("valueFrom", Mapping(VALUE_FROM))])),
        optional("validityDays", Ignored),
        optional("renewalDays", Ignored),
    ];

    const VALUE_FROM: &[FieldRow] = &[required(
        "secretKeyRef",
        Mapping(&[required("name", Text), required("key", Text), optional("optional", Boolean)]),
    )];

    const AUTHORIZATION: &[FieldRow] = &[required("type", Word(&["simple"])), optional("acls", List(&Mapping(RULE)))];

    pub(crate) const RULE: &[FieldRow] = &[
        optional("type", Word(&["allow", "deny"])),
        required("resource", Mapping(RULE_RESOURCE)),
        optional("host", Text),
        optional("operation", Word(OPERATIONS)),
        optional("operations", List(&Word(OPERATIONS))),
    ];

    const RULE_RESOURCE: &[FieldRow] = &[
        required("type", Word(&["topic", "group", "cluster", "transactionalId"])),
        optional("name", Text),
        optional("patternType", Word(&["literal", "prefix"])),
    ];

    /// In the order of the keys of quotas.
    pub(crate) const QUOTAS: &[FieldRow] = &[
        optional("producerByteRate", Amount),
        optional("consumerByteRate", Amount),
        optional("requestPercentage", Amount),
        optional("controllerMutationRate", Amount),
    ];
}
