//! The steps of single machines. The core is deterministic, so each step is computed only once.

use std::rc::Rc;

use ailurus_raft::RaftHardState;

use super::bounds::Bounds;
use super::links::{EMPTY, Links};
use super::machine::{Age, Incident, Log, Machine, expiry};
use super::table::{Map, Table};

/// A group of causes.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Source {
    Incidents,
    Link { side: u8, link: u32 },
}

/// The cause of a step.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Cause {
    Incident(Incident),
    Message { side: usize, number: u32 },
}

/// The result of a step.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Step {
    /// The machine afterwards.
    pub(crate) machine: u32,
    /// The messages to each side, as links.
    pub(crate) sent: [u32; 2],
    pub(crate) is_elected: bool,
    /// The committed position has moved forward.
    pub(crate) commits: bool,
}

/// All states of a machine that have occurred, by their numbers, and the steps between them.
pub(crate) struct Steps {
    bounds: Bounds,
    pub(crate) machines: Table<Machine>,
    pub(crate) links: Links,
    /// For each machine, the one that it would be if its sides were exchanged, and its age.
    facts: Vec<(u32, Age)>,
    single: Map<(u32, Cause), Option<Step>>,
    lists: Map<(u32, Source), Rc<[Step]>>,
}

impl Steps {
    /// Begins with the machine 0, which has an empty disk.
    pub(crate) fn new(bounds: Bounds) -> Steps {
        let first = Machine::start(Log::default(), RaftHardState::default());
        let (facts, machines) = (vec![(0, first.age())], Table::with(first));
        Steps { bounds, machines, links: Links::new(), facts, single: Map::default(), lists: Map::default() }
    }

    pub(crate) fn mirror(&self, machine: u32) -> u32 {
        self.facts[machine as usize].0
    }

    pub(crate) fn age(&self, machine: u32) -> Age {
        self.facts[machine as usize].1
    }

    /// Returns the steps that a machine can take because of a source.
    pub(crate) fn of(&mut self, machine: u32, source: Source) -> Rc<[Step]> {
        if let Some(steps) = self.lists.get(&(machine, source)) {
            return steps.clone();
        }
        let causes: Vec<Cause> = match source {
            Source::Incidents => {
                self.machines.get(machine).incidents(self.bounds).into_iter().map(Cause::Incident).collect()
            }
            Source::Link { side, link } => {
                self.links.get(link).iter().map(|&number| Cause::Message { side: side.into(), number }).collect()
            }
        };
        let mut steps: Vec<Step> = causes.into_iter().filter_map(|cause| self.step(machine, cause)).collect();
        steps.retain(|step| step.machine != machine || step.sent != [EMPTY; 2]);
        steps.sort_unstable();
        steps.dedup();
        self.lists.entry((machine, source)).or_insert(steps.into()).clone()
    }

    /// Returns a step, unless it exceeds the bounds. Checks that the core treats both sides alike.
    fn step(&mut self, machine: u32, cause: Cause) -> Option<Step> {
        if let Some(step) = self.single.get(&(machine, cause)) {
            return *step;
        }
        let mirrored = match cause {
            Cause::Message { side, number } => Cause::Message { side: 1 - side, number },
            Cause::Incident(_) => cause,
        };
        let (step, image) = (self.compute(machine, cause), self.compute(self.mirror(machine), mirrored));
        if let (Some(step), Some(image)) = (step, image) {
            for (new, mirror) in [(step.machine, image.machine), (image.machine, step.machine)] {
                if new as usize == self.facts.len() {
                    self.facts.push((mirror, self.machines.get(new).age()));
                }
            }
            assert!(self.age(step.machine) >= self.age(machine), "reduction: the age goes back");
        }
        let reflect =
            |step: Step| Step { machine: self.mirror(step.machine), sent: [step.sent[1], step.sent[0]], ..step };
        assert_eq!(step.map(reflect), image, "reduction: the sides differ");
        self.single.insert((machine, cause), step);
        step
    }

    fn compute(&mut self, machine: u32, cause: Cause) -> Option<Step> {
        let before = self.machines.get(machine);
        let mut after = before.clone();
        let output = match cause {
            Cause::Incident(incident) => after.undergo(incident, self.bounds),
            Cause::Message { side, number } => after.receive(side, self.links.messages.get(number), self.bounds),
        };
        let commits = after.raft.committed() > before.raft.committed();
        (!output.is_beyond).then(|| Step {
            machine: self.machines.number(after),
            sent: output.sent.map(|messages| self.links.of(messages)),
            is_elected: output.is_elected,
            commits,
        })
    }

    /// Checks that it was right to forget expired messages: none has an effect on any machine. One
    /// side is enough, because the table has the mirror of each machine.
    pub(crate) fn check_expiry(&self) {
        for before in self.machines.all() {
            let mut after = before.clone();
            for message in self.links.messages.all().iter().filter(|message| expiry(message) < before.age()) {
                let is_silent = after.receive(0, message, self.bounds).sent.iter().all(Vec::is_empty);
                assert!(is_silent && after == *before, "reduction: {message:?} has an effect on {before:?}");
            }
        }
    }
}
