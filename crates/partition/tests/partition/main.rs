//! Tests of partitions through their public interface.

mod producers;
mod replicated;
mod truncation;
