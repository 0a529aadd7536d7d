//! Mirrors between two clusters in one simulated world. The source is called `old`, and the cluster
//! with the mirror `new`. The simulator has the random faults.
//!
//! `stage` runs the machines, `side` is a cluster with its client, and `scripted` is a source whose
//! batches a test chooses. The other modules have the tests.

mod compaction;
mod faults;
mod following;
mod logins;
mod operation;
mod promotion;
mod records;
mod scripted;
mod side;
mod stage;
mod tiers;

use std::fmt::Debug;
use std::time::Duration;

use ailurus_client::ClientError;
use ailurus_record::BatchBuilder;
use ailurus_rt as rt;
use ailurus_wire::alter_mirror::{AlterMirrorRequest, MirrorSetting};
use ailurus_wire::{ErrorCode, Str};

type Settings = &'static [(&'static str, &'static str)];

/// The name of the mirror in all tests.
const MIRROR: &str = "m";
/// Time within which a mirror has compared itself with its source at least twice.
const ROUNDS: Duration = Duration::from_secs(7);

fn action(action: &str) -> AlterMirrorRequest {
    AlterMirrorRequest { action: action.into(), name: MIRROR.into(), ..Default::default() }
}

fn planned_promotion() -> AlterMirrorRequest {
    AlterMirrorRequest { quiet_ms: 500, ..action("promote") }
}

fn forced_promotion() -> AlterMirrorRequest {
    AlterMirrorRequest { is_forced: true, ..action("promote") }
}

fn names(all: &[&str]) -> Option<Vec<Str>> {
    Some(all.iter().map(|name| (*name).into()).collect())
}

fn overrides(all: Settings) -> Vec<MirrorSetting> {
    all.iter().map(|(name, value)| MirrorSetting { name: (*name).into(), value: (*value).into() }).collect()
}

/// Returns a batch with one record for each of `values`. The key of a record is its value.
fn batch(values: &[&str]) -> BatchBuilder {
    let mut batch = BatchBuilder::new();
    for value in values.iter().map(|value| Some(value.as_bytes())) {
        batch.push(rt::unix_ms(), value, value, &[]);
    }
    batch
}

/// Waits until `look` returns `expected`, and otherwise fails with its last result.
async fn until_equal<T: PartialEq<E> + Debug, E: Debug>(what: &str, look: impl AsyncFn() -> T, expected: E) {
    let deadline = rt::now() + Duration::from_secs(40);
    loop {
        let found = look().await;
        if found == expected {
            return;
        }
        assert!(rt::now() < deadline, "not in time: {what}: found {found:?}, expected {expected:?}");
        rt::sleep(Duration::from_millis(200)).await;
    }
}

async fn until(what: &str, condition: impl AsyncFn() -> bool) {
    until_equal(what, condition, true).await;
}

#[track_caller]
fn assert_refused<T: Debug>(outcome: Result<T, ClientError>, code: ErrorCode, text: &str) {
    let error = outcome.unwrap_err();
    assert!(error.code() == Some(code) && error.to_string().contains(text), "expected {code} with `{text}`: {error}");
}
