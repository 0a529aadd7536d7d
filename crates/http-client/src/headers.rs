//! Headers that an operator has configured for all requests of a session.

use hyper::header::{
    ACCEPT, CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue, TRANSFER_ENCODING,
};
use percent_encoding::percent_decode_str;

/// Headers that replace the usual ones of a request. Their values may be secrets.
#[derive(Default)]
pub struct SessionHeaders(pub(crate) HeaderMap);

impl SessionHeaders {
    /// Parses `NAME=VALUE,NAME=VALUE` with percent-encoded values, as OpenTelemetry's variables
    /// have them. `media_type` is that of the requests and their responses.
    ///
    /// # Errors
    /// The reason, which has no part of `list`.
    pub fn parse(list: &str, media_type: &'static str) -> Result<SessionHeaders, String> {
        let mut headers = HeaderMap::new();
        for (index, entry) in list.split(',').enumerate().filter(|(_, entry)| !entry.trim().is_empty()) {
            let wrong = |what: &str| format!("entry {} {what}", index + 1);
            let (name, value) = entry.split_once('=').ok_or_else(|| wrong("is not NAME=VALUE; a comma is %2C"))?;
            let name = HeaderName::try_from(name.trim()).map_err(|_| wrong("has no valid name before its `=`"))?;
            if [CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, TRANSFER_ENCODING].contains(&name) {
                return Err(wrong("is a header that the broker sets itself"));
            }
            let value = HeaderValue::try_from(percent_decode_str(value.trim()).collect::<Vec<u8>>());
            let mut value = value.map_err(|_| wrong("has a control character in its value"))?;
            value.set_sensitive(true);
            headers.try_append(name, value).map_err(|_| wrong("is one too many"))?;
        }
        for name in [ACCEPT, CONTENT_TYPE] {
            headers.try_insert(name, HeaderValue::from_static(media_type)).map_err(|_| "there are too many entries")?;
        }
        Ok(SessionHeaders(headers))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_decoded() {
        let headers = SessionHeaders::parse("Authorization=Basic%20YQ==, x-scope = a b%2Cc ,\n", "a/b").unwrap().0;
        assert_eq!(headers["authorization"], "Basic YQ==");
        assert_eq!(headers["x-scope"], "a b,c");
        assert_eq!((headers.len(), &headers["content-type"]), (4, &HeaderValue::from_static("a/b")));
    }

    #[test]
    fn an_error_repeats_no_secret() {
        for (list, expected) in [
            ("a=b,XYZZY", "entry 2 is not NAME=VALUE; a comma is %2C"),
            ("Authorization: Basic XYZZY==", "entry 1 has no valid name before its `=`"),
            ("a=XYZZY%0d%0aHost: b", "entry 1 has a control character in its value"),
            ("Content-Length=1", "entry 1 is a header that the broker sets itself"),
        ] {
            assert_eq!(SessionHeaders::parse(list, "a/b").err().as_deref(), Some(expected));
        }
    }
}
