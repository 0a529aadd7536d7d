//! One search within bounds.

use std::panic::{AssertUnwindSafe, catch_unwind};

use super::bounds::Bounds;
use super::states::{Mode, Search};

/// Runs a search, and returns it with its violation.
pub(crate) fn search(bounds: &str, mode: Mode) -> (Search, Option<String>) {
    let mut search = Search::new(Bounds::parse(bounds), mode);
    let violation =
        catch_unwind(AssertUnwindSafe(|| search.run())).err().map(|panic| match panic.downcast::<String>() {
            Ok(text) => *text,
            Err(panic) => panic.downcast::<&str>().expect("a panic has a text").to_string(),
        });
    (search, violation)
}
