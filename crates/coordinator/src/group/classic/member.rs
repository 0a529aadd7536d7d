//! A member of a group, and the collection of a group's members in the order in which they joined.

use std::collections::BTreeMap;
use std::collections::BTreeSet;

use ailurus_base::HashMap;
use ailurus_stm::Tick;
use bytes::Bytes;

use crate::group::event::{RebalanceCause, RebalanceReason};
use crate::group::format::MemberMetadata;
use crate::group::request::{JoinProtocol, JoinRequest, ReplyToken};

/// A member of a group, with its metadata, its assignment and its parked requests.
#[derive(Debug)]
pub(crate) struct ClassicMember {
    pub(crate) id: String,
    pub(crate) instance_id: Option<String>,
    pub(crate) client_id: String,
    pub(crate) client_host: String,
    pub(crate) session_timeout_ms: i32,
    pub(crate) rebalance_timeout_ms: i32,
    /// The supported protocols in order of preference. After a reload, this is only the chosen
    /// protocol, because the record does not contain the others.
    pub(crate) protocols: Vec<JoinProtocol>,
    pub(crate) assignment: Bytes,
    /// The parked JoinGroup request. The member has joined the next generation if and only if there
    /// is one.
    pub(crate) join: Option<ReplyToken>,
    /// The parked SyncGroup request.
    pub(crate) sync: Option<ReplyToken>,
    /// Time at which the session ends unless the member sends another request. `None` while a
    /// request is parked: the member cannot send heartbeats then, and the deadline of the rebalance
    /// limits the wait. The first join of a new member is the exception.
    pub(crate) session_ends: Option<Tick>,
    /// Whether the member has not received a generation yet.
    pub(crate) is_new: bool,
    /// Whether the member has received this generation but has not asked for its assignment yet.
    pub(crate) owes_sync: bool,
}

impl ClassicMember {
    pub(crate) fn new(id: String, request: &JoinRequest) -> Self {
        ClassicMember {
            id,
            instance_id: request.instance_id.clone(),
            client_id: request.client_id.clone(),
            client_host: request.client_host.clone(),
            session_timeout_ms: request.session_timeout_ms,
            rebalance_timeout_ms: rebalance_timeout(request),
            protocols: request.protocols.clone(),
            assignment: Bytes::new(),
            join: None,
            sync: None,
            session_ends: None,
            is_new: true,
            owes_sync: false,
        }
    }

    /// Creates a member from the record of a group.
    pub(crate) fn stored(stored: &MemberMetadata, protocol: &str, now: Tick) -> Self {
        let protocol = JoinProtocol { name: protocol.to_owned(), metadata: stored.subscription.clone() };
        let mut member = ClassicMember {
            id: stored.member_id.clone(),
            instance_id: stored.instance_id.clone(),
            client_id: stored.client_id.clone(),
            client_host: stored.client_host.clone(),
            session_timeout_ms: stored.session_timeout_ms,
            rebalance_timeout_ms: stored.rebalance_timeout_ms,
            protocols: vec![protocol],
            assignment: stored.assignment.clone(),
            join: None,
            sync: None,
            session_ends: None,
            is_new: false,
            owes_sync: false,
        };
        member.start_session(now);
        member
    }

    /// Applies the record of a group to this member. Live, only the assignment is new. During
    /// recovery, the member comes from an earlier record and takes over all values of this one.
    pub(crate) fn adopt(&mut self, stored: &MemberMetadata, protocol: &str) {
        self.assignment = stored.assignment.clone();
        self.client_id.clone_from(&stored.client_id);
        self.client_host.clone_from(&stored.client_host);
        self.session_timeout_ms = stored.session_timeout_ms;
        self.rebalance_timeout_ms = stored.rebalance_timeout_ms;
        if !self.supports(protocol) || self.metadata(protocol) != stored.subscription {
            self.protocols = vec![JoinProtocol { name: protocol.to_owned(), metadata: stored.subscription.clone() }];
        }
    }

    /// Updates the protocols and timeouts of a known member that joins again.
    pub(crate) fn update(&mut self, request: &JoinRequest) {
        self.protocols.clone_from(&request.protocols);
        self.session_timeout_ms = request.session_timeout_ms;
        self.rebalance_timeout_ms = rebalance_timeout(request);
    }

    /// Returns a request that describes the member.
    pub(crate) fn as_join(&self) -> JoinRequest {
        JoinRequest {
            member_id: self.id.clone(),
            instance_id: self.instance_id.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            session_timeout_ms: self.session_timeout_ms,
            rebalance_timeout_ms: self.rebalance_timeout_ms,
            protocols: self.protocols.clone(),
            ..JoinRequest::default()
        }
    }

    /// Starts the session timeout.
    pub(crate) fn start_session(&mut self, now: Tick) {
        self.session_ends = Some(now.plus_ms(self.session_timeout_ms.max(0) as u64));
    }

    /// Restarts the session timeout, unless a request is parked: no session timeout runs then.
    pub(crate) fn heard_of(&mut self, now: Tick) {
        if self.join.is_none() && self.sync.is_none() {
            self.start_session(now);
        }
    }

    /// Returns true for the member without a session that a downgrade stores to cause a rebalance.
    pub(crate) fn has_departed(&self) -> bool {
        self.session_timeout_ms == 0
    }

    pub(crate) fn is_static(&self) -> bool {
        self.instance_id.is_some()
    }

    /// Returns the memory that the member uses, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        let names = [self.id.len(), self.instance_id.as_ref().map_or(0, String::len), self.client_id.len()];
        let names: usize = names.into_iter().sum::<usize>() + self.client_host.len();
        (MEMBER_BYTES + names + self.assignment.len()) as u64 + protocol_bytes(&self.protocols)
    }

    /// Returns true if `protocols` equals what the member already supports.
    pub(crate) fn offers(&self, protocols: &[JoinProtocol]) -> bool {
        self.protocols == protocols
    }

    pub(crate) fn supports(&self, protocol: &str) -> bool {
        self.protocols.iter().any(|offered| offered.name == protocol)
    }

    /// Returns the member's metadata for `protocol`. Empty if the member does not support it.
    pub(crate) fn metadata(&self, protocol: &str) -> Bytes {
        let offered = self.protocols.iter().find(|offered| offered.name == protocol);
        offered.map(|offered| offered.metadata.clone()).unwrap_or_default()
    }

    /// Returns the protocol in `candidates` that the member prefers.
    pub(crate) fn vote<'a>(&'a self, candidates: &BTreeSet<&str>) -> Option<&'a str> {
        self.protocols.iter().map(|offered| offered.name.as_str()).find(|name| candidates.contains(name))
    }
}

impl RebalanceCause {
    /// Creates the cause that `members` have in common. Returns `None` if there are no members.
    pub(crate) fn of<'a>(
        why: RebalanceReason,
        members: impl IntoIterator<Item = &'a ClassicMember>,
    ) -> Option<RebalanceCause> {
        let mut members = members.into_iter();
        let first = members.next()?;
        Some(RebalanceCause {
            why,
            count: 1 + members.count(),
            member_id: first.id.clone(),
            client_id: first.client_id.clone(),
            client_host: first.client_host.clone(),
        })
    }
}

/// Memory used for any member, without its names and metadata, in bytes: about three times the size
/// of its structures, to include the maps around them.
pub(crate) const MEMBER_BYTES: usize = 1024;

/// Returns the memory used for the protocols of a member, in bytes.
pub(crate) fn protocol_bytes(protocols: &[JoinProtocol]) -> u64 {
    protocols.iter().map(|protocol| (64 + protocol.name.len() + protocol.metadata.len()) as u64).sum()
}

/// Returns the rebalance timeout in milliseconds. JoinGroup version 0 has none, and the session
/// timeout applies instead.
fn rebalance_timeout(request: &JoinRequest) -> i32 {
    if request.rebalance_timeout_ms < 0 { request.session_timeout_ms } else { request.rebalance_timeout_ms }
}

/// The members of a group, in the order in which they joined. A static member keeps its position
/// when its member id is replaced.
///
/// Invariant: no two members have the same member id or the same instance id.
#[derive(Default, Debug)]
pub(crate) struct ClassicMembers {
    next_place: u64,
    places: BTreeMap<u64, ClassicMember>,
    by_id: HashMap<String, u64>,
    by_instance: HashMap<String, u64>,
}

impl ClassicMembers {
    pub(crate) fn len(&self) -> usize {
        self.places.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.places.is_empty()
    }

    pub(crate) fn get(&self, id: &str) -> Option<&ClassicMember> {
        self.places.get(self.by_id.get(id)?)
    }

    pub(crate) fn get_mut(&mut self, id: &str) -> Option<&mut ClassicMember> {
        self.places.get_mut(self.by_id.get(id)?)
    }

    /// Returns the member with this `group.instance.id`.
    pub(crate) fn instance(&self, instance_id: &str) -> Option<&ClassicMember> {
        self.places.get(self.by_instance.get(instance_id)?)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &ClassicMember> {
        self.places.values()
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut ClassicMember> {
        self.places.values_mut()
    }

    pub(crate) fn add(&mut self, member: ClassicMember) -> &mut ClassicMember {
        let place = self.next_place;
        self.next_place += 1;
        assert!(self.by_id.insert(member.id.clone(), place).is_none(), "member {} joined twice", member.id);
        if let Some(instance) = &member.instance_id {
            let before = self.by_instance.insert(instance.clone(), place);
            assert!(before.is_none(), "instance {instance} joined twice");
        }
        self.places.entry(place).or_insert(member)
    }

    pub(crate) fn remove(&mut self, id: &str) -> Option<ClassicMember> {
        let member = self.places.remove(&self.by_id.remove(id)?)?;
        if let Some(instance) = &member.instance_id {
            self.by_instance.remove(instance);
        }
        Some(member)
    }

    /// Changes the id of a member from `old` to `new`. Returns `None` if there is no member `old`.
    pub(crate) fn rename(&mut self, old: &str, new: String) -> Option<&mut ClassicMember> {
        let place = self.by_id.remove(old)?;
        assert!(self.by_id.insert(new.clone(), place).is_none(), "member {new} is there already");
        let member = self.places.get_mut(&place)?;
        member.id = new;
        Some(member)
    }

    /// Returns the ids of the members for which `wanted` returns true, in order.
    pub(crate) fn ids(&self, wanted: impl Fn(&ClassicMember) -> bool) -> Vec<String> {
        self.iter().filter(|member| wanted(member)).map(|member| member.id.clone()).collect()
    }
}
