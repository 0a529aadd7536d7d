//! The commands for consumer groups (KIP-848).
//!
//! ```text
//! topic NAME N|-                  creates a topic, lets it grow to N partitions, or deletes it
//! beat NAME [lost] [topics=t1+t2] [regex=R] [assignor=A] [instance=I] [rebalance=MS]
//!           [epoch=N] [owned=t1/0,1+t2/0|-|?]
//! settle NAME ...                 these send heartbeats silently until the group is Stable
//! consumers                       ConsumerGroupDescribe
//! records                         from now on, show the records of consumer groups
//! compact                         keeps the last record of each key, and no tombstones
//! lose N                          removes the last N records from the log
//! ```
//!
//! The member id is NAME. A client joins with its first heartbeat and after it was fenced, with the
//! topic `t1` unless it names a subscription. It reports its last assignment as owned, so it
//! revokes partitions between two heartbeats; `owned=?` reports nothing. `lost` loses the reply.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_coordinator::format::consumer::{ConsumerRecord, PartitionEpochs, PartitionSet, by_topic};
use ailurus_coordinator::{Catalog, ConsumerHeartbeat, CoordinatorError, GroupState, MemoryCatalog, NamedPartitions};
use ailurus_model::{PartitionId, TopicId, TopicIdPartition};

use super::{Args, World};

/// The topics, and the state of the clients beyond their ids and epochs.
#[derive(Default)]
pub(super) struct Consumers {
    pub(super) catalog: Rc<MemoryCatalog>,
    pub(super) show_records: bool,
    /// The names of all topics that ever existed. The position is the id minus one.
    names: Vec<String>,
    assignments: BTreeMap<String, PartitionSet>,
}

impl Consumers {
    fn show(&self, topics: Vec<(TopicId, Vec<i32>)>) -> String {
        let name = |id: TopicId| match self.catalog.topic_by_id(id) {
            Some(topic) => topic.name.to_string(),
            None => format!("deleted-{}", self.names[id.0 as usize - 1]),
        };
        show_partitions(topics.into_iter().map(|(id, partitions)| (name(id), partitions)))
    }

    pub(super) fn show_record(&self, record: &ConsumerRecord) -> String {
        let held = |held: &PartitionEpochs| self.show(by_topic(held.keys().copied()));
        let (key, value) = match record {
            ConsumerRecord::Epoch(it) => ("epoch".to_owned(), it.map(|it| it.epoch.to_string())),
            ConsumerRecord::TargetEpoch(it) => ("target epoch".to_owned(), it.map(|it| it.epoch.to_string())),
            ConsumerRecord::Profile(id, it) => {
                (format!("profile {id}"), it.as_ref().map(|it| format!("{:?}", it.subscription.names)))
            }
            ConsumerRecord::Target(id, it) => {
                (format!("target {id}"), it.as_ref().map(|it| self.show(by_topic(it.iter().copied()))))
            }
            ConsumerRecord::Current(id, it) => (
                format!("current {id}"),
                it.as_ref().map(|it| {
                    let (assigned, revoking) = (held(&it.assigned), held(&it.revoking));
                    format!("epoch={} {:?} {assigned} revoking={revoking}", it.epoch, it.progress)
                }),
            ),
            ConsumerRecord::Matches(regex, it) => {
                (format!("matches {regex}"), it.as_ref().map(|it| format!("{:?}", it.topics)))
            }
        };
        format!("{key} {}", value.as_deref().unwrap_or("gone"))
    }

    fn partitions(&self, text: &str) -> PartitionSet {
        let topic = |(name, numbers): (&str, Vec<i32>)| {
            let topic = self.catalog.topic(name).unwrap().id;
            numbers.into_iter().map(move |number| TopicIdPartition { topic, partition: PartitionId(number) })
        };
        parse_partitions(text).into_iter().flat_map(topic).collect()
    }
}

impl World {
    pub(super) fn topic(&mut self, args: &Args<'_>) {
        let (name, consumers) = (args.words[0], &mut self.consumers);
        let Ok(partitions) = args.words[1].parse() else { return consumers.catalog.remove(name) };
        let id = consumers.catalog.topic(name).map(|topic| topic.id).unwrap_or_else(|| {
            consumers.names.push(name.to_owned());
            TopicId(consumers.names.len() as u128)
        });
        consumers.catalog.set(name, id, partitions);
    }

    fn heartbeat_request(&mut self, args: &Args<'_>) -> ConsumerHeartbeat {
        let (name, client) = (args.words[0], self.remember(args));
        let member_epoch = args.number("epoch").unwrap_or(client.generation);
        let joins = member_epoch == 0;
        let topics = args.text("topics").or_else(|| (joins && args.text("regex").is_none()).then(|| "t1".to_owned()));
        let owned = match args.text("owned") {
            Some(text) => (text != "?").then(|| self.consumers.partitions(&text)),
            None => Some(self.consumers.assignments.get(name).filter(|_| !joins).cloned().unwrap_or_default()),
        };
        ConsumerHeartbeat {
            group_id: args.group(),
            member_id: name.to_owned(),
            member_epoch,
            instance_id: client.instance,
            client_id: name.to_owned(),
            client_host: "/127.0.0.1".to_owned(),
            rebalance_timeout_ms: args.number("rebalance").or(joins.then_some(30_000)),
            topics: topics.map(|names| names.split_terminator('+').map(str::to_owned).collect()),
            regex: args.text("regex"),
            principal: None,
            assignor: args.text("assignor"),
            owned,
            rack_id: None,
        }
    }

    pub(super) fn beat(&mut self, args: &Args<'_>) {
        let (name, request) = (args.words[0], self.heartbeat_request(args));
        let result = self.with_effects(|stm, now, fx| stm.consumer_heartbeat(now, request, fx));
        if args.words.contains(&"lost") {
            return;
        }
        let client = self.clients.get_mut(name).unwrap();
        name.clone_into(&mut client.member_id);
        let text = match result {
            Ok(reply) => {
                client.generation = reply.member_epoch.max(0);
                let told = reply.assignment.map(|topics| {
                    let partitions = topics.iter().flat_map(|(topic, numbers)| {
                        numbers.iter().map(|number| TopicIdPartition { topic: *topic, partition: PartitionId(*number) })
                    });
                    self.consumers.assignments.insert(name.to_owned(), partitions.collect());
                    format!(" {}", self.consumers.show(topics))
                });
                format!("epoch={}{}", reply.member_epoch, told.unwrap_or_default())
            }
            Err(refusal) => {
                if matches!(refusal.error, CoordinatorError::FencedMemberEpoch | CoordinatorError::UnknownMemberId) {
                    client.generation = 0;
                }
                format!("{}{}", refusal.error, refusal.message.map(|text| format!(": {text}")).unwrap_or_default())
            }
        };
        self.say(format!("{name}: {text}"));
    }

    pub(super) fn settle(&mut self, args: &Args<'_>) {
        let seen = self.out.len();
        for _ in 0..4 {
            args.words.iter().for_each(|name| self.run(&format!("beat {name}")));
        }
        assert_eq!(self.stm.state("g"), GroupState::Stable, "{}", self.out);
        self.out.truncate(seen);
    }

    pub(super) fn describe_consumers(&mut self, args: &Args<'_>) {
        let group = match self.stm.describe_consumers(&args.group()) {
            Ok(group) => group,
            Err(error) => return self.say(format!("consumers: {error}")),
        };
        self.say(format!("consumers: {} epoch={} {}", group.state.name(), group.epoch, group.assignor));
        let show =
            |topics: Vec<NamedPartitions>| show_partitions(topics.into_iter().map(|it| (it.name, it.partitions)));
        for member in group.members {
            let facts = [
                member.instance_id.map(|instance| format!(" instance={instance}")),
                member.regex.map(|regex| format!(" regex={regex}")),
                member.is_classic.then(|| " classic".to_owned()),
            ];
            let facts: String = facts.into_iter().flatten().collect();
            let (id, has, target) = (member.member_id, show(member.assignment), show(member.target));
            self.say(format!("  {id}{facts} epoch={} has={has} target={target}", member.epoch));
        }
    }

    pub(super) fn compact(&mut self) {
        let last: BTreeMap<_, _> = self.log.iter().map(|(key, _)| key.clone()).zip(0..).collect();
        let mut places = 0..;
        self.log.retain(|(key, value)| places.next() == Some(last[key]) && value.is_some());
    }
}

/// Parses `t1/0,1+t2/0`.
fn parse_partitions(text: &str) -> Vec<(&str, Vec<i32>)> {
    let topics = text.split_terminator('+').map(|topic| topic.split_once('/').expect("topic/partitions"));
    topics.map(|(name, numbers)| (name, numbers.split(',').map(|number| number.parse().unwrap()).collect())).collect()
}

fn show_partitions(topics: impl Iterator<Item = (String, Vec<i32>)>) -> String {
    let numbers = |numbers: Vec<i32>| Vec::from_iter(numbers.iter().map(i32::to_string)).join(",");
    let topics: Vec<String> = topics.map(|(name, partitions)| format!("{name}/{}", numbers(partitions))).collect();
    if topics.is_empty() { "-".to_owned() } else { topics.join("+") }
}

/// Encodes `t1/0+t1/1` as the partitions in the subscription or assignment of a classic consumer.
pub(super) fn encode_partitions(text: &str) -> Vec<u8> {
    let topics = parse_partitions(text);
    let mut bytes = Vec::from((topics.len() as i32).to_be_bytes());
    for (name, numbers) in topics {
        bytes.extend((name.len() as i16).to_be_bytes());
        bytes.extend(name.as_bytes());
        bytes.extend([numbers.len() as i32].into_iter().chain(numbers).flat_map(i32::to_be_bytes));
    }
    bytes
}

/// Shows the assignment of a classic consumer. All numbers in it are small.
pub(super) fn show_assignment(bytes: &[u8]) -> String {
    let mut rest = &bytes[6..];
    show_partitions((0..bytes[5]).map(|_| {
        let (name, after) = rest[2..].split_at(usize::from(rest[1]));
        let (numbers, after) = after[4..].split_at(4 * usize::from(after[3]));
        rest = after;
        (String::from_utf8(name.to_vec()).unwrap(), numbers.chunks(4).map(|number| i32::from(number[3])).collect())
    }))
}
