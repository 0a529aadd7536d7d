//! The calls and the checks that the tests of all formats share.

use std::fmt::{Debug, Display};

use ailurus_schema::{JsonStyle, ReferencedText, Schema, SchemaError, SchemaFormat};

/// The names and the texts of references.
pub(crate) type References<'a> = &'a [(&'a str, &'a str)];

pub(crate) fn try_parse(format: SchemaFormat, text: &str, references: References<'_>) -> Result<Schema, SchemaError> {
    let references: Vec<_> =
        references.iter().map(|(name, text)| ReferencedText { name: (*name).into(), text: (*text).into() }).collect();
    Schema::parse(format, text, &references)
}

pub(crate) fn parse(format: SchemaFormat, text: &str) -> Schema {
    try_parse(format, text, &[]).unwrap_or_else(|error| panic!("{error}: {text}"))
}

/// Parses `text`, and checks that each text of the schema is the same schema again.
pub(crate) fn stable(format: SchemaFormat, text: &str, references: References<'_>) -> Schema {
    let parse = |text: &str| try_parse(format, text, references).unwrap_or_else(|error| panic!("{error}: {text}"));
    let schema = parse(text);
    assert_eq!(parse(schema.text()).text(), schema.text());
    assert_eq!(parse(&schema.pretty_text()).identity(), schema.identity());
    if let Some(serialized) = schema.serialized() {
        assert_eq!(parse(&serialized).text(), schema.text());
    }
    let normalized = parse(&schema.normalized_text());
    assert_eq!(normalized.text(), schema.normalized_text());
    assert_eq!(normalized.normalized_text(), schema.normalized_text());
    schema
}

/// Checks that `result` is an error with a short message that contains `part`.
#[track_caller]
pub(crate) fn assert_refused(result: Result<impl Debug, impl Display>, part: &str) {
    match result {
        Ok(value) => panic!("expected an error with `{part}`, but got {value:?}"),
        Err(error) => {
            let message = error.to_string();
            assert!(message.contains(part) && message.len() < 800, "expected `{part}`, but got: {message}");
        }
    }
}

/// Checks a part of the first reason why `reader` cannot read `writer`. If `part` is empty, the
/// schemas must be compatible.
#[track_caller]
pub(crate) fn assert_verdict(reader: &Schema, writer: &Schema, part: &str) {
    let problems = reader.problems_reading(writer);
    let is_expected = problems.first().map_or(part.is_empty(), |first| !part.is_empty() && first.contains(part));
    assert!(
        is_expected,
        "expected `{part}`, but got {problems:?}\nreader: {}\nwriter: {}",
        reader.text(),
        writer.text()
    );
}

/// Returns `json` after it has been encoded, checked and decoded.
#[track_caller]
pub(crate) fn round_trip(schema: &Schema, json: &str, style: JsonStyle) -> String {
    let result =
        schema.encode(json, None).and_then(|payload| schema.check(&payload).and(schema.decode(&payload, style)));
    result.unwrap_or_else(|error| panic!("{error}: {json}"))
}
