//! Avro's rules of schema resolution, with the verdicts of Java's `SchemaCompatibility`.

use super::names::split;
use super::types::{AvroEnum, AvroKind, AvroRecord, AvroType, AvroTypes};
use crate::comparison::GoalSearch;
use crate::error::excerpt;

/// A search whose goals are that a type of the reader can read a type of the writer.
type AvroSearch = GoalSearch<(usize, usize)>;

/// Returns the reasons why `readers` cannot read all data of `writers`.
pub(super) fn problems(readers: &AvroTypes, writers: &AvroTypes) -> Vec<String> {
    AvroSearch::problems((readers.root, writers.root), |(reader_id, writer_id), search| {
        let (reader, writer) = (&readers[reader_id], &writers[writer_id]);
        match (&reader.kind, &writer.kind) {
            (_, AvroKind::Union(branches)) => branches.iter().for_each(|branch| search.need("", (reader_id, *branch))),
            (AvroKind::Union(branches), _) => {
                search.spend(branches.len());
                let matching = branches.iter().filter(|branch| matches(&readers[**branch], writer));
                match &matching.map(|branch| (*branch, writer_id)).collect::<Vec<_>>()[..] {
                    [] => search.fail("", format!("the reader's union has no branch for {}", describe(writer))),
                    options => search.need_any_like_first("", options),
                }
            }
            _ if !matches(reader, writer) => {
                search.fail(
                    "",
                    format!("the reader expects {}, but the writer has {}", describe(reader), describe(writer)),
                );
            }
            (AvroKind::Array(reader), AvroKind::Array(writer)) => search.need("[]", (*reader, *writer)),
            (AvroKind::Map(reader), AvroKind::Map(writer)) => search.need("*", (*reader, *writer)),
            (AvroKind::Enum(reader), AvroKind::Enum(writer)) => compare_symbols(reader, writer, search),
            (AvroKind::Record(reader), AvroKind::Record(writer)) => compare_fields(reader, writer, search),
            _ => {}
        }
    })
}

/// Returns whether two types that are not unions match, apart from their content.
fn matches(reader: &AvroType, writer: &AvroType) -> bool {
    use AvroKind::{Array, Boolean, Bytes, Double, Enum, Fixed, Float, Int, Long, Map, Null, Record, String};
    let names_match = || split(&reader.name).1 == split(&writer.name).1 || reader.aliases.contains(&writer.name);
    match (&reader.kind, &writer.kind) {
        (Null, Null) | (Boolean, Boolean) | (Array(_), Array(_)) | (Map(_), Map(_)) => true,
        (Int, Int) | (Long, Int | Long) | (Float, Int | Long | Float) | (Double, Int | Long | Float | Double) => true,
        (Bytes | String, Bytes | String) => true,
        (Fixed(expected), Fixed(written)) => expected == written && names_match(),
        (Enum(_), Enum(_)) | (Record(_), Record(_)) => names_match(),
        _ => false,
    }
}

fn compare_symbols(reader: &AvroEnum, writer: &AvroEnum, search: &mut AvroSearch) {
    search.spend(writer.symbols.len());
    let missing = writer.symbols.iter().find(|symbol| !reader.positions.contains_key(*symbol));
    if let Some(symbol) = missing.filter(|_| !reader.has_default) {
        search.fail("", format!("the reader's enum has neither the symbol `{}` nor a default", excerpt(symbol)));
    }
}

fn compare_fields(reader: &AvroRecord, writer: &AvroRecord, search: &mut AvroSearch) {
    for field in &reader.fields {
        search.spend(1 + field.aliases.len());
        let mut written = [&field.name].into_iter().chain(&field.aliases).filter_map(|name| writer.positions.get(name));
        let problem = match (written.next(), written.next()) {
            (Some(position), None) => {
                search.need(&field.name, (field.type_id, writer.fields[*position].type_id));
                continue;
            }
            (None, _) if field.has_valid_default => continue,
            (None, _) if field.default.is_some() => {
                "the default of the reader's field is not a value of its type, and the writer lacks the field"
            }
            (None, _) => "the reader's field has no default, and the writer lacks the field",
            (Some(_), Some(_)) => "more than one of the field's name and aliases match a field of the writer",
        };
        search.fail(&field.name, problem.to_owned());
    }
}

fn describe(it: &AvroType) -> String {
    match it.kind {
        AvroKind::Fixed(size) => format!("the fixed type `{}` of {size} bytes", excerpt(&it.name)),
        AvroKind::Enum(_) => format!("the enum `{}`", excerpt(&it.name)),
        AvroKind::Record(_) => format!("the record `{}`", excerpt(&it.name)),
        _ => format!("the type `{}`", it.name),
    }
}
