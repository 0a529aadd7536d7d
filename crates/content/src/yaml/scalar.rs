//! Interprets a scalar whose field is a number or a boolean. A spelling is accepted if the versions
//! 1.1 and 1.2 of YAML cannot give it different values.

/// The largest number below which a float holds all whole numbers.
const EXACT_FLOAT_MAX: f64 = (1u64 << 53) as f64;

/// `i64::MAX` as tools print it that keep numbers as floats.
const ROUNDED_MAX: [&str; 3] = ["9223372036854776000", "9.223372036854776e18", "9.223372036854776e+18"];

/// Returns whether a result of [`plain_digits`] is a number that is too large to be read exactly.
pub(crate) fn is_too_large(text: &str) -> bool {
    let is_large = |number: f64| number.is_finite() && number.abs() >= EXACT_FLOAT_MAX;
    text.parse::<i64>().is_err() && text.parse().is_ok_and(is_large)
}

pub(crate) fn boolean(text: &str) -> Option<bool> {
    match &text.to_ascii_lowercase()[..] {
        "true" | "yes" | "on" => Some(true),
        "false" | "no" | "off" => Some(false),
        _ => None,
    }
}

/// Returns a whole number such as `1e3`, `1_000` or `007` in plain digits, and any other text as it
/// is. The error continues a sentence that begins with the field.
pub(crate) fn plain_digits(text: &str) -> Result<String, String> {
    let text = text.trim();
    let unsigned = text.trim_start_matches(['-', '+']);
    if !unsigned.starts_with(|c: char| c.is_ascii_digit()) {
        return Ok(text.to_owned());
    }
    let digits = text.replace('_', "");
    match (digits.parse::<i64>(), digits.parse::<f64>()) {
        (Ok(number), _) if unsigned.starts_with('0') && number.unsigned_abs() > 7 => {
            Err(format!("cannot be `{text}`, which some tools read as an octal number; leave out the zeros in front"))
        }
        (Ok(number), _) => Ok(number.to_string()),
        _ if ROUNDED_MAX.iter().any(|max| max.eq_ignore_ascii_case(&digits)) => Ok(i64::MAX.to_string()),
        (_, Ok(number)) if number.fract() == 0.0 && number.abs() < EXACT_FLOAT_MAX => Ok((number as i64).to_string()),
        _ => Ok(text.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_numbers_have_several_spellings() {
        for (text, expected) in [
            ("1e3", Some("1000")),
            ("6.048e+08", Some("604800000")),
            ("1_000", Some("1000")),
            ("007", Some("7")),
            ("-1", Some("-1")),
            ("9223372036854775807", Some("9223372036854775807")),
            ("9.223372036854776e18", Some("9223372036854775807")),
            ("0.5", Some("0.5")),
            ("7d", Some("7d")),
            ("010", None),
        ] {
            assert_eq!(plain_digits(text).ok().as_deref(), expected, "{text}");
        }
    }
}
