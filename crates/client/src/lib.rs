//! A small Kafka client built on `ailurus-rt`, for the command line, the console, the proxy,
//! mirrors and the simulator. It runs on one shard and needs no tokio.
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
//! requests), [`client`] (routing and retries) and `metadata`. The operations are in `producer`,
//! [`consumer`] and [`admin`]. `bearer` renews the tokens of a login, and `kerberos` its tickets.

pub mod address;
pub mod admin;
mod bearer;
pub mod client;
mod connection;
pub mod consumer;
pub mod error;
mod exchange;
mod kerberos;
mod metadata;
mod producer;
mod race;
mod security;
mod transport;

pub use admin::dry_run::Rights;
pub use admin::registry::RegistryResponse;
pub use bearer::{AllowedHosts, BearerEffects, BearerSupply, aws_keys};
pub use client::{Client, ClientConfig, ConnectionChange, Target};
pub use connection::AdmitResponse;
pub use consumer::batches::{AbortFilter, FetchedBatch, FetchedBatches};
pub use consumer::consumer_member::ConsumerMember;
pub use consumer::fetcher::{Fetched, Fetcher, FetcherConfig};
pub use consumer::member::{Member, MemberConfig, Sign};
pub use consumer::offsets::{FoundOffset, Isolation, TopicPartition, When};
pub use consumer::request::{FetchBuilder, FetchPosition};
pub use consumer::share_member::{OffsetAcknowledgements, ShareGroupMember};
pub use error::ClientError;
pub use kerberos::{KerberosEnvironment, TicketSupply, read_krb5_config};
pub use metadata::{BrokerMetadata, Metadata, PartitionMetadata, TopicMetadata};
pub use producer::partitioner::by_key as partition_of_key;
pub use producer::transactional::{TransactionProtocol, TransactionalConfig, TransactionalProducer};
pub use producer::{Delivered, Producer, ProducerConfig, ProducerRecord, no_partition};
pub use security::Security;
pub use transport::RequestTransport;
