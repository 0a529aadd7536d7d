//! The type of the tables' rows, and the check of a value's text against its row.

use std::fmt;

use thiserror::Error;

use crate::schema::value::{AddressLimit, Endpoint, OffsetReset, list};

/// The declaration of one setting.
#[derive(Clone, Copy, Debug)]
pub struct Setting {
    /// Kafka's name if Kafka has the setting, otherwise a dotted lower-case name. Unique among
    /// the settings of one kind of resource.
    pub name: &'static str,
    /// The type of the value.
    pub kind: ConfigType,
    /// The unit of a number.
    pub unit: Unit,
    /// The default as text. `None` for settings that may be unset. If a topic setting has `broker`
    /// names, the last of them has this default.
    pub default: Option<&'static str>,
    /// The allowed values, in addition to the limits of the type.
    pub valid: Valid,
    /// Where the setting can be set, and when a change takes effect.
    pub scope: Scope,
    /// False if the broker only stores and shows the value, so that Kafka's tools can set and read
    /// it.
    pub active: bool,
    /// True if Kafka 4 does not list the setting, because it is obsolete or internal. It is
    /// accepted and stored, but shown only where it is set.
    pub unlisted: bool,
    /// For topic and group settings: the broker settings that provide the default, in order of
    /// precedence. The number says how many of this setting's units make one unit of the broker
    /// setting.
    pub broker: &'static [(&'static str, i64)],
    /// For group settings: the broker setting that is the lowest allowed value.
    pub min: Option<&'static str>,
    /// For group settings: the broker setting that is the highest allowed value.
    pub max: Option<&'static str>,
    /// For broker settings: other names that apply if this one is not set, in order of precedence,
    /// with their units as in `broker`.
    pub synonyms: &'static [(&'static str, i64)],
    /// An example of a useful value.
    pub example: &'static str,
    /// The documentation of the setting.
    pub doc: &'static str,
}

impl Setting {
    /// Returns a row without content. Rows of the tables override its fields.
    pub const fn blank(scope: Scope) -> Setting {
        Setting {
            name: "",
            kind: ConfigType::String,
            unit: Unit::None,
            default: None,
            valid: Valid::Any,
            scope,
            active: true,
            unlisted: false,
            broker: &[],
            min: None,
            max: None,
            synonyms: &[],
            example: "",
            doc: "",
        }
    }

    /// Checks a value and returns it in the form in which it is stored.
    pub fn check(&self, text: &str) -> Result<String, Invalid> {
        self.check_written(text, text)
    }

    /// Checks `text`. Errors quote `written`, the user's spelling of the same value.
    fn check_written(&self, text: &str, written: &str) -> Result<String, Invalid> {
        let text = text.trim();
        let refuse = |reason: String| Invalid { name: self.name.to_owned(), reason };
        let instead = |reason: String| refuse(format!("{reason}, not `{}`", self.shown(written.trim())));
        if text.len() > VALUE_BYTES_MAX {
            return Err(refuse(format!("has a value of {} bytes; {VALUE_BYTES_MAX} are allowed", text.len())));
        }
        match self.kind {
            ConfigType::Boolean => {
                let lower = text.to_ascii_lowercase();
                if lower != "true" && lower != "false" {
                    return Err(instead("must be true or false".into()));
                }
                self.valid.check_text(&lower).map_err(instead)?;
                Ok(lower)
            }
            ConfigType::Int | ConfigType::Short | ConfigType::Long => {
                let number: i64 = text.parse().map_err(|_| match self.unit.read(text) {
                    Ok(Some(number)) => refuse(format!("is in {}: {number}", self.unit.words())),
                    _ => instead("must be a whole number".into()),
                })?;
                let (min, max) = self.kind.range();
                if number < min || number > max {
                    return Err(instead(format!("must be from {min} to {max}")));
                }
                self.valid.check_number(number, self.unit).map_err(instead)?;
                Ok(number.to_string())
            }
            ConfigType::Double => {
                let number: f64 = text.parse().map_err(|_| instead("must be a number".into()))?;
                self.valid.check_double(number).map_err(instead)?;
                Ok(text.to_owned())
            }
            ConfigType::List if self.valid == Valid::Listeners => {
                Endpoint::parse_all(text).map_err(|why| refuse(format!("cannot be `{text}`: {why}")))?;
                Ok(text.to_owned())
            }
            ConfigType::String | ConfigType::Class | ConfigType::Password => {
                self.valid.check_text(text).map_err(instead)?;
                Ok(text.to_owned())
            }
            ConfigType::List => {
                let parts: Vec<_> = list(text).collect();
                parts.iter().try_for_each(|part| self.valid.check_text(part)).map_err(instead)?;
                Ok(parts.join(","))
            }
        }
    }

    /// Like [`Setting::check`], but sizes and times may have a unit (`64MiB`, `7d`). This is for
    /// values that people write, not for the Kafka API.
    pub fn check_human(&self, text: &str) -> Result<String, Invalid> {
        self.check_written(&self.without_unit(text)?, text)
    }

    /// Converts a size or time with a unit (`64MiB`, `7d`) to the plain number that brokers accept.
    /// Any other text is returned unchanged and unchecked.
    ///
    /// # Errors
    /// The unit is ambiguous, or the value is not a whole number in this setting's unit.
    pub fn without_unit(&self, text: &str) -> Result<String, Invalid> {
        let refuse = |reason| Invalid { name: self.name.to_owned(), reason };
        let number = self.unit.read(text.trim()).map_err(refuse)?;
        Ok(number.map_or_else(|| text.to_owned(), |number| number.to_string()))
    }

    /// Returns whether the values are secret and must not be shown.
    pub fn is_sensitive(&self) -> bool {
        self.kind == ConfigType::Password
    }

    fn shown(&self, value: &str) -> String {
        if self.is_sensitive() { "[hidden]".to_owned() } else { excerpt(value) }
    }
}

/// The maximum length of a value in bytes. Every value is in the memory of every shard and in the
/// controller's log, and this is the longest text that all versions of DescribeConfigs can return.
pub(crate) const VALUE_BYTES_MAX: usize = i16::MAX as usize;

/// Returns the beginning of a text that a client sent, long enough to recognise it in an error
/// message.
pub(crate) fn excerpt(text: &str) -> String {
    match text.char_indices().nth(QUOTED_CHARS_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

const QUOTED_CHARS_MAX: usize = 200;

/// Kafka's ConfigDef types. The numbers are those of DescribeConfigs (KIP-569).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ConfigType {
    /// `true` or `false`.
    Boolean = 1,
    /// Text.
    String = 2,
    /// A 32-bit integer.
    Int = 3,
    /// A 16-bit integer.
    Short = 4,
    /// A 64-bit integer.
    Long = 5,
    /// A floating point number.
    Double = 6,
    /// Texts separated by commas.
    List = 7,
    /// The name of a Java class.
    Class = 8,
    /// A secret, which is never shown.
    Password = 9,
}

impl ConfigType {
    /// Returns the number of the type in the Kafka protocol.
    pub fn code(self) -> i8 {
        self as i8
    }

    fn range(self) -> (i64, i64) {
        match self {
            ConfigType::Short => (i64::from(i16::MIN), i64::from(i16::MAX)),
            ConfigType::Int => (i64::from(i32::MIN), i64::from(i32::MAX)),
            _ => (i64::MIN, i64::MAX),
        }
    }
}

impl fmt::Display for ConfigType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ConfigType::Boolean => "BOOLEAN",
            ConfigType::String => "STRING",
            ConfigType::Int => "INT",
            ConfigType::Short => "SHORT",
            ConfigType::Long => "LONG",
            ConfigType::Double => "DOUBLE",
            ConfigType::List => "LIST",
            ConfigType::Class => "CLASS",
            ConfigType::Password => "PASSWORD",
        })
    }
}

/// The unit of a number.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Unit {
    /// No unit: a plain number or a count.
    None,
    /// Bytes.
    Bytes,
    /// Milliseconds.
    Milliseconds,
    /// Minutes.
    Minutes,
    /// Hours.
    Hours,
}

impl Unit {
    /// Returns the abbreviation for tables.
    pub fn name(self) -> &'static str {
        match self {
            Unit::None => "",
            Unit::Bytes => "bytes",
            Unit::Milliseconds => "ms",
            Unit::Minutes => "minutes",
            Unit::Hours => "hours",
        }
    }

    /// Returns the name for sentences such as "retention.ms is in milliseconds".
    fn words(self) -> &'static str {
        match self {
            Unit::None => "plain numbers",
            Unit::Milliseconds => "milliseconds",
            other => other.name(),
        }
    }

    /// Formats a number of this unit for sentences. A whole number of MiB is shown in both units:
    /// `33554432 (32MiB)`.
    fn show(self, number: i64) -> String {
        const MIB: i64 = 1 << 20;
        match self {
            Unit::Bytes if number >= MIB && number % MIB == 0 => format!("{number} ({}MiB)", number / MIB),
            _ => number.to_string(),
        }
    }

    /// Converts a number that has its own unit (`64MiB`, `7d`) to this unit. Returns `None` for any
    /// other text.
    ///
    /// # Errors
    /// The unit is ambiguous, or the result is not a whole number in this unit. The text is the end
    /// of a sentence that begins with the setting's name.
    pub fn read(self, text: &str) -> Result<Option<i64>, String> {
        let digits = text.len() - text.trim_start_matches(|c: char| c.is_ascii_digit()).len();
        let (number, suffix) = text.split_at(digits);
        let (Ok(number), suffix) = (number.parse::<i64>(), suffix.trim()) else { return Ok(None) };
        let converted = match self {
            Unit::Bytes => match bytes_in(suffix) {
                Some(factor) => number.checked_mul(factor),
                None if matches!(suffix, "KB" | "MB" | "GB" | "TB" | "kB") => {
                    return Err(ambiguous_size(number, suffix));
                }
                None => return Ok(None),
            },
            Unit::Milliseconds | Unit::Minutes | Unit::Hours => match milliseconds_in(suffix) {
                Some(factor) => number.checked_mul(factor).map(|time| (time, self.milliseconds())).and_then(whole),
                None if suffix == "M" => {
                    return Err(format!(
                        "cannot be `{text}`, which could be minutes or months: write {number}m for minutes"
                    ));
                }
                None => return Ok(None),
            },
            Unit::None => return Ok(None),
        };
        converted.map(Some).ok_or_else(|| format!("cannot be `{text}`, which is no whole number of {}", self.words()))
    }

    /// Returns the length of this unit in milliseconds.
    fn milliseconds(self) -> i64 {
        match self {
            Unit::Hours => 3_600_000,
            Unit::Minutes => 60_000,
            _ => 1,
        }
    }
}

/// Converts a time to a coarser unit. Returns `None` if the result is not a whole number.
fn whole((time, unit): (i64, i64)) -> Option<i64> {
    (time % unit == 0).then_some(time / unit)
}

fn bytes_in(suffix: &str) -> Option<i64> {
    Some(match suffix {
        "K" | "k" | "KiB" | "kib" => 1 << 10,
        "M" | "m" | "MiB" | "mib" => 1 << 20,
        "G" | "g" | "GiB" | "gib" => 1 << 30,
        "T" | "t" | "TiB" | "tib" => 1 << 40,
        _ => return None,
    })
}

fn milliseconds_in(suffix: &str) -> Option<i64> {
    Some(match suffix {
        "ms" => 1,
        "s" => 1000,
        "m" | "min" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        "w" => 604_800_000,
        _ => return None,
    })
}

/// Returns the error for units such as `MB`, which can mean 10^6 or 2^20 bytes.
fn ambiguous_size(number: i64, suffix: &str) -> String {
    let letter = suffix[..1].to_ascii_uppercase();
    format!("cannot be `{number}{suffix}`, which counts in steps of 1000 or of 1024: write {number}{letter}iB for 1024")
}

/// The allowed values of a setting, in addition to the limits of its type.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Valid {
    /// All values.
    Any,
    /// Numbers from this minimum on.
    AtLeast(i64),
    /// Numbers in this range, with both bounds included.
    Between(i64, i64),
    /// The first number, or a number in the range of the other two, with both bounds included.
    ExactlyOrBetween(i64, i64, i64),
    /// One of these texts. In a list, every element must be one of them.
    OneOf(&'static [&'static str]),
    /// Listeners of the form `NAME://host:port`, separated by commas. The host may be empty. See
    /// [`crate::Endpoint`].
    Listeners,
    /// Connection limits of the form `ADDRESS:COUNT`, separated by commas. See
    /// [`crate::AddressLimit`].
    AddressLimits,
    /// Principals of the form `TYPE:NAME`, separated by semicolons.
    Principals,
    /// All values except the empty text.
    NotEmpty,
    /// One of these texts, in upper or lower case.
    OneOfAnyCase(&'static [&'static str]),
    /// `earliest`, `latest`, or `by_duration:` and a duration. See [`crate::OffsetReset`].
    OffsetReset,
    /// The id of a cluster.
    ClusterId,
    /// A URL of HTTP or HTTPS without credentials, a query and a fragment.
    HttpUrl,
}

impl Valid {
    fn check_number(self, number: i64, unit: Unit) -> Result<(), String> {
        let shown = |bound| unit.show(bound);
        match self {
            Valid::AtLeast(min) if number < min => Err(format!("must be at least {}", shown(min))),
            Valid::Between(min, max) if number < min || number > max => {
                Err(format!("must be from {} to {}", shown(min), shown(max)))
            }
            Valid::ExactlyOrBetween(only, min, max) if number != only && (number < min || number > max) => {
                Err(format!("must be {only}, or from {} to {}", shown(min), shown(max)))
            }
            _ => Ok(()),
        }
    }

    fn check_double(self, number: f64) -> Result<(), String> {
        match self {
            Valid::Between(min, max) if !(min as f64..=max as f64).contains(&number) => {
                Err(format!("must be from {min} to {max}"))
            }
            Valid::AtLeast(min) if number.is_nan() || number < min as f64 => Err(format!("must be at least {min}")),
            _ => Ok(()),
        }
    }

    fn check_text(self, text: &str) -> Result<(), String> {
        match self {
            Valid::OneOf(allowed) if !allowed.contains(&text) => Err(format!("must be {}", one_of(allowed))),
            Valid::OneOfAnyCase(allowed) => Valid::OneOf(allowed).check_text(&text.to_ascii_lowercase()),
            Valid::OffsetReset if OffsetReset::parse(text).is_none() => {
                Err("must be earliest, latest, or by_duration: and a duration like P1DT2H30M".into())
            }
            Valid::Principals if !text.split(';').all(|part| part.trim().is_empty() || part.contains(':')) => {
                Err("must be principals with their type, like User:alice;User:bob".into())
            }
            Valid::ClusterId if !text.is_empty() && !ailurus_model::is_cluster_id(text) => {
                Err(format!("must be {self}"))
            }
            Valid::HttpUrl if !text.is_empty() && !is_http_url(text) => {
                Err("must be a URL like https://kafka.example.net:8443/path, without a query".into())
            }
            Valid::NotEmpty if text.is_empty() => Err("must have a value".into()),
            Valid::AddressLimits if AddressLimit::parse_all(text).is_none() => {
                Err("must be addresses with a count each, like 10.0.0.7:100,10.0.0.8:10".into())
            }
            _ => Ok(()),
        }
    }
}

impl fmt::Display for Valid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Valid::Any => Ok(()),
            Valid::AtLeast(min) => write!(f, "at least {min}"),
            Valid::Between(min, max) => write!(f, "{min} to {max}"),
            Valid::ExactlyOrBetween(only, min, max) => write!(f, "{only}, or {min} to {max}"),
            Valid::OneOf(["", others @ ..]) if !others.is_empty() => write!(f, "empty, {}", others.join(", ")),
            Valid::OneOf(allowed) | Valid::OneOfAnyCase(allowed) => f.write_str(&allowed.join(", ")),
            Valid::OffsetReset => f.write_str("earliest, latest, by_duration:PnDTnHnMnS"),
            Valid::Listeners => f.write_str("NAME://host:port, ..."),
            Valid::AddressLimits => f.write_str("ADDRESS:COUNT, ..."),
            Valid::Principals => f.write_str("User:NAME; ..."),
            Valid::ClusterId => f.write_str("22 letters, digits, - or _"),
            Valid::HttpUrl => f.write_str("http[s]://host[:port][/path]"),
            Valid::NotEmpty => f.write_str("not empty"),
        }
    }
}

fn is_http_url(text: &str) -> bool {
    let Some(rest) = text.strip_prefix("http://").or(text.strip_prefix("https://")) else { return false };
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    let with_port = authority.rsplit_once(':').filter(|_| !authority.ends_with(']'));
    let (host, port) = with_port.unwrap_or((authority, "80"));
    let consists_of = |part: &str, marks: &str| part.chars().all(|c| c.is_ascii_alphanumeric() || marks.contains(c));
    let is_host = match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        Some(address) => address.parse::<std::net::Ipv6Addr>().is_ok(),
        None => !host.is_empty() && consists_of(host, "-._"),
    };
    is_host && port.parse::<u16>().is_ok() && consists_of(path, "/-._~%:@+")
}

/// Formats alternatives as `a`, `a or b`, or `a, b or c`.
fn one_of(allowed: &[&str]) -> String {
    match allowed {
        [""] => "empty".to_owned(),
        ["", others @ ..] => format!("empty, {}", one_of(others)),
        [all @ .., last] if !all.is_empty() => format!("{} or {last}", all.join(", ")),
        all => all.concat(),
    }
}

/// Where a setting can be set, and when a change takes effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Scope {
    /// Set per topic through the Kafka API. Changes take effect immediately.
    Topic,
    /// Set per group through the Kafka API. Changes take effect immediately.
    Group,
    /// Set per telemetry subscription through the Kafka API. Changes take effect immediately.
    Subscription,
    /// Set for one broker or for all brokers through the Kafka API, with immediate effect. Can also
    /// be set in the file, the environment and by flags.
    BrokerDynamic,
    /// Set in the file, the environment and by flags. Changes take effect at the next start. Kafka
    /// calls such settings read-only.
    BrokerStatic,
}

/// The error for a value that its setting does not accept.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("{name} {reason}")]
pub struct Invalid {
    /// The name of the setting.
    pub name: String,
    /// The reason, as the end of a sentence that begins with the name.
    pub reason: String,
}
