//! The limits of a search.

/// The writes that a disk performs late. All others are durable and reported at once.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Late {
    Nothing,
    /// Appends and truncations. A new term or vote flushes them.
    Entries,
    /// Terms and votes as well.
    Everything,
}

/// A step that would exceed one of these limits is not taken.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bounds {
    /// The last term.
    pub(crate) terms: i32,
    /// The length of each log, with the entries that begin a term.
    pub(crate) entries: usize,
    /// How often a leader searches for the position of one follower after its first guess.
    pub(crate) attempts: u32,
    /// The rounds of a leader, with the one that begins its term.
    pub(crate) rounds: u64,
    pub(crate) late: Late,
}

impl Bounds {
    /// Parses `TERMS,ENTRIES,ATTEMPTS,ROUNDS,LATE`.
    pub(crate) fn parse(text: &str) -> Bounds {
        let [terms, entries, attempts, rounds, late] = text.split(',').collect::<Vec<_>>()[..] else {
            panic!("expected TERMS,ENTRIES,ATTEMPTS,ROUNDS,LATE, found {text}");
        };
        Bounds {
            terms: terms.parse().unwrap(),
            entries: entries.parse().unwrap(),
            attempts: attempts.parse().unwrap(),
            rounds: rounds.parse().unwrap(),
            late: match late {
                "nothing" => Late::Nothing,
                "entries" => Late::Entries,
                "everything" => Late::Everything,
                _ => panic!("expected nothing, entries or everything, found {late}"),
            },
        }
    }
}
