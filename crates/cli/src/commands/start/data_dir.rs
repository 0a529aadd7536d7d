//! Chooses the data directory among those that an image offers.
//!
//! Compose files for Kafka mount a volume where their image keeps its data, and seldom name that
//! place in a variable. A broker that wrote elsewhere would lose its data with its container.

use std::path::Path;

use ailurus_broker::StartError;
use ailurus_settings::{BrokerSettings, Layer};

const SETTING: &str = "log.dirs";

/// Mounts that do not show that a directory below them is meant for data.
const GENERAL_MOUNTS: [&str; 2] = ["/", "/tmp"];

/// Sets the data directory, unless a flag or `AILURUS_*` has. Returns a warning if the directory in
/// Kafka's variables is passed over.
pub(super) fn choose(settings: &mut BrokerSettings, choices: &[String]) -> Result<Option<String>, StartError> {
    let named = |layer| settings.in_layer(layer, SETTING).map(str::to_owned);
    if named(Layer::Flags).or(named(Layer::Environment)).is_some() {
        return Ok(None);
    }
    let (of_kafka, of_file) = (named(Layer::KafkaEnvironment), named(Layer::File));
    let choices: Vec<&str> = choices.iter().map(String::as_str).filter(|dir| !dir.is_empty()).collect();
    let places = DataDirCandidates { of_kafka: of_kafka.as_deref(), of_file: of_file.as_deref(), choices: &choices };
    let Some((dir, place)) = places.decide(|dir| has_identity(Path::new(dir)), mounts) else { return Ok(None) };
    settings.set_from(Layer::Environment, SETTING, dir, place).map_err(StartError::settings)?;
    Ok(of_kafka
        .as_ref()
        .map(|named| format!("the data directory is {dir}, because it has this broker's data and {named} has none")))
}

/// The directories that a start could use.
struct DataDirCandidates<'a> {
    of_kafka: Option<&'a str>,
    of_file: Option<&'a str>,
    choices: &'a [&'a str],
}

impl<'a> DataDirCandidates<'a> {
    /// Returns the directory and the reason for it, or `None` if the settings apply as they are.
    fn decide(
        &self,
        has_data: impl Fn(&str) -> bool,
        mounts: impl FnOnce() -> String,
    ) -> Option<(&'a str, &'static str)> {
        if self.of_kafka.is_some_and(&has_data) {
            return None;
        }
        let mut others = self.choices.iter().copied().chain(self.of_file.filter(|_| self.of_kafka.is_some()));
        if let Some(dir) = others.find(|dir| has_data(dir)) {
            return Some((dir, "the directory that has data"));
        }
        let last = self.choices.last().filter(|_| self.of_kafka.or(self.of_file).is_none())?;
        let mounts = mounts();
        let points =
            || mounts.lines().filter_map(|line| line.split(' ').nth(4)).filter(|it| !GENERAL_MOUNTS.contains(it));
        let mounted = self.choices.iter().find(|dir| points().any(|point| Path::new(dir).starts_with(point)));
        Some((mounted.unwrap_or(last), "--data-dir-choices"))
    }
}

/// Returns the table with the mount points in its fifth column. It is empty without `/proc`.
fn mounts() -> String {
    #[allow(clippy::disallowed_methods, reason = "read before there is a reactor to read it with")]
    let table = std::fs::read("/proc/self/mountinfo").unwrap_or_default();
    String::from_utf8_lossy(&table).into_owned()
}

/// Returns whether a data directory belongs to a cluster. One that cannot be read counts as such,
/// because it stops the start later, with a more exact error.
pub(super) fn has_identity(dir: &Path) -> bool {
    #[allow(clippy::disallowed_methods, reason = "checked before there is a reactor to check it with")]
    let exists = dir.join(ailurus_cluster::node::identity::FILE).try_exists();
    exists.unwrap_or(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_comes_first_then_the_settings_then_a_volume() {
        let choices = ["/bitnami/kafka/data", "/tmp/kafka-logs", "/own"];
        for (of_kafka, of_file, data, mount, chosen) in [
            (None, None, "", "/", Some("/own")),
            (None, None, "", "/tmp", Some("/own")),
            (None, None, "", "/bitnami", Some("/bitnami/kafka/data")),
            (None, None, "", "/bit", Some("/own")),
            (None, None, "", "/tmp/kafka-logs", Some("/tmp/kafka-logs")),
            (None, None, "/own", "/bitnami", Some("/own")),
            (None, Some("/f"), "", "/bitnami", None),
            (None, Some("/f"), "/own", "/", Some("/own")),
            (Some("/k"), None, "", "/bitnami", None),
            (Some("/k"), None, "/own", "/", Some("/own")),
            (Some("/k"), None, "/own /k", "/", None),
            (Some("/k"), Some("/f"), "/f", "/", Some("/f")),
        ] {
            let has_data = |dir: &str| data.split(' ').any(|it| it == dir);
            let decided = DataDirCandidates { of_kafka, of_file, choices: &choices }
                .decide(has_data, || format!("1 2 0:3 / {mount} rw\n"));
            assert_eq!(decided.map(|(dir, _)| dir), chosen, "{of_kafka:?} {of_file:?} {data} {mount}");
        }
    }
}
