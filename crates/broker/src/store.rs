//! Opens the object store that `remote.storage.url` names.

use ailurus_cluster::tiering::TieringOptions;
#[cfg(feature = "objects")]
use ailurus_objects::{check_url, open as open_url};
use ailurus_rt as rt;
use ailurus_settings::BrokerConfig;

use crate::error::StartError;

/// Checks the URL, if there is one, without any I/O.
pub(crate) fn check(config: &BrokerConfig) -> Result<(), StartError> {
    config.remote_storage_url.as_deref().map_or(Ok(()), check_url).map_err(refused)
}

/// Returns the store, if there is one. It is not contacted, so a broker starts while it is down.
pub(crate) async fn open(config: &BrokerConfig) -> Result<Option<TieringOptions>, StartError> {
    let Some(url) = config.remote_storage_url.clone() else { return Ok(None) };
    let store = rt::run_blocking(move || open_url(&url)).await.map_err(refused)?;
    Ok(Some(TieringOptions::new(store, config.remote_storage_memory_bytes.unsigned_abs())))
}

fn refused(reason: String) -> StartError {
    StartError::settings(format!("remote.storage.url: {reason}"))
}

#[cfg(not(feature = "objects"))]
fn check_url(url: &str) -> Result<(), String> {
    open_url(url).map(drop)
}

#[cfg(not(feature = "objects"))]
fn open_url(_: &str) -> Result<rt::ObjectStore, String> {
    Err("this program was built without the feature `objects` of ailurus-broker".to_owned())
}
