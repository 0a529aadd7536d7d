//! The procedures of the manual, as an operator performs them with a client.

use std::time::Duration;

use ailurus_client::Client;
use ailurus_rt as rt;
use ailurus_tier::SHARED_FOLDER;
use ailurus_wire::restore_store::RestoreStoreRequest;

use super::ledger::failed;

/// Time within which a cluster must become healthy, or name its problem.
const HEALTH_TIME_MAX: Duration = Duration::from_secs(120);
/// Time after a start within which all brokers have compared their state with the store.
const COMPARISON_TIME: Duration = Duration::from_secs(8);
/// The pause between two questions.
pub(super) const POLL: Duration = Duration::from_millis(500);
/// Attempts of a restore. A topic is compared only while its partitions have leaders.
const RESTORE_ATTEMPTS: usize = 20;

/// Returns the problems of health, each with its way out.
async fn problems(client: &Client) -> Result<Vec<String>, String> {
    let findings = client.describe_health(None).await.map_err(failed)?.into_iter().flat_map(|health| health.findings);
    Ok(findings.filter(|it| it.is_problem).map(|it| format!("{}: {}: {}", it.what, it.why, it.next)).collect())
}

fn names_restore(problems: &[String]) -> bool {
    problems.iter().any(|problem| problem.contains("ailurus storage restore"))
}

/// Waits until the problems of health `are_expected`, and returns them. A shared object that the
/// operator has `spoiled` may not show whose records it has, and is moved out if health says so.
pub(super) async fn until_problems(
    client: &Client,
    rule: &str,
    spoiled: &[String],
    are_expected: fn(&[String]) -> bool,
) -> Result<Vec<String>, String> {
    let deadline = rt::now() + HEALTH_TIME_MAX;
    loop {
        let found = problems(client).await?;
        if are_expected(&found) {
            return Ok(found);
        }
        let is_unknown = |name: &&String| found.iter().any(|it| it.contains("does not know") && it.contains(*name));
        for name in spoiled.iter().filter(|name| name.starts_with(SHARED_FOLDER)).filter(is_unknown) {
            rt::sim::with_store(|store| store.objects().remove(name));
        }
        if rt::now() > deadline {
            return Err(format!("violated: {rule}: the problems are {found:?}"));
        }
        rt::sleep(POLL).await;
    }
}

/// Waits until health says that the store is not the cluster's.
pub(super) async fn until_refused(client: &Client) -> Result<(), String> {
    until_problems(client, "an old or foreign cluster names the way out", &[], names_restore).await.map(drop)
}

/// Does what health says until the cluster is healthy.
pub(super) async fn mend(client: &Client, spoiled: &[String]) -> Result<(), String> {
    rt::sleep(COMPARISON_TIME).await;
    let rule = "a cluster is healthy or names the way out";
    if !until_problems(client, rule, spoiled, |found| found.is_empty() || names_restore(found)).await?.is_empty() {
        restore(client, None).await?;
    }
    until_problems(client, "a restore makes a cluster healthy", spoiled, <[String]>::is_empty).await.map(drop)
}

/// Restores one deleted topic, or else everything. Deletes the topics that are in the way.
pub(super) async fn restore(client: &Client, deleted: Option<&str>) -> Result<(), String> {
    let topics = deleted.map(|name| vec![name.into()]);
    let request = |step: &str| RestoreStoreRequest {
        step: step.into(),
        topics: topics.clone(),
        is_forced: true,
        ..Default::default()
    };
    let mut failures = Vec::new();
    for _ in 0..RESTORE_ATTEMPTS {
        let outcomes = client.restore_store(&request("topics")).await.map_err(failed)?.topics.into_iter();
        failures = outcomes.filter_map(|topic| Some((topic.name.to_string(), topic.failure?.to_string()))).collect();
        if failures.is_empty() && deleted.is_some() {
            return Ok(());
        }
        if failures.is_empty() {
            return client.restore_store(&request("finish")).await.map(drop).map_err(failed);
        }
        let in_the_way = failures.iter().filter(|(_, why)| why.contains("delete it")).map(|(name, _)| name.clone());
        client.delete_topics(&Vec::from_iter(in_the_way)).await.map_err(failed)?;
        rt::sleep(POLL).await;
    }
    Err(format!("violated: a restore brings back all topics: {failures:?}"))
}
