//! The properties of a table's history. Each of the first twelve rules out a mistake that another
//! writer of Iceberg tables has made.

mod columns;
mod commits;
mod files;
mod rows;
#[cfg(test)]
mod tests;

pub(super) use files::maintenance_is_done;

use super::history::TableHistory;

/// A function that describes how the version with an index violates a property, if it does.
type Checker = fn(&TableHistory, usize) -> Option<String>;

const CHECKERS: [(&str, Checker); 15] = [
    ("no file is committed twice", files::repeated_file),
    ("offsets never move back", commits::lowered_offset),
    ("no commit is repeated", rows::repeated_record),
    ("no needed file is deleted", files::early_deletion),
    ("offsets survive foreign expiry", commits::missing_copy),
    ("offsets change only with a snapshot", commits::offsets_without_snapshot),
    ("each commit can be read", files::read_failure),
    ("no field id is used again", columns::reused_id),
    ("filters find all rows", files::wrong_metrics),
    ("types are mapped as in version 1", columns::other_mapping),
    ("names match without case", columns::repeated_name),
    ("there are no equality deletes", files::equality_deletes),
    ("each record has its row", rows::missing_row),
    ("each row has its record", rows::surplus_row),
    ("rows have the values of their records", rows::wrong_value),
];

/// Returns a sentence for each property that a version of the table violates.
pub(super) fn violations(table: &TableHistory) -> Vec<String> {
    let first_violation = |(property, checker): (&str, Checker)| {
        let (index, detail) = (0..table.versions.len()).find_map(|index| Some((index, checker(table, index)?)))?;
        Some(format!("violated: {property}: {}.{}, version {index}: {detail}", table.namespace(), table.topic.name))
    };
    CHECKERS.into_iter().filter_map(first_violation).collect()
}
