//! The search through the states of three machines and their network.

use std::collections::{BTreeMap, VecDeque};

use super::bounds::Bounds;
use super::links::EMPTY;
use super::machine::Log;
use super::steps::{Source, Step, Steps};
use super::table::{Map, Table};
use super::truth;

/// The end of a list of states.
const NONE: u32 = u32::MAX;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Mode {
    /// Each state has the messages of one history, so a violation is real.
    Exact,
    /// States with the same machines share their messages where possible. There are far fewer
    /// states, and they allow more than can happen. A violation can be a false alarm.
    Merging,
}

/// The part of a state that the invariants are about.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
struct Cluster {
    machines: [u32; 3],
    /// The entries that were ever committed, as a number in [`Search::logs`].
    committed: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
struct State {
    cluster: Cluster,
    /// For each machine, the link from each side.
    links: [[u32; 2]; 3],
    /// A bit for each term that has had a leader.
    elected: u8,
}

impl State {
    /// Returns a number that grows with the age of each machine.
    fn layer(&self, steps: &Steps) -> u32 {
        let ages = self.cluster.machines.map(|machine| steps.age(machine));
        let mut ages = ages.map(|(term, part)| 3 * term.0 as u32 + part as u32);
        ages.sort_unstable();
        ages[2] << 16 | ages[1] << 8 | ages[0]
    }

    fn rotated(mut self) -> State {
        let ([a, b, c], [x, y, z]) = (self.cluster.machines, self.links);
        (self.cluster.machines, self.links) = ([b, c, a], [y, z, x]);
        self
    }

    fn mirrored(mut self, steps: &Steps) -> State {
        let ([a, b, c], [x, y, z]) = (self.cluster.machines, self.links);
        self.cluster.machines = [a, c, b].map(|machine| steps.mirror(machine));
        self.links = [x, z, y].map(|[next, previous]| [previous, next]);
        self
    }

    /// Returns the smallest of the six states that differ only in the names of the replicas.
    fn canonical(self, steps: &Steps) -> State {
        let smallest = |state: State| state.min(state.rotated()).min(state.rotated().rotated());
        smallest(self).min(smallest(self.mirrored(steps)))
    }

    /// Returns whether each violation that can follow from `other`, which has the same cluster, can
    /// follow from this state. Additional messages prevent nothing, because they need not arrive.
    fn covers(&self, other: &State, steps: &Steps) -> bool {
        other.elected & !self.elected == 0 && steps.links.include(self.links.as_flattened(), other.links.as_flattened())
    }

    /// Returns whether this state is to stand for `other` as well, after a [`State::merge`].
    fn absorbs(&self, other: &State, mode: Mode, steps: &Steps) -> bool {
        let statements = |state: &State| State {
            links: state.links.map(|pair| pair.map(|link| steps.links.statements(link))),
            ..*state
        };
        match mode {
            Mode::Exact => self.covers(other, steps),
            Mode::Merging => statements(self).covers(&statements(other), steps),
        }
    }

    /// Adds the messages of another state with the same cluster.
    fn merge(&mut self, other: &State, steps: &mut Steps) {
        for (place, machine) in self.cluster.machines.into_iter().enumerate() {
            for (own, other) in
                self.links[place].iter_mut().zip(other.links[place]).filter(|(own, other)| *own != other)
            {
                *own = steps.links.union(*own, other, steps.age(machine));
            }
        }
    }
}

struct Visit {
    state: State,
    /// The visit from which this one was reached.
    parent: u32,
    /// The next visit with the same cluster that no other one covers.
    next: u32,
    is_waiting: bool,
}

/// The visits whose machines have the same ages.
#[derive(Default)]
struct Layer {
    /// The first visit of each cluster that no other one covers.
    clusters: Map<Cluster, u32>,
    /// Visits whose steps are not taken yet.
    waiting: VecDeque<u32>,
}

pub(crate) struct Search {
    mode: Mode,
    steps: Steps,
    logs: Table<Log>,
    visits: Vec<Visit>,
    /// No step leads to an earlier layer, so the search forgets a layer when it is done.
    layers: BTreeMap<u32, Layer>,
    /// The visit whose steps are being taken.
    current: u32,
}

impl Search {
    pub(crate) fn new(bounds: Bounds, mode: Mode) -> Search {
        Search {
            mode,
            steps: Steps::new(bounds),
            logs: Table::with(Log::default()),
            visits: Vec::new(),
            layers: BTreeMap::new(),
            current: NONE,
        }
    }

    /// Visits all states. Panics at the first violation.
    pub(crate) fn run(&mut self) {
        self.add(State::default());
        while let Some(mut youngest) = self.layers.first_entry() {
            let Some(visit) = youngest.get_mut().waiting.pop_front() else {
                youngest.remove();
                continue;
            };
            if std::mem::take(&mut self.visits[visit as usize].is_waiting) {
                self.current = visit;
                self.expand();
            }
        }
        self.current = NONE;
        self.steps.check_expiry();
    }

    /// Takes all steps of the current visit. Stops if the visit gets more messages, because it
    /// then has another turn.
    fn expand(&mut self) {
        let mut state = self.visits[self.current as usize].state;
        for has_message in [true, false] {
            for _ in 0..3 {
                state = state.rotated();
                let links = [0, 1].map(|side| Source::Link { side, link: state.links[0][usize::from(side)] });
                for source in if has_message { &links[..] } else { &[Source::Incidents] } {
                    if self.visits[self.current as usize].is_waiting {
                        return;
                    }
                    for step in self.steps.of(state.cluster.machines[0], *source).iter() {
                        let next = self.after(state, step);
                        if next != state {
                            self.add(next.canonical(&self.steps));
                        }
                    }
                }
            }
        }
    }

    /// Returns the state after a step of the first machine.
    fn after(&mut self, mut state: State, step: &Step) -> State {
        let before = std::mem::replace(&mut state.cluster.machines[0], step.machine);
        let ages = state.cluster.machines.map(|machine| self.steps.age(machine));
        if ages[0] != self.steps.age(before) {
            state.links[0] = state.links[0].map(|link| self.steps.links.union(link, EMPTY, ages[0]));
        }
        for (side, sent) in step.sent.into_iter().enumerate().filter(|(_, sent)| *sent != EMPTY) {
            let link = &mut state.links[1 + side][1 - side];
            *link = self.steps.links.union(*link, sent, ages[1 + side]);
        }
        let machine = self.steps.machines.get(step.machine);
        if step.is_elected {
            let term = 1 << machine.raft.term().0;
            assert!(state.elected & term == 0, "a term has two leaders");
            state.elected |= term;
        }
        if step.commits {
            state.cluster.committed =
                self.logs.number(truth::on_committed(self.logs.get(state.cluster.committed), machine));
        }
        state
    }

    /// Adds a visit, unless a known one covers it or can take its messages.
    fn add(&mut self, state: State) {
        let Search { steps, visits, .. } = self;
        let Cluster { machines, committed } = state.cluster;
        let layer = self.layers.entry(state.layer(steps)).or_default();
        let first = layer.clusters.entry(state.cluster).or_insert_with(|| {
            truth::check(machines.map(|machine| steps.machines.get(machine)), self.logs.get(committed));
            NONE
        });
        let (mut at, mut similar) = (*first, None);
        while let Some(known) = visits.get(at as usize) {
            if known.state.covers(&state, steps) {
                return;
            }
            if similar.is_none() && known.state.absorbs(&state, self.mode, steps) {
                similar = Some(at);
            }
            at = known.next;
        }
        let visit = similar.unwrap_or_else(|| {
            let next = std::mem::replace(first, visits.len() as u32);
            visits.push(Visit { state, parent: self.current, next, is_waiting: false });
            *first
        });
        visits[visit as usize].state.merge(&state, steps);
        if !std::mem::replace(&mut visits[visit as usize].is_waiting, true) {
            layer.waiting.push_back(visit);
        }
        self.absorb_later(visit);
    }

    /// Removes the later visits of a list that this one can stand for.
    fn absorb_later(&mut self, visit: u32) {
        let Search { steps, visits, .. } = self;
        let mut before = visit as usize;
        while let Some(&Visit { state: other, next, .. }) = visits.get(visits[before].next as usize) {
            let at = visits[before].next as usize;
            let own = &mut visits[visit as usize].state;
            if own.absorbs(&other, self.mode, steps) {
                own.merge(&other, steps);
                visits[at].is_waiting = false;
                visits[before].next = next;
            } else {
                before = at;
            }
        }
    }

    /// Returns the number of states so far.
    pub(crate) fn size(&self) -> usize {
        self.visits.len()
    }

    /// Describes the states that lead to a violation, one in each line. The order of the machines
    /// can change from line to line.
    pub(crate) fn path(&self) -> String {
        let visit = |at: u32| self.visits.get(at as usize);
        let visits: Vec<_> = std::iter::successors(visit(self.current), |last| visit(last.parent)).collect();
        let line = |visit: &Visit| {
            visit.state.cluster.machines.map(|machine| self.steps.machines.get(machine).to_string()).join(" | ") + "\n"
        };
        visits.into_iter().rev().map(line).collect()
    }
}
