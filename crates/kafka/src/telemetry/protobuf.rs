//! A reader of the wire format of Protocol Buffers. It borrows the message and allocates nothing.

use std::cell::Cell;

/// The reason why a message cannot be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Unreadable {
    /// The bytes are not a message.
    Malformed,
    /// The reader's budget is used up.
    TooManyFields,
}

/// The value of a field, by its wire type.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Value<'a> {
    Varint(u64),
    Fixed64(u64),
    /// A text, or a message.
    Bytes(&'a [u8]),
    Fixed32,
}

/// A reader with a budget of fields, which bounds the time that one input can take.
pub(crate) struct ProtobufReader {
    fields_left: Cell<u32>,
}

impl ProtobufReader {
    pub(crate) fn new(fields_max: u32) -> Self {
        ProtobufReader { fields_left: Cell::new(fields_max) }
    }

    /// Calls `visit` with the number and the value of each field of `message`.
    pub(crate) fn fields<'a>(
        &self,
        mut message: &'a [u8],
        mut visit: impl FnMut(u64, Value<'a>) -> Result<(), Unreadable>,
    ) -> Result<(), Unreadable> {
        while !message.is_empty() {
            self.fields_left.set(self.fields_left.get().checked_sub(1).ok_or(Unreadable::TooManyFields)?);
            let (number, value) = field(&mut message).ok_or(Unreadable::Malformed)?;
            visit(number, value)?;
        }
        Ok(())
    }

    /// Calls `visit` with each text or message that has the field number `wanted`.
    pub(crate) fn each<'a>(
        &self,
        message: &'a [u8],
        wanted: u64,
        mut visit: impl FnMut(&'a [u8]) -> Result<(), Unreadable>,
    ) -> Result<(), Unreadable> {
        self.fields(message, |number, value| match value {
            _ if number != wanted => Ok(()),
            Value::Bytes(bytes) => visit(bytes),
            _ => Err(Unreadable::Malformed),
        })
    }

    /// Returns the last text or message with the field number `wanted`. A missing one is empty.
    pub(crate) fn last<'a>(&self, message: &'a [u8], wanted: u64) -> Result<&'a [u8], Unreadable> {
        let mut last: &[u8] = &[];
        self.each(message, wanted, |bytes| {
            last = bytes;
            Ok(())
        })?;
        Ok(last)
    }
}

/// Returns the text in a field.
pub(crate) fn text(bytes: &[u8]) -> Result<&str, Unreadable> {
    std::str::from_utf8(bytes).map_err(|_| Unreadable::Malformed)
}

/// Removes one field from the start of `bytes`. Groups, which version 3 of the format lacks, are
/// refused.
fn field<'a>(bytes: &mut &'a [u8]) -> Option<(u64, Value<'a>)> {
    let tag = varint(bytes).filter(|tag| tag >> 3 != 0)?;
    let value = match tag & 7 {
        0 => Value::Varint(varint(bytes)?),
        1 => Value::Fixed64(u64::from_le_bytes(bytes.split_off(..8)?.try_into().ok()?)),
        2 => {
            let length = usize::try_from(varint(bytes)?).ok()?;
            Value::Bytes(bytes.split_off(..length)?)
        }
        5 => bytes.split_off(..4).map(|_| Value::Fixed32)?,
        _ => return None,
    };
    Some((tag >> 3, value))
}

fn varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let byte = *bytes.split_off_first()?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}
