//! The prefix by which a key or a value names its schema.
//!
//! ```text
//! | 0 | id: 4 bytes, big-endian | payload |
//! | 1 | GUID: 16 bytes          | payload |
//! ```
//!
//! A client may put the prefix into a header instead. For Protobuf, the header then continues with
//! the message indexes.

use std::borrow::Cow;

/// The header that names the schema of a record's key.
pub const KEY_HEADER: &str = "__key_schema_id";

/// The header that names the schema of a record's value.
pub const VALUE_HEADER: &str = "__value_schema_id";

const ID_MARK: u8 = 0;
const GUID_MARK: u8 = 1;

/// The name of a schema in a record.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum SchemaKey {
    /// The id that the registry has assigned.
    Id(i32),
    /// The identifier that the registry has derived from the schema's content.
    Guid([u8; 16]),
}

/// Returns the schema that `bytes` name and the bytes after the prefix, if there is a prefix.
#[inline]
pub fn split(bytes: &[u8]) -> Option<(SchemaKey, &[u8])> {
    match bytes.split_first()? {
        (&ID_MARK, rest) => rest.split_first_chunk().map(|(id, rest)| (SchemaKey::Id(i32::from_be_bytes(*id)), rest)),
        (&GUID_MARK, rest) => rest.split_first_chunk().map(|(guid, rest)| (SchemaKey::Guid(*guid), rest)),
        _ => None,
    }
}

/// Returns the schema and the payload of a key or a value. `header` is the value of the record's
/// last header for that part, and takes precedence over a prefix.
pub fn split_with_header<'a>(header: Option<&[u8]>, bytes: &'a [u8]) -> Option<(SchemaKey, Cow<'a, [u8]>)> {
    let (key, payload) = match header.and_then(split) {
        // For Protobuf, the payload begins in the header.
        Some((key, indexes)) if !indexes.is_empty() => (key, Cow::Owned([indexes, bytes].concat())),
        Some((key, _)) => (key, Cow::Borrowed(bytes)),
        None => split(bytes).map(|(key, payload)| (key, Cow::Borrowed(payload)))?,
    };
    // A small number in eight bytes, which is a usual key, begins like the id 0.
    (!matches!(key, SchemaKey::Id(..=0))).then_some((key, payload))
}

/// Returns `payload` after the prefix for the schema `id`.
pub fn join(id: i32, payload: &[u8]) -> Vec<u8> {
    [&[ID_MARK][..], &id.to_be_bytes(), payload].concat()
}
