//! A schedule: a group of replicas, a network and its faults, all decided by a seed.

use ailurus_model::ReplicaId;
use ailurus_raft::MemberIds;

use crate::pair::{Packet, Pair, Stored};
use crate::random::Random;

/// What has happened in schedules.
#[derive(Default, Debug)]
pub struct Totals {
    /// Events that reached a replica.
    pub events: u64,
    /// Entries that were committed.
    pub committed: u64,
    /// Terms with a leader.
    pub elections: u64,
    /// Replicas that stopped.
    pub crashes: u64,
}

/// The probabilities of a schedule, in permille of the steps.
struct Faults {
    time: u64,
    propose: u64,
    crash: u64,
    cut: u64,
    transfer: u64,
    lose: u64,
    repeat: u64,
    /// Messages that arrive much later.
    park: u64,
}

enum Machine {
    Up(Box<Pair>),
    Down(Stored),
}

/// The replicas and the messages in transit.
struct World {
    random: Random,
    members: MemberIds,
    machines: Vec<Machine>,
    packets: Vec<Packet>,
    parked: Vec<Packet>,
    faults: Faults,
    /// Bit `from * 8 + to` is set if messages from one to the other are lost.
    cuts: u64,
    contents: u64,
    totals: Totals,
}

/// Runs the schedule of a seed. Panics at the first difference.
pub fn run(seed: u64, steps: u64, totals: &mut Totals) {
    let mut world = World::new(seed);
    for _ in 0..steps {
        world.step();
    }
    let committed = |machine: &Machine| match machine {
        Machine::Up(pair) => pair.committed(),
        Machine::Down(_) => 0,
    };
    totals.events += world.totals.events;
    totals.committed += world.machines.iter().map(committed).max().unwrap_or(0);
    totals.elections += world.totals.elections;
    totals.crashes += world.totals.crashes;
}

impl World {
    fn new(seed: u64) -> World {
        let mut random = Random(seed);
        let voters = [2, 3, 3, 3, 4, 5, 5][random.below(7) as usize];
        let learners = u64::from(random.chance(200));
        let ids = |from: u64, to: u64| (from..=to).map(ReplicaId).collect::<Vec<_>>();
        let members = MemberIds { voters: ids(1, voters), learners: ids(voters + 1, voters + learners) };
        // Most schedules lack some of the faults.
        let mut rate = |usual: u64| match random.below(4) {
            0 => 0,
            1 => usual * 5,
            _ => usual,
        };
        let faults = Faults {
            time: 80 + rate(20),
            propose: 40 + rate(20),
            crash: rate(4),
            cut: rate(6),
            transfer: rate(4),
            lose: rate(30),
            repeat: rate(20),
            park: rate(10),
        };
        let mut world = World {
            machines: members.iter().map(|_| Machine::Down(Stored::default())).collect(),
            random,
            members,
            packets: Vec::new(),
            parked: Vec::new(),
            faults,
            cuts: 0,
            contents: 0,
            totals: Totals::default(),
        };
        for place in 0..world.machines.len() {
            world.start(place);
        }
        world
    }

    fn start(&mut self, place: usize) {
        let Machine::Down(stored) = &mut self.machines[place] else { return };
        let (stored, id) = (std::mem::take(stored), ReplicaId(place as u64 + 1));
        let (knows_committed, seed) = (self.random.chance(500), self.random.next());
        let pair = Pair::start(id, &self.members, stored, knows_committed, seed);
        self.machines[place] = Machine::Up(Box::new(pair));
    }

    fn step(&mut self) {
        let place = self.random.below(self.machines.len() as u64) as usize;
        let mut choice = self.random.below(1000);
        let mut is = |permille: u64| {
            let hit = choice < permille;
            choice = choice.wrapping_sub(permille);
            hit
        };
        let faults = &self.faults;
        if is(faults.time) {
            self.pass_time(place);
        } else if is(faults.propose) {
            self.contents += 1;
            let content = self.contents;
            self.event(place, |pair| if pair.takes_entries() { pair.propose(content) } else { Vec::new() });
        } else if is(faults.crash) {
            self.crash(place);
        } else if is(faults.cut) {
            self.cuts = if self.random.chance(500) { 0 } else { self.random.next() & self.random.next() };
        } else if is(faults.transfer) {
            let to = ReplicaId(self.random.below(self.machines.len() as u64) + 1);
            self.event(place, |pair| pair.transfer(to));
        } else {
            self.deliver();
        }
    }

    /// Lets a replica take an event, and its messages leave.
    fn event(&mut self, place: usize, event: impl FnOnce(&mut Pair) -> Vec<Packet>) {
        let Machine::Up(pair) = &mut self.machines[place] else { return };
        self.totals.events += 1;
        let before = pair.leader();
        self.packets.extend(event(pair));
        let after = pair.leader().filter(|(_, leader)| leader.0 == place as u64 + 1);
        self.totals.elections += u64::from(after.is_some() && after != before);
    }

    /// Lets a clock reach the next timeout, or stop before. A replica that is down starts instead.
    fn pass_time(&mut self, place: usize) {
        let Machine::Up(pair) = &self.machines[place] else { return self.start(place) };
        let left = pair.time_left();
        let duration = if self.random.chance(700) { left } else { 1 + self.random.below(left) };
        self.event(place, |pair| pair.pass_time(duration));
    }

    fn crash(&mut self, place: usize) {
        self.totals.crashes += 1;
        let machine = std::mem::replace(&mut self.machines[place], Machine::Down(Stored::default()));
        self.machines[place] = match machine {
            Machine::Up(pair) => Machine::Down(pair.crash()),
            down => down,
        };
    }

    fn deliver(&mut self) {
        let is_late = !self.parked.is_empty() && self.random.chance(20);
        let packets = if is_late { &mut self.parked } else { &mut self.packets };
        if packets.is_empty() {
            return;
        }
        let chosen = self.random.below(packets.len() as u64) as usize;
        let packet = packets.swap_remove(chosen);
        if self.cuts >> (packet.from.0 % 8 * 8 + packet.to.0 % 8) & 1 == 1 || self.random.chance(self.faults.lose) {
            return;
        }
        if self.random.chance(self.faults.repeat) {
            self.packets.push(packet.clone());
        }
        if self.random.chance(self.faults.park) {
            return self.parked.push(packet);
        }
        self.event(packet.to.0 as usize - 1, |pair| pair.receive(packet));
    }
}
