//! Turns the records of a topic into the rows of its tables. `docs/reference/table-columns.md`
//! states the rules.
//!
//! Invariants:
//! - The table's schema is the only state. The comment of a column names its *origin*, so the
//!   column keeps its meaning under another name or id.
//! - Evolution adds columns, widens them, or makes them optional. Files that were written for an
//!   older schema of the table therefore stay valid.
//! - A record becomes one whole row, or leaves no trace in the writer.
//!
//! `fixed` has the columns that come from each `record`, and `plan` derives the others from a
//! writer's schema. `evolution` finds or adds these `wanted` columns in a table, with the rules of
//! `names`. `mapper` combines them.

mod evolution;
mod fixed;
mod mapper;
mod names;
mod plan;
mod record;
#[cfg(test)]
mod tests;
mod wanted;

pub use self::fixed::{FixedColumn, TableLayout};
pub use self::mapper::{MappedRecord, RecordMapper};
pub use self::record::TopicRecord;
pub use self::wanted::WantedColumns;

/// The table property that has the [`VERSION`] with which a table was created.
pub const VERSION_PROPERTY: &str = "ailurus.mapping";

/// The version of the rules. A rule that gives a record another column or value needs a new one.
pub const VERSION: &str = "1";
