//! The parts of tiered storage that the controller, the reconciler and the messages between brokers
//! need. Everything that writes to the object store or deletes there is in the crate `tiering`.
//!
//! [`rules`] checks and translates the settings of topics. [`restore_point`] begins the logs of
//! restored partitions. The crate `tiering` joins from above at two places: it gives the reconciler
//! a [`ReplicaStore`], and it answers each [`StoreQuery`] through a [`StoreServer`].

pub(crate) mod replicas;
pub(crate) mod requests;
pub mod restore_point;
pub mod rules;

pub use crate::peers::messages::{ITEMS_MAX, encode};
pub use replicas::{ListRequest, ReplicaStore, StoreOpener};
pub use requests::{StoreQuery, StoreServer, call};
