//! `--rejoin-marker`: lets a new pod use the volume of a decommissioned broker.
//!
//! Kubernetes restarts the container of a decommissioned broker until its pod is removed, and gives
//! the same volume to a later pod. Only that later pod may join. The marker lives as long as a pod,
//! and so tells the two apart.

use std::path::Path;

use ailurus_broker::{BrokerOptions, StartError};
use ailurus_client::error::plain;
use ailurus_rt as rt;
use ailurus_storage::{DataDir, StorageConfig};

/// Records that a broker has served since the marker's folder was created.
pub(super) async fn mark(marker: &Path) -> Result<(), StartError> {
    rt::fs::write_durably(marker, b"").await.map_err(|error| unusable(marker, &error))
}

/// Sets the data of a decommissioned broker aside. Returns `refusal` if the marker exists.
pub(super) async fn prepare(marker: &Path, options: &BrokerOptions, refusal: StartError) -> Result<(), StartError> {
    if rt::fs::exists(marker).await.map_err(|error| unusable(marker, &error))? {
        return Err(refusal);
    }
    let aside = DataDir::set_aside(&StorageConfig::new(Path::new(&options.config.log_dirs[0]))).await?;
    tracing::warn!(aside = %aside.display(), "set the data of a decommissioned broker aside; joining as a new broker");
    Ok(())
}

fn unusable(marker: &Path, error: &std::io::Error) -> StartError {
    StartError::new(rt::Fatal::System, format!("--rejoin-marker: cannot use {}: {}", marker.display(), plain(error)))
}
