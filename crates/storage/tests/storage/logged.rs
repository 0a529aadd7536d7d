//! Collects the warnings of a simulation. The tests of whole brokers use this file too.

use std::sync::mpsc::{Sender, channel};

use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::{NoSubscriber, with_default};
use tracing::{Dispatch, Event, Level, Metadata, Subscriber};

/// Returns the warnings and errors that `run` logs on this thread.
pub(crate) fn warnings_of(run: impl FnOnce()) -> Vec<String> {
    // With only one dispatcher, `tracing` disables an event that another test's thread logs first.
    let _second = Dispatch::new(NoSubscriber::new());
    let (sender, warnings) = channel();
    with_default(WarningSender(sender), run);
    warnings.try_iter().collect()
}

/// Sends the fields of each warning and each error.
struct WarningSender(Sender<String>);

impl Subscriber for WarningSender {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() <= Level::WARN
    }

    fn event(&self, event: &Event<'_>) {
        self.0.send(format!("{event:?}")).expect("the test has the receiver");
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}
