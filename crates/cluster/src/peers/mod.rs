//! The requests between the brokers of a cluster, apart from replication. They are sent and served
//! on shard 0.
//!
//! `messages` has the requests, `addresses` knows where the other brokers are, `gateway` serves
//! requests and forwards commands to the controller, `founding` decides how a new cluster begins,
//! `joining` makes a starting broker a member, `gossip` collects the status of other brokers,
//! `invitations` looks after the unreachable ones, and `levels` prepares a format level.

pub(crate) mod addresses;
mod founding;
pub(crate) mod gateway;
pub(crate) mod gossip;
pub(crate) mod invitations;
pub(crate) mod joining;
mod levels;
pub(crate) mod messages;
pub(crate) mod transport;
