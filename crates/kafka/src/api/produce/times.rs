//! The clock readings of an owner, from which the stages of a produce request follow.

use std::future::poll_fn;
use std::pin::Pin;

use ailurus_partition::FollowerWait;
use ailurus_rt::{self as rt, Instant};

use crate::slow::record::Measurements;
use crate::slow::stage::Stage;

/// When an owner has reached each step of an append. A step that has not had to wait has no
/// reading.
#[derive(Default)]
pub(super) struct AppendTimes {
    /// `None` if requests are not measured.
    pub(super) arrived: Option<Instant>,
    /// The end of the wait for space.
    pub(super) drained: Option<Instant>,
    /// The end of the wait in backlogs.
    pub(super) due: Option<Instant>,
    pub(super) followers: Option<FollowerWait>,
    pub(super) ended: Instant,
}

impl AppendTimes {
    /// Returns the times of a call that arrives now.
    pub(super) fn begin(is_measured: bool) -> Self {
        AppendTimes { arrived: is_measured.then(rt::now), ..Default::default() }
    }

    /// Returns the time, if requests are measured.
    pub(super) fn now(&self) -> Option<Instant> {
        self.arrived.map(|_| rt::now())
    }

    /// Runs `work`, which waits for space, and notes the end if it has had to wait.
    pub(super) fn draining<F: Future>(&mut self, mut work: Pin<&mut F>) -> impl Future<Output = F::Output> {
        let mut has_waited = false;
        poll_fn(move |context| {
            let poll = work.as_mut().poll(context);
            if has_waited && poll.is_ready() {
                self.drained = self.now();
            }
            has_waited = true;
            poll
        })
    }

    /// Notes that the owner answers now.
    pub(super) fn end(self) -> Self {
        AppendTimes { ended: self.now().unwrap_or_default(), ..self }
    }

    /// Divides the current stage of a request, in which it has waited for this owner.
    pub(super) fn divide(&self, measured: &mut Measurements) {
        let (timeline, mut at) = (&mut measured.timeline, self.arrived.unwrap_or_default());
        timeline.rename(Stage::Call);
        for (stage, end) in [(Stage::Drain, self.drained), (Stage::Backlog, self.due)] {
            if let Some(end) = end {
                timeline.enter(stage, std::mem::replace(&mut at, end));
            }
        }
        timeline.enter(Stage::Flush, at);
        if let Some(wait) = self.followers {
            timeline.enter(Stage::Follower, wait.since);
            (measured.partition, measured.followers) = (Some(wait.partition), Some(wait));
        }
        timeline.enter(Stage::Call, self.ended);
    }
}
