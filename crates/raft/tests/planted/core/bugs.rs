//! The planted bugs of the consensus core. The bugs of a host are in the hosts of the tests.

/// A wrong replacement for one expression of the core.
pub(crate) struct Bug {
    /// The rule of `docs/safety.md` that the bug breaks, or a few words.
    pub(crate) name: &'static str,
    /// The file, relative to `crates/raft/src`.
    pub(crate) file: &'static str,
    /// The text of a whole expression. It must occur exactly once in the file.
    pub(crate) correct: &'static str,
    /// The expression that is evaluated instead while the bug is switched on.
    pub(crate) wrong: &'static str,
}

/// Each bug must change a conversation, and have a limit of steps in `attack/planted.rs`.
pub(crate) const BUGS: &[Bug] = &[
    // Elections.
    Bug { name: "S18", file: "election.rs", correct: "self.is_majority(&[self.id])", wrong: "true" },
    Bug {
        name: "compare terms",
        file: "election.rs",
        correct: "last >= self.log.last()",
        wrong: "last.term >= self.log.last().term",
    },
    Bug { name: "second vote", file: "election.rs", correct: "vote.is_none_or(|vote| vote == from)", wrong: "true" },
    Bug { name: "repeated vote", file: "election.rs", correct: "!votes.contains(&from)", wrong: "true" },
    Bug { name: "S11", file: "state.rs", correct: "last.term > hard_state.term", wrong: "false" },
    Bug {
        name: "no protection",
        file: "state.rs",
        correct: "self.leader.is_some() && now < self.heard_at + self.options.election_timeout",
        wrong: "false",
    },
    // Followers.
    Bug { name: "S1", file: "follower.rs", correct: "self.log.agrees_until(known, &append.entries)", wrong: "known" },
    Bug { name: "S2", file: "follower.rs", correct: "same >= last", wrong: "false" },
    Bug { name: "S3", file: "follower.rs", correct: "self.log.at(last.index) == Some(last)", wrong: "false" },
    Bug { name: "S4", file: "follower.rs", correct: "self.flushed.min(last)", wrong: "self.flushed" },
    Bug {
        name: "S10",
        file: "follower.rs",
        correct: "append.committed.min(self.agreed)",
        wrong: "append.committed.min(self.log.last().index)",
    },
    Bug { name: "S13", file: "follower.rs", correct: "self.members.truncate(last)", wrong: "()" },
    Bug { name: "S19", file: "follower.rs", correct: "*own == previous", wrong: "true" },
    Bug {
        name: "copy not flushed",
        file: "follower.rs",
        correct: "self.flushed = Index(-1)",
        wrong: "self.flushed = last.index",
    },
    Bug {
        name: "impatient",
        file: "follower.rs",
        correct: "LogMatch::Differs { candidate }",
        wrong: "{ self.election_at = step.now; LogMatch::Differs { candidate } }",
    },
    Bug { name: "silent disk", file: "follower.rs", correct: "!is_new", wrong: "false" },
    // Leaders.
    Bug { name: "S9", file: "leader/mod.rs", correct: "flushed >= term_start", wrong: "true" },
    Bug { name: "S14", file: "leader/mod.rs", correct: "!self.members.current().is_voter(self.id)", wrong: "false" },
    Bug { name: "S15", file: "leader/mod.rs", correct: "self.members_are_committed()", wrong: "true" },
    Bug { name: "deaf leader", file: "leader/mod.rs", correct: "self.hears_majority(step.now)", wrong: "true" },
    Bug {
        name: "early transfer",
        file: "leader/mod.rs",
        correct: "peer.appended == self.log.last().index",
        wrong: "true",
    },
    // The replication to one follower.
    Bug { name: "S5", file: "leader/progress.rs", correct: "self.flushed.max(flushed)", wrong: "flushed" },
    Bug {
        name: "S16",
        file: "leader/replication.rs",
        correct: "self.log.at(peer.appended)",
        wrong: "self.log.at(last)",
    },
    Bug {
        name: "lost message",
        file: "leader/progress.rs",
        correct: "is_lost && answer.attempt == self.attempt",
        wrong: "false",
    },
    Bug {
        name: "search from unflushed",
        file: "leader/progress.rs",
        correct: "position.max(self.flushed)",
        wrong: "position.max(self.appended)",
    },
    // Reads.
    Bug {
        name: "early read",
        file: "leader/mod.rs",
        correct: "self.committed.max(leadership.term_start)",
        wrong: "self.committed",
    },
    Bug { name: "unconfirmed read", file: "leader/reads.rs", correct: "read.round <= answered", wrong: "true" },
    Bug {
        name: "reads move the timer",
        file: "leader/mod.rs",
        correct: "leadership.round += 1",
        wrong: "{ leadership.round += 1; leadership.next_round_at = self.options.round_after(step.now) }",
    },
    // Majorities and changes of members.
    Bug {
        name: "half of the votes",
        file: "members.rs",
        correct: "2 * count > self.voters.len()",
        wrong: "2 * count >= self.voters.len()",
    },
    Bug {
        name: "half of the disks",
        file: "members.rs",
        correct: "values.len().saturating_sub(1) / 2",
        wrong: "values.len() / 2",
    },
    Bug {
        name: "two voters",
        file: "members.rs",
        correct: "missing(self, next) + missing(next, self) <= 1",
        wrong: "missing(self, next) + missing(next, self) <= 2",
    },
    Bug { name: "two changes", file: "leader/membership.rs", correct: "self.members_are_committed()", wrong: "true" },
    Bug {
        name: "change before commit",
        file: "leader/membership.rs",
        correct: "self.committed >= leadership.term_start",
        wrong: "true",
    },
];
