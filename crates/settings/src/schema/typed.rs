//! Conversion of checked text to typed values.

use ailurus_model::TimestampType;

use crate::schema::setting::ConfigType;
use crate::schema::value::{
    AddressLimit, CleanupPolicy, CompressionType, Endpoint, IcebergMode, IoBackend, IsolationLevel, MigrationPolicy,
    OffsetReset, list,
};

/// A type that the value of a setting can have.
pub(crate) trait Typed: Sized {
    /// The corresponding Kafka type.
    const KIND: ConfigType;

    /// Converts the text of a value. The text has passed the check of its row, or is the row's
    /// default. It is `None` only for settings without a default.
    fn read(name: &str, text: Option<String>) -> Self;
}

fn number<T: std::str::FromStr>(name: &str, text: Option<String>) -> T {
    let text = text.unwrap_or_else(|| panic!("{name} has a default"));
    text.parse().unwrap_or_else(|_| panic!("{name} was checked, and its default is of its type"))
}

macro_rules! typed_number {
    ($($type:ty => $kind:ident),*) => {$(
        impl Typed for $type {
            const KIND: ConfigType = ConfigType::$kind;

            fn read(name: &str, text: Option<String>) -> Self {
                number(name, text)
            }
        }

        impl Typed for Option<$type> {
            const KIND: ConfigType = ConfigType::$kind;

            fn read(name: &str, text: Option<String>) -> Self {
                text.map(|text| number(name, Some(text)))
            }
        }
    )*};
}
typed_number!(i16 => Short, i32 => Int, i64 => Long, f64 => Double, bool => Boolean);

impl Typed for String {
    const KIND: ConfigType = ConfigType::String;

    fn read(_: &str, text: Option<String>) -> Self {
        text.unwrap_or_default()
    }
}

impl Typed for Option<String> {
    const KIND: ConfigType = ConfigType::String;

    fn read(_: &str, text: Option<String>) -> Self {
        text.filter(|text| !text.is_empty())
    }
}

impl Typed for Vec<String> {
    const KIND: ConfigType = ConfigType::List;

    fn read(_: &str, text: Option<String>) -> Self {
        list(&text.unwrap_or_default()).map(str::to_owned).collect()
    }
}

impl Typed for TimestampType {
    const KIND: ConfigType = ConfigType::String;

    fn read(_: &str, text: Option<String>) -> Self {
        match text.as_deref() {
            Some("LogAppendTime") => TimestampType::LogAppendTime,
            _ => TimestampType::CreateTime,
        }
    }
}

impl Typed for CleanupPolicy {
    const KIND: ConfigType = ConfigType::List;

    fn read(_: &str, text: Option<String>) -> Self {
        let text = text.unwrap_or_default();
        let has = |policy| list(&text).any(|part| part == policy);
        CleanupPolicy { compact: has("compact"), delete: has("delete") }
    }
}

impl Typed for CompressionType {
    const KIND: ConfigType = ConfigType::String;

    fn read(_: &str, text: Option<String>) -> Self {
        match text.unwrap_or_default().to_ascii_lowercase().as_str() {
            "uncompressed" => CompressionType::Uncompressed,
            "gzip" => CompressionType::Gzip,
            "snappy" => CompressionType::Snappy,
            "lz4" => CompressionType::Lz4,
            "zstd" => CompressionType::Zstd,
            _ => CompressionType::Producer,
        }
    }
}

impl Typed for IoBackend {
    const KIND: ConfigType = ConfigType::String;

    fn read(_: &str, text: Option<String>) -> Self {
        match text.as_deref() {
            Some("uring") => IoBackend::Uring,
            Some("epoll") => IoBackend::Epoll,
            _ => IoBackend::Auto,
        }
    }
}

impl Typed for Vec<AddressLimit> {
    const KIND: ConfigType = ConfigType::String;

    fn read(_: &str, text: Option<String>) -> Self {
        AddressLimit::parse_all(&text.unwrap_or_default()).expect("limits were checked")
    }
}

impl Typed for Vec<Endpoint> {
    const KIND: ConfigType = ConfigType::List;

    fn read(_: &str, text: Option<String>) -> Self {
        Endpoint::parse_all(&text.unwrap_or_default()).expect("listeners were checked")
    }
}

impl Typed for MigrationPolicy {
    const KIND: ConfigType = ConfigType::String;

    fn read(_: &str, text: Option<String>) -> Self {
        match text.unwrap_or_default().to_ascii_lowercase().as_str() {
            "upgrade" => MigrationPolicy::Upgrade,
            "downgrade" => MigrationPolicy::Downgrade,
            "disabled" => MigrationPolicy::Disabled,
            _ => MigrationPolicy::Bidirectional,
        }
    }
}

impl Typed for IcebergMode {
    const KIND: ConfigType = ConfigType::String;

    fn read(_: &str, text: Option<String>) -> Self {
        match text.as_deref() {
            Some("raw") => IcebergMode::Raw,
            Some("schema") => IcebergMode::Schema,
            _ => IcebergMode::None,
        }
    }
}

impl Typed for IsolationLevel {
    const KIND: ConfigType = ConfigType::String;

    fn read(_: &str, text: Option<String>) -> Self {
        match text.as_deref() {
            Some("read_committed") => IsolationLevel::ReadCommitted,
            _ => IsolationLevel::ReadUncommitted,
        }
    }
}

impl Typed for OffsetReset {
    const KIND: ConfigType = ConfigType::String;

    fn read(_: &str, text: Option<String>) -> Self {
        OffsetReset::parse(&text.unwrap_or_default()).expect("the position was checked")
    }
}
