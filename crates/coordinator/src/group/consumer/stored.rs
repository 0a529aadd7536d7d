//! The stored state of a consumer group: the latest value of each of its records, and indexes.
//!
//! Records can be applied in any order, because compaction keeps only the last one of each key. A
//! member exists as long as one of its three records does.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use ailurus_base::HashMap;
use ailurus_model::TopicIdPartition;

use crate::group::format::consumer::{
    ConsumerRecord, ConsumerSubscription, CurrentAssignment, GroupEpoch, Matches, MemberProfile, MemberState,
    PartitionSet, TargetEpoch,
};
use crate::group::record_value::RecordValue;
use crate::group::request::GroupState;

/// Memory used for any member, without its names and partitions, in bytes: its structures, the
/// first node of its maps, and its deadlines.
const MEMBER_BYTES: u64 = 2048;
/// Memory used for an assigned partition, in bytes: entries in the target assignment, the current
/// assignment and the index of owners, whose maps may be half empty.
pub(super) const PARTITION_BYTES: u64 = 224;
/// Memory used for a subscription or the matches of an expression, without the names, in bytes.
const NAMES_BYTES: u64 = 512;
/// Memory used for a name in a set, without its text, in bytes.
const NAME_BYTES: u64 = 64;
/// Memory counted for each name of each member, without its text, in bytes.
const LISTED_NAME_BYTES: usize = 8;

/// A member of a consumer group.
#[derive(Default, Debug)]
pub(super) struct ConsumerGroupMember {
    profile: RecordValue<MemberProfile>,
    target: RecordValue<PartitionSet>,
    current: RecordValue<CurrentAssignment>,
}

impl ConsumerGroupMember {
    pub(super) fn profile(&self) -> &MemberProfile {
        &self.profile.value
    }

    pub(super) fn target(&self) -> &PartitionSet {
        &self.target.value
    }

    pub(super) fn current(&self) -> &CurrentAssignment {
        &self.current.value
    }

    /// Returns true if an assignor has considered the member.
    pub(super) fn has_target(&self) -> bool {
        self.target.is_stored
    }

    pub(super) fn is_classic(&self) -> bool {
        self.profile().classic.is_some()
    }

    fn exists(&self) -> bool {
        self.profile.is_stored || self.target.is_stored || self.current.is_stored
    }

    /// Returns the memory that the member uses without its subscription, in bytes.
    fn bytes(&self, id: &str) -> u64 {
        if !self.exists() {
            return 0;
        }
        let MemberProfile { instance_id, rack_id, client_id, client_host, assignor, classic, .. } = self.profile();
        let optional = [instance_id, instance_id, rack_id, assignor].into_iter().flatten().map(String::len);
        let names = id.len() + client_id.len() + client_host.len() + optional.sum::<usize>();
        let protocols = classic.iter().flat_map(|classic| &classic.protocols);
        let protocols = protocols.map(|protocol| NAME_BYTES + (protocol.name.len() + protocol.metadata.len()) as u64);
        let partitions = self.target().len().max(self.current().assigned.len() + self.current().revoking.len());
        MEMBER_BYTES + names as u64 + protocols.sum::<u64>() + partitions as u64 * PARTITION_BYTES
    }
}

/// Returns the memory used for a set of topic names with a regular expression, in bytes.
pub(super) fn names_bytes(names: &BTreeSet<String>, regex: &str) -> u64 {
    NAMES_BYTES + 2 * regex.len() as u64 + names.iter().map(|name| NAME_BYTES + name.len() as u64).sum::<u64>()
}

fn subscription_bytes(subscription: &ConsumerSubscription) -> u64 {
    let principal = subscription.principal.as_ref().map_or(0, String::len);
    names_bytes(&subscription.names, subscription.regex.as_deref().unwrap_or_default()) + principal as u64
}

/// Returns the memory that is counted for each member with this subscription, in bytes. The members
/// share it, but a description of the group repeats it for each of them, and must be bounded too.
fn listed_bytes(subscription: &ConsumerSubscription) -> u64 {
    subscription.names.iter().chain(&subscription.regex).map(|name| (LISTED_NAME_BYTES + name.len()) as u64).sum()
}

/// The stored state, as described in the [module documentation](self).
#[derive(Default, Debug)]
pub(super) struct Stored {
    epoch: RecordValue<GroupEpoch>,
    target_epoch: RecordValue<TargetEpoch>,
    /// Members are boxed, because each node of the map allocates space for eleven values.
    members: BTreeMap<Rc<str>, Box<ConsumerGroupMember>>,
    matches: BTreeMap<String, Matches>,
    /// The instance id and the member id of each static member.
    instances: BTreeSet<(String, Rc<str>)>,
    /// The different subscriptions, each with its number of members.
    subscriptions: BTreeMap<Rc<ConsumerSubscription>, usize>,
    /// Number of members whose current assignment contains each partition. It can exceed one only
    /// while a log is read, or if another program wrote the log.
    owners: HashMap<TopicIdPartition, u32>,
    /// Memory used by all of the above, in bytes.
    bytes: u64,
}

impl Stored {
    pub(super) fn epoch(&self) -> GroupEpoch {
        self.epoch.value
    }

    pub(super) fn target_epoch(&self) -> TargetEpoch {
        self.target_epoch.value
    }

    pub(super) fn member(&self, id: &str) -> Option<&ConsumerGroupMember> {
        self.members.get(id).map(Box::as_ref)
    }

    /// Iterates over the members, ordered by id.
    pub(super) fn members(&self) -> impl ExactSizeIterator<Item = (&Rc<str>, &ConsumerGroupMember)> + Clone {
        self.members.iter().map(|(id, member)| (id, &**member))
    }

    /// Returns the id of the member with this `group.instance.id`.
    pub(super) fn instance(&self, instance_id: &str) -> Option<&Rc<str>> {
        let (found, id) = self.instances.range((instance_id.to_owned(), Rc::from(""))..).next()?;
        (found == instance_id).then_some(id)
    }

    /// Iterates over the different subscriptions.
    pub(super) fn subscriptions(&self) -> impl Iterator<Item = &ConsumerSubscription> {
        self.subscriptions.keys().map(Rc::as_ref)
    }

    /// Returns true if a member has this subscription.
    pub(super) fn has_subscription(&self, subscription: &ConsumerSubscription) -> bool {
        self.subscriptions.contains_key(subscription)
    }

    pub(super) fn matches(&self) -> &BTreeMap<String, Matches> {
        &self.matches
    }

    /// Returns true if the matches of each subscribed regular expression are known.
    pub(super) fn has_all_matches(&self) -> bool {
        self.subscriptions().filter_map(|it| it.regex.as_ref()).all(|regex| self.matches.contains_key(regex))
    }

    /// Returns the number of names and matches, summed over the different subscriptions.
    pub(super) fn names_count(&self) -> usize {
        let matches = |it: &ConsumerSubscription| Some(self.matches.get(it.regex.as_ref()?)?.topics.len());
        self.subscriptions().map(|it| it.names.len() + matches(it).unwrap_or(0)).sum()
    }

    /// Iterates over the names of the topics of a subscription. A name may occur twice.
    pub(super) fn topics_of<'a>(&'a self, subscription: &'a ConsumerSubscription) -> impl Iterator<Item = &'a String> {
        subscription.names.iter().chain(self.matches_of(subscription))
    }

    /// Iterates over the names that match the expression of a subscription, whatever the rights of
    /// its principal.
    pub(super) fn matches_of(&self, subscription: &ConsumerSubscription) -> impl Iterator<Item = &String> + use<'_> {
        let matches = subscription.regex.as_ref().and_then(|regex| self.matches.get(regex));
        matches.into_iter().flat_map(|matches| &matches.topics)
    }

    /// Returns true if a member consumes the partition or has yet to give it up.
    pub(super) fn is_owned(&self, partition: &TopicIdPartition) -> bool {
        self.owners.contains_key(partition)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns true if the log has no record of the group.
    pub(super) fn is_blank(&self) -> bool {
        !self.epoch.is_stored && !self.target_epoch.is_stored && self.members.is_empty() && self.matches.is_empty()
    }

    pub(super) fn state(&self) -> GroupState {
        let epoch = self.target_epoch().epoch;
        let has_arrived =
            |current: &CurrentAssignment| current.progress == MemberState::Stable && current.epoch == epoch;
        if self.members.is_empty() {
            GroupState::Empty
        } else if self.epoch().epoch != epoch {
            GroupState::Assigning
        } else if self.members.values().all(|member| has_arrived(member.current())) {
            GroupState::Stable
        } else {
            GroupState::Reconciling
        }
    }

    /// Applies a record, and returns the record that restores the previous state.
    pub(super) fn apply(&mut self, record: ConsumerRecord) -> ConsumerRecord {
        match record {
            ConsumerRecord::Epoch(epoch) => ConsumerRecord::Epoch(self.epoch.replace(epoch)),
            ConsumerRecord::TargetEpoch(epoch) => ConsumerRecord::TargetEpoch(self.target_epoch.replace(epoch)),
            ConsumerRecord::Profile(id, profile) => ConsumerRecord::Profile(id.clone(), self.set_profile(&id, profile)),
            ConsumerRecord::Target(id, target) => {
                ConsumerRecord::Target(id.clone(), self.change(&id, |member| member.target.replace(target)))
            }
            ConsumerRecord::Current(id, current) => ConsumerRecord::Current(id.clone(), self.set_current(&id, current)),
            ConsumerRecord::Matches(regex, matches) => {
                let before = self.set_matches(&regex, matches);
                ConsumerRecord::Matches(regex, before)
            }
        }
    }

    /// Changes a member, which is added or removed as necessary.
    fn change<R>(&mut self, id: &Rc<str>, change: impl FnOnce(&mut ConsumerGroupMember) -> R) -> R {
        let member = self.members.entry(id.clone()).or_default();
        self.bytes -= member.bytes(id);
        let result = change(member);
        self.bytes += member.bytes(id);
        if !member.exists() {
            self.members.remove(id);
        }
        result
    }

    fn set_profile(&mut self, id: &Rc<str>, mut profile: Option<MemberProfile>) -> Option<MemberProfile> {
        let instance = |profile: &MemberProfile| Some((profile.instance_id.clone()?, id.clone()));
        let added = profile.as_ref().and_then(instance);
        if let Some(profile) = &mut profile {
            self.share(&mut profile.subscription);
        }
        let before = self.change(id, |member| member.profile.replace(profile));
        if let Some(before) = &before {
            self.unshare(&before.subscription);
        }
        if let Some(removed) = before.as_ref().and_then(instance) {
            self.instances.remove(&removed);
        }
        self.instances.extend(added);
        before
    }

    /// Counts one more member with this subscription, and points it to an equal stored one if any.
    fn share(&mut self, subscription: &mut Rc<ConsumerSubscription>) {
        let entry = self.subscriptions.entry(subscription.clone());
        *subscription = entry.key().clone();
        let members = entry.or_default();
        if *members == 0 {
            self.bytes += subscription_bytes(subscription);
        }
        *members += 1;
        self.bytes += listed_bytes(subscription);
    }

    fn unshare(&mut self, subscription: &ConsumerSubscription) {
        let members = self.subscriptions.get_mut(subscription).expect("the subscription of a member is counted");
        *members -= 1;
        self.bytes -= listed_bytes(subscription);
        if *members == 0 {
            self.subscriptions.remove(subscription);
            self.bytes -= subscription_bytes(subscription);
        }
    }

    fn set_current(&mut self, id: &Rc<str>, current: Option<CurrentAssignment>) -> Option<CurrentAssignment> {
        for partition in current.iter().flat_map(owned) {
            *self.owners.entry(*partition).or_default() += 1;
        }
        let before = self.change(id, |member| member.current.replace(current));
        for partition in before.iter().flat_map(owned) {
            let owners = self.owners.get_mut(partition).expect("the partitions of a member are counted");
            *owners -= 1;
            if *owners == 0 {
                self.owners.remove(partition);
            }
        }
        // Without this, the map would keep the memory of its largest size, which is not counted.
        if self.owners.len() < self.owners.capacity() / 4 {
            self.owners.shrink_to_fit();
        }
        before
    }

    fn set_matches(&mut self, regex: &str, matches: Option<Matches>) -> Option<Matches> {
        let bytes = |matches: &Option<Matches>| matches.as_ref().map_or(0, |it| names_bytes(&it.topics, regex));
        let before = self.matches.remove(regex);
        self.bytes = self.bytes + bytes(&matches) - bytes(&before);
        self.matches.extend(matches.map(|matches| (regex.to_owned(), matches)));
        before
    }
}

fn owned(current: &CurrentAssignment) -> impl Iterator<Item = &TopicIdPartition> {
    current.assigned.keys().chain(current.revoking.keys())
}
