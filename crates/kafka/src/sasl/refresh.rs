//! Loads the public keys for tokens: at the start, at intervals, and when a token names an unknown
//! key. One shard loads them, and gives them to all shards.

use std::rc::Rc;
use std::sync::Arc;

use ailurus_rt::{self as rt, Lane, LocalBoxFuture};
use ailurus_security::sasl::KeySet;

use super::config::{Issuer, KeyLocation};
use super::keys::LOADER;
use super::state::Counted;
use crate::shard::KafkaShard;

/// A function that returns the content at an `http:` or `https:` URL, or the reason why it cannot.
/// It must not block the shard, and must limit both the time and the size.
pub type Download = fn(String) -> LocalBoxFuture<Result<Vec<u8>, String>>;

/// Starts to load the keys of each listener with OAUTHBEARER.
pub(crate) fn start(shard: &Rc<KafkaShard>, download: Download) {
    assert_eq!(rt::this_shard(), LOADER, "one shard loads the keys");
    for listener in 0..shard.listeners().len() {
        if let Some(issuer) = shard.sasl().config(listener).issuer.clone() {
            shard.sasl().spawn(keep_fresh(shard.clone(), listener, issuer, download));
        }
    }
}

async fn keep_fresh(shard: Rc<KafkaShard>, listener: usize, issuer: Issuer, download: Download) {
    let is_loading = &shard.sasl().keys(listener).is_loading;
    let (mut backoff, mut is_empty) = (None, false);
    loop {
        is_loading.set(true);
        let loaded = load(&issuer.keys, download).await;
        is_loading.set(false);
        // Only the first failure of a series and its end are logged.
        let location = &issuer.keys;
        match (&loaded, backoff) {
            (Err(error), None) => tracing::warn!(%location, error, "cannot load the keys for tokens; trying again"),
            (Ok(set), _) if set.count() == 0 && !is_empty => {
                tracing::warn!(%location, "the key set has no usable key for tokens; trying again");
            }
            (Ok(set), _) if set.count() > 0 && (backoff.is_some() || is_empty) => {
                tracing::info!(%location, keys = set.count(), "loaded the keys for tokens");
            }
            _ => {}
        }
        let longer = backoff.map_or(issuer.backoff_first, |before| before * 2);
        backoff = loaded.is_err().then_some(longer.min(issuer.backoff_max));
        shard.sasl().count(listener, Counted::KeyLoad { succeeded: loaded.is_ok() });
        // The broker is not ready without a key, so no token arrives that would cause a load.
        is_empty = loaded.as_ref().is_ok_and(|set| set.count() == 0);
        let interval = if is_empty { issuer.backoff_max.min(issuer.refresh_interval) } else { issuer.refresh_interval };
        let set = loaded.ok().map(Arc::new);
        let publish = move |shard: &Rc<KafkaShard>| shard.sasl().keys(listener).on_loaded(set.clone());
        shard.sharded().map(Lane::Kafka, publish).await;
        let pause = backoff.unwrap_or(interval);
        let _both_lead_to_a_load = rt::timeout(pause, is_loading.until(|is_demanded| is_demanded)).await;
    }
}

async fn load(location: &KeyLocation, download: Download) -> Result<KeySet, String> {
    let bytes = match location {
        KeyLocation::File(path) => rt::fs::read(path).await.map_err(|error| error.to_string())?,
        KeyLocation::Web(url) => download(url.clone()).await?,
    };
    rt::run_blocking(move || KeySet::parse(&bytes)).await
}
