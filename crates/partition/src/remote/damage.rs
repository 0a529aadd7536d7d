//! The damaged objects that the leader of a partition knows, and when each is looked at again.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use ailurus_model::{Offset, Term, TopicIdPartition};
use ailurus_rt as rt;
use ailurus_tier::{TierDamage, TierError};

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
        let has_room = self.known.len() < DAMAGE_MAX;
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

    /// Returns an offset whose segment is due for an attempt, and counts the attempt. The latest
    /// records come first, because they are most likely to be on the disk.
    pub(super) fn take_due(&mut self) -> Option<Offset> {
        let ((last, _), known) = self.known.iter_mut().rev().find(|(_, known)| known.is_due())?;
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
