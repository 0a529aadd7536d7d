//! The metrics of the certificates of listeners.

use ailurus_admin::{Family, Source};

use crate::listen::certificates::{Certificates, Status};

/// Returns the source of the metrics of all certificates that were opened so far.
pub(crate) fn source(certificates: &Certificates) -> Source {
    let all = certificates.statuses();
    Box::new(move || Box::pin(std::future::ready(Ok(families(all.iter().map(Status::numbers))))))
}

/// Returns the metrics of listeners, each with its time of expiry and whether it is stale.
pub(crate) fn families<'a>(listeners: impl IntoIterator<Item = (&'a str, i64, bool)>) -> Vec<Family> {
    let mut expiry = Family::gauge(
        "ailurus_tls_certificate_expiry_timestamp_seconds",
        "The time at which the first certificate of a listener's chain expires, or its CA. In seconds since 1970.",
    );
    let mut failing = Family::gauge(
        "ailurus_tls_reload_failing",
        "1 if the files of a listener have changed and cannot be used, so that it keeps its previous certificates.",
    );
    for (listener, at, is_stale) in listeners {
        expiry = expiry.level(&[("listener", &listener)], at as f64);
        failing = failing.level(&[("listener", &listener)], f64::from(u8::from(is_stale)));
    }
    vec![expiry, failing]
}
