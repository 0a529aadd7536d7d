//! Tests of groups and transactions through the public interface of the coordinators.

mod broker;
mod format;
mod large_groups;
mod random;
mod rubbish;
mod scripts;
mod streams;
