//! Opens the object store that `remote.storage.url` names.

#[cfg(feature = "objects")]
use ailurus_objects::{check_url, open as open_url};
use ailurus_rt as rt;
use ailurus_settings::BrokerConfig;
use ailurus_tiering::TieringOptions;

use crate::data_dir;
use crate::error::StartError;

/// Checks the settings of the store without contacting it. Returns a warning about an option that
/// has no effect, if the broker has data already. It may have run with that option for long, and
/// must start again.
pub(crate) async fn check(config: &BrokerConfig) -> Result<Option<String>, StartError> {
    let Some(url) = &config.remote_storage_url else {
        return match config.remote_storage_new_topics_enable {
            true => Err(StartError::settings("remote.storage.new.topics.enable needs remote.storage.url")),
            false => Ok(None),
        };
    };
    match check_url(url).map_err(refused)? {
        Some(ignored) if !data_dir::is_used(config).await? => {
            Err(refused(ignored).hint("remove the option, or add what it needs"))
        }
        ignored => Ok(ignored.map(|it| format!("remote.storage.url: {it}; remove the option, or add what it needs"))),
    }
}

/// Returns the store, if there is one. It is not contacted, so a broker starts while it is down.
pub(crate) async fn open(config: &BrokerConfig) -> Result<Option<TieringOptions>, StartError> {
    if let Some(warning) = check(config).await? {
        tracing::warn!("{warning}");
    }
    let Some(url) = config.remote_storage_url.clone() else { return Ok(None) };
    let store = rt::run_blocking(move || open_url(&url)).await.map_err(refused)?;
    Ok(Some(TieringOptions::new(store, config.remote_storage_memory_bytes.unsigned_abs())))
}

fn refused(reason: String) -> StartError {
    StartError::settings(format!("remote.storage.url: {reason}"))
}

#[cfg(not(feature = "objects"))]
fn check_url(url: &str) -> Result<Option<String>, String> {
    open_url(url).map(|_| None)
}

#[cfg(not(feature = "objects"))]
fn open_url(_: &str) -> Result<rt::ObjectStore, String> {
    Err("this program was built without the feature `objects` of ailurus-broker".to_owned())
}
