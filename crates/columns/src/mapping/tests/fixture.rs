//! The fixture of version 1 of the mapping. Its cases must never change.
//!
//! Each paragraph of `version-1.txt` is one table. An indented line continues the line before it.
//!
//! | line | meaning |
//! |---|---|
//! | `reference NAME TEXT` | a schema that the next ones refer to |
//! | `avro TEXT`, `protobuf TEXT`, `json TEXT` | the schema of the next records |
//! | `VALUE => ROW` | a record in JSON or as `0x` and its payload, and its row in the end |
//! | `VALUE => ! WORDS` | a record that is rejected with these words |
//! | `columns ...`, `comments ...` | the columns after the fixed ones at this point |

use ailurus_schema::{ReferencedText, Schema, SchemaFormat};

use super::super::{TableLayout, VERSION};
use super::{Table, joined, show_fields};

#[test]
fn version_1_gives_the_recorded_columns_and_rows() {
    assert_eq!(VERSION, "1");
    include_str!("version-1.txt").replace("\n  ", " ").split("\n\n").for_each(check_table);
}

fn check_table(case: &str) {
    let (mut table, mut schema, mut references, mut rows) = (Table::new(TableLayout::Schema), None, vec![], vec![]);
    for line in case.lines().filter(|line| !line.starts_with('#')) {
        match line.split_once(' ').unwrap_or((line, "")) {
            ("reference", rest) => {
                let (name, text) = rest.split_once(' ').unwrap();
                references.push(ReferencedText { name: name.to_owned(), text: text.to_owned() });
            }
            (word, text) if let Some(format) = SchemaFormat::named(word) => {
                schema = Some(Schema::parse(format, text, &references).expect(line));
            }
            ("columns", expected) => assert_eq!(show_fields(table.columns()), expected),
            ("comments", expected) => {
                assert_eq!(joined(table.columns().iter().flat_map(|it| it.doc.clone())), expected)
            }
            _ => {
                let ((value, row), schema) = (line.split_once(" => ").expect(line), schema.as_ref().unwrap());
                let payload = payload(schema, value);
                match (table.append_payload(schema, &payload), row.strip_prefix("! ")) {
                    (Ok(()), None) => rows.push(row),
                    (Err(reason), Some(words)) if reason.contains(words) => {}
                    (outcome, _) => panic!("{line}: {outcome:?}"),
                }
                check_damaged(schema, &payload);
            }
        }
    }
    assert_eq!(table.rows(table.columns()), rows, "{case}");
}

fn payload(schema: &Schema, value: &str) -> Vec<u8> {
    match value.strip_prefix("0x") {
        Some(hex) => hex.split_whitespace().map(|byte| u8::from_str_radix(byte, 16).unwrap()).collect(),
        None if schema.format() == SchemaFormat::Json => value.into(),
        None => schema.encode(value, None).expect(value),
    }
}

/// Checks that no changed byte makes the decoder panic, or accept what the registry refuses.
fn check_damaged(schema: &Schema, payload: &[u8]) {
    let Ok(typed) = schema.typed(payload) else { return };
    for (at, byte) in (0..payload.len()).flat_map(|at| [0, 2, b'9', 0xff].map(|byte| (at, byte))) {
        let damaged = [&payload[..at], &[byte], &payload[at + 1..]].concat();
        match typed.decode(&damaged) {
            Ok(_) => assert_eq!(schema.check(&damaged), Ok(()), "{damaged:?}"),
            Err(error) => assert!(!error.to_string().contains("bug"), "{damaged:?}"),
        }
    }
}
