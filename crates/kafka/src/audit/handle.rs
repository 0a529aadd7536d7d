//! Reports the events of one client, and holds its requests back if `audit.lossless` is set.
//!
//! With that setting, each event leaves its ticket in the connection's pending audits. A request
//! *settles* them, which means that it waits for these records, before it is answered and before it
//! does something that cannot be undone.

use std::time::Duration;

use ailurus_cluster::controller::Unavailable;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_rt as rt;
use ailurus_security::Principal;
use ailurus_security::audit::{Actor, AuditAction, AuditEvent, AuditedChange, ChangeStage};
use ailurus_service::ServiceList;
use ailurus_wire::{ApiKey, RequestHeader};

use super::changes::{self, CommandItems};
use super::recorder::Recorder;
use crate::connection::client_context::ClientContext;
use crate::loggers::LogLevelChange;

/// Delay before a connection is closed for lack of records. Clients would reconnect at once.
const REFUSAL_DELAY: Duration = Duration::from_millis(500);

/// The audit log as one request, or one connection, uses it.
pub struct AuditHandle<'a> {
    recorder: &'a Recorder,
    client: &'a ClientContext,
    principal: Principal,
    header: Option<&'a RequestHeader>,
}

impl<'a> AuditHandle<'a> {
    pub(crate) fn new(recorder: &'a Recorder, client: &'a ClientContext, header: Option<&'a RequestHeader>) -> Self {
        AuditHandle { recorder, client, principal: client.principal().clone(), header }
    }

    /// Records an action of the client. Returns false if the action must not be carried out,
    /// because its record is required and cannot be written. Nothing more is answered then.
    pub(crate) fn note(&self, action: AuditAction<'_>) -> bool {
        let (event, pending_audits, topic) = (self.event(action), self.client.pending_audits(), self.recorder.topic());
        if !self.recorder.selects(&event) {
            return true;
        }
        let ticket = self.recorder.add(&event);
        if self.recorder.is_lossless() {
            let is_stalled = topic.waiting() >= self.recorder.patience();
            match ticket {
                Some(ticket) if topic.has_written(ticket) => {}
                Some(ticket) if !is_stalled => pending_audits.extend_to(ticket),
                _ if is_stalled && self.is_exempt() => {}
                _ => pending_audits.break_off(),
            }
        }
        !pending_audits.is_broken()
    }

    /// Waits until the records of the connection are durable. Returns false if the connection must
    /// be closed instead.
    pub(crate) async fn settle(&self) -> bool {
        let (pending_audits, topic) = (self.client.pending_audits(), self.recorder.topic());
        let ticket = pending_audits.awaited();
        let may_go_on = || topic.has_written(ticket) || !self.recorder.is_lossless();
        if topic.until(self.recorder.patience(), may_go_on).await {
            pending_audits.settle_up_to(ticket);
        } else if !self.is_exempt() {
            pending_audits.break_off();
        }
        !pending_audits.is_broken()
    }

    /// Counts a request that is not answered, and delays the end of its connection.
    pub(crate) async fn refuse(&self) {
        self.recorder.count_refusal();
        rt::sleep(REFUSAL_DELAY).await;
    }

    /// Sends a command to the controller. Each of its items is recorded before and afterwards: the
    /// client may hang up in between, and the change is made nevertheless.
    pub(crate) async fn submit(&self, command: Command, services: &ServiceList) -> Result<Reply, Unavailable> {
        let cluster = self.recorder.cluster();
        let (items, first) = (CommandItems::of(&command, &cluster.state()), rt::random_u64());
        let number = |place: usize| first.wrapping_add(place as u64);
        for place in 0..items.len() {
            let change = items.describe(place, &cluster.state(), services);
            if !self.note_change(number(place), &change, ChangeStage::Requested).await {
                break;
            }
        }
        if !self.settle().await {
            return Err(Unavailable);
        }
        let reply = cluster.submit(command).await;
        for place in 0..items.len() {
            let change = items.describe(place, &cluster.state(), services);
            let outcome = reply.as_ref().ok().and_then(|reply| changes::outcome(reply, place));
            let progress = match &outcome {
                Some(Ok(())) => ChangeStage::Succeeded,
                Some(Err(reason)) => ChangeStage::Failed(reason),
                None => ChangeStage::Unknown,
            };
            self.note_change(number(place), &change, progress).await;
        }
        reply
    }

    /// Calls `apply`, which changes log levels, between the same two records as a command has.
    pub async fn change_log_levels(&self, levels: &[LogLevelChange], apply: impl FnOnce()) -> Result<(), Unavailable> {
        let (change, number) = (changes::of_loggers(self.recorder.cluster().node(), levels), rt::random_u64());
        self.note_change(number, &change, ChangeStage::Requested).await;
        if !self.settle().await {
            return Err(Unavailable);
        }
        apply();
        self.note_change(number, &change, ChangeStage::Succeeded).await;
        Ok(())
    }

    /// Like [`AuditHandle::note`], but waits for room as long as the outputs make progress. A
    /// client therefore cannot hide a change among many others.
    async fn note_change(&self, number: u64, change: &AuditedChange, progress: ChangeStage<'_>) -> bool {
        rt::yield_if_needed().await;
        let (action, patience) = (AuditAction::Change(number, change, progress), self.recorder.patience());
        let event = self.event(action);
        let lacks_room = || self.recorder.outputs().find(|it| it.waiting() < patience && !it.has_room_for(&event));
        while self.recorder.selects(&event)
            && let Some(full) = lacks_room()
        {
            full.until(patience, || full.has_room_for(&event)).await;
        }
        self.note(action)
    }

    /// Returns whether the client may continue while the log is stalled, to repair the cluster.
    fn is_exempt(&self) -> bool {
        let moves_records = matches!(self.api(), Some(ApiKey::Produce | ApiKey::Fetch | ApiKey::ShareFetch));
        !moves_records && self.recorder.is_operator(&self.principal)
    }

    fn api(&self) -> Option<ApiKey> {
        self.header?.api()
    }

    fn event<'b>(&'b self, action: AuditAction<'b>) -> AuditEvent<'b> {
        let actor = Actor {
            principal: &self.principal,
            address: self.client.address().ip(),
            listener: self.client.listener_name(),
            client_id: self.header.and_then(|header| header.client_id.as_deref()),
            api: self.api().map(ApiKey::name),
        };
        AuditEvent { actor, action }
    }
}
