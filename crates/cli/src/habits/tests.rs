//! Tests of the tables of habits.

use clap::Command;

use super::{COMMANDS, FLAGS, UNTRANSLATABLE, rows};

#[test]
fn a_habit_without_an_equivalent_has_a_remark() {
    let flags = rows(FLAGS).map(|[_, theirs, ours, remark]| [theirs, ours, remark]);
    for [theirs, ours, remark] in rows(COMMANDS).chain(flags) {
        assert!(ours != UNTRANSLATABLE || !remark.is_empty(), "{theirs}");
    }
}

#[test]
fn odd_words_get_no_tip() {
    let root = Command::new("ailurus");
    let error = root.clone().try_get_matches_from(["ailurus", "x"]).unwrap_err();
    for line in ["", "-", "--", "-é", "-Gé", "--=", "kafka-", "-t", "-G", "é -Cé"] {
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        assert!(super::tips(&root, &words, &error).iter().all(|tip| !tip.starts_with("try")), "{line}");
    }
}
