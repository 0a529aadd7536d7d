//! The gateway serves the requests of other brokers, and brings commands to the controller.
//!
//! The gateway starts with the listener. It first serves probes, then commands, and finally status
//! requests.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Notify;
use ailurus_model::{FormatLevel, NodeId, Revision};
use ailurus_rpc::{self as rpc, CallError, Channel, Content, Peer, Received, Rpc};
use ailurus_rt::{self as rt, LocalBoxFuture, Sharded};
use ailurus_settings::BrokerSettings;

use super::addresses::{Addresses, anonymous, to_rpc};
use super::messages::{MemberBroker, PeerRequest, ProbeResponse, Standing, SubmitOutcome, call, encode};
use super::{gossip, levels};
use crate::controller::command::{Command, Reply};
use crate::controller::features::{self, FeatureRefusal};
use crate::controller::membership;
use crate::controller::{Controller, Unavailable};
use crate::metadata::brokers::{Address, Candidate};
use crate::node::identity::Identity;
use crate::node::options::{Peering, RETRY_PAUSE, WaitObserver};
use crate::shard::view::View;

/// Time limit for a command, which includes the election of a new controller.
pub(crate) const COMMAND_TIME_MAX: Duration = Duration::from_secs(8);
/// Time within which a running broker answers a probe.
pub(crate) const PROBE_TIME_MAX: Duration = Duration::from_secs(1);
/// The longest pause between two attempts to connect. It limits the time to detect a restarted
/// broker.
pub(crate) const CONNECT_PAUSE_MAX: Duration = Duration::from_millis(250);
/// The pause before a command that was not delivered is sent again.
const RETRY_AFTER: Duration = Duration::from_millis(25);

/// A function that answers the requests about the replicas of this broker.
pub(crate) type ReplicaService = Rc<dyn Fn(PeerRequest) -> LocalBoxFuture<Option<Content>>>;

/// The gateway of a broker, on shard 0.
pub(crate) struct Gateway {
    /// See [`ProbeResponse::process`].
    pub(crate) process: u64,
    pub(crate) addresses: Rc<Addresses>,
    /// The pause between two attempts of a start.
    pub(crate) retry_pause: Duration,
    pub(crate) on_wait: WaitObserver,
    /// The highest format level of this broker.
    level_max: FormatLevel,
    /// Opens connections without an identity, which any broker accepts, even this one.
    visitor: Rpc,
    stage: RefCell<GatewayStage>,
    /// The content of the latest [`PeerRequest::Invite`].
    invitation: RefCell<Option<(NodeId, Vec<Address>)>>,
    invited: Notify,
    refusals: rt::LogLimit<&'static str>,
}

/// How far the start of the broker has come.
#[derive(Clone)]
pub(crate) enum GatewayStage {
    /// The gateway answers nothing, because the broker reads its data directory or stops.
    Closed,
    /// See [`Standing::Seeking`].
    Seeking(Candidate, Vec<Address>),
    /// The broker belongs to a cluster.
    Member(Rc<Services>),
}

/// The parts of a broker that its gateway uses.
pub(crate) struct Services {
    pub(crate) identity: Identity,
    pub(crate) controller: Rc<Controller>,
    /// The view of shard 0 and the service for replicas, once the broker knows the current state.
    pub(crate) running: Option<(Rc<View>, ReplicaService)>,
}

impl Gateway {
    /// Creates the gateway, and lets it serve the requests that arrive on this shard. `config` is
    /// for the connections that it opens itself.
    pub(crate) fn start(rpcs: Sharded<Rpc>, config: rpc::RpcConfig, peering: Option<&Peering>) -> Rc<Gateway> {
        let gateway = Rc::new(Gateway {
            process: rt::random_u64(),
            addresses: Rc::new(Addresses::new(rpcs)),
            retry_pause: peering.map_or(RETRY_PAUSE, |peering| peering.retry_pause),
            on_wait: peering.map(|peering| peering.on_wait.clone()).unwrap_or_default(),
            level_max: config.level_max,
            visitor: Rpc::new(config, anonymous()),
            stage: RefCell::new(GatewayStage::Closed),
            invitation: RefCell::default(),
            invited: Notify::new(),
            refusals: rt::LogLimit::new(1, |reason, repeated| {
                tracing::warn!(reason, repeated, "more requests on the port for brokers were refused");
            }),
        });
        let serving = gateway.clone();
        rpcs.local().on_requests(Channel::Controller, move |connection, request, _| {
            let (gateway, is_member) = (serving.clone(), connection.remote().broker.cluster.is_some());
            let level_max = connection.level_max();
            Box::pin(async move { gateway.serve(request, is_member, level_max).await.unwrap_or_default() })
        });
        gateway
    }

    pub(crate) fn enter(&self, stage: GatewayStage) {
        self.stage.replace(stage);
    }

    /// Returns the parts of the broker, if it belongs to a cluster.
    pub(crate) fn services(&self) -> Option<Rc<Services>> {
        match &*self.stage.borrow() {
            GatewayStage::Member(services) => Some(services.clone()),
            GatewayStage::Closed | GatewayStage::Seeking(..) => None,
        }
    }

    /// Returns an anonymous peer for the broker at `address`.
    pub(crate) fn visit(&self, address: &Address) -> Peer {
        self.visitor.peer_at(to_rpc(address))
    }

    /// Answers no more requests, and closes the controller.
    pub(crate) async fn close(&self) {
        if let GatewayStage::Member(services) = self.stage.replace(GatewayStage::Closed) {
            services.controller.close();
        }
        self.visitor.close().await;
    }

    /// Waits for an invitation for the broker `wanted`, or for any broker. Returns its seeds.
    pub(crate) async fn until_invited(&self, wanted: Option<NodeId>) -> Vec<Address> {
        let invitation = || self.invitation.take().filter(|(broker, _)| wanted.is_none_or(|wanted| wanted == *broker));
        self.invited.until(invitation).await.1
    }

    /// Decodes a request, or logs why it is refused.
    fn accept(&self, request: &Received, is_member: bool) -> Option<PeerRequest> {
        let reason = match postcard::from_bytes::<PeerRequest>(&request.head) {
            Ok(request) if request.is_allowed(is_member) => return Some(request),
            Ok(_) => "the sender is not authorized",
            Err(_) => "it cannot be decoded",
        };
        if self.refusals.admits(reason) {
            tracing::warn!(reason, "a request on the port for brokers was refused");
        }
        None
    }

    /// Serves the request of a broker that supports the format levels up to `level_max`.
    async fn serve(&self, request: Received, is_member: bool, level_max: FormatLevel) -> Option<Content> {
        Some(match self.accept(&request, is_member)? {
            PeerRequest::Probe => encode(&self.profile()?),
            PeerRequest::Invite { broker, seeds } => {
                self.invitation.replace(Some((broker, seeds)));
                self.invited.notify_all();
                encode(&self.profile()?)
            }
            PeerRequest::Command { command: Command::Admit(_), .. }
                if let Some(outcome) = self.turn_away(level_max) =>
            {
                encode(&outcome)
            }
            PeerRequest::Command { command, forward: true } => {
                encode(&self.deliver(&*self.services()?, &command).await)
            }
            PeerRequest::Command { command, forward: false } => {
                encode(&self.decide(&*self.services()?, &command).await)
            }
            PeerRequest::Status(known) => {
                let (view, _) = self.services()?.running.clone()?;
                encode(&gossip::answer(&view, self.process, known).await)
            }
            PeerRequest::StatusOf(broker, known) => {
                encode(&gossip::ask_for_other(&self.addresses, broker, known).await?)
            }
            request @ (PeerRequest::Positions(_)
            | PeerRequest::Load { .. }
            | PeerRequest::Pace(_)
            | PeerRequest::StoreDamage
            | PeerRequest::PrepareLevel(_)
            | PeerRequest::NeededObjects { .. }
            | PeerRequest::StoreConcerns
            | PeerRequest::Lists(_)
            | PeerRequest::Delays(..)
            | PeerRequest::Tiers(_)) => {
                let (_, service) = self.services()?.running.clone()?;
                service(request).await?
            }
        })
    }

    /// Returns the answer for a candidate that may be too old. A candidate names no release, so the
    /// first broker that it asks checks the level in its handshake.
    fn turn_away(&self, level_max: FormatLevel) -> Option<SubmitOutcome> {
        let services = self.services().filter(|_| level_max < self.level_max)?;
        if services.running.is_none() {
            return Some(SubmitOutcome::NotDelivered);
        }
        let level = services.controller.state().format_level();
        let reason = features::check_broker(level, &(FormatLevel::FIRST..=level_max)).err()?;
        Some(SubmitOutcome::Decided(Reply::Refused(reason), Revision(0)))
    }

    fn profile(&self) -> Option<ProbeResponse> {
        let standing = match self.stage.borrow().clone() {
            GatewayStage::Closed => return None,
            GatewayStage::Seeking(candidate, seeds) => Standing::Seeking { candidate, seeds },
            GatewayStage::Member(services) => Standing::Member(MemberBroker {
                cluster_id: services.identity.cluster_id.clone(),
                broker: services.identity.node,
                founders: services.identity.founders.clone(),
                known: self.addresses.all(),
                controller: services.controller.leader(),
                removed: services.controller.state().plan().removed.keys().copied().collect(),
            }),
        };
        Some(ProbeResponse { process: self.process, standing })
    }

    /// Sends `command` to the controller and returns its reply. By then, all shards of this broker
    /// have applied the result.
    pub(crate) async fn submit(&self, command: Command) -> Result<Reply, Unavailable> {
        let deadline = rt::now() + COMMAND_TIME_MAX;
        loop {
            let services = self.services().ok_or(Unavailable)?;
            match self.deliver(&services, &command).await {
                SubmitOutcome::Decided(reply, revision) => {
                    let applied = rt::timeout(COMMAND_TIME_MAX, services.controller.until_revision(revision));
                    return applied.await.map(|()| reply).map_err(|_| Unavailable);
                }
                SubmitOutcome::NotDelivered if rt::now() < deadline && !services.controller.is_offline() => {
                    rt::sleep(RETRY_AFTER).await;
                }
                SubmitOutcome::NotDelivered | SubmitOutcome::Unknown => return Err(Unavailable),
            }
        }
    }

    /// Makes one attempt to have `command` decided by the controller, here or on another broker.
    pub(crate) async fn deliver(&self, services: &Services, command: &Command) -> SubmitOutcome {
        match services.controller.leader() {
            None => SubmitOutcome::NotDelivered,
            Some(leader) if leader == services.identity.node => self.decide(services, command).await,
            Some(leader) => send_command(&self.addresses.peer(leader), command, false).await,
        }
    }

    /// Decides a command, if this broker is the controller.
    async fn decide(&self, services: &Services, command: &Command) -> SubmitOutcome {
        let controller = &services.controller;
        if !controller.accepts() {
            return SubmitOutcome::NotDelivered;
        }
        let (settings, unreachable) = match &services.running {
            Some((view, _)) => (view.layers(), view.unreachable()),
            // These commands do not depend on settings.
            None if command.is_of_start() => (Rc::new(BrokerSettings::default()), Vec::new()),
            None => return SubmitOutcome::NotDelivered,
        };
        let decided = async {
            if controller.state().nodes().len() == 0 && !services.identity.founders.is_empty() {
                controller.submit(self.founding(&services.identity).await, &settings, &[]).await?;
            }
            if let Err(refusal) = self.prepare_level(services, command, &settings).await {
                return Ok(SubmitOutcome::Decided(Reply::Features(Err(refusal)), Revision(0)));
            }
            if let Some(reason) = self.rival(controller, command).await {
                return Ok(SubmitOutcome::Decided(Reply::Refused(reason), Revision(0)));
            }
            let reply = controller.try_submit(command.clone(), &settings, &unreachable).await?;
            let revision = controller.state().revision();
            Ok::<_, Unavailable>(
                reply.map_or(SubmitOutcome::NotDelivered, |reply| SubmitOutcome::Decided(reply, revision)),
            )
        };
        decided.await.unwrap_or(SubmitOutcome::Unknown)
    }

    /// Returns the command that founds the cluster, at the highest level that its founders support.
    async fn founding(&self, own: &Identity) -> Command {
        let others = own.founders.iter().filter(|founder| founder.broker != own.node);
        let level = levels::common_level(self.level_max, others.map(|it| self.visit(&it.address)).collect()).await;
        Command::Found(own.founders.clone(), level)
    }

    /// Lets all running brokers prepare their data directories, if `command` would raise the format
    /// level. This broker is the last one, so that a refusal leaves its directory unchanged.
    async fn prepare_level(
        &self,
        services: &Services,
        command: &Command,
        settings: &BrokerSettings,
    ) -> Result<(), FeatureRefusal> {
        let (Command::UpdateFeatures(updates), Some((_, service))) = (command, &services.running) else {
            return Ok(());
        };
        let changes = features::update(&services.controller.state(), &settings.config(), updates)?;
        let Some(level) = features::format_level_of(&changes) else { return Ok(()) };
        let own = services.identity.node;
        let others = self.addresses.all().into_iter().map(|known| known.broker).filter(|broker| *broker != own);
        let others = others.map(|broker| (broker, self.addresses.peer(broker))).collect();
        levels::prepare(others, level).await?;
        let response = service(PeerRequest::PrepareLevel(level)).await.expect("a running broker serves this request");
        let prepared: Result<(), String> = postcard::from_bytes(&response.head).expect("it was just encoded");
        prepared.map_err(|why| FeatureRefusal::Unprepared(levels::unprepared(own, level, &why)))
    }

    /// Returns the reason for a refusal if `command` claims a broker id or an address that another
    /// running broker has.
    async fn rival(&self, controller: &Controller, command: &Command) -> Option<String> {
        let (id, address) = match command {
            Command::Admit(candidate) => (membership::id_for(&controller.state(), candidate), &candidate.address),
            Command::RegisterBroker(broker) => (broker.broker, broker.address.as_ref()?),
            _ => return None,
        };
        let before = controller.state().broker(id).and_then(|broker| broker.address.clone());
        let is_joining = matches!(command, Command::Admit(_));
        if before.as_ref() == Some(address) && !is_joining {
            return None;
        }
        let at_address = self.member_at(address).await;
        if let Some((other, _)) = at_address.filter(|(other, _)| *other != id || is_joining) {
            return Some(format!(
                "the address {address} leads to broker {other}: give each broker a cluster address of its own"
            ));
        }
        let before = before.filter(|before| before != address)?;
        // Two addresses may lead to the same process.
        self.member_at(&before).await.filter(|member| member.0 == id && Some(*member) != at_address)?;
        Some(format!(
            "broker {id} is already running at {before}: stop it, or give this broker another node.id and an empty data directory"
        ))
    }

    /// Returns the id and the process of the broker of this cluster that answers at `address`.
    async fn member_at(&self, address: &Address) -> Option<(NodeId, u64)> {
        let profile: ProbeResponse = call(&self.visit(address), &PeerRequest::Probe, PROBE_TIME_MAX).await.ok()?;
        let Standing::Member(member) = profile.standing else { return None };
        (member.cluster_id == self.services()?.identity.cluster_id).then_some((member.broker, profile.process))
    }
}

/// Sends a command to another broker, if there is a connection to it.
pub(crate) async fn send_command(peer: &Peer, command: &Command, forward: bool) -> SubmitOutcome {
    // Waiting for a connection to a controller that has failed would outlast the next election.
    if peer.connection().is_none() {
        return SubmitOutcome::NotDelivered;
    }
    match call(peer, &PeerRequest::Command { command: command.clone(), forward }, COMMAND_TIME_MAX).await {
        Ok(outcome) => outcome,
        Err(CallError::Unconnected(_) | CallError::Unserved) => SubmitOutcome::NotDelivered,
        Err(CallError::Unanswered(_) | CallError::TooLarge) => SubmitOutcome::Unknown,
    }
}
