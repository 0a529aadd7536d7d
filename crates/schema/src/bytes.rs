//! The numbers and byte strings of which binary Avro and Protobuf consist.

use crate::error::{Checked, InputFault, refuse};

/// The bytes of a payload that have not been read yet.
#[derive(Clone, Copy)]
pub(crate) struct UnreadBytes<'a>(pub(crate) &'a [u8]);

impl<'a> UnreadBytes<'a> {
    pub(crate) fn take(&mut self, count: u64) -> Checked<&'a [u8]> {
        let Some((taken, rest)) = usize::try_from(count).ok().and_then(|count| self.0.split_at_checked(count)) else {
            refuse!("a value needs {count} bytes, but only {} remain", self.0.len());
        };
        self.0 = rest;
        Ok(taken)
    }

    pub(crate) fn array<const N: usize>(&mut self) -> Checked<[u8; N]> {
        Ok(self.take(N as u64)?.try_into().expect("`take` returns the requested number of bytes"))
    }

    /// Reads a number with seven bits in each byte, the lowest bits first.
    pub(crate) fn varint(&mut self) -> Checked<u64> {
        let mut number = 0;
        for (index, &byte) in self.0.iter().enumerate() {
            if index == 9 && byte > 1 {
                refuse!("a number has more than 64 bits");
            }
            number |= u64::from(byte & 0x7f) << (7 * index);
            if byte < 0x80 {
                self.0 = &self.0[index + 1..];
                return Ok(number);
            }
        }
        refuse!("the data ends before the end of a number")
    }

    /// Reads a varint whose lowest bit is the sign.
    pub(crate) fn zigzag(&mut self) -> Checked<i64> {
        self.varint().map(|number| (number >> 1) as i64 ^ -((number & 1) as i64))
    }
}

/// The values that only Avro has.
impl UnreadBytes<'_> {
    pub(crate) fn boolean(&mut self) -> Checked<bool> {
        match self.array()? {
            [byte @ (0 | 1)] => Ok(byte == 1),
            [other] => refuse!("a boolean must be 0 or 1, but is {other}"),
        }
    }

    pub(crate) fn int(&mut self) -> Checked<i32> {
        let number = self.zigzag()?;
        i32::try_from(number).map_err(|_| InputFault::new(format!("{number} is out of range for an int")))
    }

    pub(crate) fn length(&mut self) -> Checked<u64> {
        let length = self.zigzag()?;
        u64::try_from(length).map_err(|_| InputFault::new(format!("the length {length} is negative")))
    }

    /// Reads the index of one of `count` symbols or branches.
    pub(crate) fn position(&mut self, count: usize, unit: &str) -> Checked<usize> {
        let index = self.zigzag()?;
        match usize::try_from(index) {
            Ok(position) if position < count => Ok(position),
            _ => refuse!("the index {index} is out of range for {count} {unit}"),
        }
    }

    /// Reads the count of a block of an array or a map. A negative count is followed by a size.
    pub(crate) fn block(&mut self) -> Checked<u64> {
        let count = self.zigzag()?;
        if count < 0 {
            self.length()?;
        }
        Ok(count.unsigned_abs())
    }
}

/// Appends a number as [`UnreadBytes::zigzag`] reads it.
pub(crate) fn push_zigzag(out: &mut Vec<u8>, number: i64) {
    let mut rest = ((number << 1) ^ (number >> 63)) as u64;
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}

pub(crate) fn utf8(bytes: &[u8]) -> Checked<&str> {
    str::from_utf8(bytes)
        .map_err(|error| InputFault::new(format!("a text is not UTF-8 at its byte {}", error.valid_up_to())))
}
