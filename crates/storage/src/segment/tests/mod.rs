//! Tests the segments of a log against a model: random operations with tiny limits, on a simulated
//! disk that loses unflushed data.

mod compaction;
mod corpus;
mod damage;
mod faults;
mod model;
mod random;
mod removed_during_read;
mod searches;
mod skipped;
mod together;
