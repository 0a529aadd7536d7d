//! Filters that select records: a small language of conditions, without I/O.
//! `docs/reference/filters.md` describes the language.
//!
//! Invariants:
//! - No input makes this crate panic. A record that a condition cannot read does not match it.
//! - The time for a record is linear in its size, and the [`limits`] bound the factor.
//! - No tree of a JSON document is built. One pass finds all fields that the filter names.
//! - Numbers are compared by their decimal digits, so they are never rounded.
//!
//! Reading order: `filter` evaluates an `expression`, which `parser` reads through a `cursor`.
//! `predicate` tests one operand, with `escapes` for texts, `number` for numbers and `meaning` for
//! logical types. `json` finds fields.

mod cursor;
mod error;
mod escapes;
mod expression;
mod filter;
mod json;
pub mod limits;
mod meaning;
mod number;
mod parser;
mod predicate;
mod screen;

pub use error::ParseFilterError;
pub use filter::Filter;
