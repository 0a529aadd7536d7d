//! Handles DescribeConfigs, ListConfigResources, AlterConfigs and IncrementalAlterConfigs. The
//! `settings` crate defines the settings and checks changes. The controller stores the changes.
//! Log levels are left to `log_levels`.

use ailurus_cluster::controller::command::{Command, ConfigChange, ConfigRefusal, ConfigResource, HowToAlter, Reply};
use ailurus_cluster::controller::topics::check_name;
use ailurus_cluster::metadata::resource_configs::NamedKind;
use ailurus_cluster::metadata::state::REGISTRY_SETTING;
use ailurus_cluster::store::rules;
use ailurus_model::NodeId;
use ailurus_rt as rt;
use ailurus_security::acl;
use ailurus_settings::{AlterError, AlterOperation, Alteration, BrokerSettings, ConfigEntry, ConfigSynonym, Layer};
use ailurus_wire::alter_configs::{self, AlterConfigsRequest, AlterConfigsResponse};
use ailurus_wire::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult, DescribeConfigsResponse,
    DescribeConfigsResult, DescribeConfigsSynonym,
};
use ailurus_wire::incremental_alter_configs::{self, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse};
use ailurus_wire::list_config_resources::{
    ConfigResource as ListedResource, ListConfigResourcesRequest, ListConfigResourcesResponse,
};
use ailurus_wire::{ErrorCode, Str};

use super::log_levels;
use ailurus_kafka::errors::{self, Explained};
use ailurus_kafka::loggers::LogLevelChange;
use ailurus_kafka::request::RequestContext;
use ailurus_kafka::request::duplicates::{once, repeated};
use ailurus_kafka::shard::KafkaShard;

/// Kafka's resource types.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const BROKER_LOGGER: i8 = 8;
const CLIENT_METRICS: i8 = 16;
const GROUP: i8 = 32;

/// Maximum length of a group id or of the name of a subscription: the longest text that all
/// versions of the messages can carry.
const NAME_BYTES_MAX: usize = i16::MAX as usize;

/// Maximum number of settings in a change that reloads stores. A listener has four such settings.
const RELOAD_SETTINGS_MAX: usize = 64;

/// Counts the groups and subscriptions of one request. Any name is such a resource, so the cluster
/// does not bound their number. A name of a few bytes takes kilobytes in a response.
#[derive(Default)]
struct NamedCount(usize);

impl NamedCount {
    /// Refuses `resource` if it is a group or a subscription beyond `max.request.config.resources`.
    fn admit(&mut self, shard: &KafkaShard, resource: ConfigResource) -> Result<ConfigResource, Explained> {
        if let ConfigResource::Named(..) = resource {
            self.0 += 1;
            let most = shard.settings().max_request_config_resources as usize;
            if self.0 > most {
                let reason = format!("a request may name at most {most} groups and subscriptions");
                ailurus_rt::Limit::RequestResources.reached(&reason);
                return Err((ErrorCode::InvalidRequest, reason));
            }
        }
        Ok(resource)
    }
}

/// The broker settings that switch checks of the authorizer on and off.
const AUTHORIZER_SWITCHES: [&str; 2] = ["authorizer.mode", "producer.id.principal.binding.enable"];

/// The topic setting without which producers and consumers would misread the ids of schemas.
const SCHEMA_CONTEXT: &str = "confluent.schema.validation.context.name";

/// The group settings that make the brokers write to a topic.
const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
const DEAD_LETTER_COPY: &str = "errors.deadletterqueue.copy.record.enable";

/// Checks the right to describe or alter the settings of a resource. An unknown type needs none,
/// because it is refused anyway.
fn check(request: &RequestContext, operation: acl::Operation, kind: i8, name: &str) -> Result<(), Explained> {
    let right = match kind {
        TOPIC => request.check_topic(operation, name),
        GROUP => request.check_group(operation, name),
        BROKER | BROKER_LOGGER | CLIENT_METRICS => request.check_cluster(operation),
        _ => Ok(()),
    };
    right.map_err(errors::explained)
}

/// Checks that a client that may change [`AUTHORIZER_SWITCHES`] has the right to change ACLs.
fn check_authorizer_switches(request: &RequestContext, change: &ConfigChange) -> Result<(), Explained> {
    let ConfigResource::Broker(broker) = change.resource else { return Ok(()) };
    let is_changed = AUTHORIZER_SWITCHES.into_iter().any(|switch| match &change.how {
        HowToAlter::Incremental(alterations) => alterations.iter().any(|it| it.name == switch),
        // A setting that is left out loses its value.
        HowToAlter::Replace(settings) => {
            settings.iter().any(|(name, _)| name == switch)
                || request.cluster().state().broker_configs(broker).contains_key(switch)
        }
    });
    if is_changed { request.check_cluster(acl::Operation::Alter).map_err(errors::explained) } else { Ok(()) }
}

/// Checks that a client that names [`REGISTRY_SETTING`] has the right to change ACLs. With this
/// setting, rights on the topic of the registry would give all rights on its subjects.
fn check_registry_setting(request: &RequestContext, change: &ConfigChange) -> Result<(), Explained> {
    let is_named = match &change.how {
        HowToAlter::Incremental(alterations) => alterations.iter().any(|it| it.name == REGISTRY_SETTING),
        HowToAlter::Replace(settings) => settings.iter().any(|(name, _)| name == REGISTRY_SETTING),
    };
    if is_named { request.check_cluster(acl::Operation::Alter).map_err(errors::explained) } else { Ok(()) }
}

/// Checks that a client that chooses a group's dead-letter queue, or has records copied to it, may
/// write to that topic itself.
fn check_dead_letter_queue(request: &RequestContext, change: &ConfigChange) -> Result<(), Explained> {
    let ConfigResource::Named(NamedKind::Group, group_id) = &change.resource else { return Ok(()) };
    let assigned: Vec<_> = match &change.how {
        HowToAlter::Incremental(all) => {
            all.iter().filter(|it| it.operation == AlterOperation::Set).map(|it| (&it.name, &it.value)).collect()
        }
        HowToAlter::Replace(all) => all.iter().map(|(name, value)| (name, value)).collect(),
    };
    // A change that names a setting twice is refused later.
    let value = |wanted: &str| assigned.iter().find(|(name, _)| *name == wanted)?.1.as_deref().map(str::trim);
    let copies = value(DEAD_LETTER_COPY).is_some_and(|value| value.eq_ignore_ascii_case("true"));
    let current = || copies.then(|| request.cluster().group_config(group_id).dead_letter_topic.clone());
    let Some(topic) = value(DEAD_LETTER_TOPIC).map(str::to_owned).or_else(current).filter(|it| !it.is_empty()) else {
        return Ok(());
    };
    let why = "this change needs the right Write on the topic of the dead-letter queue";
    request.check_topic(acl::Operation::Write, &topic).map_err(|code| (code, why.to_owned()))
}

/// Removes the alterations that set a keystore or truststore of this broker to its current path.
/// Kafka reloads a store upon such a request. This broker watches its files, and stores nothing.
fn without_store_reloads(request: &RequestContext, resource: &ConfigResource, mut how: HowToAlter) -> HowToAlter {
    if let (ConfigResource::Broker(Some(broker)), HowToAlter::Incremental(all)) = (resource, &mut how)
        && *broker == request.cluster().node()
        && all.len() <= RELOAD_SETTINGS_MAX
    {
        let layers = request.cluster().layers();
        let is_current =
            |it: &Alteration| it.value.as_ref().is_some_and(|value| layers.has_store_setting(&it.name, value));
        all.retain(|it| it.operation != AlterOperation::Set || !is_current(it));
    }
    how
}

/// Returns the resource to which a request refers.
fn resource(shard: &KafkaShard, kind: i8, name: &str) -> Result<ConfigResource, Explained> {
    let cluster = shard.cluster();
    match kind {
        TOPIC => match check_name(name) {
            Ok(()) if cluster.state().topic(name).is_some() => Ok(ConfigResource::Topic(name.to_string())),
            Ok(()) => Err((ErrorCode::UnknownTopicOrPartition, format!("topic '{name}' does not exist"))),
            Err(why) => Err((ErrorCode::InvalidTopicException, why)),
        },
        BROKER if name.is_empty() => Ok(ConfigResource::Broker(None)),
        BROKER => match node_id(name).map(|id| shard.brokers().behind(&[id]).map(|brokers| NodeId(brokers[0]))) {
            Some(Ok(broker)) if cluster.state().broker(broker).is_some() => Ok(ConfigResource::Broker(Some(broker))),
            Some(_) => Err(ask_other(shard, name)),
            None => Err((ErrorCode::InvalidRequest, format!("'{name}' is no broker id"))),
        },
        CLIENT_METRICS | GROUP if name.is_empty() || name.len() > NAME_BYTES_MAX => {
            Err((ErrorCode::InvalidRequest, format!("the name must have 1 to {NAME_BYTES_MAX} bytes")))
        }
        CLIENT_METRICS => Ok(ConfigResource::Named(NamedKind::Subscription, name.to_owned())),
        GROUP => Ok(ConfigResource::Named(NamedKind::Group, name.to_owned())),
        _ => Err((ErrorCode::InvalidRequest, format!("unknown resource type {kind}"))),
    }
}

/// Like [`resource`], but refuses other brokers, as Kafka does. Only they know the settings with
/// which they were started.
fn describable(shard: &KafkaShard, kind: i8, name: &str) -> Result<ConfigResource, Explained> {
    match resource(shard, kind, name)? {
        ConfigResource::Broker(Some(broker)) if broker != shard.cluster().node() => Err(ask_other(shard, name)),
        resource => Ok(resource),
    }
}

/// Checks that `name` is this broker, because each broker knows only its own loggers.
fn check_own_loggers(shard: &KafkaShard, name: &str) -> Result<(), Explained> {
    match describable(shard, BROKER, name)? {
        ConfigResource::Broker(Some(_)) => Ok(()),
        _ => Err((ErrorCode::InvalidRequest, "loggers need the id of a broker".into())),
    }
}

fn ask_other(shard: &KafkaShard, name: &str) -> Explained {
    let this = shard.nodes().id(rt::this_shard());
    (ErrorCode::InvalidRequest, format!("this is broker {this}; only broker {name} can answer this request"))
}

/// Parses a node id. Only one spelling of each number is accepted, so `+1` and `01` are refused.
/// Each resource is described once per name, so other spellings would allow a request to have the
/// same broker described any number of times.
fn node_id(name: &str) -> Option<i32> {
    name.parse().ok().filter(|id: &i32| id.to_string() == name)
}

pub(crate) async fn describe_configs(
    request: &mut RequestContext,
    body: DescribeConfigsRequest,
) -> DescribeConfigsResponse {
    let (shard, mut named) = (request.shard().clone(), NamedCount::default());
    let shown = |entry| shown(entry, body.include_synonyms, body.include_documentation);
    let mut describe = |mut wanted: DescribeConfigsResource| {
        let mut operation = acl::Operation::DescribeConfigs;
        if body.schema_context_only && wanted.resource_type == TOPIC {
            wanted.configuration_keys = Some(vec![SCHEMA_CONTEXT.into()]);
            if !request.is_granted(operation, acl::ResourceType::Topic, &wanted.resource_name) {
                operation = acl::Operation::Describe;
            }
        }
        let right = check(request, operation, wanted.resource_type, &wanted.resource_name);
        let described = right.and_then(|()| match wanted.resource_type {
            BROKER_LOGGER => check_own_loggers(&shard, &wanted.resource_name)
                .and_then(|()| log_levels::describe(wanted.configuration_keys.as_deref().unwrap_or_default())),
            kind => describable(&shard, kind, &wanted.resource_name)
                .and_then(|resource| named.admit(&shard, resource))
                .map(|resource| entries(&shard, &resource, &wanted.resource_name, &wanted.configuration_keys))
                .map(|entries| entries.into_iter().map(shown).collect()),
        });
        let mut result = DescribeConfigsResult {
            resource_type: wanted.resource_type,
            resource_name: wanted.resource_name,
            ..Default::default()
        };
        match described {
            Ok(configs) => result.configs = configs,
            Err((error_code, text)) => {
                result.error_code = error_code;
                result.error_message = Some(text.into());
            }
        }
        result
    };
    let mut results = Vec::new();
    for wanted in once(body.resources, |wanted| (wanted.resource_type, wanted.resource_name.clone())) {
        results.push(describe(wanted));
        rt::yield_if_needed().await;
    }
    DescribeConfigsResponse { results, ..Default::default() }
}

pub(crate) async fn list_config_resources(
    request: &mut RequestContext,
    body: ListConfigResourcesRequest,
) -> ListConfigResourcesResponse {
    if let Err(error_code) = request.check_cluster(acl::Operation::DescribeConfigs) {
        return ListConfigResourcesResponse { error_code, ..Default::default() };
    }
    let types = match request.version() {
        0 => vec![CLIENT_METRICS],
        _ if body.resource_types.is_empty() => vec![TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP],
        _ => once(body.resource_types, |kind| *kind),
    };
    let named = |kind| request.cluster().state().named_configs(kind).iter().map(|(name, _)| Str::from(name)).collect();
    let mut response = ListConfigResourcesResponse::default();
    for resource_type in types {
        let names: Vec<Str> = match resource_type {
            TOPIC => request.cluster().state().topics().map(|topic| Str::from(&*topic.name)).collect(),
            BROKER | BROKER_LOGGER => {
                request.brokers().nodes(request.listener()).into_iter().map(|node| node.id.to_string().into()).collect()
            }
            CLIENT_METRICS => named(NamedKind::Subscription),
            GROUP => named(NamedKind::Group),
            _ => {
                return ListConfigResourcesResponse { error_code: ErrorCode::UnsupportedVersion, ..Default::default() };
            }
        };
        let listed = names.into_iter().map(|resource_name| ListedResource { resource_name, resource_type });
        response.config_resources.extend(listed);
    }
    response
}

fn entries(shard: &KafkaShard, resource: &ConfigResource, name: &str, keys: &Option<Vec<Str>>) -> Vec<ConfigEntry> {
    let layers = shard.cluster().layers();
    // Old clients send an empty list to ask for all settings, for which others send null.
    let names: Option<Vec<&str>> =
        keys.as_ref().filter(|keys| !keys.is_empty()).map(|keys| keys.iter().map(Str::as_str).collect());
    let names = names.as_deref();
    let described = match resource {
        ConfigResource::Topic(name) => {
            let overrides = shard.cluster().state().topic(name).map(|topic| topic.overrides()).unwrap_or_default();
            ailurus_settings::describe_topic(&overrides, &layers, names)
        }
        ConfigResource::Broker(Some(_)) => {
            let id = node_id(name).expect("a broker was found by this name");
            ailurus_settings::describe_broker(&of_node(shard, &layers, id), names)
        }
        ConfigResource::Broker(None) => ailurus_settings::describe_cluster(&layers, names),
        ConfigResource::Named(kind, name) => {
            let state = shard.cluster().state();
            let texts = state.named_configs(*kind).get(name);
            match kind {
                NamedKind::Group => ailurus_settings::describe_group(texts, &layers, names),
                NamedKind::Subscription => ailurus_settings::describe_subscription(texts, names),
            }
        }
    };
    ailurus_settings::levels::offered(described, shard.cluster().state().format_level())
}

/// Returns the broker's settings as they apply to one of its nodes. Each node has its own id, even
/// if none was set, and its own advertised addresses.
fn of_node(shard: &KafkaShard, layers: &BrokerSettings, id: i32) -> BrokerSettings {
    let mut settings = layers.clone();
    // As in Kafka, the id is shown under both names, whichever was set.
    for name in ["node.id", "broker.id"] {
        let set = settings.set(Layer::Flags, name, &id.to_string());
        set.expect("ids of nodes are not negative");
    }
    let advertised = shard.listeners().iter().flat_map(|listener| {
        let of_node = shard.nodes().all(listener.index).filter(move |(node, _)| *node == id);
        of_node.map(|(_, endpoint)| format!("{}://{endpoint}", listener.name))
    });
    let set = settings.set(Layer::Flags, "advertised.listeners", &advertised.collect::<Vec<_>>().join(","));
    set.expect("the names and hosts were checked at the start");
    settings
}

fn shown(entry: ConfigEntry, synonyms: bool, documentation: bool) -> DescribeConfigsResourceResult {
    let synonym = |synonym: ConfigSynonym| DescribeConfigsSynonym {
        name: synonym.name.into(),
        value: synonym.value.map(Into::into),
        source: synonym.source.code(),
    };
    DescribeConfigsResourceResult {
        name: (&*entry.name).into(),
        value: entry.value.map(Into::into),
        read_only: entry.read_only,
        config_source: entry.source.code(),
        is_sensitive: entry.sensitive,
        synonyms: entry.synonyms.into_iter().filter(|_| synonyms).map(synonym).collect(),
        config_type: entry.kind.code(),
        documentation: documentation.then_some(Str::from_static(entry.documentation)),
    }
}

/// A resource that a request alters: its type and name in the request, and the change or the reason
/// why it is refused.
struct AlteredResource {
    kind: i8,
    name: Str,
    change: Result<ResourceChange, Explained>,
}

/// A checked change of a resource.
enum ResourceChange {
    /// A change that the controller stores.
    Stored(ConfigChange),
    /// A change that this broker makes in its memory.
    LogLevels(Vec<LogLevelChange>),
}

impl AlteredResource {
    fn new(
        request: &RequestContext,
        named: &mut NamedCount,
        kind: i8,
        name: Str,
        how: Result<HowToAlter, Explained>,
    ) -> Self {
        let change = || {
            check(request, acl::Operation::AlterConfigs, kind, &name)?;
            let how = how?;
            if kind == BROKER_LOGGER {
                check_own_loggers(request.shard(), &name)?;
                return log_levels::check(how).map(ResourceChange::LogLevels);
            }
            let resource = resource(request.shard(), kind, &name).map_err(|refusal| match kind {
                TOPIC => refusal_without_topic(request, &name, &how, refusal),
                _ => refusal,
            })?;
            let how = without_store_reloads(request, &resource, how);
            let change = ConfigChange { resource: named.admit(request.shard(), resource)?, how };
            check_registry_setting(request, &change)?;
            check_dead_letter_queue(request, &change)?;
            check_authorizer_switches(request, &change).map(|()| ResourceChange::Stored(change))
        };
        AlteredResource { change: change(), kind, name }
    }
}

/// Returns Kafka's error for a change of a topic that does not exist. Kafka checks the form of the
/// change, then the topic's name, then the values, and only then looks for the topic.
fn refusal_without_topic(request: &RequestContext, name: &str, how: &HowToAlter, missing: Explained) -> Explained {
    let layers = request.cluster().layers();
    let altered = match how {
        HowToAlter::Incremental(changes) => ailurus_settings::alter_topic(&Default::default(), changes, &layers),
        HowToAlter::Replace(pairs) => ailurus_settings::replace_topic(pairs, &layers),
    };
    let checked = altered.and_then(|altered| {
        let level = request.cluster().state().format_level();
        rules::check(name, false, &altered.config(&layers), &request.cluster().settings(), level)
            .map_err(AlterError::InvalidConfig)
    });
    match checked.map_err(|error| errors::of_alteration(&error)) {
        Err(refusal) if refusal.0 == ErrorCode::InvalidRequest || check_name(name).is_ok() => refusal,
        _ if name.is_empty() => (ErrorCode::InvalidRequest, missing.1),
        _ => missing,
    }
}

/// Returns what each resource of a request asks for. Other tasks run in between.
async fn all_wanted<T>(resources: Vec<T>, mut wanted: impl FnMut(T) -> AlteredResource) -> Vec<AlteredResource> {
    let mut all = Vec::new();
    for resource in resources {
        all.push(wanted(resource));
        rt::yield_if_needed().await;
    }
    all
}

/// Applies all valid changes. Returns the result for each resource, in order.
async fn alter(
    request: &RequestContext,
    wanted: &[AlteredResource],
    validate_only: bool,
) -> Vec<Result<(), Explained>> {
    let twice = repeated(wanted.iter().map(|wanted| (wanted.kind, &wanted.name)));
    let mut results: Vec<Result<(), Explained>> = Vec::new();
    let mut changes = Vec::new();
    for (place, each) in wanted.iter().enumerate() {
        let refused = match &each.change {
            _ if twice.contains(&(each.kind, &each.name)) => {
                Some((ErrorCode::InvalidRequest, "the resource is named more than once".into()))
            }
            Err(refusal) => Some(refusal.clone()),
            Ok(ResourceChange::LogLevels(_)) if validate_only => None,
            Ok(ResourceChange::LogLevels(levels)) => log_levels::apply(request, levels).await.err(),
            Ok(ResourceChange::Stored(change)) => {
                changes.push((place, change.clone()));
                None
            }
        };
        results.push(refused.map_or(Ok(()), Err));
    }
    let places: Vec<usize> = changes.iter().map(|(place, _)| *place).collect();
    let changes: Vec<ConfigChange> = changes.into_iter().map(|(_, change)| change).collect();
    let outcomes: Vec<Result<(), ConfigRefusal>> = if validate_only {
        changes.into_iter().map(|change| request.cluster().check_alter(change)).collect()
    } else if changes.is_empty() {
        Vec::new()
    } else {
        store(request, changes).await
    };
    for (place, outcome) in places.into_iter().zip(outcomes) {
        results[place] = outcome.map_err(errors::of_config);
    }
    results
}

/// Lets the controller store the changes. A group's new dead-letter queue is in effect on every
/// broker when this returns.
async fn store(request: &RequestContext, changes: Vec<ConfigChange>) -> Vec<Result<(), ConfigRefusal>> {
    let of_queues = Vec::from_iter(changes.iter().map(names_queue_setting));
    let Ok(Reply::Configs(outcomes)) = request.submit(Command::AlterConfigs(changes)).await else {
        return vec![Err(ConfigRefusal::Unavailable); of_queues.len()];
    };
    if outcomes.iter().zip(of_queues).any(|(outcome, is_of_queue)| is_of_queue && outcome.is_ok()) {
        request.cluster().outlast_state_leases().await;
    }
    outcomes
}

fn names_queue_setting(change: &ConfigChange) -> bool {
    let is_of_queue = |name: &String| name == DEAD_LETTER_TOPIC || name == DEAD_LETTER_COPY;
    match &change.how {
        HowToAlter::Incremental(alterations) => alterations.iter().any(|it| is_of_queue(&it.name)),
        HowToAlter::Replace(settings) => settings.iter().any(|(name, _)| is_of_queue(name)),
    }
}

fn told(result: Result<(), Explained>) -> (ErrorCode, Option<Str>) {
    match result {
        Ok(()) => (ErrorCode::None, None),
        Err((code, text)) => (code, Some(text.into())),
    }
}

pub(crate) async fn alter_configs(request: &mut RequestContext, body: AlterConfigsRequest) -> AlterConfigsResponse {
    let mut named = NamedCount::default();
    let wanted = |resource: alter_configs::AlterConfigsResource| {
        let pair = |config: alter_configs::AlterableConfig| {
            (config.name.to_string(), config.value.map(|value| value.to_string()))
        };
        let how = HowToAlter::Replace(resource.configs.into_iter().map(pair).collect());
        AlteredResource::new(request, &mut named, resource.resource_type, resource.resource_name, Ok(how))
    };
    let wanted = all_wanted(body.resources, wanted).await;
    let results = alter(request, &wanted, body.validate_only).await;
    let response = |(wanted, result): (AlteredResource, _)| {
        let (error_code, error_message) = told(result);
        alter_configs::AlterConfigsResourceResponse {
            error_code,
            error_message,
            resource_type: wanted.kind,
            resource_name: wanted.name,
        }
    };
    AlterConfigsResponse { responses: wanted.into_iter().zip(results).map(response).collect(), ..Default::default() }
}

pub(crate) async fn incremental_alter_configs(
    request: &mut RequestContext,
    body: IncrementalAlterConfigsRequest,
) -> IncrementalAlterConfigsResponse {
    let mut named = NamedCount::default();
    let wanted = |resource: incremental_alter_configs::AlterConfigsResource| {
        let alterations = resource.configs.into_iter().map(alteration).collect::<Result<_, _>>();
        let how = alterations.map(HowToAlter::Incremental);
        AlteredResource::new(request, &mut named, resource.resource_type, resource.resource_name, how)
    };
    let wanted = all_wanted(body.resources, wanted).await;
    let results = alter(request, &wanted, body.validate_only).await;
    let response = |(wanted, result): (AlteredResource, _)| {
        let (error_code, error_message) = told(result);
        incremental_alter_configs::AlterConfigsResourceResponse {
            error_code,
            error_message,
            resource_type: wanted.kind,
            resource_name: wanted.name,
        }
    };
    let responses = wanted.into_iter().zip(results).map(response).collect();
    IncrementalAlterConfigsResponse { responses, ..Default::default() }
}

fn alteration(config: incremental_alter_configs::AlterableConfig) -> Result<Alteration, Explained> {
    let operation =
        AlterOperation::from_code(config.config_operation).map_err(|error| errors::of_alteration(&error))?;
    Ok(Alteration { name: config.name.to_string(), operation, value: config.value.map(|value| value.to_string()) })
}
