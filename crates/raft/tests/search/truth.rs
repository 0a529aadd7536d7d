//! The invariants of every state. They are checked against the logs and the disks.

use ailurus_raft::EntryId;

use super::machine::{Log, Machine};

/// Returns all entries that were ever committed, after a machine has committed more.
pub(crate) fn on_committed(before: &Log, machine: &Machine) -> Log {
    let own = machine.log.until(machine.raft.committed());
    assert!(own.iter().zip(&before.0).all(|(own, other)| own == other), "different entries are committed");
    Log(if own.len() > before.0.len() { own } else { &before.0 }.to_vec())
}

/// Checks three machines against all entries that were ever committed.
pub(crate) fn check(machines: [&Machine; 3], committed: &Log) {
    let is_complete = |log: &Log| log.0.starts_with(&committed.0);
    let copies = machines.iter().filter(|machine| is_complete(&machine.stored)).count();
    assert!(copies >= 2, "a committed entry is not durable at a majority");
    for (place, machine) in machines.iter().enumerate() {
        let Machine { raft, log, stored, .. } = machine;
        let others = [machines[(place + 1) % 3], machines[(place + 2) % 3]];
        assert_eq!(raft.log().last(), log.last(), "the core and the host have different logs");
        assert!(raft.term() >= log.last().term, "an entry has a later term than its replica");
        assert!(committed.0.starts_with(log.until(raft.committed())), "a committed entry was replaced");
        assert!(matches(&log.0, &others[0].log.0), "two logs differ before a common entry");
        // This looks one election beyond the bounds, with and without crashes before it.
        for log in [log, stored] {
            let can_win = others.iter().any(|other| log.last() >= other.log.last().min(other.stored.last()));
            assert!(!can_win || is_complete(log), "a replica that lacks a committed entry can be elected");
        }
    }
    for Machine { raft, log, .. } in machines {
        let is_recent_leader = raft.leads_in().is_some_and(|term| term >= committed.last().term);
        assert!(!is_recent_leader || is_complete(log), "a leader lacks a committed entry");
    }
}

/// Returns whether two logs have no common entry after their first difference.
fn matches(one: &[EntryId], other: &[EntryId]) -> bool {
    let same = one.iter().zip(other).take_while(|(one, other)| one == other).count();
    !one[same..].iter().any(|entry| other.contains(entry))
}
