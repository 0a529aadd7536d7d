//! The one thread of the pool for blocking work that all searches of the process share.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ailurus_rt as rt;

/// Pause before another attempt to get the pool's thread.
const THREAD_POLL_INTERVAL: Duration = Duration::from_millis(2);

/// The permission to use a thread of the pool. The pool also serves files and sign-ins, so searches
/// get only one. A job keeps it even if its request has ended.
pub(super) struct PoolThread(());

static IS_THREAD_TAKEN: AtomicBool = AtomicBool::new(false);

impl PoolThread {
    pub(super) async fn acquire() -> PoolThread {
        while IS_THREAD_TAKEN.swap(true, Ordering::Acquire) {
            rt::sleep(THREAD_POLL_INTERVAL).await;
        }
        PoolThread(())
    }
}

impl Drop for PoolThread {
    fn drop(&mut self) {
        IS_THREAD_TAKEN.store(false, Ordering::Release);
    }
}
