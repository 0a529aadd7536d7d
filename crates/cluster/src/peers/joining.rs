//! Makes a starting broker a member of its cluster: it founds or joins one if its data directory is
//! empty, and registers with the controller in any case.
//!
//! A start waits for other brokers without a time limit, and fails only if it is refused.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{NodeId, ReplicaId};
use ailurus_rpc::Peer;
use ailurus_rt::{self as rt, TaskClass};

use super::founding::{self, FoundingDecision};
use super::gateway::{Gateway, GatewayStage, PROBE_TIME_MAX, Services, send_command};
use super::messages::{MemberBroker, PeerRequest, ProbeResponse, Standing, SubmitOutcome, call};
use crate::controller::command::{Command, Reply};
use crate::controller::membership;
use crate::metadata::brokers::{Address, Candidate, Founder};
use crate::node::identity::{Identity, new_cluster_id};
use crate::node::options::WaitObserver;

/// The time after which a start first logs what it waits for, and the interval afterwards.
const LOG_AFTER: (Duration, Duration) = (Duration::from_secs(3), Duration::from_secs(15));

/// The cluster does not accept this broker. The text says why, and what to do.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct JoinRefused(pub String);

impl JoinRefused {
    /// Returns whether the broker is refused because it was decommissioned.
    pub fn is_for_decommission(&self) -> bool {
        self.0.ends_with(membership::DECOMMISSIONED)
    }
}

/// Probes some addresses again and again, until this value is dropped.
pub(crate) struct Contacts {
    contacts: BTreeMap<Address, (Rc<Contact>, rt::Task<()>)>,
    log_at: rt::Instant,
    retry_pause: Duration,
    on_wait: WaitObserver,
}

struct Contact {
    peer: Peer,
    /// The result of the latest probe. `None` until the first one has ended.
    answer: RefCell<Option<Result<ProbeResponse, String>>>,
}

impl Contact {
    async fn probe(self: Rc<Self>, retry_pause: Duration) {
        loop {
            let answer = call(&self.peer, &PeerRequest::Probe, PROBE_TIME_MAX).await;
            self.answer.replace(Some(answer.map_err(|error| error.to_string())));
            rt::sleep(retry_pause).await;
        }
    }
}

impl Contacts {
    pub(crate) fn new(gateway: &Gateway, addresses: impl IntoIterator<Item = Address>) -> Contacts {
        let start = |address: Address| {
            let contact = Rc::new(Contact { peer: gateway.visit(&address), answer: RefCell::new(None) });
            (address, (contact.clone(), rt::spawn(TaskClass::Cluster, contact.probe(gateway.retry_pause))))
        };
        Contacts {
            contacts: addresses.into_iter().map(start).collect(),
            log_at: rt::now() + LOG_AFTER.0,
            retry_pause: gateway.retry_pause,
            on_wait: gateway.on_wait.clone(),
        }
    }

    /// Returns the latest answers in the order of the addresses, once each address was probed.
    fn answers(&self) -> Option<Vec<Result<ProbeResponse, String>>> {
        self.contacts.values().map(|(contact, _)| contact.answer.borrow().clone()).collect()
    }

    /// Returns the brokers that belong to a cluster, other than the process `own`.
    fn members(&self, own: u64) -> Vec<(&Address, &Peer, MemberBroker)> {
        let members =
            self.contacts.iter().filter_map(|(address, (contact, _))| match contact.answer.borrow().clone()?.ok()? {
                ProbeResponse { process, standing: Standing::Member(member) } if process != own => {
                    Some((address, &contact.peer, member))
                }
                _ => None,
            });
        members.collect()
    }

    /// Waits before the next attempt. Logs `reason` from time to time.
    async fn pause(&mut self, reason: &str) {
        self.on_wait.tell(reason);
        if rt::now() >= self.log_at {
            self.log_at = rt::now() + LOG_AFTER.1;
            tracing::warn!(reason, "the start waits for other brokers");
        }
        rt::sleep(self.retry_pause).await;
    }

    /// Waits until a broker of the cluster says that a broker other than `own` is the controller.
    pub(crate) async fn until_other_controller(&self, cluster_id: &str, own: NodeId) {
        let confirms =
            |member: &MemberBroker| member.cluster_id == cluster_id && member.controller.is_some_and(|id| id != own);
        while !self.members(0).iter().any(|(_, _, member)| confirms(member)) {
            rt::sleep(self.retry_pause).await;
        }
    }
}

/// Founds a cluster with the other seeds, or joins the one that a seed belongs to. The caller must
/// store the identity before the gateway tells it to other brokers. `cluster_id` is for a new
/// cluster.
pub(crate) async fn found_or_join(
    gateway: &Gateway,
    candidate: Candidate,
    seeds: &[Address],
    cluster_id: Option<String>,
) -> Result<Identity, JoinRefused> {
    let mut contacts = Contacts::new(gateway, seeds.iter().cloned());
    let seeds: Vec<Address> = contacts.contacts.keys().cloned().collect();
    gateway.enter(GatewayStage::Seeking(candidate.clone(), seeds.clone()));
    let identity = loop {
        if let Some(identity) = join(&contacts.members(gateway.process), &candidate).await? {
            break identity;
        }
        match contacts.answers().map(|answers| founding::decide(gateway.process, &seeds, &answers)) {
            Some(FoundingDecision::Found(founders)) => {
                match founders.len() {
                    1 => tracing::warn!("the seeds name only this broker, so it founds a cluster of its own"),
                    brokers => tracing::info!(brokers, "no seed belongs to a cluster, so the seeds found a new one"),
                }
                let cluster_id = new_cluster_id(cluster_id.as_deref());
                break as_founder(&cluster_id, &founders, &candidate).expect("this broker is the first founder");
            }
            Some(FoundingDecision::Refuse(reason)) => return Err(JoinRefused(reason)),
            Some(FoundingDecision::Wait(reason)) => contacts.pause(&reason).await,
            None => contacts.pause("the seeds have not answered yet").await,
        }
    };
    gateway.enter(GatewayStage::Closed);
    Ok(identity)
}

/// Asks the brokers of a cluster to admit `candidate`. Returns `None` if none of them can decide.
async fn join(
    members: &[(&Address, &Peer, MemberBroker)],
    candidate: &Candidate,
) -> Result<Option<Identity>, JoinRefused> {
    if let Some([(one, ..), (other, ..)]) = members.windows(2).find(|pair| pair[0].2.cluster_id != pair[1].2.cluster_id)
    {
        return Err(JoinRefused(format!(
            "the seeds {one} and {other} belong to different clusters: remove one of them"
        )));
    }
    for (_, peer, MemberBroker { cluster_id, founders, .. }) in members {
        if let Some(identity) = as_founder(cluster_id, founders, candidate) {
            return Ok(Some(identity));
        }
        match send_command(peer, &Command::Admit(candidate.clone()), true).await {
            SubmitOutcome::Decided(Reply::Admitted { broker: node, replica: controller_replica }, _) => {
                let (cluster_id, directory) = (cluster_id.clone(), candidate.directory);
                return Ok(Some(Identity { cluster_id, node, directory, controller_replica, founders: Vec::new() }));
            }
            SubmitOutcome::Decided(Reply::Refused(reason), _) => return Err(JoinRefused(reason)),
            _ => {}
        }
    }
    Ok(None)
}

/// Returns the identity of `candidate` if it is one of the founders.
fn as_founder(cluster_id: &str, founders: &[Founder], candidate: &Candidate) -> Option<Identity> {
    let place = founders.iter().position(|founder| founder.directory == candidate.directory)?;
    Some(Identity {
        cluster_id: cluster_id.to_owned(),
        node: founders[place].broker,
        directory: candidate.directory,
        controller_replica: ReplicaId(place as u64),
        founders: founders.to_vec(),
    })
}

/// Sends the `registration` of this broker to the controller until it is decided, and waits until
/// the controller's log is applied here up to this decision.
pub(crate) async fn register(
    gateway: &Gateway,
    services: &Services,
    registration: &Command,
    seeds: &[Address],
) -> Result<(), JoinRefused> {
    let mut contacts = Contacts::new(gateway, gateway.addresses.guessed().into_iter().chain(seeds.iter().cloned()));
    let revision = loop {
        match try_register(gateway, services, registration, &contacts).await? {
            SubmitOutcome::Decided(Reply::Refused(reason), _) => return Err(JoinRefused(reason)),
            SubmitOutcome::Decided(_, revision) => break revision,
            _ => contacts.pause("the cluster has no controller; a majority of its voters must run").await,
        }
    };
    while rt::timeout(gateway.retry_pause, services.controller.until_revision(revision)).await.is_err() {
        // The controller may run an older release, if a level at the end of this log was not
        // committed.
        gateway.addresses.set_level(services.controller.state().format_level());
        fellows(gateway, &services.identity, &contacts)?;
        contacts.pause("the controller has not sent its log yet; it must be able to reach this broker").await;
    }
    Ok(())
}

async fn try_register(
    gateway: &Gateway,
    services: &Services,
    registration: &Command,
    contacts: &Contacts,
) -> Result<SubmitOutcome, JoinRefused> {
    let fellows = fellows(gateway, &services.identity, contacts)?;
    if fellows.is_empty() && contacts.answers().is_none() {
        // A pending probe may still show that this broker must not start.
        return Ok(SubmitOutcome::NotDelivered);
    }
    let mut outcome = gateway.deliver(services, registration).await;
    // The controller does not reach this broker before it knows its address, which may be new.
    for peer in fellows {
        if matches!(outcome, SubmitOutcome::NotDelivered) {
            outcome = send_command(peer, registration, true).await;
        }
    }
    Ok(outcome)
}

/// Returns the other brokers of this cluster that answer, and learns the addresses that they know.
///
/// # Errors
/// Their answers show that this broker must not start.
fn fellows<'a>(gateway: &Gateway, own: &Identity, contacts: &'a Contacts) -> Result<Vec<&'a Peer>, JoinRefused> {
    let (fellows, strangers): (Vec<_>, Vec<_>) =
        contacts.members(gateway.process).into_iter().partition(|(_, _, member)| member.cluster_id == own.cluster_id);
    // One broker of another cluster does not prove that the seeds are wrong while other addresses
    // are unreachable.
    let all_answer = contacts.answers().is_some_and(|answers| answers.iter().all(Result::is_ok));
    let is_certain =
        fellows.is_empty() && (all_answer || gateway.addresses.guessed().is_empty() || strangers.len() > 1);
    if let Some((address, _, stranger)) = strangers.first().filter(|_| is_certain) {
        return Err(JoinRefused(format!(
            "this data directory belongs to cluster {}, but the broker at {address} to cluster {}: correct the seeds, or \
             start with an empty data directory to join that cluster",
            own.cluster_id, stranger.cluster_id
        )));
    }
    for (_, _, member) in &fellows {
        if let Some(reason) = member.objection(own) {
            return Err(JoinRefused(reason));
        }
        for known in &member.known {
            if known.broker != own.node
                && (known.broker == member.broker || gateway.addresses.get(known.broker).is_none())
            {
                gateway.addresses.learn(known.clone());
            }
        }
    }
    Ok(fellows.into_iter().map(|(_, peer, _)| peer).collect())
}
