//! The prefix by which a key or a value names its schema.
//!
//! ```text
//! | 0 | id: 4 bytes, big-endian | payload |
//! | 1 | GUID: 16 bytes          | payload |
//! ```
//!
//! A client may put the prefix into a header instead. For Protobuf, the header then continues with
//! the message indexes.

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

/// Returns `payload` after the prefix for the schema `id`.
pub fn join(id: i32, payload: &[u8]) -> Vec<u8> {
    [&[ID_MARK][..], &id.to_be_bytes(), payload].concat()
}
