//! The stages of one request in their order. Pure.

use std::time::Duration;

use ailurus_rt::Instant;

use super::stage::Stage;

/// The number of stages that are kept. A produce request that waits wherever it can has about as
/// many.
const STAGES_MAX: usize = 20;

/// The stages of one request. Each lasts until the next one begins.
///
/// Invariant: the starts ascend.
#[derive(Clone, Default)]
pub(crate) struct Timeline {
    stages: [Stage; STAGES_MAX],
    starts: [Instant; STAGES_MAX],
    count: usize,
    /// The time at which the client wants [`Stage::Wait`] to end. Afterwards a shard is late.
    wait_end: Option<Instant>,
}

impl Timeline {
    /// Removes all stages.
    pub(crate) fn clear(&mut self) {
        (self.count, self.wait_end) = (0, None);
    }

    /// Returns the start of the first stage.
    pub(crate) fn start(&self) -> Instant {
        self.starts[0]
    }

    /// Returns the latest stage, if there is one.
    pub(crate) fn current(&self) -> Option<Stage> {
        self.stages.get(self.count.wrapping_sub(1)).copied()
    }

    /// Begins `stage` at `at`. It replaces the current stage if that has not begun earlier.
    #[inline]
    pub(crate) fn enter(&mut self, stage: Stage, at: Instant) {
        if self.wait_end.is_some() {
            self.end_wait(at);
        }
        self.push(stage, at);
    }

    /// Begins [`Stage::Wait`] at `at`, which becomes [`Stage::Call`] if it lasts beyond `end`.
    pub(crate) fn enter_wait(&mut self, at: Instant, end: Instant) {
        self.enter(Stage::Wait, at);
        self.wait_end = Some(end);
    }

    /// Gives the current stage another name, once it is known what the request has done in it.
    pub(crate) fn rename(&mut self, stage: Stage) {
        self.wait_end = None;
        if let Some(current) = self.stages.get_mut(self.count.wrapping_sub(1)).filter(|it| **it != Stage::Other) {
            *current = stage;
        }
    }

    /// Separates the part of a wait that was not asked for. The wait has lasted until `at`.
    pub(crate) fn end_wait(&mut self, at: Instant) {
        if let Some(end) = self.wait_end.take().filter(|end| *end < at) {
            self.push(Stage::Call, end);
        }
    }

    #[inline]
    fn push(&mut self, stage: Stage, at: Instant) {
        let last = self.count.wrapping_sub(1);
        if last < STAGES_MAX && (at <= self.starts[last] || stage == self.stages[last]) {
            self.rename(stage);
        } else if self.count < STAGES_MAX {
            (self.stages[self.count], self.starts[self.count]) = (stage, at);
            self.count += 1;
        } else {
            self.stages[last] = Stage::Other;
        }
    }

    /// Returns the stages of a request that has ended at `end`, each with its start and its end.
    pub(crate) fn spans(&self, end: Instant) -> impl Iterator<Item = (Stage, Instant, Instant)> {
        let ends = self.starts[..self.count].iter().skip(1).copied().chain([end]);
        let begun = self.stages[..self.count].iter().copied().zip(self.starts.iter().copied());
        begun.zip(ends).map(|((stage, start), end)| (stage, start, end))
    }

    /// Returns the time in `stage` of a request that has ended at `end`.
    pub(crate) fn time_in(&self, stage: Stage, end: Instant) -> Duration {
        self.spans(end).filter(|(other, ..)| *other == stage).map(|(_, start, end)| end - start).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::Stage::{Call, Flush, Memory, Other, Processing, Send, Wait};
    use super::*;

    fn at(nanos: u64) -> Instant {
        Instant::from_nanos(nanos)
    }

    fn lengths(timeline: &Timeline, end: u64) -> Vec<(Stage, u128)> {
        timeline.spans(at(end)).map(|(stage, start, end)| (stage, (end - start).as_nanos())).collect()
    }

    #[test]
    fn a_stage_without_time_is_replaced_and_a_repeated_one_continues() {
        let mut timeline = Timeline::default();
        for (stage, start) in [(Processing, 10), (Processing, 12), (Call, 15), (Flush, 3), (Send, 25)] {
            timeline.enter(stage, at(start));
        }
        assert_eq!(lengths(&timeline, 27), [(Processing, 5), (Flush, 10), (Send, 2)]);
    }

    #[test]
    fn a_wait_counts_only_as_far_as_it_was_asked_for() {
        for (sent_at, expected) in [(40, &[(Wait, 30), (Send, 60)][..]), (90, &[(Wait, 40), (Call, 40), (Send, 10)])] {
            let mut timeline = Timeline::default();
            timeline.enter_wait(at(10), at(50));
            timeline.enter(Send, at(sent_at));
            assert_eq!(lengths(&timeline, 100), expected);
        }
    }

    #[test]
    fn too_many_stages_lose_their_names_but_not_their_time() {
        let mut timeline = Timeline::default();
        (0..50).for_each(|step| timeline.enter(if step % 2 == 0 { Memory } else { Processing }, at(step)));
        timeline.rename(Call);
        assert_eq!(lengths(&timeline, 50).last(), Some(&(Other, 31)));
        assert_eq!(lengths(&timeline, 50).iter().map(|(_, length)| length).sum::<u128>(), 50);
    }
}
