//! `ailurus cluster slow-requests`: shows the slowest requests of all brokers, with their stages.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ailurus_client::ClientError;
use ailurus_wire::describe_slow_requests::{
    DescribeSlowRequestsRequest, DescribeSlowRequestsResponse, RequestStage, TimedRequest,
};
use clap::Args;
use serde_json::{Value, json};

use crate::args::units::{counted, parse_duration, show_ids, show_time};
use crate::output::error::CommandError;
use crate::output::report::{Section, tell};
use crate::session::Session;

/// The most requests that a broker returns.
const COUNT_MAX: i32 = 1000;
/// With `shard.direct`, the id of a node is this multiple of its broker's id, plus its shard.
const NODES_PER_BROKER: i32 = 1000;

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus cluster slow-requests\n  \
    ailurus cluster slow-requests --topic orders --last 15m --stages\n  ailurus cluster slow-requests --sampled")]
pub(crate) struct SlowRequests {
    /// Only the requests to this broker.
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// Only the requests that name this topic.
    #[arg(long, value_name = "NAME")]
    topic: Option<String>,
    /// Only the requests that ended within this time, like 90s or 15m.
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    last: Option<Duration>,
    /// The greatest number of requests to show, up to 1000.
    #[arg(short = 'n', long, value_name = "N", default_value_t = 20)]
    #[arg(value_parser = clap::value_parser!(i32).range(1..=i64::from(COUNT_MAX)))]
    count: i32,
    /// Show the random samples of all requests instead of the slow ones.
    #[arg(long)]
    sampled: bool,
    /// Show all stages of each request.
    #[arg(long)]
    stages: bool,
}

/// The answers of the brokers, and a sentence about each broker that gave none.
pub(crate) struct SlowAnswers {
    brokers: Vec<DescribeSlowRequestsResponse>,
    pub(crate) left_out: Vec<String>,
}

impl SlowRequests {
    /// Returns the choice of a support bundle.
    pub(crate) fn for_bundle(sampled: bool) -> SlowRequests {
        SlowRequests { broker: None, topic: None, last: None, count: 200, sampled, stages: false }
    }

    /// Shows the requests of all brokers that answer. Fails afterwards if one did not.
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        if let Some(topic) = &self.topic {
            // Otherwise a misspelt or hidden topic would seem to have no slow request.
            session.client.topic(topic, false).await?;
        }
        let answers = self.ask(session).await?;
        answers.left_out.iter().for_each(tell);
        if let Some(broker) = self.broker.filter(|_| answers.brokers.is_empty() && answers.left_out.is_empty()) {
            return Err(CommandError::refused(format!(
                "no broker {broker} serves clients; see `ailurus cluster info`"
            )));
        }
        if !answers.brokers.is_empty() {
            session.output.show(&self.value(&answers), &self.sections(&answers))?;
        }
        if answers.left_out.is_empty() { Ok(()) } else { Err(CommandError::reported()) }
    }

    pub(crate) async fn ask(&self, session: &Session) -> Result<SlowAnswers, CommandError> {
        let request = DescribeSlowRequestsRequest {
            is_sampled: self.sampled,
            topic: self.topic.as_deref().map(Into::into),
            max_age_ms: self.last.map_or(-1, |last| i64::try_from(last.as_millis()).unwrap_or(i64::MAX)),
            max_count: self.count,
        };
        let (mut brokers, mut left_out, mut direct) = (Vec::new(), Vec::new(), BTreeSet::new());
        for node in session.client.present_brokers().await?.into_iter().map(|node| node.id) {
            let may_be_wanted = self.broker.is_none_or(|wanted| [node, node / NODES_PER_BROKER].contains(&wanted));
            if !may_be_wanted || (node >= NODES_PER_BROKER && direct.contains(&(node / NODES_PER_BROKER))) {
                continue;
            }
            match session.client.describe_slow_requests(node, &request).await {
                Ok(answer) => {
                    direct.extend((answer.broker_id != node).then_some(answer.broker_id));
                    let is_wanted = self.broker.is_none_or(|wanted| [node, answer.broker_id].contains(&wanted));
                    brokers.extend(is_wanted.then_some(answer));
                }
                Err(ClientError::Lost { .. }) => left_out.push(format!(
                    "broker {node} is left out: it has closed the connection, as Kafka and early releases of Ailurus do"
                )),
                Err(error) if error.code().is_some() && !error.is_retriable() => return Err(error.into()),
                Err(error) => left_out.push(format!("broker {node} is left out: {error}")),
            }
        }
        brokers.sort_by_key(|answer| answer.broker_id);
        // The shards of broker 0 have the ids of ordinary brokers, so each of them was asked.
        brokers.dedup_by_key(|answer| answer.broker_id);
        Ok(SlowAnswers { brokers, left_out })
    }

    pub(crate) fn value(&self, answers: &SlowAnswers) -> Value {
        let broker = |it: &DescribeSlowRequestsResponse| {
            let causes = it.causes.iter().map(|cause| json!({ "stage": &*cause.stage, "count": cause.count }));
            json!({
                "broker": it.broker_id, "enabled": it.is_enabled, "threshold_ms": it.threshold_ms,
                "sample_interval": it.sample_interval, "causes": Value::from_iter(causes),
            })
        };
        json!({
            "brokers": Value::from_iter(answers.brokers.iter().map(broker)),
            "requests": Value::from_iter(self.slowest(answers).into_iter().map(request_value)),
        })
    }

    fn sections(&self, answers: &SlowAnswers) -> Vec<Section> {
        let slowest = self.slowest(answers);
        let mut sections = if slowest.is_empty() {
            vec![Section::line(format!("no {} request was found", if self.sampled { "sampled" } else { "slow" }))]
        } else if self.stages {
            slowest.into_iter().flat_map(timeline).collect()
        } else {
            let headings = vec!["TIME", "#BROKER", "REQUEST", "#DELAY", "CAUSE", "PARTITION", "CLIENT", "USER"];
            vec![Section::Table { headings, rows: slowest.into_iter().map(request_row).collect() }]
        };
        sections.extend(answers.brokers.iter().map(|broker| Section::line(summary(broker))));
        sections
    }

    /// Returns the requests to show, each with its broker.
    fn slowest<'a>(&self, answers: &'a SlowAnswers) -> Vec<(i32, &'a TimedRequest)> {
        let of_broker =
            |it: &'a DescribeSlowRequestsResponse| it.requests.iter().map(|request| (it.broker_id, request));
        let mut all: Vec<_> = answers.brokers.iter().flat_map(of_broker).collect();
        all.sort_by_key(|(_, request)| Reverse(request.delay_us));
        all.truncate(self.count as usize);
        all
    }
}

fn request_value((broker, it): (i32, &TimedRequest)) -> Value {
    let known = |id: i32| (id >= 0).then_some(id);
    let stage = |stage: &RequestStage| {
        json!({
            "stage": &*stage.name, "broker": known(stage.broker_id), "offset_us": stage.offset_us,
            "duration_us": stage.duration_us,
        })
    };
    json!({
        "broker": broker, "shard": it.shard, "api": &*it.api, "api_version": it.api_version,
        "correlation_id": it.correlation_id, "start_us": it.start_us, "duration_us": it.duration_us,
        "throttle_us": it.throttle_us, "delay_us": it.delay_us, "cause": &*it.cause,
        "cause_broker": known(it.cause_broker_id), "slow": it.is_slow, "abandoned": it.is_abandoned,
        "request_bytes": it.request_bytes, "response_bytes": it.response_bytes, "client_id": it.client_id.as_deref(),
        "principal": it.principal.as_deref(), "client_address": it.client_address.as_deref(),
        "topic": it.topic.as_deref(), "partition": known(it.partition_index), "partition_count": it.partition_count,
        "lagging_brokers": it.lagging_ids, "stages": Value::from_iter(it.stages.iter().map(stage)),
    })
}

fn request_row((broker, it): (i32, &TimedRequest)) -> Vec<String> {
    vec![
        show_time(it.start_us / 1000),
        broker.to_string(),
        it.api.to_string(),
        show_micros(it.delay_us),
        stage_name(&it.cause, it.cause_broker_id),
        partition_name(it),
        it.client_id.as_deref().unwrap_or("-").to_owned(),
        it.principal.as_deref().unwrap_or("-").to_owned(),
    ]
}

/// Describes one request, and lists its stages.
fn timeline((broker, it): (i32, &TimedRequest)) -> [Section; 2] {
    let ending = if it.is_abandoned { ", and the client did not wait for it" } else { "" };
    let client = [&it.client_id, &it.principal, &it.client_address].map(Option::as_deref);
    let mut facts = vec![
        ("request", format!("{} to broker {broker} at {}", &*it.api, show_time(it.start_us / 1000))),
        (
            "delay",
            format!("{}, mostly {}{ending}", show_micros(it.delay_us), stage_name(&it.cause, it.cause_broker_id)),
        ),
        ("client", client.into_iter().flatten().collect::<Vec<_>>().join(", ")),
        ("partition", it.topic.as_ref().map(|_| partition_name(it)).unwrap_or_default()),
        ("followers behind", show_ids(&it.lagging_ids)),
    ];
    facts.retain(|(_, value)| !value.is_empty());
    let row = |name, offset_us, duration_us| vec![name, show_micros(offset_us), show_micros(duration_us)];
    let stages = it.stages.iter().map(|it| row(stage_name(&it.name, it.broker_id), it.offset_us, it.duration_us));
    let throttle =
        (it.throttle_us > 0).then(|| row("quota, after the response".into(), it.duration_us, it.throttle_us));
    let rows = stages.chain(throttle).collect();
    [Section::Facts(facts), Section::Table { headings: vec!["STAGE", "#START", "#TIME"], rows }]
}

/// Says how many requests of a broker were slow since its start, and for which causes.
fn summary(broker: &DescribeSlowRequestsResponse) -> String {
    let id = broker.broker_id;
    if !broker.is_enabled {
        return format!("broker {id} records no requests, because slow.request.enable is false");
    }
    let by_count: BTreeMap<_, _> = broker.causes.iter().map(|it| ((Reverse(it.count), &*it.stage), it.count)).collect();
    let causes: Vec<_> = by_count.iter().map(|((_, stage), count)| format!("{stage} {count}")).collect();
    let total = counted(by_count.values().sum(), "slow request");
    let causes = if causes.is_empty() { String::new() } else { format!(": {}", causes.join(", ")) };
    format!("broker {id} has had {total} (from {} ms) since its start{causes}", broker.threshold_ms)
}

fn stage_name(stage: &str, broker: i32) -> String {
    if broker < 0 { stage.to_owned() } else { format!("{stage} {broker}") }
}

fn partition_name(request: &TimedRequest) -> String {
    let Some(topic) = request.topic.as_deref() else { return "-".to_owned() };
    let name =
        if request.partition_index < 0 { topic.to_owned() } else { format!("{topic}:{}", request.partition_index) };
    if request.partition_count > 1 { format!("{name} and {} more", request.partition_count - 1) } else { name }
}

fn show_micros(micros: i64) -> String {
    format!("{:.*} ms", if micros < 100_000 { 2 } else { 0 }, micros as f64 / 1000.0)
}

#[cfg(test)]
mod tests {
    use ailurus_wire::describe_slow_requests::SlowCause;

    use super::*;
    use crate::output::report::render;

    fn answers() -> SlowAnswers {
        let stage = |name: &str, broker_id, offset_us, duration_us| RequestStage {
            name: name.into(),
            broker_id,
            offset_us,
            duration_us,
        };
        let produce = TimedRequest {
            api: "Produce".into(),
            duration_us: 301_500,
            throttle_us: 20_000,
            delay_us: 321_500,
            cause: "follower".into(),
            cause_broker_id: 3,
            client_id: Some("shop\x1b[2J".into()),
            topic: Some("orders".into()),
            partition_index: 4,
            partition_count: 3,
            lagging_ids: vec![2],
            stages: vec![stage("flush", -1, 0, 1500), stage("follower", 3, 1500, 300_000)],
            ..Default::default()
        };
        let hidden =
            TimedRequest { api: "Fetch".into(), delay_us: 900_000, cause: "store".into(), ..Default::default() };
        let broker = |broker_id, request: TimedRequest| DescribeSlowRequestsResponse {
            broker_id,
            is_enabled: true,
            threshold_ms: 100,
            causes: vec![SlowCause { stage: request.cause.clone(), count: broker_id.into() }],
            requests: vec![request],
            ..Default::default()
        };
        let silent = DescribeSlowRequestsResponse { broker_id: 3, ..Default::default() };
        SlowAnswers { brokers: vec![broker(1, produce), broker(2, hidden), silent], left_out: Vec::new() }
    }

    /// Returns the lines of a report, each with single spaces between its words.
    fn lines(choice: &SlowRequests) -> Vec<String> {
        let text = render(&choice.sections(&answers()));
        text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
    }

    #[test]
    fn the_requests_of_all_brokers_are_sorted_together() {
        let shown = lines(&SlowRequests::for_bundle(false));
        assert!(shown[1].ends_with("Z 2 Fetch 900 ms store - - -"), "{shown:?}");
        assert!(shown[2].contains("Z 1 Produce 322 ms follower 3 orders:4 and 2 more shop"), "{shown:?}");
        assert!(!shown[2].contains('\x1b'));
        let summaries = [
            "broker 1 has had 1 slow request (from 100 ms) since its start: follower 1",
            "broker 2 has had 2 slow requests (from 100 ms) since its start: store 2",
            "broker 3 records no requests, because slow.request.enable is false",
        ];
        assert_eq!(shown[4..], summaries);
        let one = SlowRequests { count: 1, ..SlowRequests::for_bundle(false) }.value(&answers());
        assert_eq!((one["requests"].as_array().unwrap().len(), &one["requests"][0]["broker"]), (1, &json!(2)));
    }

    #[test]
    fn a_timeline_ends_with_the_wait_for_a_quota() {
        let shown = lines(&SlowRequests { stages: true, ..SlowRequests::for_bundle(false) });
        let stages =
            ["flush 0.00 ms 1.50 ms", "follower 3 1.50 ms 300 ms", "quota, after the response 302 ms 20.00 ms"];
        assert!(shown.windows(3).any(|window| window == stages), "{shown:?}");
    }
}
