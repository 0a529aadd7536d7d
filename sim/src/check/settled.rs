//! Every transaction ends.
//!
//! Some time after the last producer has ended, the last stable offset of each partition has
//! reached the high watermark, and no coordinator knows an unfinished transaction.

use super::Subject;

pub(super) fn check(subject: Subject<'_>) -> Result<(), String> {
    match &subject.facts.unsettled[..] {
        [] => Ok(()),
        unsettled => Err(unsettled.join("; ")),
    }
}
