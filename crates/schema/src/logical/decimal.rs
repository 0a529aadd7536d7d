//! Decimal numbers, and their unscaled integers in two's complement. Nothing is ever rounded.

use std::fmt;

use crate::error::{Checked, excerpt, refuse};
use crate::limits::DECIMAL_DIGITS_MAX;
use crate::text::JsonTree;

/// The bytes of an integer with [`DECIMAL_DIGITS_MAX`] digits. A byte holds over 2.4 digits.
const BYTES_MAX: usize = DECIMAL_DIGITS_MAX * 5 / 12 + 1;

/// The digits that are converted in one pass over the bytes. With one byte, they fit into 64 bits.
const PASS_DIGITS: usize = 16;

/// The zeros that are written after the point. A smaller number gets an exponent, so that a large
/// scale cannot make much text of few bytes.
const LEADING_ZEROS_MAX: usize = 38;

/// The number `digits * 10^-scale`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Decimal {
    is_negative: bool,
    /// There are no leading zeros, so zero has no digits.
    digits: String,
    scale: i32,
}

/// The decimals that a schema allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DecimalType {
    /// The maximum number of digits, including those after the point.
    pub(crate) precision: Option<usize>,
    /// The number of digits after the point.
    pub(crate) scale: i32,
}

impl Decimal {
    /// Reads a number such as `-12.30`, `.5` or `1e3`.
    pub(crate) fn parse(text: &str) -> Option<Decimal> {
        let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
        let (mantissa, power) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = || whole.chars().chain(fraction.chars());
        if all().next().is_none() || !all().all(|digit| digit.is_ascii_digit()) {
            return None;
        }
        let scale = i32::try_from(fraction.len()).ok()?.checked_sub(power.parse().ok()?)?;
        let digits: String = all().skip_while(|digit| *digit == '0').collect();
        Some(Decimal { is_negative: text.starts_with('-') && !digits.is_empty(), digits, scale })
    }

    /// Reads a JSON number, or a string with a number.
    pub(crate) fn of_json(json: &JsonTree) -> Checked<Decimal> {
        let parsed = match json {
            JsonTree::Number(_) | JsonTree::Digits(_) => Decimal::parse(&json.compact()),
            other => other.as_str().and_then(Decimal::parse),
        };
        match parsed {
            Some(decimal) if decimal.digits.len() <= DECIMAL_DIGITS_MAX => Ok(decimal),
            Some(_) => refuse!("a decimal exceeds the limit of {DECIMAL_DIGITS_MAX} digits"),
            None => refuse!("expected a decimal such as 12.34, but found {}", json.describe()),
        }
    }

    /// Reads a big-endian integer. Returns `None` if it has no bytes, or too many.
    pub(crate) fn from_bytes(bytes: &[u8], scale: i32) -> Option<Decimal> {
        let is_negative = *bytes.first()? >= 0x80;
        let mut magnitude = Some(without_padding(bytes)).filter(|bytes| bytes.len() <= BYTES_MAX)?.to_vec();
        if is_negative {
            negate(&mut magnitude);
        }
        let (mut groups, base) = (Vec::new(), 10_u64.pow(PASS_DIGITS as u32));
        while magnitude.iter().any(|byte| *byte != 0) {
            let remainder = magnitude.iter_mut().fold(0, |carry: u64, byte| {
                let part = carry << 8 | u64::from(*byte);
                *byte = (part / base) as u8;
                part % base
            });
            groups.push(format!("{remainder:0PASS_DIGITS$}"));
        }
        groups.reverse();
        Some(Decimal { is_negative, digits: groups.concat().trim_start_matches('0').to_owned(), scale })
    }

    /// Returns the unscaled integer in as few bytes as possible.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = vec![0; self.digits.len() / 2 + 2];
        for group in self.digits.as_bytes().chunks(PASS_DIGITS) {
            let base = 10_u64.pow(group.len() as u32);
            let added = group.iter().fold(0, |number, digit| number * 10 + u64::from(digit - b'0'));
            bytes.iter_mut().rfold(added, |carry, byte| {
                let part = u64::from(*byte) * base + carry;
                *byte = part as u8;
                part >> 8
            });
        }
        if self.is_negative {
            negate(&mut bytes);
        }
        without_padding(&bytes).to_vec()
    }

    /// Returns the unscaled integer, if it has 128 bits.
    pub(crate) fn unscaled(&self) -> Option<i128> {
        format!("{}0{}", if self.is_negative { "-" } else { "" }, self.digits).parse().ok()
    }

    pub(crate) fn scale(&self) -> i32 {
        self.scale
    }

    pub(crate) fn significant_digits(&self) -> &str {
        self.digits.trim_end_matches('0')
    }

    pub(crate) fn precision(&self) -> usize {
        self.digits.len().max(1)
    }

    /// Returns the same number as a value of `wanted`.
    pub(crate) fn fitted(mut self, wanted: DecimalType) -> Checked<Decimal> {
        let shown = || excerpt(&self.to_string());
        let added = if self.digits.is_empty() { 0 } else { i64::from(wanted.scale) - i64::from(self.scale) };
        let length = self.digits.len() as i64 + added;
        if length < self.significant_digits().len() as i64 {
            refuse!("{} has more decimal places than the scale {} allows", shown(), wanted.scale);
        }
        let precision = wanted.precision.unwrap_or(usize::MAX).min(DECIMAL_DIGITS_MAX);
        if length > precision as i64 {
            refuse!("{} has {length} digits with the scale {}, but {precision} are allowed", shown(), wanted.scale);
        }
        self.digits.truncate(length as usize);
        self.digits.extend(std::iter::repeat_n('0', added.max(0) as usize));
        Ok(Decimal { scale: wanted.scale, ..self })
    }

    /// Returns the readable notation, which is a JSON number.
    pub(crate) fn to_json(&self) -> JsonTree {
        JsonTree::Digits(self.to_string())
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (sign, digits) = (if self.is_negative { "-" } else { "" }, &self.digits);
        match usize::try_from(self.scale) {
            Ok(0) => write!(formatter, "{sign}{digits:0>1}"),
            Ok(places) if places <= digits.len() + LEADING_ZEROS_MAX => {
                let (whole, fraction) = digits.split_at(digits.len().saturating_sub(places));
                write!(formatter, "{sign}{whole:0>1}.{fraction:0>places$}")
            }
            _ => write!(formatter, "{sign}{digits:0>1}e{}", -i64::from(self.scale)),
        }
    }
}

impl DecimalType {
    /// Checks that `bytes` are the unscaled integer of a value of this type.
    pub(crate) fn check(self, bytes: &[u8]) -> Checked<()> {
        match Decimal::from_bytes(bytes, self.scale) {
            Some(decimal) => decimal.fitted(self).map(drop),
            None => refuse!("a decimal has from 1 to {BYTES_MAX} bytes, but this one has {}", bytes.len()),
        }
    }
}

/// Removes the leading bytes that only repeat the sign.
fn without_padding(mut bytes: &[u8]) -> &[u8] {
    while let [0, 0..0x80, ..] | [0xff, 0x80..=0xff, ..] = bytes {
        bytes = &bytes[1..];
    }
    bytes
}

fn negate(bytes: &mut [u8]) {
    bytes.iter_mut().rfold(true, |carries, byte| {
        let (sum, overflows) = (!*byte).overflowing_add(carries.into());
        *byte = sum;
        overflows
    });
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn bytes_and_digits_agree_with_machine_integers(number: i128, shift in 0..128_u32, scale in -3..45_i32) {
            let number = number >> shift;
            let decimal = Decimal::from_bytes(&number.to_be_bytes(), scale).unwrap();
            prop_assert_eq!(decimal.unscaled(), Some(number));
            prop_assert_eq!(decimal.to_bytes(), without_padding(&number.to_be_bytes()).to_vec());
            prop_assert_eq!(Decimal::parse(&decimal.to_string()), Some(decimal));
        }
    }
}
