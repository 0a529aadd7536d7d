//! Opens the object stores that `remote.storage.url` and `iceberg.storage.url` name.

use std::io;

use ailurus_cluster::store::StoreOpener;
#[cfg(feature = "objects")]
use ailurus_objects::{check_url, open as open_client};
use ailurus_rt::ObjectStore;
use ailurus_settings::BrokerConfig;

use crate::data_dir;
use crate::error::StartError;

/// Checks the settings of the store without contacting it. Returns a warning about an option that
/// has no effect, if the broker has data already. It may have run with that option for long, and
/// must start again.
pub(crate) async fn check(config: &BrokerConfig) -> Result<Option<String>, StartError> {
    if let Some(url) = &config.iceberg_storage_url {
        check_for_tables(url).map_err(refused_for_tables)?;
    }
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
pub(crate) async fn open(config: &BrokerConfig) -> Result<Option<StoreOpener>, StartError> {
    if let Some(warning) = check(config).await? {
        tracing::warn!("{warning}");
    }
    let Some(url) = config.remote_storage_url.clone() else { return Ok(None) };
    let opener = open_url(url, config.remote_storage_memory_bytes.unsigned_abs()).await;
    opener.map(Some).map_err(|error| StartError::unusable(error.kind(), format!("remote.storage.url: {error}")))
}

/// Returns the store for tables, if there is one. It is not contacted either.
pub(crate) async fn open_for_tables(config: &BrokerConfig) -> Result<Option<ObjectStore>, StartError> {
    let Some(url) = config.iceberg_storage_url.clone() else { return Ok(None) };
    let store = ailurus_rt::run_blocking(move || open_client(&url)).await;
    store.map(Some).map_err(|error| StartError::unusable(error.kind(), format!("iceberg.storage.url: {error}")))
}

/// Checks that the URL is valid, and that readers find the files whose names begin with it.
fn check_for_tables(url: &str) -> Result<(), String> {
    match check_url(url)? {
        Some(ignored) => Err(format!("{ignored}; remove the option, or add what it needs")),
        None if url.starts_with("file:") && url.contains('%') => Err("readers disagree about % in a path".to_owned()),
        None => Ok(()),
    }
}

fn refused_for_tables(reason: String) -> StartError {
    StartError::settings(format!("iceberg.storage.url: {reason}"))
}

fn refused(reason: String) -> StartError {
    StartError::settings(format!("remote.storage.url: {reason}"))
}

#[cfg(feature = "objects")]
async fn open_url(url: String, memory_bytes: u64) -> io::Result<StoreOpener> {
    let store = ailurus_rt::run_blocking(move || open_client(&url)).await?;
    Ok(ailurus_tiering::opener(ailurus_tiering::TieringOptions::new(store, memory_bytes)))
}

#[cfg(not(feature = "objects"))]
const NO_CLIENT: &str = "this program was built without the feature `objects` of ailurus-broker";

#[cfg(not(feature = "objects"))]
fn check_url(_: &str) -> Result<Option<String>, String> {
    Err(NO_CLIENT.to_owned())
}

#[cfg(not(feature = "objects"))]
fn open_client(_: &str) -> io::Result<ObjectStore> {
    Err(io::Error::new(io::ErrorKind::InvalidInput, NO_CLIENT))
}

#[cfg(not(feature = "objects"))]
async fn open_url(_: String, _: u64) -> io::Result<StoreOpener> {
    Err(io::Error::new(io::ErrorKind::InvalidInput, NO_CLIENT))
}
