//! Reads the responses of an external catalog.

use std::sync::Arc;

use ailurus_base::text::escaped;
use ailurus_iceberg::TableMetadata;
use ailurus_security::login::percent_encoded;
use serde_json::Value;

use super::effects::CatalogResponse;
use crate::catalog::backend::LoadedTable;
use crate::catalog::names::TableName;
use crate::error::TableError;

/// Maximum size in bytes of a configuration or an error. These are parsed on the shard.
const SMALL_BYTES_MAX: usize = 256 << 10;
/// The part of a catalog's message that is shown, in bytes.
const MESSAGE_BYTES_MAX: usize = 400;

/// The paths that a catalog's configuration prescribes. A `uri` in it is not followed, so that
/// credentials go only where the operator has sent them.
#[derive(Clone)]
pub(super) struct CatalogPaths {
    /// The path of the list of namespaces, after `/v1/`.
    pub(super) namespaces: String,
    separator: String,
}

impl CatalogPaths {
    pub(super) fn parse(response: &CatalogResponse) -> Result<Self, TableError> {
        check(response, "the request for its configuration")?;
        let config = small_document(response);
        if !config.is_object() {
            return Err(TableError::Unavailable("the server at iceberg.catalog.url sends no configuration".to_owned()));
        }
        // Catalogs send these values encoded for a path, but not all of them do so completely.
        let property = |name: &str| {
            let value = config["overrides"][name].as_str().or(config["defaults"][name].as_str())?;
            Some(percent_encoded(value.trim_matches('/'), b"%/:")).filter(|value| !value.is_empty())
        };
        Ok(CatalogPaths {
            namespaces: property("prefix").map_or("namespaces".to_owned(), |prefix| format!("{prefix}/namespaces")),
            separator: property("namespace-separator").unwrap_or_else(|| "%1F".to_owned()),
        })
    }

    /// Returns the path of a namespace. Valid namespaces and topics need no encoding.
    pub(super) fn namespace(&self, namespace: &str) -> String {
        format!("{}/{}", self.namespaces, namespace.replace('.', &self.separator))
    }
}

/// Returns whether the catalog itself, and no proxy before it, says that something does not exist.
pub(super) fn is_missing(response: &CatalogResponse) -> bool {
    // The reference catalog uses this type for a table whose metadata file it cannot find.
    let is_about_name = |exception: &str| exception != "NotFoundException";
    response.status == 404 && small_document(response)["error"]["type"].as_str().is_some_and(is_about_name)
}

/// Turns any response but a success into an error. `request` names the request in its text.
pub(super) fn check(response: &CatalogResponse, request: &str) -> Result<(), TableError> {
    let status = response.status;
    let sentence = || {
        let error = small_document(response);
        let message = match error["error"]["message"].as_str().or(error["message"].as_str()) {
            // The refusal of a token or a signature may quote it.
            _ if matches!(status, 401 | 419) => "the broker's credentials are missing, wrong or expired",
            _ if status == 403 => "the broker's credentials are wrong, or lack a right",
            Some(message) => &message[..message.floor_char_boundary(MESSAGE_BYTES_MAX)],
            None => "the body is no error of an Iceberg catalog",
        };
        format!("the catalog answers {request} with status {status}: {}", escaped(message))
    };
    match status {
        200..300 => Ok(()),
        409 => Err(TableError::Conflict),
        401 | 404 | 408 | 419 | 429 | 500.. => Err(TableError::Unavailable(sentence())),
        _ => Err(TableError::Stopped(sentence())),
    }
}

/// Parses the table in a successful response. Any credentials beside it are ignored.
pub(super) fn parse_table(body: &[u8]) -> Result<LoadedTable, TableError> {
    let document: Value = serde_json::from_slice(body).map_err(|error| invalid(error.to_string()))?;
    let location =
        document["metadata-location"].as_str().ok_or_else(|| invalid("it has no metadata-location".into()))?;
    let metadata = Arc::new(TableMetadata::from_json(&document["metadata"])?);
    Ok(LoadedTable { metadata_location: location.to_owned(), metadata })
}

/// Checks the owner of the table in a successful response, and returns its folder. The table may
/// have any version of the format.
pub(super) fn parse_folder(body: &[u8], name: &TableName) -> Result<String, TableError> {
    let document: Value = serde_json::from_slice(body).map_err(|error| invalid(error.to_string()))?;
    let location = document["metadata"]["location"].as_str().ok_or_else(|| invalid("it has no location".into()))?;
    name.check_topic(document["metadata"]["properties"][name.owner_property()].as_str())?;
    Ok(location.trim_end_matches('/').to_owned())
}

fn invalid(why: String) -> TableError {
    TableError::Unavailable(format!("the catalog's response is invalid: {why}"))
}

/// Returns the JSON of a small body, and null for any other body.
fn small_document(response: &CatalogResponse) -> Value {
    serde_json::from_slice(&response.body[..response.body.len().min(SMALL_BYTES_MAX)]).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn response(status: u16, body: &'static str) -> CatalogResponse {
        CatalogResponse { status, body: body.into() }
    }

    #[test]
    fn the_configuration_decides_the_paths() {
        let cases = [
            ("{}", "namespaces/a%1Fb"),
            (r#"{"defaults": {"prefix": "x"}, "overrides": {"prefix": "catalogs/1"}}"#, "catalogs/1/namespaces/a%1Fb"),
            (r#"{"defaults": {"prefix": "main|a%3Ab"}}"#, "main%7Ca%3Ab/namespaces/a%1Fb"),
            (r#"{"overrides": {"prefix": "", "namespace-separator": "%2E"}}"#, "namespaces/a%2Eb"),
        ];
        for (config, expected) in cases {
            assert_eq!(CatalogPaths::parse(&response(200, config)).unwrap().namespace("a.b"), expected);
        }
        assert!(CatalogPaths::parse(&response(200, "<html>")).is_err());
    }

    #[test]
    fn not_every_404_says_that_a_table_is_missing() {
        assert!(is_missing(&response(404, r#"{"error": {"type": "NoSuchTableException"}}"#)));
        assert!(!is_missing(&response(404, r#"{"error": {"type": "NotFoundException"}}"#)));
        assert!(!is_missing(&response(404, "<html>Not Found</html>")));
    }

    #[test]
    fn errors_quote_neither_credentials_nor_control_characters() {
        let error = |status| check(&response(status, r#"{"message": "secret\u001b"}"#), "a load").unwrap_err();
        assert_eq!(error(409), TableError::Conflict);
        assert!(matches!(error(401), TableError::Unavailable(text) if !text.contains("secret")));
        assert!(matches!(error(403), TableError::Stopped(text) if !text.contains("secret")));
        assert!(
            matches!(error(502), TableError::Unavailable(text) if text.contains("secret") && !text.contains('\x1b'))
        );
    }
}
