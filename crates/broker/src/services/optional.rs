//! The services that a build can leave out. A broker without one refuses its settings and its data.

use ailurus_cluster::{ClusterShard, SCHEMAS_TOPIC};
use ailurus_settings::{IcebergMode, TopicConfig};

use crate::error::StartError;
use crate::options::BrokerOptions;

/// The settings and the data that need a service.
struct OptionalService {
    /// The name of the service, which is also that of its Cargo feature.
    name: &'static str,
    settings: &'static [&'static str],
    is_needed_by: fn(&ClusterShard) -> bool,
    /// The data for which `is_needed_by` looks.
    data: &'static str,
}

const OPTIONAL: [OptionalService; 4] = [
    OptionalService {
        name: "tiering",
        settings: &["remote.storage.url", "remote.storage.memory.bytes"],
        is_needed_by: |cluster| has_topic(cluster, |config| config.remote_storage_enable),
        data: "tiered topics",
    },
    OptionalService {
        name: "registry",
        settings: &["registry.listener", "registry.memory.bytes"],
        // A topic that requires schemas is no obstacle, because its records are refused.
        is_needed_by: |cluster| cluster.state().topic(SCHEMAS_TOPIC).is_some_and(|topic| topic.is_registry()),
        data: "schemas",
    },
    OptionalService {
        name: "mirror",
        settings: &[
            "mirror.secret.key",
            "mirror.fetch.bytes",
            "mirror.token.allowed.urls",
            "mirror.token.file.allowed.hosts",
            "mirror.aws.allowed.hosts",
            "mirror.aws.allowed.identities",
            "mirror.kerberos.allowed.files",
            "mirror.kerberos.allowed.hosts",
        ],
        is_needed_by: |cluster| cluster.state().mirrors().iter().next().is_some(),
        data: "mirrors",
    },
    OptionalService {
        name: "iceberg",
        // The settings of an external catalog's login are refused without its URL.
        settings: &["iceberg.storage.url", "iceberg.memory.bytes", "iceberg.catalog.url", "iceberg.listener"],
        is_needed_by: |cluster| has_topic(cluster, |config| config.iceberg_mode != IcebergMode::None),
        data: "topics with tables",
    },
];

/// Checks that the operator has chosen no setting of a missing service.
pub(crate) fn check_settings(options: &BrokerOptions) -> Result<(), StartError> {
    let is_chosen = |name: &&&str| options.settings.chosen(name).is_some_and(|value| !value.is_empty());
    let mut chosen = missing(options).filter_map(|service| Some((service, service.settings.iter().find(is_chosen)?)));
    chosen.next().map_or(Ok(()), |(service, setting)| Err(service.refusal(&format!("{setting} is set"))))
}

/// Checks that the cluster has no data of a missing service.
pub(crate) fn check_data(options: &BrokerOptions, cluster: &ClusterShard) -> Result<(), StartError> {
    let needed = missing(options).find(|service| (service.is_needed_by)(cluster));
    needed.map_or(Ok(()), |service| Err(service.refusal(&format!("the cluster has {}", service.data))))
}

impl OptionalService {
    fn refusal(&self, fact: &str) -> StartError {
        let name = self.name;
        StartError::settings(format!(
            "{fact}, and this program was built without the feature `{name}` of ailurus-broker"
        ))
    }
}

fn missing(options: &BrokerOptions) -> impl Iterator<Item = &'static OptionalService> {
    let all: &'static [OptionalService] = &OPTIONAL;
    all.iter().filter(|service| !options.has_service(service.name))
}

fn has_topic(cluster: &ClusterShard, is_wanted: fn(&TopicConfig) -> bool) -> bool {
    cluster.state().topics().any(|topic| is_wanted(&cluster.topic_config(topic)))
}
