//! Decides whether a broker founds a new cluster. Pure.
//!
//! A cluster is founded only if *all* seeds answer, have the same seeds, and belong to no cluster.
//! A seed that has lost its disk therefore never founds a second cluster while the others are down.
//! Only the first seed, in the order of the addresses, decides. It stores the cluster id and the
//! founders before it tells them to the others, so no crash leads to a second decision.

use ailurus_model::NodeId;

use super::messages::{ProbeResponse, Standing};
use crate::metadata::brokers::{Address, Candidate, Founder};

/// The result of a look at the seeds.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum FoundingDecision {
    /// This broker founds the cluster with these founders. It is the first of them.
    Found(Vec<Founder>),
    /// The broker must look again later, for this reason.
    Wait(String),
    /// The broker must not start, for this reason.
    Refuse(String),
}

/// Decides for the broker `process`. `seeds` are in ascending order, and `answers` has the profile
/// of each, or the reason why there is none.
pub(super) fn decide(process: u64, seeds: &[Address], answers: &[Result<ProbeResponse, String>]) -> FoundingDecision {
    let mut candidates: Vec<(u64, &Candidate)> = Vec::new();
    for (seed, answer) in seeds.iter().zip(answers) {
        match answer {
            Err(_) => return FoundingDecision::Wait(missing(seeds, answers)),
            Ok(ProbeResponse { standing: Standing::Member(_), .. }) => {
                let hint = "if the data of its voters is lost for good, see `ailurus start --rescue`";
                return FoundingDecision::Wait(format!("the cluster of the seed {seed} has no controller; {hint}"));
            }
            Ok(ProbeResponse { standing: Standing::Seeking { seeds: theirs, .. }, .. }) if theirs != seeds => {
                return FoundingDecision::Wait(format!(
                    "the seed {seed} has other seeds; brokers that found a cluster need the same"
                ));
            }
            // Two addresses may lead to the same broker.
            Ok(profile) if candidates.iter().any(|(process, _)| *process == profile.process) => {}
            Ok(ProbeResponse { process, standing: Standing::Seeking { candidate, .. } }) => {
                candidates.push((*process, candidate))
            }
        }
    }
    for (place, (of, candidate)) in candidates.iter().enumerate() {
        if let Some(reason) = candidates[..place].iter().find_map(|(_, earlier)| conflict(earlier, candidate)) {
            return if *of == process { FoundingDecision::Refuse(reason) } else { FoundingDecision::Wait(reason) };
        }
    }
    match candidates[0].0 == process {
        true => FoundingDecision::Found(founders(candidates.into_iter().map(|(_, candidate)| candidate).collect())),
        false => FoundingDecision::Wait(format!("the seed {} has not founded the cluster yet", seeds[0])),
    }
}

/// Returns the sentence that names each seed that does not answer.
fn missing(seeds: &[Address], answers: &[Result<ProbeResponse, String>]) -> String {
    let silent = |(seed, answer): (_, &Result<_, String>)| {
        answer.as_ref().err().map(|problem| format!("the seed {seed} does not answer: {problem}"))
    };
    let silent: Vec<String> = seeds.iter().zip(answers).filter_map(silent).collect();
    format!("{}; a new cluster is founded when all {} seeds run", silent.join("; "), seeds.len())
}

/// Returns why two candidates cannot be in one cluster.
fn conflict(one: &Candidate, other: &Candidate) -> Option<String> {
    let (first, second) = (&one.address, &other.address);
    match one.wanted {
        _ if first == second => Some(format!("two brokers have the cluster address {first}: give each one of its own")),
        _ if one.directory == other.directory => {
            Some(format!("the brokers at {first} and {second} have copies of one data directory: empty one of them"))
        }
        Some(id) if one.wanted == other.wanted => {
            Some(format!("the brokers at {first} and {second} both have the id {id}: give one of them another node.id"))
        }
        _ => None,
    }
}

/// Gives each candidate the id that it wants, or else the lowest free one.
fn founders(candidates: Vec<&Candidate>) -> Vec<Founder> {
    let mut free = (1..).map(NodeId).filter(|id| candidates.iter().all(|candidate| candidate.wanted != Some(*id)));
    let founder = |candidate: &&Candidate| Founder {
        broker: candidate.wanted.or_else(|| free.next()).expect("not all ids are in use"),
        directory: candidate.directory,
        address: candidate.address.clone(),
    };
    candidates.iter().map(founder).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ailurus_model::DirectoryId;

    fn seeds() -> Vec<Address> {
        (0..3).map(|port| Address { host: "h".into(), port }).collect()
    }

    /// Returns the answers of the processes 0, 1 and 2, which want these ids.
    fn answers(wanted: [Option<i32>; 3]) -> Vec<Result<ProbeResponse, String>> {
        let answer = |(address, wanted): (Address, Option<i32>)| {
            let process = u64::from(address.port);
            let candidate = Candidate { wanted: wanted.map(NodeId), directory: DirectoryId(process.into()), address };
            Ok(ProbeResponse { process, standing: Standing::Seeking { candidate, seeds: seeds() } })
        };
        seeds().into_iter().zip(wanted).map(answer).collect()
    }

    #[test]
    fn only_the_first_seed_founds_and_only_when_all_answer() {
        let mut answers = answers([None, Some(1), None]);
        let FoundingDecision::Found(founders) = decide(0, &seeds(), &answers) else { panic!("all seeds answer") };
        assert_eq!(founders.iter().map(|founder| founder.broker.0).collect::<Vec<_>>(), [2, 1, 3]);
        assert!(matches!(decide(1, &seeds(), &answers), FoundingDecision::Wait(_)));
        assert!(
            matches!(decide(0, &seeds()[..2], &answers), FoundingDecision::Wait(why) if why.contains("other seeds"))
        );
        answers[2] = Err("refused".into());
        assert!(matches!(decide(0, &seeds(), &answers), FoundingDecision::Wait(_)));
    }

    #[test]
    fn each_missing_seed_is_named() {
        let mut answers = answers([None; 3]);
        (answers[1], answers[2]) = (Err("refused".into()), Err("unknown host".into()));
        let reason = "the seed h:1 does not answer: refused; the seed h:2 does not answer: unknown host; a new cluster \
                      is founded when all 3 seeds run";
        assert_eq!(decide(0, &seeds(), &answers), FoundingDecision::Wait(reason.into()));
    }

    #[test]
    fn the_later_of_two_seeds_with_one_id_is_refused() {
        let answers = answers([Some(1), Some(2), Some(1)]);
        assert!(matches!(decide(0, &seeds(), &answers), FoundingDecision::Wait(_)));
        assert!(matches!(decide(2, &seeds(), &answers), FoundingDecision::Refuse(_)));
    }
}
