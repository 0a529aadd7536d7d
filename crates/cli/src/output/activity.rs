//! The line on a terminal that shows what a slow command is waiting for, and for how long.
//!
//! Invariant: the line is on the screen only while nothing else is written. `report` erases it
//! before it writes, a question [`pause`]s it, and a progress bar takes its place.

use std::cell::RefCell;
use std::io::{self, Write};
use std::time::Duration;

use ailurus_base::sync::race;
use ailurus_base::text::escaped;
use ailurus_rt as rt;
use indicatif::{ProgressBar, WeakProgressBar};

/// A command that ends within this time shows no line.
const DELAY: Duration = Duration::from_millis(700);

/// The interval at which the line is drawn.
const INTERVAL: Duration = Duration::from_millis(250);

/// The state of the line. A command runs on one thread.
#[derive(Default)]
struct ActivityLine {
    text: Option<String>,
    /// The text that is on the screen.
    drawn: String,
    pauses: u32,
    bar: Option<WeakProgressBar>,
}

thread_local! {
    static LINE: RefCell<ActivityLine> = RefCell::default();
}

/// Keeps the line off the screen until it is dropped.
pub(crate) struct ActivityPause(());

/// Runs `work`, and meanwhile draws the line if `is_shown`.
pub(crate) async fn watch<T>(is_shown: bool, work: impl Future<Output = T>) -> T {
    let (work, began) = (Box::pin(work), rt::now());
    if !is_shown {
        return work.await;
    }
    let draw = async {
        rt::sleep(DELAY).await;
        loop {
            LINE.with_borrow_mut(|line| line.draw(began.elapsed()));
            rt::sleep(INTERVAL).await;
        }
    };
    let done = race(work, draw).await.expect("the drawing never ends");
    erase();
    done
}

/// Sets what the command is doing, such as `deleting 300 topics`.
pub(crate) fn set(text: impl Into<String>) {
    LINE.with_borrow_mut(|line| line.text = Some(text.into()));
}

/// Erases the line. It returns with the next drawing.
pub(crate) fn erase() {
    LINE.with_borrow_mut(|line| line.replace(""));
}

/// Erases the line until the result is dropped.
pub(crate) fn pause() -> ActivityPause {
    erase();
    LINE.with_borrow_mut(|line| line.pauses += 1);
    ActivityPause(())
}

/// Shows `bar` instead of the line until it is finished or dropped.
pub(crate) fn yield_to(bar: &ProgressBar) {
    erase();
    LINE.with_borrow_mut(|line| line.bar = Some(bar.downgrade()));
}

impl Drop for ActivityPause {
    fn drop(&mut self) {
        LINE.with_borrow_mut(|line| line.pauses -= 1);
    }
}

impl ActivityLine {
    fn draw(&mut self, elapsed: Duration) {
        if self.pauses > 0 {
            return;
        }
        let bar = self.bar.as_ref().and_then(WeakProgressBar::upgrade);
        if let Some(bar) = bar.filter(|bar| !bar.is_finished() && !bar.is_hidden()) {
            return bar.tick();
        }
        let text = escaped(self.text.as_deref().unwrap_or("waiting for an answer"));
        let line = format!("[{} s] {text}", elapsed.as_secs());
        // A line that wraps could not be erased.
        let columns = usize::from(console::Term::stderr().size().1).saturating_sub(1);
        self.replace(&console::truncate_str(&line, columns, "..."));
    }

    fn replace(&mut self, line: &str) {
        if self.drawn != line {
            let before = console::measure_text_width(&std::mem::replace(&mut self.drawn, line.to_owned()));
            // There is no other place to report a failure.
            let _ = io::stderr().write_all(format!("\r{:before$}\r{line}", "").as_bytes());
        }
    }
}
