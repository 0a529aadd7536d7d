//! The part of ASN.1 that Kerberos uses (RFC 4120, section 5.2), on top of the crate `der`.
//!
//! Reading neither allocates nor recurses. The typed decoders of `der` do not fit, because KDCs
//! and clients disagree about the sign of 32-bit numbers, and about the length of flags.

use std::time::Duration;

use der::asn1::{AnyRef, GeneralizedTime};
use der::{DateTime, Decode, Encode, Tag, TagNumber, Tagged};

use super::error::KerberosError::{self, Malformed};

/// No structure of Kerberos has more fields.
const FIELDS_MAX: usize = 16;

/// One encoded value.
#[derive(Clone, Copy)]
pub(super) struct DerValue<'a> {
    any: AnyRef<'a>,
    raw: &'a [u8],
}

impl<'a> DerValue<'a> {
    /// Reads the value at the start of `bytes`. Decrypted messages may have padding behind it.
    pub(super) fn parse(bytes: &'a [u8]) -> Result<Self, KerberosError> {
        let (any, rest) = AnyRef::from_der_partial(bytes)?;
        Ok(DerValue { any, raw: &bytes[..bytes.len() - rest.len()] })
    }

    /// Returns the encoding, with its tag and length.
    pub(super) fn raw(self) -> &'a [u8] {
        self.raw
    }

    /// Returns the type of a message, or `None` if this value is no message.
    pub(super) fn application_number(self) -> Option<u32> {
        match self.any.tag() {
            Tag::Application { constructed: true, number } => Some(number.value()),
            _ => None,
        }
    }

    /// Returns the bytes inside the tag `[APPLICATION number]`.
    pub(super) fn application_content(self, number: u32) -> Result<&'a [u8], KerberosError> {
        (self.application_number() == Some(number)).then_some(self.any.value()).ok_or(Malformed)
    }

    /// Returns the fields of a message of the type `number`.
    pub(super) fn application(self, number: u32) -> Result<DerFields<'a>, KerberosError> {
        DerValue::parse(self.application_content(number)?)?.fields()
    }

    /// Returns the fields of a sequence. Their numbers must ascend. Fields that a later version of
    /// Kerberos may append are not read.
    pub(super) fn fields(self) -> Result<DerFields<'a>, KerberosError> {
        let (mut fields, mut previous) = ([None; FIELDS_MAX], None);
        for item in self.items()? {
            let item = item?.any;
            let Tag::ContextSpecific { constructed: true, number } = item.tag() else { return Err(Malformed) };
            if previous.replace(number.value()) >= Some(number.value()) {
                return Err(Malformed);
            }
            let Some(field) = fields.get_mut(number.value() as usize) else { break };
            *field = Some(DerValue::parse(item.value())?);
        }
        Ok(DerFields(fields))
    }

    /// Returns the items of a sequence. The iterator ends after its first error.
    pub(super) fn items(self) -> Result<impl Iterator<Item = Result<DerValue<'a>, KerberosError>>, KerberosError> {
        let mut rest = self.content(Tag::Sequence)?;
        Ok(std::iter::from_fn(move || {
            let bytes = std::mem::take(&mut rest);
            (!bytes.is_empty()).then(|| DerValue::parse(bytes).inspect(|item| rest = &bytes[item.raw.len()..]))
        }))
    }

    pub(super) fn int32(self) -> Result<i32, KerberosError> {
        self.integer()?.try_into().map_err(|_| Malformed)
    }

    /// Reads an unsigned number. Active Directory writes the large ones as negative numbers.
    pub(super) fn uint32(self) -> Result<u32, KerberosError> {
        self.integer()?.try_into().or_else(|_| self.int32().map(i32::cast_unsigned))
    }

    pub(super) fn octets(self) -> Result<&'a [u8], KerberosError> {
        self.content(Tag::OctetString)
    }

    pub(super) fn text(self) -> Result<&'a str, KerberosError> {
        str::from_utf8(self.content(Tag::GeneralString)?)
            .map_err(|_| KerberosError::Refused("a name in a Kerberos message is not UTF-8"))
    }

    /// Reads a time, in seconds since 1970.
    pub(super) fn time(self) -> Result<i64, KerberosError> {
        Ok(self.any.decode_as::<GeneralizedTime>()?.to_unix_duration().as_secs().cast_signed())
    }

    /// Reads the first 32 flags. Flag 0 is the highest bit.
    pub(super) fn flags(self) -> Result<u32, KerberosError> {
        let (_unused_bits, bits) = self.content(Tag::BitString)?.split_first().ok_or(Malformed)?;
        Ok(u32::from_be_bytes(std::array::from_fn(|at| bits.get(at).copied().unwrap_or(0))))
    }

    fn integer(self) -> Result<i64, KerberosError> {
        let (first, rest) = self.content(Tag::Integer)?.split_first().filter(|it| it.1.len() < 8).ok_or(Malformed)?;
        Ok(rest.iter().fold(first.cast_signed().into(), |high: i64, low| (high << 8) | i64::from(*low)))
    }

    fn content(self, tag: Tag) -> Result<&'a [u8], KerberosError> {
        (self.any.tag() == tag).then_some(self.any.value()).ok_or(Malformed)
    }
}

/// The fields of a sequence, by their numbers.
pub(super) struct DerFields<'a>([Option<DerValue<'a>>; FIELDS_MAX]);

impl<'a> DerFields<'a> {
    pub(super) fn required(&self, number: usize) -> Result<DerValue<'a>, KerberosError> {
        self.optional(number).ok_or(Malformed)
    }

    pub(super) fn optional(&self, number: usize) -> Option<DerValue<'a>> {
        self.0[number]
    }
}

pub(super) fn integer(number: i64) -> Vec<u8> {
    number.to_der().expect("every number has an encoding")
}

pub(super) fn octets(bytes: &[u8]) -> Vec<u8> {
    tagged(Tag::OctetString, bytes)
}

pub(super) fn text(text: &str) -> Vec<u8> {
    tagged(Tag::GeneralString, text.as_bytes())
}

/// Encodes a time in seconds since 1970, limited to the years 1970 to 9999.
pub(super) fn time(seconds: i64) -> Vec<u8> {
    let time = DateTime::from_unix_duration(Duration::from_secs(seconds.max(0).cast_unsigned()));
    GeneralizedTime::from_date_time(time.unwrap_or(DateTime::INFINITY)).to_der().expect("the year has four digits")
}

pub(super) fn flags(flags: u32) -> Vec<u8> {
    tagged(Tag::BitString, &[&[0][..], &flags.to_be_bytes()].concat())
}

pub(super) fn list(items: impl IntoIterator<Item = Vec<u8>>) -> Vec<u8> {
    tagged(Tag::Sequence, &items.into_iter().collect::<Vec<_>>().concat())
}

/// Encodes a sequence of numbered fields. A field without any bytes is left out.
pub(super) fn fields<const N: usize>(fields: [(u32, Vec<u8>); N]) -> Vec<u8> {
    present_fields(&fields)
}

/// The body of [`fields`], which is compiled once and not for each length.
fn present_fields(fields: &[(u32, Vec<u8>)]) -> Vec<u8> {
    let present = fields.iter().filter(|(_, value)| !value.is_empty());
    list(present.map(|(number, value)| tagged(TagNumber(*number).context_specific(true), value)))
}

pub(super) fn application(number: u32, content: &[u8]) -> Vec<u8> {
    tagged(TagNumber(number).application(true), content)
}

fn tagged(tag: Tag, content: &[u8]) -> Vec<u8> {
    AnyRef::new(tag, content).and_then(|any| any.to_der()).expect("a message is shorter than 4 GiB")
}
