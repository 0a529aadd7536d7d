//! Typed values: the data of all formats in one model that columns can hold.
//!
//! `model` has the types and the values. `expansion` keeps the tree of types finite, and `scalars`
//! converts logical types. Each format has a module `typed`, which builds the tree and decodes
//! along it. Tables store the result, so these rules are a part of the versioned format in
//! `docs/reference/table-columns.md`.

mod expansion;
mod model;
pub(crate) mod scalars;

pub(crate) use self::expansion::{TypeExpansion, TypedBudget};
pub use self::model::{TypedField, TypedKind, TypedValue};
