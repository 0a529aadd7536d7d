//! Random schemas and data: a reader that is called compatible reads all data of the writer, texts
//! are fixed points, and conversions keep values.

mod avro;
mod json;
mod protobuf;

use proptest::test_runner::{Config, RngSeed};

/// Returns the settings of a test. `PROPTEST_CASES` and `PROPTEST_RNG_SEED` override them.
fn config(cases: u32) -> Config {
    Config { cases, failure_persistence: None, rng_seed: RngSeed::Fixed(1), ..Config::default() }
}
