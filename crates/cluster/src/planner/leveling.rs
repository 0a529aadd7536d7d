//! Spreads items evenly over bins: leaders or replicas over brokers, or replicas over shards.
//!
//! There are two goals. The measured load of each bin should be in proportion to its capacity. So
//! should the number of its items, per topic and in total, because an idle partition may be busy
//! tomorrow. The first goal wins.
//!
//! Invariant: with constant loads, repeated leveling comes to an end. A shift that evens out counts
//! never overloads a bin. A shift that evens out the total counts never makes a topic uneven.

use std::cmp::Reverse;
use std::ops::Range;

use super::facts::FULL_LOAD;

/// A bin may differ from its share by this percentage before anything moves.
const DEAD_BAND_PERCENT: u64 = 10;
/// Shifts for the load must lower the peak by this percentage.
const GAIN_PERCENT_MIN: u64 = 5;
/// A smaller difference between the loads of two shards is not worth a move.
const NOISE: u64 = FULL_LOAD / 20;

/// A broker or a shard.
#[derive(Clone, Copy, Default)]
pub(super) struct Bin {
    /// A bin with capacity 0 takes no part.
    pub(super) capacity: u64,
    pub(super) load: u64,
    pub(super) count: u64,
}

/// A leadership or a replica.
#[derive(Clone, Copy)]
pub(super) struct LevelingItem {
    /// The caller's number for the partition.
    pub(super) partition: usize,
    pub(super) topic: usize,
    pub(super) bin: usize,
    pub(super) load: u64,
    /// The bytes that a shift copies.
    pub(super) bytes: u64,
    pub(super) freedom: Freedom,
    /// Whether a shift interrupts consumer groups. The total numbers leave such items out.
    pub(super) is_internal: bool,
}

/// The goals for which an item may shift.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Freedom {
    Fixed,
    ForCount,
    Free,
}

/// The goal of a shift.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Goal {
    Load,
    Count,
}

/// The caller's constraints, and its record of the result.
pub(super) trait LevelingRules {
    /// Returns whether `item` may shift to the bin `to`.
    fn allows(&self, item: &LevelingItem, to: usize) -> bool;
    /// Records that `item` shifts to the bin `to`. A shift back undoes this.
    fn shift(&mut self, item: &LevelingItem, to: usize, goal: Goal);
    /// Returns whether no further item may shift.
    fn is_exhausted(&self) -> bool;
}

/// Bins with their items. The items are ordered by topic.
pub(super) struct Leveling<'a> {
    bins: Vec<Bin>,
    items: Vec<LevelingItem>,
    rules: &'a mut dyn LevelingRules,
    /// The load per unit of capacity if all bins were even.
    mean: u64,
}

/// The difference between the number of items in each bin and the bin's share.
struct Surplus {
    /// The surplus of each bin, multiplied by `one` to make it an integer. 0 for bins without
    /// capacity.
    of_bins: Vec<i64>,
    /// The value of one item.
    one: i64,
    is_outside_band: bool,
}

impl<'a> Leveling<'a> {
    /// Creates a leveling. The loads and counts of `bins` must already include `items`.
    pub(super) fn new(bins: Vec<Bin>, mut items: Vec<LevelingItem>, rules: &'a mut dyn LevelingRules) -> Self {
        items.retain(|item| bins[item.bin].capacity > 0);
        let load: u64 = bins.iter().filter(|bin| bin.capacity > 0).map(|bin| bin.load).sum();
        let mean = load / bins.iter().map(|bin| bin.capacity).sum::<u64>().max(1);
        Leveling { bins, items, rules, mean }
    }

    /// Relieves the bins whose load is above the dead band.
    pub(super) fn level_load(&mut self) {
        let mut overloaded: Vec<usize> =
            self.open().filter(|bin| self.level(*bin, 0) > self.mean + self.band()).collect();
        overloaded.sort_by_key(|bin| Reverse(self.level(*bin, 0)));
        overloaded.into_iter().for_each(|bin| self.relieve(bin));
    }

    /// Evens out the numbers of items, first those of each topic and then the totals.
    pub(super) fn level_counts(&mut self) {
        let mut total = self.total();
        let mut topics = self.topics();
        for topic in &topics {
            let mut own = self.surplus_of(topic);
            if own.is_outside_band && own.spread() >= 2 * own.one {
                self.items[topic.clone()].sort_by_key(|item| item.bytes);
                self.level_topic(topic, &mut own, &mut total);
            }
        }
        let mut total = self.total();
        topics.retain(|topic| !self.items[topic.start].is_internal);
        for is_first_pass in [true, false] {
            for topic in &topics {
                if total.is_outside_band && total.spread() >= 2 * total.one && !self.rules.is_exhausted() {
                    self.level_total(topic, &mut total, is_first_pass);
                }
            }
        }
    }

    fn level_topic(&mut self, topic: &Range<usize>, own: &mut Surplus, total: &mut Surplus) {
        for is_first_pass in [true, false] {
            for at in topic.clone() {
                let from = self.items[at].bin;
                let rank = |to| own.gains(from, to, is_first_pass).then(|| (own.of_bins[to], total.of_bins[to]));
                if let Some(to) = self.shift_for_count(at, rank) {
                    own.shift(from, to);
                    total.shift(from, to);
                }
            }
        }
    }

    fn level_total(&mut self, topic: &Range<usize>, total: &mut Surplus, is_first_pass: bool) {
        let mut own = self.surplus_of(topic);
        for at in topic.clone() {
            let from = self.items[at].bin;
            let helps = |to| total.gains(from, to, is_first_pass) && own.tolerates(from, to);
            if let Some(to) = self.shift_for_count(at, |to| helps(to).then(|| (total.of_bins[to], 0))) {
                own.shift(from, to);
                total.shift(from, to);
            }
        }
    }

    /// Shifts an item to the permitted bin with the lowest rank, and returns this bin.
    fn shift_for_count(&mut self, at: usize, rank: impl Fn(usize) -> Option<(i64, i64)>) -> Option<usize> {
        let item = Some(&self.items[at]).filter(|item| item.freedom != Freedom::Fixed && !self.rules.is_exhausted())?;
        let bears = |to| item.load == 0 || self.level(to, item.load) <= self.calm().max(self.level(item.bin, 0));
        let ranked = self.open().filter_map(|to| Some((rank(to)?, to)));
        let (_, to) = ranked.filter(|(_, to)| bears(*to) && self.rules.allows(item, *to)).min()?;
        self.shift(at, to, Goal::Count);
        Some(to)
    }

    /// Shifts the heaviest items out of a bin, unless all shifts together gain too little.
    fn relieve(&mut self, from: usize) {
        let is_candidate = |item: &LevelingItem| item.bin == from && item.freedom == Freedom::Free && item.load > 0;
        let mut candidates: Vec<usize> = (0..self.items.len()).filter(|at| is_candidate(&self.items[*at])).collect();
        candidates.sort_by_key(|at| Reverse(self.items[*at].load));
        let (before, mut shifted) = (self.level(from, 0), Vec::new());
        for at in candidates {
            if self.level(from, 0) <= self.calm() || self.rules.is_exhausted() {
                break;
            }
            let item = &self.items[at];
            // The margin of half an item keeps noise from exchanging the roles of two bins.
            let helps = |to: &usize| self.level(*to, item.load * 3 / 2) <= self.level(from, 0) && *to != from;
            let permitted = self.open().filter(helps).filter(|to| self.rules.allows(item, *to));
            if let Some(to) = permitted.min_by_key(|to| self.level(*to, item.load)) {
                self.shift(at, to, Goal::Load);
                shifted.push(at);
            }
        }
        let peak = shifted.iter().map(|at| self.level(self.items[*at].bin, 0)).fold(self.level(from, 0), u64::max);
        if 100 * peak > (100 - GAIN_PERCENT_MIN) * before && !self.rules.is_exhausted() {
            shifted.into_iter().rev().for_each(|at| self.shift(at, from, Goal::Load));
        }
    }

    fn shift(&mut self, at: usize, to: usize, goal: Goal) {
        let item = &mut self.items[at];
        self.rules.shift(item, to, goal);
        self.bins[item.bin].load -= item.load;
        self.bins[item.bin].count -= 1;
        self.bins[to].load += item.load;
        self.bins[to].count += 1;
        item.bin = to;
    }

    fn open(&self) -> impl Iterator<Item = usize> + '_ {
        (0..self.bins.len()).filter(|bin| self.bins[*bin].capacity > 0)
    }

    /// Returns the load of a bin per unit of capacity, with `more` load.
    fn level(&self, bin: usize, more: u64) -> u64 {
        (self.bins[bin].load + more) / self.bins[bin].capacity
    }

    fn band(&self) -> u64 {
        (self.mean * DEAD_BAND_PERCENT / 100).max(NOISE)
    }

    /// Returns the level in the middle of the dead band, down to which a bin is relieved.
    fn calm(&self) -> u64 {
        self.mean + self.band() / 2
    }

    /// Returns the places of the items of each topic.
    fn topics(&self) -> Vec<Range<usize>> {
        let lengths = self.items.chunk_by(|one, next| one.topic == next.topic).map(<[LevelingItem]>::len);
        lengths.scan(0, |end, length| Some(std::mem::replace(end, *end + length)..*end)).collect()
    }

    fn total(&self) -> Surplus {
        let mut counts: Vec<i64> = self.bins.iter().map(|bin| bin.count as i64).collect();
        self.items.iter().filter(|item| item.is_internal).for_each(|item| counts[item.bin] -= 1);
        Surplus::new(&self.bins, counts)
    }

    fn surplus_of(&self, topic: &Range<usize>) -> Surplus {
        let mut counts = vec![0; self.bins.len()];
        self.items[topic.clone()].iter().for_each(|item| counts[item.bin] += 1);
        Surplus::new(&self.bins, counts)
    }
}

impl Surplus {
    fn new(bins: &[Bin], mut counts: Vec<i64>) -> Surplus {
        let one: i64 = bins.iter().map(|bin| bin.capacity as i64).sum();
        let all: i64 = bins.iter().zip(&counts).filter(|(bin, _)| bin.capacity > 0).map(|(_, count)| count).sum();
        let mut is_outside_band = false;
        for (bin, count) in bins.iter().zip(&mut counts) {
            let share = all * bin.capacity as i64;
            *count = if bin.capacity > 0 { *count * one - share } else { 0 };
            is_outside_band |= 100 * count.abs() > DEAD_BAND_PERCENT as i64 * share;
        }
        Surplus { of_bins: counts, one, is_outside_band }
    }

    fn spread(&self) -> i64 {
        spread(self.of_bins.iter().copied())
    }

    /// Returns whether a shift evens out two bins. The first pass takes no bin below its share, so
    /// that the second one has little to correct.
    fn gains(&self, from: usize, to: usize, is_first_pass: bool) -> bool {
        let (from, to) = (self.of_bins[from], self.of_bins[to]);
        from - to >= 2 * self.one && (!is_first_pass || from >= self.one && to < 0)
    }

    /// Returns whether the bins are even after a shift, or at least as even as before.
    fn tolerates(&self, from: usize, to: usize) -> bool {
        let after =
            |(bin, surplus): (usize, &i64)| surplus + self.one * (i64::from(bin == to) - i64::from(bin == from));
        match self.spread() < 2 * self.one {
            true => spread(self.of_bins.iter().enumerate().map(after)) < 2 * self.one,
            false => self.of_bins[from] - self.of_bins[to] >= self.one,
        }
    }

    fn shift(&mut self, from: usize, to: usize) {
        self.of_bins[from] -= self.one;
        self.of_bins[to] += self.one;
    }
}

/// Returns the difference between the largest and the smallest of numbers whose sum is 0.
fn spread(numbers: impl Iterator<Item = i64>) -> i64 {
    let (least, most) = numbers.fold((0, 0), |(least, most), number| (number.min(least), number.max(most)));
    most - least
}
