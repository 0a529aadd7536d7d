//! Creates a mirror, or describes what it would copy.

use std::collections::BTreeMap;

use ailurus_client::TopicPartition;
use ailurus_cluster::SCHEMAS_TOPIC;
use ailurus_cluster::controller::mirrors::{self, FollowedTopic, MirrorOrder};
use ailurus_cluster::metadata::mirrors::{MirrorDefinition, MirrorSelection};
use ailurus_cluster::metadata::state::REGISTRY_SETTING;
use ailurus_rt as rt;
use ailurus_settings::TopicOverrides;
use ailurus_wire::alter_mirror::{AffectedTopic, AlterMirrorResponse};

use super::context::{Action, listed, patterns};
use super::error::MirrorActionError;
use super::fitness;
use crate::follow::notes::MirrorNotes;
use crate::follow::topics::TopicStanding;
use crate::follow::{acls, groups, topics};
use crate::source::{self, SourceCluster, credentials};

/// Creates the mirror with its topics. Nothing is created if a topic could not be copied.
pub(super) async fn create(action: Action<'_>) -> Result<AlterMirrorResponse, MirrorActionError> {
    let (cluster, mut notes) = (&action.service.cluster, MirrorNotes::default());
    mirrors::check_new(&cluster.state(), &action.request.name)?;
    let mut definition = define(action)?;
    let (access, source) = action.contact(action.request.addresses.as_deref().unwrap_or_default()).await?;
    definition.source = access;
    fitness::check_versions(&source, &mut notes).await?;
    let wanted = topics::read(cluster, &source, (None, &definition), &mut notes).await?;
    source.login_notes().into_iter().for_each(|note| notes.difference(note));
    if credentials::has_secret(&action.request.credentials) && cluster.settings().mirror_secret_key.is_none() {
        notes
            .difference("without mirror.secret.key, anybody who can read a data directory can recover the credentials");
    }
    let mut response = AlterMirrorResponse {
        source_cluster_id: (&definition.source.cluster_id).into(),
        topics: plan(action, &mut definition, &wanted, &mut notes),
        ..Default::default()
    };
    let acls = acls::read(cluster, &source, &definition, &mut notes).await?;
    response.acls = acls.as_ref().map_or(0, |acls| acls.len() as i32);
    if action.request.validate_only {
        survey(&source, &definition, &mut response, &mut notes).await;
        fitness::compare_rights(cluster, &source, &mut notes).await;
    } else if let Some(problem) = notes.first_problem(&|_| true) {
        return Err(MirrorActionError::Refused(problem));
    } else {
        action.order(vec![MirrorOrder::Create(Box::new(definition))]).await?;
        let mirror = action.mirror()?;
        let has_acls = match &acls {
            Some(acls) => acls::apply(cluster, action.submit, mirror, acls, &mut notes).await,
            None => true,
        };
        topics::apply(cluster, action.submit, mirror, wanted, has_acls, &mut notes).await;
    }
    Ok(AlterMirrorResponse { notes: listed(notes), ..response })
}

/// Returns the definition in the request, without its source.
fn define(action: Action<'_>) -> Result<MirrorDefinition, MirrorActionError> {
    let request = action.request;
    let settings = TopicOverrides::parse(request.settings.iter().map(|it| (&*it.name, &*it.value)));
    Ok(MirrorDefinition {
        name: request.name.to_string(),
        created_ms: rt::unix_ms(),
        selection: MirrorSelection {
            included: request.topics.as_deref().map_or(Ok(vec!["*".to_owned()]), patterns)?,
            excluded: patterns(request.excluded.as_deref().unwrap_or_default())?,
        },
        settings: settings.map_err(MirrorActionError::refused)?.texts().clone(),
        copies_groups: !request.skips_groups,
        copies_acls: !request.skips_acls,
        copies_schemas: !request.skips_schemas,
        bytes_per_second: request.bytes_per_second.max(0).unsigned_abs(),
        ..MirrorDefinition::default()
    })
}

/// Decides what becomes of each topic, and returns their descriptions.
fn plan(
    action: Action<'_>,
    definition: &mut MirrorDefinition,
    wanted: &[FollowedTopic],
    notes: &mut MirrorNotes,
) -> Vec<AffectedTopic> {
    let (cluster, mut new) = (&action.service.cluster, Vec::new());
    let mut described = Vec::new();
    for followed in wanted {
        let (name, mut remark) = (&followed.topic.name, None);
        match topics::standing(cluster, None, name, followed.source_id) {
            TopicStanding::Missing => new.push(followed.topic.clone()),
            TopicStanding::Taken if action.request.adopts => {
                definition.adopted.extend(cluster.state().topic(name).map(|topic| topic.id));
                remark = Some("it exists, becomes read-only, and keeps its records".into());
            }
            TopicStanding::Taken if name == SCHEMAS_TOPIC => {
                let why = "this cluster has its own schemas; use --no-schemas and `ailurus schema import`, or --adopt";
                notes.about("topic", name, true, why);
            }
            TopicStanding::Taken => {
                let why = "a topic with the name exists here; leave it out with --exclude, or continue it with --adopt";
                notes.about("topic", name, true, why);
            }
            _ => notes.about("topic", name, true, "another mirror copies a topic with the name; use --exclude"),
        }
        described.push(AffectedTopic { remark, ..describe(action, followed, notes) });
    }
    for (topic, outcome) in new.iter().zip(cluster.check_create(&new)) {
        if let Err(refusal) = outcome {
            let why = format_args!("cannot be created: {}", crate::follow::orders::reason(&refusal));
            notes.about("topic", &topic.name, true, why);
        }
    }
    let is_matched =
        |pattern: &str| wanted.iter().any(|it| ailurus_base::text::matches_pattern(pattern, &it.topic.name));
    for pattern in definition.selection.included.iter().filter(|pattern| !is_matched(pattern)) {
        notes.difference(format_args!("the source shows no topic `{pattern}` yet"));
    }
    described
}

fn describe(action: Action<'_>, FollowedTopic { topic, .. }: &FollowedTopic, notes: &mut MirrorNotes) -> AffectedTopic {
    let cluster = &action.service.cluster;
    let (wanted, brokers) = (topic.replication_factor.unwrap_or(1), cluster.state().nodes().len() as i16);
    if brokers < wanted {
        let why = format_args!("{brokers} of {wanted} replicas exist until more brokers join");
        notes.about("topic", &topic.name, false, why);
    } else if wanted == 2 {
        notes.about("topic", &topic.name, false, "writes need both of the 2 replicas; use --set replication.factor=3");
    }
    if topic.name == SCHEMAS_TOPIC && !topic.configs.contains_key(REGISTRY_SETTING) {
        let why = "copied as an ordinary topic for an outside registry, because this broker has no registry.listener";
        notes.about("topic", &topic.name, false, why);
    }
    let factor = topic.configs.get("replication.factor").and_then(|text| text.parse().ok()).unwrap_or(wanted);
    AffectedTopic {
        name: (&topic.name).into(),
        partitions: topic.partitions.unwrap_or(0),
        replication_factor: factor.min(brokers),
        ..Default::default()
    }
}

/// Adds what only a dry run asks the source for: sizes, groups, and what is never copied.
async fn survey(
    source: &SourceCluster,
    definition: &MirrorDefinition,
    response: &mut AlterMirrorResponse,
    notes: &mut MirrorNotes,
) {
    let of_topic = |topic: &AffectedTopic| (0..topic.partitions).map(|index| (topic.name.to_string(), index)).collect();
    let partitions: Vec<Vec<TopicPartition>> = response.topics.iter().map(of_topic).collect();
    let ranges = source.ranges(&partitions.concat()).await;
    let ranges =
        ranges.inspect_err(|fault| notes.difference(format_args!("the offsets are unknown: {}", fault.reason)));
    let (ranges, sizes) = (ranges.unwrap_or_default(), sizes(source, notes).await);
    for (topic, partitions) in response.topics.iter_mut().zip(&partitions) {
        let offsets = partitions.iter().map(|it| ranges.get(it).map(|(start, end)| end.since(*start)));
        topic.offsets = offsets.into_iter().try_fold(0, |sum: i64, count| sum.checked_add(count?)).unwrap_or(-1);
        topic.size_bytes = partitions.iter().try_fold(0, |sum: i64, it| sum.checked_add(*sizes.get(it)?)).unwrap_or(-1);
    }
    if definition.copies_groups {
        let is_wanted = |name: &str| response.topics.binary_search_by(|topic| (*topic.name).cmp(name)).is_ok();
        match groups::read(source, &is_wanted, false, notes).await {
            Ok(groups) => response.groups = groups.len() as i32,
            Err(fault) => notes.problem(format_args!("the groups cannot be read: {}", fault.reason)),
        }
    }
    let client = source.client();
    // A source that refuses these questions gets the general note.
    match client.users(None).await.map(|users| users.len()) {
        Ok(0) => {}
        Ok(count) => notes.difference(format_args!("no password can be copied; create the {count} SCRAM users here")),
        Err(_) => notes.difference("no password can be copied; create the users of the source here"),
    }
    match client.describe_quotas().await.map(|quotas| quotas.len()) {
        Ok(0) => {}
        Ok(count) => notes.difference(format_args!("the quotas of {count} users and clients are not copied")),
        Err(_) => notes.difference("quotas are not copied"),
    }
    notes.difference("transactional ids are not copied; their producers get new ids here");
}

/// Returns the size of the largest replica of each partition.
async fn sizes(source: &SourceCluster, notes: &mut MirrorNotes) -> BTreeMap<TopicPartition, i64> {
    let mut sizes = BTreeMap::new();
    for broker in source.metadata(Some(&[])).await.map(|metadata| metadata.brokers).unwrap_or_default() {
        match source.client().describe_log_dirs(broker.id).await {
            Ok(dirs) if !dirs.is_empty() => {
                for (topic, index, bytes) in dirs.into_iter().flat_map(|dir| dir.partitions) {
                    sizes.entry((topic, index)).and_modify(|most: &mut i64| *most = bytes.max(*most)).or_insert(bytes);
                }
            }
            Ok(_) => notes.difference("the sizes are unknown without Describe on the source's cluster"),
            Err(error) => notes.difference(format_args!("some sizes are unknown: {}", source::fault_of(&error).reason)),
        }
    }
    sizes
}
