//! Kafka's primitive types, as they appear in the records of coordinators.
//!
//! A string has an int16 length and UTF-8 text; null has length -1. Bytes and arrays have an int32
//! length. In *flexible* versions, all lengths are unsigned varints that are increased by one, so
//! that 0 means null, and each structure ends with tagged fields.

use ailurus_model::TopicId;
use bytes::{BufMut, Bytes};
use thiserror::Error;

/// The reason why a stored record cannot be decoded.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum FormatError {
    /// The bytes end before the end of a field.
    #[error("the {field} needs {needed} bytes, {left} are left")]
    Short {
        /// Name of the field.
        field: &'static str,
        /// Number of bytes that the field needs.
        needed: usize,
        /// Number of bytes that are left.
        left: usize,
    },
    /// A string is not UTF-8.
    #[error("the {0} is not UTF-8")]
    NotUtf8(&'static str),
    /// A field is null although it must not be.
    #[error("the {0} is null")]
    Null(&'static str),
    /// A string is too long to be written again by this broker.
    #[error("the {field} has {length} bytes, at most {max} can be written")]
    TooLong {
        /// Name of the field.
        field: &'static str,
        /// Length of the string in bytes.
        length: usize,
        /// Maximum length in bytes.
        max: usize,
    },
    /// Two members of a group have the same member id or instance id.
    #[error("two members have the {field} {id}")]
    Twice {
        /// Name of the field: member id or instance id.
        field: &'static str,
        /// The duplicate id.
        id: String,
    },
    /// A field has a value that it cannot have.
    #[error("the {0} is not valid")]
    Invalid(&'static str),
    /// A variable-length number has more than five bytes.
    #[error("the length of the {0} has more than five bytes")]
    Varint(&'static str),
    /// A value has no valid encoding, or a content that this broker never writes.
    #[error("the {0} is malformed")]
    Malformed(&'static str),
    /// The value has a version that this broker does not support.
    #[error("{what} has version {version}; 0 to {max} are known")]
    Version {
        /// Kind of the value, such as `offset value`.
        what: &'static str,
        /// The version of the value.
        version: i16,
        /// The highest supported version.
        max: i16,
    },
}

/// Writes a string with an int16 length. Longer strings never get here: [`string_fits`] refuses
/// them before a record is created.
pub(crate) fn put_string(out: &mut Vec<u8>, text: &str) {
    out.put_i16(i16::try_from(text.len()).expect("requests with longer strings are refused on entry"));
    out.put_slice(text.as_bytes());
}

/// Writes a compact string, whose length is encoded as an unsigned varint and increased by one.
pub(crate) fn put_compact_string(out: &mut Vec<u8>, text: &str) {
    assert!(string_fits(text), "requests with longer strings are refused on entry");
    put_uvarint(out, text.len() as u32 + 1);
    out.put_slice(text.as_bytes());
}

pub(crate) fn put_compact_nullable(out: &mut Vec<u8>, text: Option<&str>) {
    match text {
        Some(text) => put_compact_string(out, text),
        None => put_uvarint(out, 0),
    }
}

/// Writes a compact array.
pub(crate) fn put_compact_list<T>(
    out: &mut Vec<u8>,
    items: impl ExactSizeIterator<Item = T>,
    mut put: impl FnMut(&mut Vec<u8>, T),
) {
    put_uvarint(out, u32::try_from(items.len() + 1).expect("a record is below 2 GiB"));
    items.for_each(|item| put(out, item));
}

/// Writes the tagged fields at the end of a structure: none, or one with tag 0.
pub(crate) fn put_tags(out: &mut Vec<u8>, field: Option<&[u8]>) {
    match field {
        Some(field) => put_tag(out, 0, field),
        None => put_uvarint(out, 0),
    }
}

/// Writes the tagged fields at the end of a structure that has exactly one.
pub(crate) fn put_tag(out: &mut Vec<u8>, tag: u32, field: &[u8]) {
    put_uvarint(out, 1);
    put_uvarint(out, tag);
    put_uvarint(out, u32::try_from(field.len()).expect("a record is below 2 GiB"));
    out.put_slice(field);
}

pub(crate) fn put_uvarint(out: &mut Vec<u8>, mut value: u32) {
    while value >= 0x80 {
        out.put_u8(value as u8 | 0x80);
        value >>= 7;
    }
    out.put_u8(value as u8);
}

pub(crate) fn put_nullable(out: &mut Vec<u8>, text: Option<&str>) {
    match text {
        Some(text) => put_string(out, text),
        None => out.put_i16(-1),
    }
}

pub(crate) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    out.put_i32(i32::try_from(bytes.len()).expect("a request is below 2 GiB"));
    out.put_slice(bytes);
}

/// Returns true if a record can contain the string.
pub(crate) fn string_fits(text: &str) -> bool {
    text.len() <= STRING_BYTES_MAX
}

/// Maximum length of a string in the versions that this broker writes, in bytes.
const STRING_BYTES_MAX: usize = i16::MAX as usize;

/// Reads Kafka's primitive types in both encodings.
pub(crate) struct RecordDecoder<'a> {
    rest: &'a [u8],
    flexible: bool,
}

impl<'a> RecordDecoder<'a> {
    /// Creates a reader for the encoding with lengths of fixed size. See
    /// [`RecordDecoder::version`].
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        RecordDecoder { rest: bytes, flexible: false }
    }

    pub(crate) fn take(&mut self, field: &'static str, needed: usize) -> Result<&'a [u8], FormatError> {
        let left = self.rest.len();
        let (taken, rest) = self.rest.split_at_checked(needed).ok_or(FormatError::Short { field, needed, left })?;
        self.rest = rest;
        Ok(taken)
    }

    pub(crate) fn array<const N: usize>(&mut self, field: &'static str) -> Result<[u8; N], FormatError> {
        Ok(self.take(field, N)?.try_into().expect("take gives as many bytes as asked"))
    }

    pub(crate) fn i16(&mut self, field: &'static str) -> Result<i16, FormatError> {
        Ok(i16::from_be_bytes(self.array(field)?))
    }

    pub(crate) fn i32(&mut self, field: &'static str) -> Result<i32, FormatError> {
        Ok(i32::from_be_bytes(self.array(field)?))
    }

    pub(crate) fn i64(&mut self, field: &'static str) -> Result<i64, FormatError> {
        Ok(i64::from_be_bytes(self.array(field)?))
    }

    /// Reads the version of a value, which is at most `max`. From version `flexible` on, the fields
    /// that follow have the compact encoding.
    pub(crate) fn version(&mut self, what: &'static str, flexible: i16, max: i16) -> Result<i16, FormatError> {
        let version = self.i16(what)?;
        if !(0..=max).contains(&version) {
            return Err(FormatError::Version { what, version, max });
        }
        self.flexible = version >= flexible;
        Ok(version)
    }

    pub(crate) fn topic_id(&mut self) -> Result<TopicId, FormatError> {
        Ok(TopicId::from_bytes(self.array("topic id")?))
    }

    /// Reads an array that may be null. No capacity is reserved, because the length is not
    /// trustworthy until as many items have been read.
    pub(crate) fn nullable_list<T>(
        &mut self,
        field: &'static str,
        mut item: impl FnMut(&mut Self) -> Result<T, FormatError>,
    ) -> Result<Option<Vec<T>>, FormatError> {
        self.length(field)?.map(|length| (0..length).map(|_| item(self)).collect()).transpose()
    }

    pub(crate) fn list<T>(
        &mut self,
        field: &'static str,
        item: impl FnMut(&mut Self) -> Result<T, FormatError>,
    ) -> Result<Vec<T>, FormatError> {
        self.nullable_list(field, item)?.ok_or(FormatError::Null(field))
    }

    pub(crate) fn skip_tags(&mut self) -> Result<(), FormatError> {
        self.tags(|_, _| Ok(()))
    }

    pub(crate) fn uvarint(&mut self, field: &'static str) -> Result<u32, FormatError> {
        let mut value = 0u32;
        for shift in (0..35).step_by(7) {
            let [byte] = self.array(field)?;
            value |= u32::from(byte & 0x7f).wrapping_shl(shift);
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(FormatError::Varint(field))
    }

    /// Reads the length of an array or of bytes. `None` means null.
    pub(crate) fn length(&mut self, field: &'static str) -> Result<Option<usize>, FormatError> {
        if self.flexible {
            Ok((self.uvarint(field)? as usize).checked_sub(1))
        } else {
            Ok(usize::try_from(self.i32(field)?).ok())
        }
    }

    pub(crate) fn nullable(&mut self, field: &'static str) -> Result<Option<String>, FormatError> {
        let length = if self.flexible { self.length(field)? } else { usize::try_from(self.i16(field)?).ok() };
        let Some(length) = length else { return Ok(None) };
        if length > STRING_BYTES_MAX {
            return Err(FormatError::TooLong { field, length, max: STRING_BYTES_MAX });
        }
        let text = std::str::from_utf8(self.take(field, length)?).map_err(|_| FormatError::NotUtf8(field))?;
        Ok(Some(text.to_owned()))
    }

    pub(crate) fn string(&mut self, field: &'static str) -> Result<String, FormatError> {
        self.nullable(field)?.ok_or(FormatError::Null(field))
    }

    pub(crate) fn bytes(&mut self, field: &'static str) -> Result<Bytes, FormatError> {
        let length = self.length(field)?.ok_or(FormatError::Null(field))?;
        Ok(Bytes::copy_from_slice(self.take(field, length)?))
    }

    /// Calls `take` for each tagged field. Later versions of Kafka may add tagged fields, but none
    /// of them changes the meaning of the fields before (KIP-915).
    pub(crate) fn tags(
        &mut self,
        mut take: impl FnMut(u32, RecordDecoder<'_>) -> Result<(), FormatError>,
    ) -> Result<(), FormatError> {
        if self.flexible {
            for _ in 0..self.uvarint("tagged fields")? {
                let tag = self.uvarint("tag")?;
                let size = self.uvarint("tag size")? as usize;
                take(tag, RecordDecoder { rest: self.take("tagged field", size)?, flexible: true })?;
            }
        }
        Ok(())
    }
}
