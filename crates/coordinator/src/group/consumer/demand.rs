//! The demand of a consumer group: its members, and their subscribed topics that exist.
//! The target assignment is a function of the demand and the previous assignment.
//!
//! The stored matches of a regular expression do not depend on rights. They are filtered here, for
//! each principal. A change of rights therefore changes the demand like a new or deleted topic.

use std::hash::Hasher;
use std::rc::Rc;

use ailurus_base::HashMap;
use ailurus_model::{PartitionId, TopicId, TopicIdPartition};
use ailurus_security::acl::Caller;
use siphasher::sip::SipHasher13;

use crate::group::assignor::{AssignablePartition, Assignor, Problem};
use crate::group::catalog::Catalog;
use crate::group::config::GroupCoordinatorConfig;
use crate::group::consumer::stored::{ConsumerGroupMember, Stored};
use crate::group::format::consumer::{ConsumerRecord, MemberProfile};

/// The demand, as described in the [module documentation](self).
pub(super) struct GroupDemand<'a> {
    assignor: Assignor,
    problem: Problem,
    /// The members of `problem`. Static members come first and are ordered by instance id, so that
    /// a restart does not change their ranges.
    members: Vec<(&'a Rc<str>, &'a ConsumerGroupMember)>,
    /// The topics of `problem`, each with a hash of its id and its number of partitions.
    topics: Vec<(TopicId, u64)>,
    /// The position of each subscribed name in `topics`. `None` if the topic does not exist.
    numbers: HashMap<&'a str, Option<usize>>,
    /// A hash of each class of `problem`.
    class_hashes: Vec<u64>,
}

impl<'a> GroupDemand<'a> {
    pub(super) fn new(stored: &'a Stored, catalog: &dyn Catalog, config: &GroupCoordinatorConfig) -> Self {
        let mut members: Vec<_> = stored.members().collect();
        members.sort_by_key(|(id, member)| identity(id, member));
        let mut demand = GroupDemand {
            assignor: chosen_assignor(stored, config),
            problem: Problem::default(),
            members: Vec::new(),
            topics: Vec::new(),
            numbers: HashMap::default(),
            class_hashes: Vec::new(),
        };
        // Equal subscriptions have the same address.
        let mut classes = HashMap::default();
        for (_, member) in &members {
            let subscription = &member.profile().subscription;
            let class = classes.entry(Rc::as_ptr(subscription));
            let class = *class.or_insert_with(|| demand.add_class(stored, member.profile(), catalog));
            demand.problem.members.push(class);
        }
        GroupDemand { members, ..demand }
    }

    /// Adds the class of the members with the subscription of `first`. Rights are checked only for
    /// the address of `first`, so that the number of checks does not grow with that of the members.
    fn add_class(&mut self, stored: &'a Stored, first: &'a MemberProfile, catalog: &dyn Catalog) -> usize {
        let (subscription, host) = (&first.subscription, first.client_host.trim_start_matches('/').parse().ok());
        let is_visible = |topic: &&String| match &subscription.principal {
            Some(principal) => host.is_some_and(|host| catalog.may_describe(Caller { principal, host }, topic)),
            None => true,
        };
        let names = subscription.names.iter().chain(stored.matches_of(subscription).filter(is_visible));
        let mut topics: Vec<usize> = names.filter_map(|it| self.number(it, catalog)).collect();
        topics.sort_unstable();
        topics.dedup();
        self.class_hashes.push(topics.iter().fold(0, |sum, topic| sum.wrapping_add(self.topics[*topic].1)));
        self.problem.classes.push(topics);
        self.problem.classes.len() - 1
    }

    /// Returns the position of the topic in `topics`, and adds the topic if necessary.
    fn number(&mut self, name: &'a str, catalog: &dyn Catalog) -> Option<usize> {
        *self.numbers.entry(name).or_insert_with(|| {
            let topic = catalog.topic(name)?;
            self.topics.push((topic.id, hash(&topic.id.to_bytes(), topic.partitions as u64)));
            self.problem.partitions.push(topic.partitions as usize);
            Some(self.topics.len() - 1)
        })
    }

    /// Returns a hash of the demand, which is the same on every broker.
    pub(super) fn fingerprint(&self) -> i64 {
        let members = self.members.iter().zip(&self.problem.members).map(|((id, member), class)| {
            let (is_dynamic, name) = identity(id, member);
            hash(name.as_bytes(), self.class_hashes[*class] ^ u64::from(is_dynamic))
        });
        members.fold(hash(self.assignor.name().as_bytes(), 0), u64::wrapping_add) as i64
    }

    /// Returns the number of partitions to assign.
    pub(super) fn partitions_count(&self) -> usize {
        self.problem.partitions.iter().sum()
    }

    /// Returns the number of partitions in the stored target assignment.
    pub(super) fn targets_count(&self) -> usize {
        self.members.iter().map(|(_, member)| member.target().len()).sum()
    }

    /// Computes the target assignment. Returns records for the members whose partitions change.
    pub(super) fn assign(&self) -> Vec<ConsumerRecord> {
        let numbers: HashMap<TopicId, usize> = self.topics.iter().map(|(id, _)| *id).zip(0..).collect();
        let place = |it: &TopicIdPartition| {
            Some(AssignablePartition {
                partition: usize::try_from(it.partition.0).ok()?,
                topic: *numbers.get(&it.topic)?,
            })
        };
        let previous = self.members.iter().map(|(_, member)| member.target().iter().filter_map(place).collect());
        let assigned = self.assignor.assign(&self.problem, previous.collect());
        let partition = |place: &AssignablePartition| TopicIdPartition {
            topic: self.topics[place.topic].0,
            partition: PartitionId(place.partition as i32),
        };
        let changed = self.members.iter().zip(assigned).filter_map(|((id, member), places)| {
            let target = member.target();
            let is_same = places.len() == target.len() && places.iter().all(|it| target.contains(&partition(it)));
            let record = || ConsumerRecord::Target(Rc::clone(id), Some(places.iter().map(partition).collect()));
            (!is_same || !member.has_target()).then(record)
        });
        changed.collect()
    }
}

/// Returns whether the member is dynamic, and the name that stays the same when it restarts.
fn identity<'a>(id: &'a str, member: &'a ConsumerGroupMember) -> (bool, &'a str) {
    member.profile().instance_id.as_deref().map_or((true, id), |instance_id| (false, instance_id))
}

fn hash(bytes: &[u8], number: u64) -> u64 {
    let mut hasher = SipHasher13::new();
    hasher.write(&number.to_be_bytes());
    hasher.write(bytes);
    hasher.finish()
}

/// Returns the assignor that most members prefer. Ties are broken by the order of
/// `group.consumer.assignors`.
pub(super) fn chosen_assignor(stored: &Stored, config: &GroupCoordinatorConfig) -> Assignor {
    let votes = |assignor: &Assignor| {
        stored.members().filter(|(_, member)| member.profile().assignor.as_deref() == Some(assignor.name())).count()
    };
    // `max_by_key` returns the last of several maxima, so the order is reversed.
    config.assignors.iter().copied().rev().max_by_key(votes).expect("group.consumer.assignors is not empty")
}
