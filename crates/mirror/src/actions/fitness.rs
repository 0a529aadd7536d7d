//! Finds the traits of a source's brokers that prevent a copy, or change the rights of clients.

use ailurus_client::admin::Resource;
use ailurus_cluster::ClusterShard;
use ailurus_wire::ApiKey;

use crate::follow::notes::MirrorNotes;
use crate::messages::CopyFault;
use crate::source::{self, FETCH_BY_NAME, SourceCluster};

/// The setting that opens the resources without ACLs to everybody.
const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";
/// The oldest versions with which records are copied. ListOffsets must know transactions.
const VERSIONS_MIN: [(ApiKey, i16); 2] = [(ApiKey::Fetch, *FETCH_BY_NAME.start()), (ApiKey::ListOffsets, 2)];

/// Adds a problem for each request of which the source has only older versions.
pub(super) async fn check_versions(source: &SourceCluster, notes: &mut MirrorNotes) -> Result<(), CopyFault> {
    let client = source.client();
    let versions = client.retry("the versions of the source", async || client.broker_versions().await).await;
    let (_, versions) = versions.map_err(|error| source::fault_of(&error))?;
    for (api, needed) in VERSIONS_MIN {
        if !versions.iter().any(|(key, offered)| *key == api.code() && *offered.end() >= needed) {
            notes.problem(format_args!("no record can be copied: the source lacks version {needed} of {}", api.name()));
        }
    }
    Ok(())
}

/// Adds a note for each setting with which the same ACLs allow something else here.
pub(super) async fn compare_rights(cluster: &ClusterShard, source: &SourceCluster, notes: &mut MirrorNotes) {
    let broker = source.metadata(Some(&[])).await.ok().and_then(|it| it.brokers.first().map(|broker| broker.id));
    let described = match broker {
        Some(id) => source.client().describe_configs(&Resource::Broker(id), false).await.unwrap_or_default(),
        None => Vec::new(),
    };
    let value =
        |name: &str| described.iter().find(|it| it.name == name).map(|it| it.value.as_deref().unwrap_or_default());
    let has_authorizer = value("authorizer.class.name").map(|class| !class.is_empty());
    let own = cluster.settings();
    if cluster.authorizer().is_none() {
        if has_authorizer == Some(true) {
            notes.difference(
                "the source checks rights, and this cluster allows everything without authorizer.class.name",
            );
        }
        return;
    }
    let (is_open, is_open_here) =
        (value(ALLOW_EVERYONE).and_then(|it| it.parse().ok()), own.allow_everyone_if_no_acl_found);
    match (has_authorizer, is_open) {
        (Some(false), _) => notes.difference("the source checks no rights, and this cluster does; create ACLs for its clients"),
        (_, Some(true)) if !is_open_here => notes.difference(format_args!(
            "{ALLOW_EVERYONE} is true on the source and false here, so clients lose their access to resources without ACLs"
        )),
        (_, Some(false)) if is_open_here => notes.difference(format_args!(
            "{ALLOW_EVERYONE} is false on the source and true here, so everybody gains access to resources without ACLs"
        )),
        (_, Some(_)) => {}
        (_, None) => notes.difference(format_args!(
            "the source does not show {ALLOW_EVERYONE}, which is {is_open_here} here; with another value, the rights on \
             resources without ACLs differ"
        )),
    }
    let users =
        |list: &'_ str| list.split(';').map(|it| it.trim().to_owned()).filter(|it| !it.is_empty()).collect::<Vec<_>>();
    let own_users = users(&own.super_users);
    match value("super.users").map(users) {
        Some(theirs) => theirs.iter().filter(|user| !own_users.contains(user)).for_each(|user| {
            notes.about("user", user, false, "in super.users on the source, and not here");
        }),
        None => notes.difference("super.users is not copied, and the source does not show it"),
    }
}
