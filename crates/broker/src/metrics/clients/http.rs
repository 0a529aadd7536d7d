//! The metrics of the HTTP listeners of the schema registry and the proxy.

use std::sync::Arc;

use ailurus_admin::{Family, Source};
use ailurus_rest::{ListenerCounts, STATUS_CLASSES};

/// The counts of each listener that is on, by its name.
pub(crate) type HttpCounts = Vec<(&'static str, Arc<ListenerCounts>)>;

pub(crate) fn source(listeners: HttpCounts) -> Source {
    Box::new(move || Box::pin(std::future::ready(Ok(families(&listeners)))))
}

pub(crate) fn families(listeners: &HttpCounts) -> Vec<Family> {
    let mut requests = Family::counter(
        "ailurus_http_requests_total",
        "Requests to the schema registry and the HTTP proxy, by the class of their status.",
    );
    let mut seconds = Family::counter(
        "ailurus_http_request_seconds_total",
        "The time of these requests until the heads of their responses, including waits for records.",
    );
    let mut connections =
        Family::gauge("ailurus_http_connections", "Open connections to the schema registry and the HTTP proxy.");
    for (listener, counts) in listeners {
        for (status, count) in STATUS_CLASSES.iter().zip(counts.requests()) {
            requests = requests.count(&[("listener", listener), ("status", status)], count);
        }
        seconds = seconds.amount(&[("listener", listener)], counts.request_time().as_secs_f64());
        connections = connections.level(&[("listener", listener)], counts.connections() as f64);
    }
    if listeners.is_empty() { Vec::new() } else { vec![requests, seconds, connections] }
}
