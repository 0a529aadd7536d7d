//! The channels of a connection: one for each layer that uses it.

use ailurus_rt::TaskClass;

/// The number in a frame that marks a message as a probe. A probe only asks for a confirmation.
pub(crate) const PROBE_CODE: u8 = 0;

/// The part of the broker that a message or a request is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Channel {
    /// Messages between the replicas of a log.
    Raft,
    /// Requests of replicas that are far behind, for segments as whole files.
    CatchUp,
    /// Requests to the controller.
    Controller,
    /// Requests between transaction coordinators and the leaders of partitions.
    Transactions,
    /// Requests of the leaders of partitions to the coordinators of share groups.
    Shares,
    /// Records for the leader of the audit topic.
    Audit,
    /// Kafka requests that a broker makes for a user of its HTTP API.
    Relay,
    /// Questions of the console about the load of a broker.
    Console,
    /// Questions to the leader of the schema registry about the schemas of produced records.
    Schemas,
    /// Requests to the consumer instances of the HTTP proxy.
    Proxy,
    /// Requests to the leaders of mirrored partitions, and copied offsets for coordinators.
    Mirror,
    /// The pulses of all shards of a broker for the shards of another one.
    Pulses,
    /// Requests to the committers of Iceberg tables.
    Tables,
    /// Requests to the leader of the built-in Iceberg catalog.
    Catalog,
}

impl Channel {
    /// All channels, in the order of their numbers in a frame, which begin at 1.
    pub const ALL: [Channel; 14] = [
        Channel::Raft,
        Channel::CatchUp,
        Channel::Controller,
        Channel::Transactions,
        Channel::Shares,
        Channel::Audit,
        Channel::Relay,
        Channel::Console,
        Channel::Schemas,
        Channel::Proxy,
        Channel::Mirror,
        Channel::Pulses,
        Channel::Tables,
        Channel::Catalog,
    ];

    /// Returns the task class in which requests are served.
    pub fn class(self) -> TaskClass {
        match self {
            Channel::Raft | Channel::Pulses => TaskClass::Raft,
            Channel::CatchUp => TaskClass::Recovery,
            Channel::Controller | Channel::Mirror | Channel::Tables | Channel::Catalog => TaskClass::Cluster,
            Channel::Transactions | Channel::Shares | Channel::Audit | Channel::Schemas => TaskClass::Kafka,
            Channel::Relay | Channel::Console | Channel::Proxy => TaskClass::Admin,
        }
    }

    /// Returns the number in a frame.
    pub(crate) fn code(self) -> u8 {
        self as u8 + 1
    }

    /// Returns the channel with this number in a frame, if this version has it.
    pub(crate) fn from_code(code: u8) -> Option<Channel> {
        Channel::ALL.get(usize::from(code).checked_sub(1)?).copied()
    }
}
