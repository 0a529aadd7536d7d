//! The waits of periodic tasks, which share the wake-ups of an idle shard.

use std::time::Duration;

use ailurus_rt as rt;

/// The shortest wait that may end late. The delay is then at most a tenth of the wait.
const LAZY_MIN: Duration = rt::LAZY_DELAY_MAX.saturating_mul(10);

/// Waits for `interval`, or until `event` is ready. Returns false if the interval has passed. A
/// long interval ends when the shard is awake for another reason; see [`rt::sleep_lazily`].
pub(crate) async fn wait(interval: Duration, event: impl Future<Output = ()>) -> bool {
    match interval >= LAZY_MIN {
        true => rt::timeout_lazily(interval, event).await.is_ok(),
        false => rt::timeout(interval, event).await.is_ok(),
    }
}
