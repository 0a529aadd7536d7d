//! A small Kafka client built on `ailurus-rt`, for the command line and the simulator. It runs on
//! one shard and needs no tokio.
//!
//! It is not a client library for applications: its batching is simple. Within that scope it
//! follows the Kafka protocol: it negotiates API versions with each broker, uses TLS and SASL,
//! routes requests to partition leaders and coordinators, retries errors that Kafka calls retriable
//! until a deadline, and produces idempotently or in transactions.
//!
//! # Invariants
//!
//! - Every operation ends within [`ClientConfig::timeout`], with two exceptions. Joining a group is
//!   limited by the member's rebalance timeout. A poll of the fetcher is repeated once and takes up
//!   to twice the timeout.
//! - Every error names the operation and the broker, topic or group concerned.
//! - A connection that returns an unexpected response is closed and never read again.
//! - At most one batch per partition is in flight, so that retries cannot reorder batches.
//!
//! # Reading order
//!
//! Start with [`error`], [`address`], `security`, `connection` (one socket with many concurrent
//! requests), `client` (routing and retries) and `metadata`. The operations follow: `offsets`,
//! `producer` with `partitioner`, `fetcher`, [`admin`], [`quotas`], [`damage`], [`groups`]
//! (managing groups without being a member), [`member`] with [`assignor`] and `consumer_member`
//! (membership with the two group protocols), `transactional` (the transactional producer) and
//! [`transactions`] (their administration). With [`interceptor`], the simulator delays chosen
//! requests. `availability` and `client::watch` keep commands from waiting for missing brokers, and
//! `foresight` serves their dry runs.

mod acls;
pub mod address;
pub mod admin;
pub mod assignor;
mod availability;
mod client;
mod connection;
mod consumer_member;
pub mod damage;
pub mod error;
mod fetcher;
mod foresight;
pub mod groups;
pub mod interceptor;
pub mod member;
mod metadata;
mod obstacle;
mod offsets;
mod partitioner;
mod producer;
pub mod quotas;
mod replicas;
mod security;
pub mod share_groups;
mod transactional;
pub mod transactions;
pub mod users;

pub use client::{Client, ClientConfig, ConnectionChange, Target};
pub use consumer_member::ConsumerMember;
pub use error::ClientError;
pub use fetcher::{Fetched, Fetcher, FetcherConfig};
pub use foresight::Rights;
pub use member::{Member, MemberConfig, Sign};
pub use metadata::{Broker, Metadata, PartitionMetadata, TopicMetadata};
pub use offsets::{FoundOffset, Isolation, When};
pub use producer::{Delivered, Producer, ProducerConfig, ProducerRecord, no_partition};
pub use security::Security;
pub use transactional::{TransactionVersion, TransactionalConfig, TransactionalProducer};
