//! Turns the errors of the library into short texts without secrets.
//!
//! The library's texts contain the URL of the request, which may have a signature, and the body of
//! the response, in which S3 repeats the access key and the session token. So only the innermost
//! error is used, and of a response only its status and its error code.

use std::error::Error;

use ailurus_rt::ObjectStoreError;

use crate::names::between;

/// Maximum length of a text that comes from the library.
const TEXT_CHARS_MAX: usize = 200;

/// Maximum length of a provider's error code.
const CODE_BYTES_MAX: usize = 64;

/// The codes with which a provider refuses credentials, although the status is not 401 or 403.
const DENIED_CODES: [&str; 4] = ["AccessDenied", "ExpiredToken", "InvalidToken", "TokenRefreshRequired"];

/// The codes of a missing bucket.
const NO_BUCKET_CODES: [&str; 2] = ["NoSuchBucket", "ContainerNotFound"];

/// The facts about a failure that are safe to show.
struct FailureSummary {
    status: Option<u16>,
    code: Option<String>,
    text: String,
}

impl FailureSummary {
    fn of(error: &object_store::Error) -> FailureSummary {
        let mut innermost: &dyn Error = error;
        while let Some(source) = innermost.source() {
            innermost = source;
        }
        let raw = innermost.to_string();
        let (status, code) = (status_in(&raw), code_in(&raw));
        let reason = status.and_then(|status| hyper::StatusCode::from_u16(status).ok());
        let text = match (reason, &code) {
            (Some(reason), Some(code)) => format!("{reason} ({code})"),
            (Some(reason), None) => reason.to_string(),
            (None, Some(code)) => code.clone(),
            (None, None) => harmless(&raw),
        };
        FailureSummary { status, code, text }
    }

    fn has_code(&self, codes: &[&str]) -> bool {
        self.code.as_deref().is_some_and(|code| codes.contains(&code))
    }
}

/// Classifies the failure of a request. A missing object is expected only if `names_object`.
pub(crate) fn of_request(error: &object_store::Error, names_object: bool) -> ObjectStoreError {
    use object_store::Error::{NotFound, PermissionDenied, Unauthenticated};
    let summary = FailureSummary::of(error);
    let is_missing =
        matches!(error, NotFound { .. }) || summary.status == Some(404) || summary.has_code(&["NoSuchKey"]);
    let is_denied = matches!(error, PermissionDenied { .. } | Unauthenticated { .. })
        || matches!(summary.status, Some(401 | 403))
        || summary.has_code(&DENIED_CODES);
    if summary.has_code(&NO_BUCKET_CODES) || is_missing && !names_object {
        ObjectStoreError::Unavailable(format!("the bucket does not exist: {}", summary.text))
    } else if is_missing {
        ObjectStoreError::NotFound
    } else if is_denied {
        ObjectStoreError::Denied(summary.text)
    } else if matches!(summary.status, Some(301 | 307)) || summary.text.starts_with("Received redirect") {
        ObjectStoreError::Unavailable("it redirects the request; check the region and the endpoint".into())
    } else {
        ObjectStoreError::Unavailable(summary.text)
    }
}

/// Returns whether a request has failed without a response of the store.
pub(crate) fn is_unanswered(error: &object_store::Error) -> bool {
    matches!(FailureSummary::of(error), FailureSummary { status: None, code: None, .. })
}

/// Returns the library's error for a failure outside the library.
pub(crate) fn other(cause: impl Into<Box<dyn Error + Send + Sync>>) -> object_store::Error {
    object_store::Error::Generic { store: "ailurus", source: cause.into() }
}

/// Returns the library's error for a response that reports a failure.
pub(crate) fn refusal(status: hyper::StatusCode, body: &str) -> object_store::Error {
    other(format!("status code: {}: {body}", status.as_u16()))
}

/// Describes a failure in a few words.
pub(crate) fn text_of(error: &object_store::Error) -> String {
    FailureSummary::of(error).text
}

/// Classifies the failure to obtain credentials.
pub(crate) fn of_credentials(error: &object_store::Error) -> ObjectStoreError {
    let FailureSummary { status, text, .. } = FailureSummary::of(error);
    match status {
        Some(429 | 500..) => ObjectStoreError::Unavailable(format!("the service for credentials answers {text}")),
        _ => ObjectStoreError::Denied(format!("no credentials were found: {text}")),
    }
}

/// Finds the status of a response, or of one part of the response to a bulk deletion.
fn status_in(text: &str) -> Option<u16> {
    let rest = match text.strip_prefix("Bulk delete failed for ") {
        Some(rest) => rest.split_once(": ")?.1,
        None => text.split_once("status code: ").or_else(|| text.split_once("(code: "))?.1,
    };
    rest.get(..3)?.parse().ok()
}

/// Finds the error code in XML, in a bulk deletion, or in the JSON of a token service.
fn code_in(text: &str) -> Option<String> {
    let is_code = |code: &&str| {
        (1..=CODE_BYTES_MAX).contains(&code.len())
            && code.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'_')
    };
    let marks = [("<Code>", "</Code>"), ("(code: ", ")"), ("\"error\":\"", "\""), ("\"error\": \"", "\"")];
    marks.into_iter().filter_map(|marks| between(text, marks)).find(is_code).map(str::to_owned)
}

/// Returns the first line up to any quotation or markup, without URLs. Parsers quote their input.
fn harmless(text: &str) -> String {
    let start = text.split(['\n', '"', '\'', '`', '<', '{']).next().unwrap_or_default();
    let words: Vec<&str> = start.split_whitespace().filter(|word| !word.contains("://")).collect();
    words.join(" ").trim_end_matches(':').chars().filter(|c| !c.is_control()).take(TEXT_CHARS_MAX).collect()
}
