//! Replicas with their machines, the network between them, and the faults of both.

use std::rc::Rc;

use ailurus_model::{Index, ReplicaId, Term};
use ailurus_raft::{EntryId, MemberIds, MessageBody, ProtocolEntry, RaftAction, RaftEvent, RaftMessage, RaftOptions};

use super::faults::Faults;
use super::host::{Host, Proposal};
use super::is_planted;
use super::log::{Entry, Log, Offer};
use super::random::Random;
use super::truth::Truth;

/// Something that one machine sends to another.
#[derive(Clone)]
pub(crate) struct Packet {
    pub(crate) from: ReplicaId,
    pub(crate) to: ReplicaId,
    pub(crate) content: Content,
}

#[derive(Clone)]
pub(crate) enum Content {
    /// A message of the core, with the entries that it names.
    Message(RaftMessage, Vec<Entry>),
    /// A copy of committed entries, with the term of the sender.
    Copy(Term, Rc<Log>),
}

/// The number of events of each kind in a world.
#[derive(Default, Debug)]
pub(crate) struct Totals {
    pub(crate) steps: u64,
    pub(crate) committed: u64,
    pub(crate) acknowledged: u64,
    pub(crate) elections: u64,
    pub(crate) crashes: u64,
    pub(crate) truncations: u64,
    pub(crate) changes: u64,
    pub(crate) copies: u64,
    pub(crate) reads: u64,
}

impl Totals {
    pub(crate) fn add(&mut self, other: &Totals) {
        self.steps += other.steps;
        self.committed += other.committed;
        self.acknowledged += other.acknowledged;
        self.elections += other.elections;
        self.crashes += other.crashes;
        self.truncations += other.truncations;
        self.changes += other.changes;
        self.copies += other.copies;
        self.reads += other.reads;
    }
}

pub(crate) struct World {
    pub(crate) random: Random,
    pub(crate) options: RaftOptions,
    /// A log without entries.
    empty: Log,
    pub(crate) hosts: Vec<Host>,
    pub(crate) packets: Vec<Packet>,
    /// Messages that arrive very late.
    pub(crate) parked: Vec<Packet>,
    pub(crate) faults: Faults,
    /// Bit `from * 8 + to` is set if messages from one to the other are lost.
    pub(crate) cuts: u64,
    /// A bit for each machine that seldom runs.
    pub(crate) slow: u64,
    /// A bit for each replica from which hosts hold entries back.
    pub(crate) blocked: u64,
    /// Messages with entries do not reach this replica.
    pub(crate) starved: Option<ReplicaId>,
    pub(crate) are_disks_stalled: bool,
    /// Whether hosts move the timers of their replicas, which they do in a third of the worlds.
    moves_timers: bool,
    /// Number of messages from leaders to other replicas, apart from heartbeats.
    pub(crate) news_of_leaders: u64,
    /// Empty. It is kept so that an event needs no allocation.
    actions: Vec<RaftAction>,
    pub(crate) truth: Truth,
    pub(crate) totals: Totals,
    /// Prints every event and action.
    pub(crate) is_traced: bool,
}

/// Returns the bit of a link in [`World::cuts`].
pub(crate) fn link(from: ReplicaId, to: ReplicaId) -> u64 {
    1 << (from.0 % 8 * 8 + to.0 % 8)
}

impl World {
    pub(crate) fn new(seed: u64) -> World {
        let mut random = Random(seed);
        let count = [1, 2, 3, 3, 3, 4, 5, 5][random.below(8) as usize];
        let founders = Rc::new(MemberIds { voters: (1..=count).map(ReplicaId).collect(), learners: Vec::new() });
        let faults = Faults::draw(&mut random);
        let options = RaftOptions {
            election_timeout: 100,
            round_interval: 20,
            in_flight_max: 3,
            early_answers: random.below(2) == 0,
        };
        let empty = Log::new(founders, 1 + random.below(3) as usize);
        // Replicas that can become members.
        let spare = if faults.change > 0 { 2 } else { 0 };
        let mut world = World {
            options,
            hosts: (1..=count + spare).map(|id| Host::new(ReplicaId(id), empty.clone())).collect(),
            packets: Vec::new(),
            parked: Vec::new(),
            faults,
            cuts: 0,
            slow: 0,
            blocked: 0,
            starved: None,
            are_disks_stalled: false,
            moves_timers: seed % 3 == 2,
            news_of_leaders: 0,
            empty,
            actions: Vec::new(),
            truth: Truth::default(),
            totals: Totals::default(),
            is_traced: false,
            random,
        };
        (0..world.hosts.len()).for_each(|place| world.start(place));
        world
    }

    pub(crate) fn start(&mut self, place: usize) {
        let seed = self.random.next();
        self.hosts[place].start(self.options, seed);
        self.truth.on_started(&self.hosts[place]);
    }

    pub(crate) fn run(&mut self, steps: u64) {
        for _ in 0..steps {
            self.totals.steps += 1;
            self.step();
        }
    }

    fn step(&mut self) {
        let place = self.random.below(self.hosts.len() as u64) as usize;
        let mut choice = self.random.below(1000);
        let mut is = |permille: u64| {
            let hit = choice < permille;
            choice = choice.wrapping_sub(permille);
            hit
        };
        let f = &self.faults;
        if is(f.deliver) {
            return self.deliver_any();
        } else if self.slow >> place & 1 == 1 && self.random.chance(950) {
            return;
        } else if is(f.flush) {
            let count = 1 + self.random.below(self.hosts[place].unflushed() as u64 + 1);
            return self.flush(place, count);
        } else if is(f.time) {
            return self.pass_time(place);
        }
        // Most requests go to a leader, if there is one.
        let leads = |place: &usize| self.hosts[*place].raft.as_ref().is_some_and(|raft| raft.leads_in().is_some());
        let leader = (place..self.hosts.len()).chain(0..place).find(leads).unwrap_or(place);
        let victim = if self.random.below(2) == 0 { leader } else { place };
        if is(f.propose) {
            self.propose(leader);
        } else if is(f.crash) {
            self.crash(victim);
        } else if is(f.cut) {
            self.cut(victim);
        } else if is(f.transfer) {
            let to = ReplicaId(self.random.below(self.hosts.len() as u64) + 1);
            self.event(leader, RaftEvent::Transfer { to });
        } else if is(f.change) {
            self.change_members(leader);
        } else if is(f.trim) {
            self.trim(place);
        } else if is(f.copy) && leader != place {
            self.send_copy(leader, self.hosts[place].id);
        } else if is(f.interfere) {
            self.interfere(victim);
            if self.moves_timers {
                self.move_timers(victim);
            }
        } else if is(f.read) {
            // The token is the number of entries that the reader must not miss.
            self.event(leader, RaftEvent::Read { token: self.truth.committed.len() as u64 });
        }
    }

    fn deliver_any(&mut self) {
        let late = !self.parked.is_empty() && self.random.chance(2);
        let packets = if late { &mut self.parked } else { &mut self.packets };
        if packets.is_empty() {
            return;
        }
        let chosen = self.random.below(packets.len() as u64) as usize;
        let packet = packets.swap_remove(chosen);
        let Faults { lose, repeat, park, .. } = self.faults;
        if self.cuts & link(packet.from, packet.to) != 0 || self.random.chance(lose) {
            return;
        }
        if self.random.chance(repeat) {
            self.packets.push(packet.clone());
        }
        if self.random.chance(park) {
            return self.parked.push(packet);
        }
        self.deliver(packet);
    }

    pub(crate) fn deliver(&mut self, packet: Packet) {
        let Packet { from, to, content } = packet;
        let place = to.0 as usize - 1;
        match content {
            Content::Message(message, entries) => {
                let (message, entries) = self.spoil(from, place, message, entries);
                self.event_with(place, RaftEvent::Received { from, message }, &entries, None);
                self.truth.on_progress(&self.hosts[place], from);
            }
            Content::Copy(term, copy) => {
                if !is_planted("S20 copy") {
                    self.event(
                        place,
                        RaftEvent::Received { from, message: RaftMessage { term, body: MessageBody::Outdated } },
                    );
                }
                let event = RaftEvent::Copied { log: copy.terms(), members: copy.members() };
                self.event_with(place, event, &[], Some(&copy));
            }
        }
    }

    /// Changes a message as a host with a planted bug would.
    fn spoil(
        &self,
        from: ReplicaId,
        to: usize,
        mut message: RaftMessage,
        entries: Vec<Entry>,
    ) -> (RaftMessage, Vec<Entry>) {
        let (sender, receiver) = (&self.hosts[from.0 as usize - 1], &self.hosts[to]);
        let term = receiver.raft.as_ref().map_or(message.term, |raft| raft.term().max(message.term));
        match &mut message.body {
            MessageBody::AppendResponse(_) if is_planted("old answers") => message.term = term,
            MessageBody::VoteResponse { .. } if is_planted("old votes") => message.term = term,
            MessageBody::RequestVote { last, .. } if is_planted("compare offsets") => {
                // The core compares indexes. Without the control entries of both logs, they are
                // offsets.
                last.index = Index(last.index.0 - sender.log.controls() + receiver.log.controls());
            }
            MessageBody::AppendEntries(append) if is_planted("S8") => {
                let last = append.entries.last().map_or(append.previous.index, |span| span.last);
                if sender.log.index_before(sender.log.start()) <= append.previous.index {
                    let entries = sender.log.between(append.previous.index, last).to_vec();
                    return (message, entries);
                }
            }
            _ => {}
        }
        (message, entries)
    }

    /// Lets the disk of a machine perform some operations.
    pub(crate) fn flush(&mut self, place: usize, count: u64) {
        if self.hosts[place].raft.is_none() {
            return;
        }
        let mut events = Vec::new();
        for _ in 0..count {
            let Some((truncations, saved)) = self.hosts[place].flush() else { break };
            events.extend(saved.map(RaftEvent::Saved));
            events.push(RaftEvent::Flushed { truncations, last: self.hosts[place].disk.log.last().id.index });
        }
        events.into_iter().for_each(|event| self.event(place, event));
    }

    fn pass_time(&mut self, place: usize) {
        let Some(raft) = &self.hosts[place].raft else { return self.start(place) };
        // Usually the clock reaches the next timeout, and sometimes it stops before.
        let next = raft.next_time().max(self.hosts[place].now);
        self.hosts[place].now = if self.random.chance(700) { next } else { (self.hosts[place].now + 5).min(next) };
        self.event(place, RaftEvent::Time);
    }

    pub(crate) fn propose(&mut self, place: usize) {
        let host = &mut self.hosts[place];
        let Some(raft) = &host.raft else { return };
        let Some(term) = raft.leads_in().or_else(|| is_planted("S7").then(|| raft.term())) else { return };
        let index = Index(host.log.last().id.index.0 + 1 + self.random.below(4) as i64);
        let proposal = Proposal { id: EntryId { term, index }, content: self.truth.new_content() };
        host.proposals.push_back(proposal);
        self.append(place, proposal, false, None);
        self.event(place, RaftEvent::Proposed { last: index });
    }

    fn append(
        &mut self,
        place: usize,
        Proposal { id, content }: Proposal,
        is_control: bool,
        members: Option<Rc<MemberIds>>,
    ) {
        let host = &mut self.hosts[place];
        let entry = Entry { id, content, before: host.log.last().content, is_control, members };
        self.truth.on_appended(host.id, std::slice::from_ref(&entry));
        host.append(vec![entry]);
    }

    fn crash(&mut self, place: usize) {
        self.totals.crashes += 1;
        let host = &mut self.hosts[place];
        if self.random.below(4) == 0 {
            return host.kill();
        }
        let kept = self.random.below(host.unflushed() as u64 + 1);
        let saved = if self.random.below(2) == 0 { kept } else { self.random.below(kept + 1) };
        host.lose_power(kept as usize, saved as usize);
        if is_planted("S17") && self.random.below(4) == 0 {
            // The machine has a new disk, and its replica keeps the id.
            *host = Host::new(host.id, self.empty.clone());
        }
    }

    /// Chooses which links fail and which machines are slow.
    fn cut(&mut self, place: usize) {
        let id = self.hosts[place].id;
        let others = || (1..8).map(ReplicaId).filter(move |other| *other != id);
        (self.cuts, self.slow) = match self.random.below(8) {
            0 => (self.random.next() & self.random.next(), 0),
            1 => (0, self.random.next() & self.random.next()),
            2 => (others().fold(0, |cuts, other| cuts | link(id, other)), 0),
            3 => (others().fold(0, |cuts, other| cuts | link(other, id)), 0),
            4 => (others().fold(0, |cuts, other| cuts | link(other, id) | link(id, other)), 0),
            5 => (0, 1 << place),
            _ => (0, 0),
        };
    }

    /// Uses one of the means by which a host influences its replica.
    fn interfere(&mut self, place: usize) {
        let host = &mut self.hosts[place];
        let Some(raft) = &mut host.raft else { return };
        match self.random.below(4) {
            0 => raft.stop_waiting(host.now),
            1 => raft.set_early_answers(self.random.chance(500)),
            2 => self.blocked = self.random.next(),
            _ => {
                self.blocked = 0;
                self.event(place, RaftEvent::Unblocked);
            }
        }
    }

    /// Gives a replica another clock, or a report about another replica that may be false.
    fn move_timers(&mut self, place: usize) {
        let host = &mut self.hosts[place];
        let Some(raft) = &mut host.raft else { return };
        match self.random.below(3) {
            0 => raft.note_leader_ended(host.now),
            1 => raft.note_heard(ReplicaId(self.random.below(7) + 1), host.now),
            _ => {
                let other_clock = self.random.below(2 * host.now + 1);
                raft.change_clock(std::mem::replace(&mut host.now, other_clock), other_clock);
            }
        }
    }

    fn change_members(&mut self, place: usize) {
        let Some(raft) = &self.hosts[place].raft else { return };
        let mut members = raft.members().clone();
        // Two replicas at a time are sometimes too many, and must then be refused.
        for _ in 0..1 + self.random.below(4) / 3 {
            self.change_one_member(&mut members);
        }
        self.event(place, RaftEvent::ChangeMembers(members));
    }

    fn change_one_member(&mut self, members: &mut MemberIds) {
        let replica = ReplicaId(self.random.below(self.hosts.len() as u64) + 1);
        let toggle = |list: &mut Vec<ReplicaId>| match list.binary_search(&replica) {
            Ok(found) => drop(list.remove(found)),
            Err(gap) => list.insert(gap, replica),
        };
        if self.random.below(2) == 0 && !members.is_voter(replica) {
            toggle(&mut members.learners);
        } else {
            members.learners.retain(|learner| *learner != replica);
            toggle(&mut members.voters);
        }
    }

    fn trim(&mut self, place: usize) {
        let host = &self.hosts[place];
        if host.raft.is_some() {
            let count = self.random.below((host.committed - host.log.start()) as u64 + 1) as usize;
            self.remove_prefix(place, host.log.index_before(host.log.start() + count));
        }
    }

    /// Removes committed entries from the beginning of a log.
    pub(crate) fn remove_prefix(&mut self, place: usize, last: Index) {
        self.hosts[place].remove_prefix(last);
        self.event(place, RaftEvent::RemovedPrefix { last });
    }

    /// Gives an event to a replica and performs what it asks for.
    pub(crate) fn event(&mut self, place: usize, event: RaftEvent) {
        self.event_with(place, event, &[], None);
    }

    fn event_with(&mut self, place: usize, event: RaftEvent, received: &[Entry], copy: Option<&Rc<Log>>) {
        let host = &mut self.hosts[place];
        let Some(raft) = &mut host.raft else { return };
        let mut actions = std::mem::take(&mut self.actions);
        if self.is_traced {
            println!("{} at {}: {event:?}", host.id, host.now);
        }
        raft.step(host.now, event, &Offer { log: &host.log, blocked: self.blocked }, &mut actions);
        for action in actions.drain(..) {
            if self.is_traced {
                println!("        {action:?}");
            }
            self.perform(place, action, received, copy);
        }
        self.actions = actions;
    }

    fn perform(&mut self, place: usize, action: RaftAction, received: &[Entry], copy: Option<&Rc<Log>>) {
        let host = &mut self.hosts[place];
        match action {
            RaftAction::Save(state) => {
                host.save(state);
                let is_own = state.vote == Some(host.id);
                if state.vote.is_some() && is_planted(if is_own { "S11 own vote" } else { "S11 vote" }) {
                    self.event(place, RaftEvent::Saved(state));
                }
            }
            RaftAction::Send { to, message } => self.send(place, to, message),
            RaftAction::Truncate { last } => {
                self.truth.before_truncation(&host.log, host.log.after(last));
                host.truncate(last);
                self.totals.truncations += 1;
            }
            RaftAction::Append { after } => {
                let first = received.partition_point(|entry| entry.id.index <= after);
                self.truth.on_appended(host.id, &received[first..]);
                host.append(received[first..].to_vec());
                self.flush_too_early(place);
            }
            RaftAction::AppendControl { index, control } => {
                let id = EntryId { term: host.raft.as_ref().unwrap().term(), index };
                let members = match control {
                    ProtocolEntry::TermStart => None,
                    ProtocolEntry::Members(members) => Some(Rc::new(members)),
                };
                if members.is_some() {
                    self.totals.changes += 1;
                    self.truth.forget_progress(host.id);
                }
                let content = self.truth.new_content();
                self.append(place, Proposal { id, content }, true, members);
                self.flush_too_early(place);
            }
            RaftAction::Replace => {
                let copy = copy.expect("a copy has arrived");
                self.truth.before_truncation(&host.log, copy.end());
                let (own, last) = (host.log.at(copy.last().id.index), copy.last().content);
                assert!(own.is_none_or(|own| own.content != last), "{} has the entries of the copy (S3)", host.id);
                self.truth.check_term(host, copy.end());
                host.replace(copy);
                self.totals.copies += 1;
            }
            RaftAction::Committed(last) => self.on_committed(place, last),
            RaftAction::Visible(last) => self.truth.on_visible(host, last),
            RaftAction::Changed { term, leader: Some(leader) } if leader == host.id => {
                self.totals.elections += 1;
                self.truth.on_elected(leader, term, &host.log);
            }
            RaftAction::ReadAt { token, index } => {
                self.totals.reads += 1;
                self.truth.on_read(&host.log, token, index);
            }
            RaftAction::Copy { to } => self.send_copy(place, to),
            RaftAction::Changed { .. } | RaftAction::Refused(_) => {}
        }
    }

    /// Reports entries as durable that the disk has not stored yet, as a host with a planted bug
    /// would.
    fn flush_too_early(&mut self, place: usize) {
        let host = &self.hosts[place];
        let leads = host.raft.as_ref().is_some_and(|raft| raft.leader() == Some(host.id));
        if is_planted(if leads { "flushed at the leader" } else { "flushed at a follower" }) {
            let last = host.log.last().id.index;
            self.event(place, RaftEvent::Flushed { truncations: host.truncations(), last });
        }
    }

    fn send(&mut self, place: usize, to: ReplicaId, message: RaftMessage) {
        self.hosts[place].pre_votes += u64::from(matches!(message.body, MessageBody::RequestPreVote { .. }));
        let host = &self.hosts[place];
        self.truth.on_sent(host, to, &message);
        if self.blocked == 0 {
            self.truth.check_position(host, to, &message);
        }
        let leads = host.raft.as_ref().is_some_and(|raft| raft.leads_in().is_some());
        self.news_of_leaders += u64::from(leads && matches!(message.body, MessageBody::AppendEntries(_)));
        let entries = match &message.body {
            MessageBody::AppendEntries(append) => {
                let last = append.entries.last().map_or(append.previous.index, |span| span.last);
                host.log.between(append.previous.index, last).to_vec()
            }
            _ => Vec::new(),
        };
        self.packets.push(Packet { from: host.id, to, content: Content::Message(message, entries) });
    }

    /// Sends any part of the committed entries.
    fn send_copy(&mut self, place: usize, to: ReplicaId) {
        let host = &self.hosts[place];
        let Some(raft) = &host.raft else { return };
        let mut up_to = |end: usize| end - self.random.below((end - host.log.start()) as u64 + 1) as usize;
        let end = up_to(host.committed);
        let content = Content::Copy(raft.term(), Rc::new(host.copy(up_to(end), end)));
        self.packets.push(Packet { from: host.id, to, content });
    }

    fn on_committed(&mut self, place: usize, last: Index) {
        let before = self.truth.committed.len();
        self.truth.on_committed(&self.hosts, place, last);
        self.totals.committed += (self.truth.committed.len() - before) as u64;
        let host = &mut self.hosts[place];
        host.committed = host.log.after(last);
        while let Some(proposal) = host.proposals.pop_front_if(|proposal| proposal.id.index <= last) {
            // The entry that is committed there may be that of a later leader (S6).
            let raft = host.raft.as_ref().unwrap();
            if raft.log().at(proposal.id.index) == Some(proposal.id) || is_planted("S6") {
                self.totals.acknowledged += 1;
                self.truth.on_acknowledged(&host.log, proposal);
            }
        }
        if self.random.below(8) == 0 {
            host.remember_commit(last);
        }
    }
}
