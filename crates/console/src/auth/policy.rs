//! The rules for requests that depend only on the settings and the request's head.

use ailurus_http::{Anonymous, HttpGate};
use ailurus_kafka::KafkaShard;
use ailurus_kafka::sasl::http::{accepts_passwords, is_cluster_open};
use axum::http::{Method, StatusCode};

use crate::http::ApiError;

/// The console's settings.
pub(crate) struct Policy {
    pub(crate) gate: HttpGate,
    is_read_only: bool,
}

impl Policy {
    pub(crate) fn new(kafka: &KafkaShard) -> Self {
        let config = kafka.cluster().settings();
        let default = if config.admin_anonymous_access == "none" { "none" } else { "loopback" };
        let anonymous = Anonymous::named(config.console_anonymous_access.as_deref().unwrap_or(default));
        let hosts = config.console_allowed_hosts.clone();
        Policy {
            gate: HttpGate::console(anonymous, hosts, is_cluster_open(kafka), accepts_passwords(kafka)),
            is_read_only: config.console_mode == "read-only",
        }
    }

    /// Checks that read-only mode permits a request.
    pub(crate) fn permit(&self, method: &Method, path: &str) -> Result<(), ApiError> {
        let reads =
            method.is_safe() || (method == Method::POST && (path.ends_with("/search") || path.ends_with("/preview")));
        match self.is_read_only && !reads && path != "/api/v1/session" {
            true => Err(ApiError::new(StatusCode::FORBIDDEN, "read_only", "the console is read-only (console.mode)")),
            false => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn read_only_mode_goes_by_the_method_and_not_by_a_topic_s_name() {
        let policy = Policy { gate: HttpGate::console(Anonymous::All, Vec::new(), true, true), is_read_only: true };
        let permits = |method, path| policy.permit(&method, path).is_ok();
        assert!(permits(Method::GET, "/api/v1/topics") && permits(Method::POST, "/api/v1/topics/a/records/search"));
        assert!(permits(Method::POST, "/api/v1/session") && !permits(Method::POST, "/api/v1/topics"));
        assert!(!permits(Method::DELETE, "/api/v1/topics/search") && !permits(Method::PATCH, "/api/v1/topics/preview"));
    }
}
