//! No client sees a log start fall. After the run, no replica has a record before a log start that
//! a client has seen.

use super::Subject;

pub(super) fn check(subject: Subject<'_>) -> Result<(), String> {
    let facts = subject.facts;
    for (partition, starts) in &facts.starts {
        let seen: Vec<i64> = starts.iter().copied().chain(facts.contents.get(partition).map(|it| it.start)).collect();
        if let Some([before, after]) = seen.array_windows().find(|[before, after]| after < before) {
            return Err(format!("the start of {partition:?} fell from {before} to {after}"));
        }
        let Some(latest) = starts.last() else { continue };
        let mut replicas = facts.replicas.iter().filter(|((of, _), _)| of == partition);
        if let Some(((_, broker), own)) = replicas.find(|(_, own)| own.start < *latest) {
            return Err(format!("{partition:?} starts at {latest}, but on broker {broker} at {}", own.start));
        }
    }
    Ok(())
}
