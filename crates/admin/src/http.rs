//! Converts requests to responses without any I/O. [`need`] returns which data must be gathered,
//! and [`answer`] builds the response from that data.

use crate::Family;
use crate::text::{self, MetricsFormat};

/// The parts of an HTTP request that affect the response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HttpRequest<'a> {
    /// The method, such as `GET` or `HEAD`.
    pub method: &'a str,
    /// The path without the query.
    pub path: &'a str,
    /// The `Accept` header. Empty if there is none.
    pub accept: &'a str,
}

/// A complete response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpResponse {
    /// The HTTP status code.
    pub status: u16,
    /// The `Content-Type`.
    pub content_type: &'static str,
    /// The body.
    pub body: String,
}

/// The decision about a request that is not a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// The request is served.
    Granted,
    /// The credentials are missing or wrong.
    Unauthenticated,
    /// The principal lacks the right to describe the cluster.
    Forbidden,
}

/// The data that must be gathered from the shards before a request can be answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NeededData {
    /// No data.
    Nothing,
    /// All metrics.
    Metrics,
    /// Whether every shard responds, or the broker still starts.
    Liveness,
    /// Whether the broker has started and is not stopping, whatever the other brokers do.
    Readiness,
    /// Whether the broker serves clients.
    Health,
    /// Whether the broker can be restarted now.
    Restart,
}

/// The result of a probe that explains itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProbeResult {
    /// Whether the probe succeeds.
    pub is_ok: bool,
    /// The body of the response.
    pub json: String,
}

/// The gathered data. An `Err` holds a sentence that names the source that did not answer.
#[derive(Clone, Debug, PartialEq)]
pub enum Gathered {
    /// The data for [`NeededData::Nothing`].
    Nothing,
    /// The data for [`NeededData::Metrics`].
    Metrics(Result<Vec<Family>, String>),
    /// The data for [`NeededData::Liveness`], [`NeededData::Readiness`] and [`NeededData::Health`]:
    /// the number of shards that responded.
    Health(Result<u16, String>),
    /// The data for [`NeededData::Restart`].
    Restart(Result<ProbeResult, String>),
}

pub(crate) const PLAIN: &str = "text/plain; charset=utf-8";
const HTML: &str = "text/html; charset=utf-8";
const JSON: &str = "application/json";

const INDEX: &str = "<!doctype html><title>Ailurus</title><h1>Ailurus</h1>\
<ul><li><a href=\"console/\">/console/</a>\
<li><a href=\"metrics\">/metrics</a> for Prometheus<li><a href=\"healthz\">/healthz</a>\
<li><a href=\"readyz\">/readyz</a><li><a href=\"livez\">/livez</a>\
<li><a href=\"safe-to-restart\">/safe-to-restart</a></ul>\n";

const PATHS: [&str; 6] = ["/", "/metrics", "/healthz", "/readyz", "/livez", "/safe-to-restart"];

/// Returns the path of a request if the server has it. Other paths are never recorded.
pub(crate) fn known_path(request: HttpRequest<'_>) -> Option<&'static str> {
    PATHS.into_iter().find(|path| *path == request.path)
}

/// Returns whether requests for `path` belong to the console.
pub(crate) fn is_for_console(path: &str) -> bool {
    matches!(path.split('/').nth(1), Some("console" | "api"))
}

/// Returns the response to a request that is not admitted, or `None` if it is.
pub(crate) fn refusal(admission: Result<Admission, String>) -> Option<HttpResponse> {
    let (status, text) = match admission {
        Ok(Admission::Granted) => return None,
        Ok(Admission::Unauthenticated) => (401, "Credentials are missing or wrong; see admin.anonymous.access.\n"),
        Ok(Admission::Forbidden) => (403, "This needs the right to describe the cluster.\n"),
        Err(_) => (503, "Credentials cannot be checked at the moment.\n"),
    };
    Some(HttpResponse { status, content_type: PLAIN, body: text.to_owned() })
}

/// Removes the number of shards and the reason of a failure from the response to a probe.
pub(crate) fn for_stranger(probe: HttpResponse) -> HttpResponse {
    let status = if probe.status == 200 { "ok" } else { "unavailable" };
    HttpResponse { body: format!("{{\"status\":\"{status}\"}}\n"), ..probe }
}

/// Returns the data that a request needs. Only `GET` and `HEAD` requests of known paths need any.
pub fn need(request: HttpRequest<'_>) -> NeededData {
    match (request.method, request.path) {
        ("GET" | "HEAD", "/metrics") => NeededData::Metrics,
        ("GET" | "HEAD", "/healthz") => NeededData::Health,
        ("GET" | "HEAD", "/readyz") => NeededData::Readiness,
        ("GET" | "HEAD", "/livez") => NeededData::Liveness,
        ("GET" | "HEAD", "/safe-to-restart") => NeededData::Restart,
        _ => NeededData::Nothing,
    }
}

/// Returns the response to a request. `facts` holds the data that [`need`] asked for.
pub fn answer(request: HttpRequest<'_>, facts: Gathered) -> HttpResponse {
    match facts {
        Gathered::Metrics(Ok(families)) => {
            let format = MetricsFormat::accepted(request.accept);
            HttpResponse { status: 200, content_type: format.content_type(), body: text::encode(families, format) }
        }
        Gathered::Health(Ok(shards)) => {
            let body = format!("{{\"status\":\"ok\",\"shards\":{shards}}}\n");
            HttpResponse { status: 200, content_type: JSON, body }
        }
        Gathered::Metrics(Err(why)) => unavailable(PLAIN, format!("{why}\n")),
        Gathered::Restart(Ok(ProbeResult { is_ok, json })) => {
            HttpResponse { status: if is_ok { 200 } else { 503 }, content_type: JSON, body: json }
        }
        Gathered::Health(Err(why)) | Gathered::Restart(Err(why)) => {
            // `{:?}` escapes quotes and backslashes as JSON requires, which is enough for these
            // messages.
            unavailable(JSON, format!("{{\"status\":\"unavailable\",\"reason\":{why:?}}}\n"))
        }
        Gathered::Nothing => answer_unaided(request),
    }
}

pub(crate) fn unavailable(content_type: &'static str, body: String) -> HttpResponse {
    HttpResponse { status: 503, content_type, body }
}

fn answer_unaided(request: HttpRequest<'_>) -> HttpResponse {
    match (request.method, request.path) {
        ("GET" | "HEAD", "/") => HttpResponse { status: 200, content_type: HTML, body: INDEX.to_owned() },
        _ if known_path(request).is_some() => {
            HttpResponse { status: 405, content_type: PLAIN, body: "Only GET and HEAD are served here.\n".to_owned() }
        }
        _ => {
            HttpResponse { status: 404, content_type: PLAIN, body: "Not found. Try /metrics or /healthz.\n".to_owned() }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn get(path: &str) -> HttpRequest<'_> {
        HttpRequest { method: "GET", path, accept: "" }
    }

    #[test]
    fn only_known_paths_cause_work_on_shards() {
        assert_eq!(need(get("/metrics")), NeededData::Metrics);
        assert_eq!(need(get("/healthz")), NeededData::Health);
        assert_eq!(need(get("/")), NeededData::Nothing);
        assert_eq!(need(get("/metrics/")), NeededData::Nothing);
        assert_eq!(need(HttpRequest { method: "POST", ..get("/metrics") }), NeededData::Nothing);
    }

    #[test]
    fn responses_have_the_right_status() {
        let status = |request, facts| answer(request, facts).status;
        assert_eq!(status(get("/"), Gathered::Nothing), 200);
        assert_eq!(status(get("/nowhere"), Gathered::Nothing), 404);
        assert_eq!(status(HttpRequest { method: "DELETE", ..get("/healthz") }, Gathered::Nothing), 405);
        assert_eq!(status(get("/metrics"), Gathered::Metrics(Ok(vec![]))), 200);
        assert_eq!(status(get("/metrics"), Gathered::Metrics(Err("shard 1 is silent".into()))), 503);
    }

    #[test]
    fn health_is_json_for_success_and_failure() {
        assert_eq!(answer(get("/healthz"), Gathered::Health(Ok(4))).body, "{\"status\":\"ok\",\"shards\":4}\n");
        let ill = answer(get("/healthz"), Gathered::Health(Err("shard 1 did not answer".into())));
        assert_eq!(ill.status, 503);
        assert_eq!(ill.body, "{\"status\":\"unavailable\",\"reason\":\"shard 1 did not answer\"}\n");
    }
}
