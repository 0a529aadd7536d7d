//! Performs the commands of a conversation with replicas whose disks and messages wait until they
//! are told to continue.

use std::collections::BTreeMap;
use std::fmt::Write;

use ailurus_model::{Index, ReplicaId, Term};
use ailurus_raft::{
    Entries, EntryId, MemberIds, MembersHistory, MessageBody, ProtocolEntry, Raft, RaftAction, RaftEvent,
    RaftHardState, RaftMessage, RaftOptions, Restored, TermSpan, TermTable,
};

use super::is_planted;
use super::text;

/// The last index of each entry of a log, with the members that it sets.
#[derive(Clone, Default)]
struct Log(Vec<(EntryId, Option<MemberIds>)>);

impl Entries for Log {
    /// One entry fits into a message.
    fn end_of_message(&self, after: Index) -> Index {
        let next = self.0.iter().find(|(entry, _)| entry.index > after);
        next.expect("there is an entry").0.index
    }
}

/// An operation that a disk has not performed yet.
enum Operation {
    Log { truncations: u32, log: Log },
    Save(RaftHardState),
}

/// A replica and its disk.
struct Player {
    raft: Option<Raft>,
    now: u64,
    log: Log,
    truncations: u32,
    disk: (Log, RaftHardState),
    queue: Vec<Operation>,
}

#[derive(Clone)]
struct Letter {
    from: ReplicaId,
    to: ReplicaId,
    message: RaftMessage,
    entries: Vec<(EntryId, Option<MemberIds>)>,
}

/// The replicas and the messages between them.
#[derive(Default)]
pub(crate) struct Stage {
    options: RaftOptions,
    founders: MemberIds,
    players: BTreeMap<ReplicaId, Player>,
    letters: Vec<Letter>,
    /// Copies of messages that arrive later.
    kept: Vec<Letter>,
    output: String,
}

fn number(word: &str) -> i64 {
    word.parse().unwrap_or_else(|_| panic!("{word} is not a number"))
}

fn replica(word: &str) -> ReplicaId {
    ReplicaId(number(word) as u64)
}

fn parse_members(words: &[&str]) -> MemberIds {
    let mut lists = words.split(|word| *word == "learners").map(|list| list.iter().map(|word| replica(word)).collect());
    MemberIds { voters: lists.next().unwrap_or_default(), learners: lists.next().unwrap_or_default() }
}

/// Parses `1/3 2/7`.
fn parse_log(words: &[&str]) -> Log {
    let entry = |word: &&str| {
        let (term, index) = word.split_once('/').unwrap_or_else(|| panic!("{word} is not an entry"));
        (EntryId { term: Term(number(term) as i32), index: Index(number(index)) }, None)
    };
    Log(words.iter().map(entry).collect())
}

impl Stage {
    /// Performs a command and returns what happens.
    pub(crate) fn perform(&mut self, command: &str) -> String {
        let words: Vec<&str> = command.split_whitespace().collect();
        match words[..] {
            ["voters", ref ids @ ..] => self.founders = parse_members(ids),
            ["early", "answers"] => self.options.early_answers = true,
            ["start", id, "term", term, "log", ref log @ ..] => {
                let state = RaftHardState { term: Term(number(term) as i32), vote: None };
                self.players.insert(replica(id), Player::new(parse_log(log), state));
                self.start(replica(id));
            }
            ["start", ref ids @ ..] => {
                for id in ids.iter().map(|id| replica(id)) {
                    self.players.entry(id).or_insert_with(|| Player::new(Log::default(), RaftHardState::default()));
                    self.start(id);
                }
            }
            ["crash", id] => self.player(id).crash(),
            ["kill", id] => self.player(id).kill(),
            ["wipe", id, "as", next] => self.wipe(replica(id), replica(next)),
            ["outcome", id, entry] => self.outcome(id, parse_log(&[entry]).0[0].0),
            ["tick", id] => self.tick(id),
            ["time", id] => self.time(id),
            ["poll", id] => self.event(replica(id), RaftEvent::Time, &[]),
            ["wait", time] => self.players.values_mut().for_each(|player| player.now += number(time) as u64),
            ["flush", ref ids @ ..] => ids.iter().for_each(|id| self.flush(replica(id))),
            ["deliver", ref links @ ..] => self.deliver(links),
            ["first", link] => {
                let later = self.letters.iter().position(|letter| letter.is_on(&[link])).map_or(0, |first| first + 1);
                let later = self.letters.split_off(later);
                self.deliver(&[link]);
                self.letters.extend(later);
            }
            ["lose", ref links @ ..] => self.letters.retain(|letter| !letter.is_on(links)),
            ["keep", ref links @ ..] => {
                self.kept.extend(self.letters.iter().filter(|letter| letter.is_on(links)).cloned());
            }
            ["release"] => self.letters.append(&mut self.kept),
            ["complete", ref ids @ ..] => self.complete(ids),
            ["elect", id, "with", ref ids @ ..] => self.elect(id, ids),
            ["propose", id, count] => self.propose(replica(id), number(count)),
            ["transfer", id, to] => self.event(replica(id), RaftEvent::Transfer { to: replica(to) }, &[]),
            ["read", id, token] => self.event(replica(id), RaftEvent::Read { token: number(token) as u64 }, &[]),
            ["change", id, ref members @ ..] => {
                self.event(replica(id), RaftEvent::ChangeMembers(parse_members(members)), &[]);
            }
            ["trim", id, last] => self.event(replica(id), RaftEvent::RemovedPrefix { last: Index(number(last)) }, &[]),
            ["copy", from, to] => {
                self.tell_term(from, replica(to));
                self.copy(from, replica(to));
            }
            ["copy", from, to, "without", "term"] => self.copy(from, replica(to)),
            ["show", ref ids @ ..] => ids.iter().for_each(|id| self.show(id)),
            ["quietly", ..] => {
                self.perform(&words[1..].join(" "));
                self.output.clear();
            }
            _ => panic!("no command `{command}`"),
        }
        std::mem::take(&mut self.output)
    }

    fn player(&mut self, id: &str) -> &mut Player {
        self.players.get_mut(&replica(id)).unwrap_or_else(|| panic!("{id} was not started"))
    }

    fn start(&mut self, id: ReplicaId) {
        let player = self.players.get_mut(&id).expect("it exists");
        player.start(id, self.options, &self.founders);
    }

    fn note(&mut self, line: &str) {
        writeln!(self.output, "{line}").expect("a string takes everything");
    }

    /// Gives an event to a replica, and notes what it wants.
    fn event(&mut self, id: ReplicaId, event: RaftEvent, received: &[(EntryId, Option<MemberIds>)]) {
        let player = self.players.get_mut(&id).expect("it exists");
        let Some(raft) = &mut player.raft else { return };
        let mut actions = Vec::new();
        raft.step(player.now, event, &player.log, &mut actions);
        for action in actions {
            self.note(&format!("  {id}: {}", text::action(id, &action)));
            let player = self.players.get_mut(&id).expect("it exists");
            if let Some((to, message)) = player.perform(action, received) {
                let entries = player.entries_of(&message);
                self.letters.push(Letter { from: id, to, message, entries });
            }
        }
    }

    fn flush(&mut self, id: ReplicaId) {
        let player = self.players.get_mut(&id).expect("it exists");
        for operation in std::mem::take(&mut player.queue) {
            let event = self.players.get_mut(&id).expect("it exists").store(operation);
            self.event(id, event, &[]);
        }
    }

    /// Delivers the messages that are on these links now, such as `1-2`, or all messages.
    fn deliver(&mut self, links: &[&str]) {
        let (now, later) = std::mem::take(&mut self.letters).into_iter().partition(|letter| letter.is_on(links));
        self.letters = later;
        let now: Vec<Letter> = now;
        for Letter { from, to, message, entries } in now {
            self.note(&format!("{from}-{to}, {}", text::message(&message)));
            let entries = if is_planted("S8") { self.players[&from].entries_of(&message) } else { entries };
            self.event(to, RaftEvent::Received { from, message }, &entries);
        }
    }

    /// Lets disks work and messages arrive between these replicas, or all, until nothing is left.
    fn complete(&mut self, ids: &[&str]) {
        let all: Vec<String> = self.players.keys().map(ReplicaId::to_string).collect();
        let ids: Vec<&str> = if ids.is_empty() { all.iter().map(String::as_str).collect() } else { ids.to_vec() };
        let links: Vec<String> = ids.iter().flat_map(|from| ids.iter().map(move |to| format!("{from}-{to}"))).collect();
        let links: Vec<&str> = links.iter().map(String::as_str).collect();
        for _ in 0..100 {
            ids.iter().for_each(|id| self.flush(replica(id)));
            if !self.letters.iter().any(|letter| letter.is_on(&links)) {
                return;
            }
            self.deliver(&links);
        }
        panic!("the replicas talk without end");
    }

    /// Lets a replica become the leader with the votes of others. Its first entry is not delivered.
    fn elect(&mut self, id: &str, others: &[&str]) {
        let links: Vec<String> =
            others.iter().flat_map(|other| [format!("{id}-{other}"), format!("{other}-{id}")]).collect();
        let links: Vec<&str> = links.iter().map(String::as_str).collect();
        for _ in 0..20 {
            others.iter().chain([&id]).for_each(|id| self.flush(replica(id)));
            if self.player(id).raft().leads_in().is_some() {
                return;
            }
            if !self.letters.iter().any(|letter| letter.is_on(&links)) {
                self.time(id);
            }
            self.deliver(&links);
        }
        panic!("{id} is not elected");
    }

    /// Lets the clock of a replica reach its next timeout.
    fn time(&mut self, id: &str) {
        let player = self.player(id);
        player.now = player.raft().next_time().max(player.now);
        self.event(replica(id), RaftEvent::Time, &[]);
    }

    /// Tells a replica the time if its timer is due, as a host does.
    fn tick(&mut self, id: &str) {
        let player = self.player(id);
        if player.raft().next_time() <= player.now {
            self.event(replica(id), RaftEvent::Time, &[]);
        }
    }

    /// Gives the machine of a replica an empty disk. The replica on it is another one (S17).
    fn wipe(&mut self, id: ReplicaId, next: ReplicaId) {
        self.players.get_mut(&id).expect("it exists").crash();
        let next = if is_planted("S17") { id } else { next };
        self.players.insert(next, Player::new(Log::default(), RaftHardState::default()));
        self.start(next);
    }

    /// Notes what a host tells the producer of an entry (S6).
    fn outcome(&mut self, id: &str, entry: EntryId) {
        let raft = self.player(id).raft();
        let outcome = if raft.committed() < entry.index {
            "waits"
        } else if raft.log().at(entry.index) == Some(entry) || is_planted("S6") {
            "success"
        } else {
            "failure"
        };
        self.note(&format!("  {outcome}"));
    }

    /// Appends an entry with `count` records at a leader.
    fn propose(&mut self, id: ReplicaId, count: i64) {
        let player = self.players.get_mut(&id).expect("it exists");
        let term = player.raft().leads_in().or_else(|| is_planted("S7").then(|| player.raft().term()));
        let Some(term) = term else { return self.note("  refused") };
        let last = Index(player.log.last().0 + count);
        player.log.0.push((EntryId { term, index: last }, None));
        player.write();
        self.event(id, RaftEvent::Proposed { last }, &[]);
    }

    /// Reports the term with which a copy travels (S20).
    fn tell_term(&mut self, from: &str, to: ReplicaId) {
        let message = RaftMessage { term: self.player(from).raft().term(), body: MessageBody::Outdated };
        if !is_planted("S20 copy") {
            self.event(to, RaftEvent::Received { from: replica(from), message }, &[]);
        }
    }

    /// Sends the state at the beginning of one log to another replica.
    fn copy(&mut self, from: &str, to: ReplicaId) {
        let raft = self.player(from).raft();
        let base = raft.log().base();
        let (log, members) = (TermTable::new(base), MembersHistory::new(base.index, raft.members().clone()));
        self.event(to, RaftEvent::Copied { log, members }, &[(base, None)]);
    }

    fn show(&mut self, id: &str) {
        let player = self.player(id);
        let entries: Vec<String> = player.log.0.iter().map(|(entry, _)| text::entry(*entry)).collect();
        let raft = player.raft();
        let members = text::members(raft.members());
        let known = raft.members().iter().filter_map(|member| Some((member, raft.progress(member)?.0)));
        let known: String = known.map(|(member, flushed)| format!(", {member} has {flushed}")).collect();
        let (term, committed, entries) = (raft.term(), raft.committed(), entries.join(" "));
        let line = format!("  {id}: term {term}, committed {committed}, {members}, log {entries}{known}");
        self.note(&line);
    }
}

impl Letter {
    fn is_on(&self, links: &[&str]) -> bool {
        links.is_empty() || links.contains(&format!("{}-{}", self.from, self.to).as_str())
    }
}

impl Player {
    fn new(log: Log, state: RaftHardState) -> Player {
        Player { raft: None, now: 0, log: Log::default(), truncations: 0, disk: (log, state), queue: Vec::new() }
    }

    fn raft(&self) -> &Raft {
        self.raft.as_ref().expect("it runs")
    }

    fn start(&mut self, id: ReplicaId, options: RaftOptions, founders: &MemberIds) {
        let durable = self.disk.clone();
        // A new process reads what its predecessor wrote, and flushes it (S12).
        for operation in std::mem::take(&mut self.queue) {
            self.store(operation);
        }
        let (log, hard_state) = self.disk.clone();
        if is_planted("S12") {
            self.disk = durable;
        }
        let mut terms = TermTable::new(TermTable::EMPTY);
        let mut members = MembersHistory::new(Index(-1), founders.clone());
        for (entry, change) in &log.0 {
            terms.append(TermSpan { term: entry.term, last: entry.index });
            change.iter().for_each(|next| members.append(entry.index, next.clone()));
        }
        (self.log, self.truncations) = (log, 0);
        let restored = Restored { hard_state, log: terms, members, committed: Index(-1) };
        self.raft = Some(Raft::new(id, options, restored, id.0, self.now));
    }

    /// Ends the process. The operating system keeps what was written.
    fn kill(&mut self) {
        self.raft = None;
    }

    fn crash(&mut self) {
        self.raft = None;
        self.queue.clear();
    }

    /// Performs what the replica wants. Returns a message that must be sent.
    fn perform(
        &mut self,
        action: RaftAction,
        received: &[(EntryId, Option<MemberIds>)],
    ) -> Option<(ReplicaId, RaftMessage)> {
        match action {
            RaftAction::Send { to, message } => return Some((to, message)),
            RaftAction::Save(state) => self.queue.push(Operation::Save(state)),
            RaftAction::Truncate { last } => {
                self.log.0.retain(|(entry, _)| entry.index <= last);
                self.truncations += 1;
            }
            RaftAction::Append { after } => {
                self.log.0.extend(received.iter().filter(|(entry, _)| entry.index > after).cloned());
                self.write();
            }
            RaftAction::AppendControl { index, control } => {
                let members = if let ProtocolEntry::Members(members) = control { Some(members) } else { None };
                self.log.0.push((EntryId { term: self.raft().term(), index }, members));
                self.write();
            }
            RaftAction::Replace => {
                self.log.0 = received.to_vec();
                self.truncations += 1;
                self.write();
            }
            _ => {}
        }
        None
    }

    /// Lets the disk store the log as it is now.
    fn write(&mut self) {
        self.queue.push(Operation::Log { truncations: self.truncations, log: self.log.clone() });
    }

    fn store(&mut self, operation: Operation) -> RaftEvent {
        match operation {
            Operation::Save(state) => {
                self.disk.1 = state;
                RaftEvent::Saved(state)
            }
            Operation::Log { truncations, log } => {
                self.disk.0 = log;
                RaftEvent::Flushed { truncations, last: self.disk.0.last() }
            }
        }
    }

    /// Returns the entries that a message names.
    fn entries_of(&self, message: &RaftMessage) -> Vec<(EntryId, Option<MemberIds>)> {
        let MessageBody::AppendEntries(append) = &message.body else { return Vec::new() };
        let last = append.entries.last().map_or(append.previous.index, |span| span.last);
        let is_sent =
            |(entry, _): &&(EntryId, Option<MemberIds>)| append.previous.index < entry.index && entry.index <= last;
        self.log.0.iter().filter(is_sent).cloned().collect()
    }
}

impl Log {
    fn last(&self) -> Index {
        self.0.last().map_or(Index(-1), |(entry, _)| entry.index)
    }
}
