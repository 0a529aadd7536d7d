//! Turns the JSON of a key or a value into its bytes.

use ailurus_schema::{Schema, ValueNotation, framing};
use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};

use crate::error::RestError;
use crate::proxy::context::ProxyContext;
use crate::proxy::format::EmbeddedFormat;

/// Base64, with or without padding.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The way in which JSON becomes bytes.
#[derive(Clone)]
pub(super) enum PostedEncoding {
    Binary,
    Json,
    Text,
    /// A schema with its id, and the notation of its logical types.
    Schema(i32, Schema, ValueNotation),
}

impl PostedEncoding {
    /// Returns the encoding of a format that needs no schema.
    pub(super) fn plain(format: EmbeddedFormat) -> Option<PostedEncoding> {
        match format {
            EmbeddedFormat::Binary => Some(PostedEncoding::Binary),
            EmbeddedFormat::Json => Some(PostedEncoding::Json),
            EmbeddedFormat::Text => Some(PostedEncoding::Text),
            EmbeddedFormat::Avro | EmbeddedFormat::JsonSchema | EmbeddedFormat::Protobuf => None,
        }
    }

    /// Returns the encoding with a schema, which must be of the format that the request names.
    pub(super) fn with_schema(
        context: &ProxyContext,
        id: i32,
        schema: Schema,
        named: Option<EmbeddedFormat>,
    ) -> Result<Self, RestError> {
        let encoding = PostedEncoding::Schema(id, schema, context.notation.unwrap_or(ValueNotation::MostlyStandard));
        match named.is_none_or(|named| named == encoding.format()) {
            true => Ok(encoding),
            false => {
                Err(RestError::new(42205, format_args!("schema {id} has the format {}", encoding.format().name())))
            }
        }
    }

    pub(super) fn format(&self) -> EmbeddedFormat {
        match self {
            PostedEncoding::Binary => EmbeddedFormat::Binary,
            PostedEncoding::Json => EmbeddedFormat::Json,
            PostedEncoding::Text => EmbeddedFormat::Text,
            PostedEncoding::Schema(_, schema, _) => EmbeddedFormat::of_language(schema.format()),
        }
    }

    pub(super) fn schema_id(&self) -> Option<i32> {
        if let PostedEncoding::Schema(id, ..) = self { Some(*id) } else { None }
    }

    /// Returns the bytes for `json`, which must be a valid JSON text. They may be in `scratch`.
    ///
    /// # Errors
    /// The reason why the text does not fit.
    pub(super) fn encode<'a>(&self, json: &'a [u8], scratch: &'a mut Vec<u8>) -> Result<&'a [u8], String> {
        match self {
            PostedEncoding::Json => return Ok(json),
            PostedEncoding::Text => *scratch = string(json)?.into_bytes(),
            PostedEncoding::Binary => decode_base64(json, scratch)?,
            PostedEncoding::Schema(id, schema, notation) => {
                let json = str::from_utf8(json).map_err(|error| error.to_string())?;
                *scratch = framing::join(
                    *id,
                    &schema.encode_from(json, None, Some(*notation)).map_err(|error| error.to_string())?,
                );
            }
        }
        Ok(scratch)
    }
}

fn string(json: &[u8]) -> Result<String, String> {
    serde_json::from_slice(json).map_err(|_| "it must be a string".to_owned())
}

fn decode_base64(json: &[u8], bytes: &mut Vec<u8>) -> Result<(), String> {
    bytes.clear();
    // Few writers escape a character of base64, so the string is first tried as it stands.
    if let [b'"', content @ .., b'"'] = json
        && BASE64.decode_vec(content, bytes).is_ok()
    {
        return Ok(());
    }
    bytes.clear();
    let content = string(json)?.replace(['\r', '\n'], "");
    BASE64.decode_vec(content, bytes).map_err(|error| format!("it is not base64: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_becomes_bytes() {
        let cases: [(_, &str, Option<&[u8]>); 8] = [
            (PostedEncoding::Binary, r#""aGk=""#, Some(b"hi")),
            (PostedEncoding::Binary, r#""aGk""#, Some(b"hi")),
            (PostedEncoding::Binary, r#""\/\/8\u003d\n""#, Some(b"\xff\xff")),
            (PostedEncoding::Binary, r#""""#, Some(b"")),
            (PostedEncoding::Binary, r#""not base64!""#, None),
            (PostedEncoding::Binary, "1234", None),
            (PostedEncoding::Text, r#""a\nb""#, Some(b"a\nb")),
            (PostedEncoding::Json, r#"{"n": 1e400}"#, Some(br#"{"n": 1e400}"#)),
        ];
        for (encoding, json, expected) in cases {
            assert_eq!(encoding.encode(json.as_bytes(), &mut vec![7]).ok(), expected, "{json}");
        }
    }
}
