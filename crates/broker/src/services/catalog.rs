//! The functions with which the tables of this build reach an external catalog.

use std::sync::Arc;

use ailurus_tables::CatalogEffects;

/// Returns the effects of one broker. Their thread starts with the first request.
#[cfg(all(feature = "monitoring", feature = "objects"))]
pub(super) fn effects() -> CatalogEffects {
    use ailurus_http_client::{Document, Get, HttpAgent};
    use ailurus_tables::{CatalogRequest, CatalogResponse};

    /// Maximum size in bytes of a response, which has all snapshots and schemas of a table.
    const RESPONSE_BYTES_MAX: usize = 64 << 20;

    let agent = Arc::new(std::sync::LazyLock::new(|| HttpAgent::start(RESPONSE_BYTES_MAX)));
    let plain = CatalogEffects::with_transport(Arc::new(move |request| {
        let (agent, CatalogRequest { method, url, headers, body, authorities }) = (agent.clone(), request);
        Box::pin(async move {
            let agent = (**agent).as_ref().map_err(|error| format!("cannot start a thread: {error}"))?;
            let trusted = authorities.map(|all| all.into_iter().map(Into::into).collect());
            let sent = agent.send(Get { url, authorization: None, trusted }, method, headers, body).await;
            let Document { status, body } = sent.map_err(|error| error.to_string())?;
            Ok(CatalogResponse { status, body: body.into() })
        })
    }));
    CatalogEffects {
        bearer: ailurus_client::BearerEffects { warn: plain.bearer.warn, ..super::bearer::EFFECTS },
        ..plain
    }
}

/// Returns effects that refuse each request, because this build has no client for HTTP.
#[cfg(not(all(feature = "monitoring", feature = "objects")))]
pub(super) fn effects() -> CatalogEffects {
    const MISSING: &str = "an external catalog needs the features `monitoring` and `objects` of ailurus-broker";
    CatalogEffects::with_transport(Arc::new(|_| Box::pin(std::future::ready(Err(MISSING.to_owned())))))
}
