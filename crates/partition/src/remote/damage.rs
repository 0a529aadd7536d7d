//! The damaged objects that the leader of a partition knows, and when each is looked at again.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use ailurus_model::{Offset, Term, TopicIdPartition};
use ailurus_rt as rt;
use ailurus_tier::{ObjectName, TierDamage, TierError};

/// Damaged ranges that a partition remembers. Further ones are found when these are gone.
const DAMAGE_MAX: usize = 1000;
/// The least and the most time between two attempts to repair. Between these limits, the time is a
/// quarter of the age of the damage.
const ATTEMPT_PAUSE: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(3600));
/// The most time between two attempts while readers meet the damage.
const WANTED_PAUSE: Duration = Duration::from_secs(60);

/// A damaged range with its history.
struct KnownDamage {
    damage: TierDamage,
    found_at: rt::Instant,
    /// When it was found, or a repair was last begun.
    looked_at: rt::Instant,
    /// Whether a reader has met it since then.
    is_wanted: bool,
    /// Whether a repair has found no good copy.
    is_beyond_repair: bool,
}

impl KnownDamage {
    fn is_due(&self) -> bool {
        let pause_max = if self.is_wanted { WANTED_PAUSE } else { ATTEMPT_PAUSE.1 };
        self.looked_at.elapsed() >= (self.found_at.elapsed() / 4).clamp(ATTEMPT_PAUSE.0, pause_max)
    }
}

/// The damage that a replica has met in one term.
#[derive(Default)]
pub(super) struct DamageList {
    term: Term,
    /// By the last offset, which belongs to the segment of the damaged object, and the first one.
    known: BTreeMap<(Offset, Offset), KnownDamage>,
}

fn key_of(damage: &TierDamage) -> (Offset, Offset) {
    (damage.offsets.end.plus(-1), damage.offsets.start)
}

impl DamageList {
    /// Forgets the damage of other terms, and that outside the retained `offsets`.
    pub(super) fn retain(&mut self, term: Term, offsets: impl FnOnce() -> Range<Offset>) {
        let is_current = std::mem::replace(&mut self.term, term) == term;
        if !self.known.is_empty() {
            let offsets = offsets();
            self.known.retain(|(last, _), _| is_current && offsets.contains(last));
        }
    }

    pub(super) fn note_error(&mut self, partition: TopicIdPartition, term: Term, error: &TierError) {
        if let Ok(damage) = error.clone().into_damage() {
            self.retain(term, || Offset::ZERO..Offset(i64::MAX));
            self.note(partition, damage);
        }
    }

    /// Adds `damage`, and logs it if it is new. Returns false if the list is full.
    pub(super) fn note(&mut self, partition: TopicIdPartition, damage: TierDamage) -> bool {
        let has_room = self.known.contains_key(&key_of(&damage)) || self.make_room(&damage);
        match self.known.get_mut(&key_of(&damage)) {
            Some(known) => {
                known.is_beyond_repair &= known.damage == damage;
                (known.damage, known.is_wanted) = (damage, true);
            }
            None if has_room => {
                tracing::error!(%partition, %damage, "an object in the store is damaged");
                let (key, found_at, looked_at) = (key_of(&damage), rt::now(), rt::now());
                let known = KnownDamage { damage, found_at, looked_at, is_wanted: false, is_beyond_repair: false };
                self.known.insert(key, known);
            }
            None => return false,
        }
        true
    }

    /// Returns whether the list can take `damage`. Earlier damage without a good copy gives way,
    /// because later damage may still have one. A shared object never does: without an entry here,
    /// a sweep would take it for rewritten.
    fn make_room(&mut self, damage: &TierDamage) -> bool {
        let gives_way = |(_, known): &(&(Offset, Offset), &KnownDamage)| {
            known.is_beyond_repair && ObjectName::parse(&known.damage.name).is_some_and(|name| !name.is_shared())
        };
        if self.known.len() >= DAMAGE_MAX
            && let Some((&key, _)) = self.known.range(..key_of(damage)).find(gives_way)
        {
            self.known.remove(&key);
        }
        self.known.len() < DAMAGE_MAX
    }

    /// Replaces the damage of the segments with these `offsets`. Returns false if the list is full.
    pub(super) fn replace(
        &mut self,
        partition: TopicIdPartition,
        offsets: &Range<Offset>,
        found: &[TierDamage],
    ) -> bool {
        self.known.retain(|key, _| !offsets.contains(&key.0) || found.iter().any(|damage| key_of(damage) == *key));
        let is_known = |list: &Self, damage| list.known.get(&key_of(damage)).is_some_and(|it| it.damage == *damage);
        found.iter().all(|damage| is_known(self, damage) || self.note(partition, damage.clone()))
    }

    /// Iterates over the damage. The flag says that a repair has found no good copy.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&TierDamage, bool)> {
        self.known.values().map(|known| (&known.damage, known.is_beyond_repair))
    }

    /// Returns an offset whose segment is due for an attempt, and counts the attempt. The earliest
    /// records come first, because only repairs in this order fold the rows into pages again.
    pub(super) fn take_due(&mut self) -> Option<Offset> {
        let ((last, _), known) = self.known.iter_mut().find(|(_, known)| known.is_due())?;
        (known.looked_at, known.is_wanted) = (rt::now(), false);
        Some(*last)
    }

    /// Records that the damage of the segments with these `offsets` has no good copy.
    pub(super) fn give_up(&mut self, offsets: &Range<Offset>) {
        for (_, known) in self.known.iter_mut().filter(|((last, _), _)| offsets.contains(last)) {
            (known.looked_at, known.is_beyond_repair) = (rt::now(), true);
        }
    }
}

#[cfg(test)]
mod tests {
    use ailurus_model::{PartitionId, TopicId};
    use ailurus_rt::sim::{Sim, SimConfig};

    use super::*;

    #[test]
    fn damage_without_a_copy_gives_way_to_later_damage() {
        let main = async || {
            let partition = TopicIdPartition { topic: TopicId(9), partition: PartitionId(0) };
            let at = |offset: usize| {
                let base = Offset(offset as i64);
                let name = ObjectName::Own { partition, base, id: 1 }.to_string();
                TierDamage { name, what: "is missing", offsets: base..base.next(), is_readable: false }
            };
            let mut list = DamageList::default();
            assert!((1..=DAMAGE_MAX).all(|offset| list.note(partition, at(offset))));
            assert!(!list.note(partition, at(DAMAGE_MAX + 1)));
            list.give_up(&(Offset::ZERO..Offset(i64::MAX)));
            assert!(!list.note(partition, at(0)) && list.note(partition, at(DAMAGE_MAX + 1)));
            assert_eq!(list.iter().count(), DAMAGE_MAX);
        };
        Sim::new(1, SimConfig::default()).run(main).finished();
    }
}
