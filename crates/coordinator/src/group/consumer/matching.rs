//! Finds the topics that match the regular expressions of a consumer group.
//!
//! A cluster may have very many topics, and an expression may be slow. So a search proceeds in
//! steps of limited work, and later searches match only the topics that are new. With up to a few
//! hundred topics, a search ends in its first step.

use std::collections::{BTreeMap, BTreeSet};

use ailurus_model::Revision;
use ailurus_stm::{Now, Tick};

use crate::group::catalog::Catalog;
use crate::group::consumer::stored::Stored;
use crate::group::format::consumer::{ConsumerRecord, Matches};
use crate::pattern::RegexPattern;

/// Work of one step, in the unit of [`RegexPattern::work`]. This takes a few milliseconds. A step
/// matches at least one topic.
const STEP_WORK: usize = 1 << 20;
/// Work for visiting a topic without matching its name.
const VISIT_WORK: usize = 128;
/// Number of topics that are taken from the catalog at a time.
const PAGE_TOPICS: usize = 128;
/// Delay between two steps, in milliseconds.
const STEP_PAUSE_MS: u64 = 1;

/// The progress of the searches of a group. It is not stored.
#[derive(Default)]
pub(super) struct Matcher {
    /// The revision up to which the stored matches of each expression are known to be complete.
    complete: BTreeMap<String, Revision>,
    search: Option<Search>,
    /// The time of the next step, if work is left.
    due: Option<Tick>,
}

/// A search in progress.
struct Search {
    regex: String,
    /// Revision of the catalog when the search began.
    began: Revision,
    /// Topics up to this revision match if and only if they are among the stored matches.
    known: Option<Revision>,
    /// The last name that was visited.
    last: String,
    found: BTreeSet<String>,
}

impl Matcher {
    pub(super) fn due(&self) -> Option<Tick> {
        self.due
    }

    /// Requests a step.
    pub(super) fn wake(&mut self, at: Tick) {
        self.due = Some(at);
    }

    /// Learns that the matches of an expression were stored or removed.
    pub(super) fn replayed(&mut self, regex: &str, matches: Option<&Matches>) {
        match matches {
            Some(matches) => self.complete.insert(regex.to_owned(), Revision(matches.revision as u64)),
            None => self.complete.remove(regex),
        };
    }

    /// Takes one step. Returns records for matches that have changed or are no longer needed.
    pub(super) fn step(&mut self, stored: &Stored, catalog: &dyn Catalog, now: Now) -> Vec<ConsumerRecord> {
        let wanted: BTreeSet<&String> = stored.subscriptions().filter_map(|it| it.regex.as_ref()).collect();
        let unwanted = stored.matches().keys().filter(|regex| !wanted.contains(regex));
        let mut records: Vec<_> = unwanted.map(|regex| ConsumerRecord::Matches(regex.clone(), None)).collect();
        let running = self.search.take().filter(|search| wanted.contains(&search.regex));
        let is_running = |regex: &String| running.as_ref().is_some_and(|search| search.regex == *regex);
        let waiting = wanted.into_iter().filter(|regex| !is_running(regex));
        let mut waiting: Vec<_> = waiting.map(|regex| (self.complete.get(regex).copied(), regex)).collect();
        waiting.retain(|(known, _)| *known != Some(catalog.revision()));
        // The oldest result comes first, so that no expression waits forever.
        waiting.sort();
        let begin = |(known, regex): (_, &String)| Search::new(regex, known, catalog.revision());
        let mut work = STEP_WORK;
        self.due = None;
        for mut search in running.into_iter().chain(waiting.into_iter().map(begin)) {
            let before = stored.matches().get(&search.regex).map(|matches| &matches.topics);
            if !search.proceed(before, catalog, &mut work) {
                self.search = Some(search);
                self.wake(now.tick.plus_ms(STEP_PAUSE_MS));
                break;
            }
            if before == Some(&search.found) {
                self.complete.insert(search.regex, search.began);
            } else {
                let matches = Matches { topics: search.found, revision: search.began.0 as i64, timestamp: now.unix_ms };
                records.push(ConsumerRecord::Matches(search.regex, Some(matches)));
            }
        }
        records
    }
}

impl Search {
    fn new(regex: &str, known: Option<Revision>, began: Revision) -> Self {
        Search { regex: regex.to_owned(), began, known, last: String::new(), found: BTreeSet::new() }
    }

    /// Visits topics until `work` is used up. Returns true if the search is complete.
    fn proceed(&mut self, before: Option<&BTreeSet<String>>, catalog: &dyn Catalog, work: &mut usize) -> bool {
        // Compiled on first use and not kept, because its memory is not counted. An expression from
        // the log that this broker cannot compile matches nothing.
        let mut compiled = None;
        loop {
            let page = catalog.topics_after(&self.last, PAGE_TOPICS);
            if page.is_empty() {
                return true;
            }
            for topic in page {
                if *work == 0 {
                    return false;
                }
                let (is_match, spent) = if Some(topic.revision) <= self.known {
                    (before.is_some_and(|names| names.contains(&*topic.name)), 0)
                } else {
                    let pattern = compiled.get_or_insert_with(|| compile(&self.regex, work)).as_ref();
                    pattern.map_or((false, 0), |pattern| (pattern.matches(&topic.name), pattern.work(&topic.name)))
                };
                *work = work.saturating_sub(VISIT_WORK + spent);
                self.last.replace_range(.., &topic.name);
                self.found.extend(is_match.then(|| self.last.clone()));
            }
        }
    }
}

fn compile(regex: &str, work: &mut usize) -> Option<RegexPattern> {
    let pattern = RegexPattern::compile_stored(regex)?;
    *work = work.saturating_sub(pattern.compile_work());
    Some(pattern)
}
