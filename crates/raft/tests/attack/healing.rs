//! The end of a world: its faults end, and everything must work soon. Then one replica at a time
//! has a problem that must not concern the others.

use ailurus_model::{ReplicaId, Term};
use ailurus_raft::{MessageBody, RaftEvent};

use super::faults::Faults;
use super::host::Host;
use super::world::{Content, Packet, World, link};

/// Number of election timeouts within which a healthy world must make progress. One election takes
/// up to two timeouts, and several may fail because replicas begin them at the same moment.
const TIMEOUTS_MAX: u64 = 40;

/// Number of messages and flushes that may follow from one moment. More show that replicas answer
/// each other without end.
const EXCHANGES_MAX: u32 = 20_000;

/// Returns all links to a replica.
fn links_to(receiver: ReplicaId) -> u64 {
    (1..8).fold(0, |links, sender| links | link(ReplicaId(sender), receiver))
}

/// Returns all links from a replica.
fn links_from(sender: ReplicaId) -> u64 {
    (1..8).fold(0, |links, receiver| links | link(sender, ReplicaId(receiver)))
}

impl World {
    /// Ends all faults. Messages and disks are now much faster than the timeouts. New entries must
    /// be committed soon, and reach all members.
    pub(crate) fn heal(&mut self) {
        (self.cuts, self.slow, self.blocked, self.faults) = (0, 0, 0, Faults::default());
        self.packets.append(&mut self.parked);
        for place in 0..self.hosts.len() {
            if self.hosts[place].raft.is_none() {
                self.start(place);
            }
        }
        self.commit_more("after healing");
        self.run_for(5);
        let before = self.leader();
        let messages = self.news_of_leaders;
        self.run_for(5);
        assert_eq!(self.leader(), before, "a healthy leader is replaced");
        assert_eq!(self.news_of_leaders, messages, "there is no news, and the leader sends more than heartbeats");
        let leader = &self.hosts[before.0];
        let members = leader.raft.as_ref().unwrap().members();
        assert!(leader.raft.as_ref().unwrap().is_idle(leader.now), "a leader without news is not idle");
        assert!(members.is_voter(leader.id), "{} leads and is not a voter", leader.id);
        for host in members.iter().map(|member| &self.hosts[member.0 as usize - 1]) {
            assert_eq!(host.committed, self.truth.committed.len(), "{} lacks committed entries", host.id);
        }
    }

    /// Gives one member a problem, and checks that the others go on.
    pub(crate) fn disturb(&mut self) {
        let (leader, term) = self.leader();
        let id = self.hosts[leader].id;
        let members = self.hosts[leader].raft.as_ref().unwrap().members();
        let others: Vec<ReplicaId> = members.voters.iter().copied().filter(|voter| *voter != id).collect();
        if others.len() < 2 {
            return;
        }
        let follower = others[self.random.below(others.len() as u64) as usize];
        match self.random.below(7) {
            0 => self.starve(follower),
            1 => self.cut_off(follower),
            2 => self.stall_disks(),
            3 | 4 => return self.cut_off_leader(id),
            5 => self.hand_over_in_vain(leader, follower),
            _ => return self.hand_over(leader, follower),
        }
        assert_eq!(self.leader(), (leader, term), "a healthy leader is replaced");
    }

    /// A follower that never gets new entries still hears that there is a leader.
    fn starve(&mut self, follower: ReplicaId) {
        self.starved = Some(follower);
        self.commit_more("while a follower lags");
        if self.random.below(2) == 0 {
            // The follower now needs entries that the leader has no more.
            let leader = self.leader().0;
            let last = self.hosts[leader].log.index_before(self.hosts[leader].committed);
            self.remove_prefix(leader, last);
        }
        let pre_votes = self.pre_votes(follower);
        self.run_for(10);
        assert_eq!(self.pre_votes(follower), pre_votes, "a follower that hears the leader wants an election");
        self.starved = None;
        self.commit_more("after a follower lagged");
    }

    fn pre_votes(&self, replica: ReplicaId) -> u64 {
        self.hosts[replica.0 as usize - 1].pre_votes
    }

    /// A replica that was cut off does not disturb the others when it returns.
    fn cut_off(&mut self, follower: ReplicaId) {
        self.cuts = links_to(follower) | if self.random.below(2) == 0 { 0 } else { links_from(follower) };
        if self.random.below(2) == 0 {
            self.commit_more("while a follower is cut off");
        }
        self.run_for(10);
        let leader = &self.hosts[self.leader().0];
        let raft = leader.raft.as_ref().unwrap();
        assert!(raft.is_absent(follower, leader.now) && raft.is_idle(leader.now), "an absent member prevents idleness");
        self.cuts = 0;
        self.run_for(5);
        self.commit_more("after a follower was cut off");
    }

    /// Replicas whose disks do not answer are still there.
    fn stall_disks(&mut self) {
        self.are_disks_stalled = true;
        for place in 0..self.hosts.len() {
            self.propose(place);
        }
        self.run_for(5);
        self.are_disks_stalled = false;
        self.commit_more("after disks stalled");
    }

    /// A leader that hears nothing lets others lead, also if they hear the leader.
    fn cut_off_leader(&mut self, leader: ReplicaId) {
        self.cuts = links_to(leader) | if self.random.below(2) == 0 { 0 } else { links_from(leader) };
        self.run_for(TIMEOUTS_MAX / 2);
        assert_ne!(self.hosts[self.leader().0].id, leader, "a leader that hears nothing still leads");
        self.commit_more("after a leader was cut off");
        self.cuts = 0;
        self.commit_more("after a leader has returned");
    }

    /// Another voter leads at once if it is asked to, also if it lacks entries at first.
    fn hand_over(&mut self, leader: usize, to: ReplicaId) {
        self.propose(leader);
        self.event(leader, RaftEvent::Transfer { to });
        self.exchange();
        assert_eq!(self.hosts[self.leader().0].id, to, "the leadership was not handed over");
        self.commit_more("after the leadership was handed over");
    }

    /// A transfer to a voter that is cut off is given up, also if a read comes before each timer.
    fn hand_over_in_vain(&mut self, leader: usize, to: ReplicaId) {
        self.cuts = links_to(to);
        self.event(leader, RaftEvent::Transfer { to });
        for _ in 0..2 * self.options.election_timeout / self.options.round_interval {
            self.hosts.iter_mut().for_each(|host| host.now += self.options.round_interval);
            self.event(leader, RaftEvent::Read { token: self.truth.committed.len() as u64 });
            self.fire_timer(leader);
            self.exchange();
        }
    }

    /// Lets clients append until something new is committed.
    fn commit_more(&mut self, when: &str) {
        let goal = self.truth.committed.len() + 3;
        let mut elapsed = 0;
        while self.truth.committed.len() < goal {
            for place in 0..self.hosts.len() {
                self.propose(place);
            }
            self.exchange();
            elapsed += self.pass_time_everywhere();
            assert!(elapsed < TIMEOUTS_MAX * self.options.election_timeout, "no progress {when}");
        }
    }

    /// Returns the place of the leader with the latest term, and the term.
    fn leader(&self) -> (usize, Term) {
        let leads = |host: &Host| host.raft.as_ref().filter(|raft| raft.leads_in().is_some()).map(|raft| raft.term());
        let leaders = self.hosts.iter().enumerate().filter_map(|(place, host)| Some((place, leads(host)?)));
        leaders.max_by_key(|(_, term)| *term).expect("there is a leader")
    }

    /// Lets time pass for a number of election timeouts.
    fn run_for(&mut self, timeouts: u64) {
        let mut elapsed = 0;
        while elapsed < timeouts * self.options.election_timeout {
            self.exchange();
            elapsed += self.pass_time_everywhere();
        }
        self.exchange();
    }

    /// Lets messages arrive and disks work until nothing is left to do at this moment.
    fn exchange(&mut self) {
        for _ in 0..EXCHANGES_MAX {
            let busy = self.hosts.iter().position(|host| host.unflushed() > 0 && !self.are_disks_stalled);
            if let Some(busy) = busy.filter(|_| self.packets.is_empty() || self.random.below(4) == 0) {
                self.flush(busy, u64::MAX);
            } else if self.packets.is_empty() {
                return;
            } else {
                let chosen = self.random.below(self.packets.len() as u64) as usize;
                let packet = self.packets.swap_remove(chosen);
                if self.cuts & link(packet.from, packet.to) == 0 && !self.is_starved(&packet) {
                    self.deliver(packet);
                }
            }
        }
        panic!("replicas exchange messages without end");
    }

    fn is_starved(&self, packet: &Packet) -> bool {
        let has_entries = |content: &Content| match content {
            Content::Message(message, _) => {
                matches!(&message.body, MessageBody::AppendEntries(append) if !append.entries.is_empty())
            }
            Content::Copy(..) => true,
        };
        self.starved == Some(packet.to) && has_entries(&packet.content)
    }

    /// Lets all clocks advance together until the next timeout of one replica. Returns the time.
    fn pass_time_everywhere(&mut self) -> u64 {
        let left = |host: &Host| host.raft.as_ref().unwrap().next_time().saturating_sub(host.now);
        let left = self.hosts.iter().map(left).min().unwrap().max(1);
        for place in 0..self.hosts.len() {
            self.hosts[place].now += left;
            self.fire_timer(place);
        }
        left
    }

    /// Tells a replica the time if its timer is due.
    fn fire_timer(&mut self, place: usize) {
        if self.hosts[place].raft.as_ref().unwrap().next_time() <= self.hosts[place].now {
            self.event(place, RaftEvent::Time);
        }
    }
}
