//! The voters of a log, as each of its replicas knows them.

use std::collections::BTreeMap;

use ailurus_model::{Index, ReplicaId};
use ailurus_replica::Inspection;
use ailurus_rt::sim::MachineId;

/// The knowledge of the latest replica on each machine.
#[derive(Default)]
pub(super) struct Voters {
    known: BTreeMap<MachineId, Known>,
    /// The replicas that count. `None` means all.
    pub(super) placed: Option<Vec<ReplicaId>>,
}

#[derive(Debug)]
struct Known {
    own: ReplicaId,
    voters: Vec<ReplicaId>,
    /// The entry that has set the voters is at or before this index.
    since: Index,
    committed: Index,
}

impl Voters {
    pub(super) fn note(&mut self, machine: MachineId, replica: &Inspection<'_>) {
        let Inspection { own, log, voters, .. } = *replica;
        let (own, since, committed) = (own.replica, log.frontiers().appended, log.last_committed());
        match self.known.get_mut(&machine).filter(|known| known.own == own && known.voters == voters) {
            Some(known) => (known.since, known.committed) = (known.since.min(since), committed),
            None => {
                tracing::info!(log = %log.id().topic, %own, ?voters, "a replica has other voters");
                self.known.insert(machine, Known { own, voters: voters.to_vec(), since, committed });
            }
        }
    }

    pub(super) fn forget(&mut self, machine: MachineId) {
        self.known.remove(&machine);
    }

    fn present(&self) -> impl Iterator<Item = &Known> {
        self.known.values().filter(|known| self.placed.as_ref().is_none_or(|placed| placed.contains(&known.own)))
    }

    pub(super) fn all_have_caught_up(&self) -> bool {
        let committed = || self.present().map(|known| known.committed);
        committed().min() == committed().max()
    }

    pub(super) fn all_vote(&self, count: usize, voters_max: usize) -> Result<(), String> {
        let mut all: Vec<ReplicaId> = self.present().map(|known| known.own).collect();
        all.sort_unstable();
        // Beyond the maximum, the replicas may choose which of them vote.
        if let Some(first) = self.present().next().filter(|_| all.len() == count && count > voters_max) {
            all.retain(|id| first.voters.contains(id));
        }
        let is_complete = self.present().count() == count && all.len() == count.min(voters_max);
        match is_complete && self.present().all(|known| known.voters == all && known.committed >= known.since) {
            true => Ok(()),
            false => Err(format!("{count} replicas should vote, but they know {:?}", self.known)),
        }
    }
}
