//! Dead-letter queues (KIP-1191). A share group with a queue *holds* each record that is rejected
//! or has used all its deliveries, until a *dead letter* about it is committed in the queue.
//!
//! ```text
//!                     1. store "archiving"                  2. append and commit
//!   coordinator   <-------------------------  leader of the  -------------------->  leader of
//!   of the group      3. store "complete"       partition                           the queue
//!                 ------------------------->
//!                   resume, while any are held
//! ```
//!
//! Invariants:
//!
//! - A dead letter is written only after its record is stored as archiving. So no leader delivers
//!   the record again.
//! - A held record becomes complete only after a majority has flushed its dead letter, or after an
//!   operator has removed the queue. A failure between steps 2 and 3 repeats the dead letter.
//! - A record is given up without a dead letter only under a lease on the cluster's state. The
//!   choice of a queue is acknowledged after all earlier leases have ended. The head of
//!   `share::partition` has the exception for clusters without queues.
//!
//! Reading order:
//!
//! - `fault`: why a queue is blocked; `queue`: which topics can be queues
//! - `letters`: builds a batch of dead letters; `originals`: supplies it with records from the log
//! - `messages`, `calls`: the requests between the three parties
//! - `copier`: the task at the partition's leader; `append`: the queue's leader
//! - `reminder`: the task at the coordinator; `health`: the findings for operators

pub(crate) mod append;
mod calls;
pub(super) mod copier;
pub(super) mod fault;
mod health;
mod letters;
pub(crate) mod messages;
mod originals;
pub(super) mod queue;
pub(super) mod reminder;
