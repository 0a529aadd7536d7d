//! Bugs that the conversations must find, each named in a line such as `# Finds: S9`.
//!
//! This file is a part of the test `planted`.

mod run;
mod stage;
mod text;

use ailurus_raft::planted::{CORE_BUGS, is_planted};

use crate::with_bug;
use run::{files, perform};

#[test]
fn planted_bugs_change_a_conversation() {
    let mut found = Vec::new();
    for file in files() {
        let text: &'static str = std::fs::read_to_string(&file).unwrap().leak();
        assert!(perform(text) == text, "{}: the copy of the core goes another way without a bug", file.display());
        for bug in text.lines().filter_map(|line| line.strip_prefix("# Finds: ")) {
            // A broken assertion counts as well.
            let is_unchanged = with_bug(bug, || perform(text)).is_ok_and(|actual| actual == text);
            assert!(!is_unchanged, "{}: {bug} changes nothing", file.display());
            found.push(bug);
        }
    }
    assert!(found.len() > 10, "only {} bugs were planted", found.len());
    let missed: Vec<_> = CORE_BUGS.iter().filter(|bug| !found.contains(bug)).collect();
    assert!(missed.is_empty(), "no conversation finds {missed:?}");
}
