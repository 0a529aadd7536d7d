//! Applies the configuration file, and keeps the file of a Kafka cluster from founding a cluster.

use std::path::Path;

use ailurus_settings::{BrokerSettings, ProviderDeclarations};

use ailurus_broker::StartError;

/// Applies a configuration file. Its name tells its format.
pub(super) fn load(settings: &mut BrokerSettings, file: &Path, bytes: &[u8]) -> Result<(), StartError> {
    let name = file.display().to_string();
    let loaded = match has_properties(file) {
        true => settings.load_properties(&name, bytes),
        false => settings.load_file(&name, bytes),
    };
    loaded.map_err(StartError::settings)
}

/// Adds the config providers that a configuration file declares.
pub(super) fn declare(declarations: &mut ProviderDeclarations, file: &Path, bytes: &[u8]) {
    if has_properties(file) { declarations.add_properties(bytes) } else { declarations.add_file(bytes) }
}

fn has_properties(file: &Path) -> bool {
    file.to_string_lossy().to_ascii_lowercase().ends_with(".properties")
}

/// Refuses to found a cluster of one with the settings of a member of a Kafka cluster. A broker
/// whose data directory belongs to a cluster already founds nothing, and only gets the warning
/// that this function returns.
pub(super) fn check_membership(
    settings: &BrokerSettings,
    has_identity: impl Fn(&Path) -> bool,
) -> Result<Option<String>, StartError> {
    let Some(sign) = settings.kafka_membership() else { return Ok(None) };
    if settings.config().log_dirs.first().is_some_and(|dir| has_identity(Path::new(dir))) {
        return Ok(Some(format!(
            "{sign}, which Ailurus does not join; this broker stays in the cluster of its data directory. Check \
             with `ailurus cluster info` that it has the brokers that you expect, and remove the setting"
        )));
    }
    Err(StartError::settings(format!(
        "{sign}; Ailurus does not join it, and this broker would found a cluster of its own"
    ))
    .hint(
        "for a cluster, set cluster.listener and cluster.seeds on each broker (see docs/operations/cluster.md); \
             for a single broker, remove the setting",
    ))
}
