//! A rate limit for log lines that a client can cause at any rate.
//!
//! The first lines of each key are written immediately. Further lines are only counted, and the
//! count is written when the window ends. The log therefore names every kind of event, but its size
//! does not grow with their number.

use crate::task::class::TaskClass;
use crate::task::spawn;
use crate::time::sleep_coarse;
use ailurus_base::HashMap;
use std::cell::{Cell, RefCell};
use std::hash::Hash;
use std::rc::Rc;
use std::time::Duration;

/// Length of a window. A count is written at most this much later.
pub const LOG_WINDOW: Duration = Duration::from_secs(60);

/// Number of keys that are counted separately in one window. Lines of further keys are counted
/// together.
pub const LOG_KEYS_MAX: usize = 64;

/// Maximum number of bytes of a client's text in a log line.
const EXCERPT_BYTES: usize = 200;

/// Returns the beginning of a text from a client, short enough for a log line.
pub fn log_excerpt(text: &str) -> &str {
    &text[..text.floor_char_boundary(EXCERPT_BYTES)]
}

/// Decides which log lines of this shard are written and which are only counted.
///
/// Invariant: each call of [`LogLimit::admits`] returns true or is counted in exactly one summary.
pub struct LogLimit<K> {
    counts: Rc<Counts<K>>,
}

type Summarise<K> = Box<dyn Fn(Option<&K>, u64)>;

struct Counts<K> {
    burst: u64,
    /// Number of lines per key in the current window.
    lines: RefCell<HashMap<K, u64>>,
    /// Number of lines of keys beyond [`LOG_KEYS_MAX`].
    others: Cell<u64>,
    summarise: Summarise<K>,
}

impl<K: Hash + Eq + 'static> LogLimit<K> {
    /// Creates a limit that allows the first `burst` lines of each key in a window.
    ///
    /// At the end of the window, `summarise` is called for each key with more lines, with the
    /// number of lines that were not written. For lines of keys that were not counted separately,
    /// it is called with `None`.
    pub fn new(burst: u64, summarise: impl Fn(Option<&K>, u64) + 'static) -> Self {
        let (lines, others) = (RefCell::default(), Cell::new(0));
        LogLimit { counts: Rc::new(Counts { burst, lines, others, summarise: Box::new(summarise) }) }
    }

    /// Returns true if the caller should write a line for `key`. Otherwise the line is counted.
    ///
    /// # Panics
    /// Panics outside a shard.
    pub fn admits(&self, key: K) -> bool {
        let mut lines = self.counts.lines.borrow_mut();
        if lines.is_empty() {
            let counts = Rc::downgrade(&self.counts);
            let window = async move {
                sleep_coarse(LOG_WINDOW).await;
                if let Some(counts) = counts.upgrade() {
                    counts.end_window();
                }
            };
            spawn(TaskClass::Admin, window).detach();
        }
        if lines.len() >= LOG_KEYS_MAX && !lines.contains_key(&key) {
            self.counts.others.set(self.counts.others.get() + 1);
            return false;
        }
        let count = lines.entry(key).or_default();
        *count += 1;
        *count <= self.counts.burst
    }
}

impl<K> Counts<K> {
    fn end_window(&self) {
        for (key, count) in self.lines.take() {
            if count > self.burst {
                (self.summarise)(Some(&key), count - self.burst);
            }
        }
        let others = self.others.take();
        if others > 0 {
            (self.summarise)(None, others);
        }
    }
}

/// Writes the summary of the last window when the broker stops.
impl<K> Drop for Counts<K> {
    fn drop(&mut self) {
        self.end_window();
    }
}
