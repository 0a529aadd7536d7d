//! The prefix of records, and what is common to all formats.

use ailurus_schema::{SchemaFormat, SchemaKey, framing};

use crate::calls::{assert_verdict, parse};

#[test]
fn a_prefix_names_an_id_or_a_guid() {
    assert_eq!(framing::join(258, b"x"), b"\0\0\0\x01\x02x");
    assert_eq!(framing::split(b"\0\0\0\x01\x02x"), Some((SchemaKey::Id(258), &b"x"[..])));
    assert_eq!(framing::split(&[1; 18]), Some((SchemaKey::Guid([1; 16]), &[1][..])));
    for bytes in [&[][..], &[0; 4], &[1; 16], &[2; 20]] {
        assert_eq!(framing::split(bytes), None);
    }
}

#[test]
fn threads_can_share_a_schema() {
    let schema: &(dyn std::fmt::Debug + Send + Sync) = &parse(SchemaFormat::Avro, r#""int""#);
    assert_eq!(format!("{schema:?}"), r#"Schema(AVRO, "int")"#);
}

#[test]
fn formats_have_names_and_are_incompatible() {
    for format in SchemaFormat::EACH {
        assert_eq!(SchemaFormat::named(&format.name().to_lowercase()), Some(format));
    }
    assert_eq!(SchemaFormat::named("XML"), None);
    let [avro, json] = [SchemaFormat::Avro, SchemaFormat::Json].map(|format| parse(format, r#"{"type":"string"}"#));
    assert_verdict(&json, &avro, "The reader has the format JSON, but the writer has the format AVRO.");
}
