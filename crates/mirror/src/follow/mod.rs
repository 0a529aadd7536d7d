//! Copies topics, settings, ACLs and committed offsets from the source. The broker that is the
//! controller compares them every few seconds.
//!
//! A comparison needs no memory of the previous one, so any broker can make the next.
//!
//! Reading order: this file; `topics` with `settings`; `acls`; `groups`; `orders`: the way to the
//! controller; `notes`: what operators are told.

pub(crate) mod acls;
pub(crate) mod groups;
pub(crate) mod notes;
pub(crate) mod orders;
mod settings;
pub(crate) mod topics;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::controller::mirrors::MirrorOrder;
use ailurus_cluster::metadata::mirrors::{MirrorDefinition, MirrorId, MirrorNote};
use ailurus_rt as rt;

use crate::messages::CopyFault;
use crate::service::MirrorService;
use crate::source::SourceCluster;
use notes::MirrorNotes;
use orders::OrderSender;

/// The shortest time between two comparisons.
const INTERVAL: Duration = Duration::from_secs(2);
/// A comparison is followed by a pause this many times as long, so that a large source is not kept
/// busy.
const PAUSE_FACTOR: u32 = 3;
/// The longest such pause.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Compares each mirror with its source while this broker is the controller. Runs on shard 0.
pub(crate) async fn run(service: Rc<MirrorService>) {
    let (cluster, mut tasks) = (service.cluster.clone(), BTreeMap::new());
    cluster.changed().until(|| cluster.state().mirrors().was_used().then_some(())).await;
    loop {
        let changed = cluster.changed().notified();
        let is_followed = |mirror: &MirrorDefinition| {
            cluster.controller_id() == Some(cluster.node()) && !mirror.is_paused && !mirror.is_promoted
        };
        let ids: Vec<MirrorId> =
            cluster.state().mirrors().iter().filter(|(_, it)| is_followed(&it.definition)).map(|(id, _)| id).collect();
        tasks.retain(|id, _| ids.contains(id));
        for id in ids {
            tasks.entry(id).or_insert_with(|| rt::spawn(rt::TaskClass::Admin, follow(service.clone(), id)));
        }
        changed.await;
    }
}

async fn follow(service: Rc<MirrorService>, mirror: MirrorId) {
    let submit = |command| service.cluster.submit(command);
    let (mut pause, mut had_problems) = (INTERVAL, false);
    loop {
        rt::sleep(pause).await;
        let (began, mut notes) = (rt::now(), MirrorNotes::default());
        if let Err(fault) = compare(&service, &submit, mirror, &mut notes).await {
            notes.problem(format_args!("topics, offsets and ACLs do not follow the source: {}", fault.reason));
        }
        pause = (PAUSE_FACTOR * began.elapsed()).clamp(INTERVAL, PAUSE_MAX);
        let notes = notes.into_list();
        let has_problems = notes.iter().any(|note| note.is_problem);
        // An election on either side fails one comparison.
        if std::mem::replace(&mut had_problems, has_problems) || !has_problems {
            store_notes(&service, &submit, mirror, notes).await;
        }
        if has_problems {
            pause = pause.min(3 * INTERVAL);
        }
    }
}

async fn compare(
    service: &MirrorService,
    submit: OrderSender<'_>,
    mirror: MirrorId,
    notes: &mut MirrorNotes,
) -> Result<(), CopyFault> {
    let source = service.source(mirror).await?;
    source.login_notes().into_iter().for_each(|note| notes.difference(note));
    follow_topics_and_acls(service, submit, &source, mirror, notes).await?;
    if service.definition(mirror).is_some_and(|definition| definition.copies_groups) {
        let is_copied = |name: &str| {
            let link = service.cluster.state().topic(name).and_then(|topic| topic.mirror);
            link.is_some_and(|link| link.mirror == mirror && !link.is_promoted)
        };
        let groups = groups::read(&source, &is_copied, false, notes).await?;
        let mut statuses = service.statuses(service.partitions_of(mirror)).await;
        // The offsets of the source mean nothing in a log with other records.
        statuses.retain(|_, status| status.is_confirmed);
        if !groups::apply(service, mirror, &groups, &statuses, None, notes).await {
            notes.problem("some committed offsets are not copied, because their coordinator here is not available");
        }
    }
    Ok(())
}

/// Makes the topics and the ACLs of a mirror like those of its source.
pub(crate) async fn follow_topics_and_acls(
    service: &MirrorService,
    submit: OrderSender<'_>,
    source: &SourceCluster,
    mirror: MirrorId,
    notes: &mut MirrorNotes,
) -> Result<(), CopyFault> {
    let (cluster, Some(definition)) = (&service.cluster, service.definition(mirror)) else { return Ok(()) };
    let wanted = topics::read(cluster, source, (Some(mirror), &definition), notes).await?;
    let has_acls = follow_acls(service, submit, source, (mirror, &definition), notes).await;
    topics::apply(cluster, submit, mirror, wanted, has_acls, notes).await;
    Ok(())
}

/// Makes the ACLs of a mirror like those of its source. Returns false if this cluster may still
/// allow more than the source.
pub(crate) async fn follow_acls(
    service: &MirrorService,
    submit: OrderSender<'_>,
    source: &SourceCluster,
    (mirror, definition): (MirrorId, &MirrorDefinition),
    notes: &mut MirrorNotes,
) -> bool {
    match acls::read(&service.cluster, source, definition, notes).await {
        Ok(Some(acls)) => acls::apply(&service.cluster, submit, mirror, &acls, notes).await,
        Ok(None) => true,
        Err(fault) => {
            notes.problem(format_args!("the ACLs and new topics do not follow the source: {}", fault.reason));
            false
        }
    }
}

async fn store_notes(service: &MirrorService, submit: OrderSender<'_>, mirror: MirrorId, notes: Vec<MirrorNote>) {
    if service.cluster.state().mirrors().get(mirror).is_some_and(|known| known.notes != notes) {
        // The next comparison repeats an order that fails.
        orders::send(submit, vec![MirrorOrder::Note(mirror, notes)]).await;
    }
}
