//! Tests of the storage through its public interface.

mod copy;
mod corpus;
mod crash;
mod guarantees;
mod logged;
