//! Tests of groups and transactions through the public interface of the coordinators.

mod broker;
mod format;
mod random;
mod rubbish;
mod scripts;
mod streams;
