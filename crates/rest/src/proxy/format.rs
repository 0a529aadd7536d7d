//! The formats in which keys and values appear in JSON.

use std::str::FromStr;

use ailurus_schema::SchemaFormat;
use hyper::HeaderMap;

use crate::error::RestError;
use crate::http::media;

/// The form of a key or a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EmbeddedFormat {
    /// Any bytes, as a string in base64.
    Binary,
    /// A JSON text, as itself.
    Json,
    /// UTF-8, as a string.
    Text,
    Avro,
    JsonSchema,
    Protobuf,
}

/// Each format with its name and its media type in the v2 API.
const FORMATS: [(EmbeddedFormat, &str, Option<&str>); 6] = [
    (EmbeddedFormat::Binary, "BINARY", Some("application/vnd.kafka.binary.v2+json")),
    (EmbeddedFormat::Json, "JSON", Some("application/vnd.kafka.json.v2+json")),
    (EmbeddedFormat::Text, "STRING", None),
    (EmbeddedFormat::Avro, "AVRO", Some("application/vnd.kafka.avro.v2+json")),
    (EmbeddedFormat::JsonSchema, "JSONSCHEMA", Some("application/vnd.kafka.jsonschema.v2+json")),
    (EmbeddedFormat::Protobuf, "PROTOBUF", Some("application/vnd.kafka.protobuf.v2+json")),
];

/// The types that name no format, and therefore stand for the binary one.
const WITHOUT_FORMAT: [&str; 4] = [media::PROXY, "application/vnd.kafka+json", media::JSON, media::OCTETS];

impl EmbeddedFormat {
    pub(super) fn name(self) -> &'static str {
        FORMATS[self as usize].1
    }

    /// Returns the language of the format's schemas, if it has any.
    pub(super) fn language(self) -> Option<SchemaFormat> {
        match self {
            EmbeddedFormat::Binary | EmbeddedFormat::Json | EmbeddedFormat::Text => None,
            EmbeddedFormat::Avro => Some(SchemaFormat::Avro),
            EmbeddedFormat::JsonSchema => Some(SchemaFormat::Json),
            EmbeddedFormat::Protobuf => Some(SchemaFormat::Protobuf),
        }
    }

    pub(super) fn of_language(language: SchemaFormat) -> EmbeddedFormat {
        match language {
            SchemaFormat::Avro => EmbeddedFormat::Avro,
            SchemaFormat::Json => EmbeddedFormat::JsonSchema,
            SchemaFormat::Protobuf => EmbeddedFormat::Protobuf,
        }
    }

    /// Returns the format of the records in a body of the v2 API.
    pub(super) fn of_body(headers: &HeaderMap) -> Result<EmbeddedFormat, RestError> {
        let is_named = |known: &str| media::of_body(headers).is_some_and(|named| named.eq_ignore_ascii_case(known));
        match FORMATS.iter().find(|(.., media_type)| media_type.is_some_and(is_named)) {
            Some((format, ..)) => Ok(*format),
            None if WITHOUT_FORMAT.into_iter().any(is_named) => Ok(EmbeddedFormat::Binary),
            None => {
                Err(media::unsupported("application/vnd.kafka.FORMAT.v2+json, with a format such as json or binary"))
            }
        }
    }

    /// Returns the format that the header `Accept` names, with its media type.
    pub(super) fn accepted(headers: &HeaderMap) -> Option<(EmbeddedFormat, &'static str)> {
        let mut typed = FORMATS.iter().filter_map(|(format, _, media_type)| Some((*format, (*media_type)?)));
        typed.find(|(_, media_type)| media::is_accepted(headers, media_type))
    }
}

impl FromStr for EmbeddedFormat {
    type Err = ();

    fn from_str(name: &str) -> Result<Self, ()> {
        FORMATS.iter().find(|(_, known, _)| known.eq_ignore_ascii_case(name)).map(|(format, ..)| *format).ok_or(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_format_is_found_by_its_name_and_its_language() {
        for (format, ..) in FORMATS {
            assert_eq!(format.name().to_lowercase().parse(), Ok(format));
            assert!(format.language().is_none_or(|language| EmbeddedFormat::of_language(language) == format));
        }
    }
}
