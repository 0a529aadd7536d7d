//! What operators learn about a cluster in trouble, and what the client of commands does in it.

use std::time::Duration;

use ailurus_client::{Client, ClientConfig, ClientError, Isolation, When};
use ailurus_model::Acks;
use ailurus_record::BatchBuilder;
use ailurus_rt as rt;
use ailurus_rt::sim::World;
use ailurus_wire::alter_balance::AlterBalanceRequest;
use ailurus_wire::describe_health::Finding;

use super::PORT;
use super::cluster::{FAILOVER, create};
use super::trio::on_three;

const SEEDS: &[i32] = &[1, 2, 3];
const FOREVER: Duration = Duration::from_secs(500);
/// Less than the time for which the client waits for a silent broker, and far less than its limit.
const AT_ONCE: Duration = Duration::from_secs(2);

/// Returns a client as commands have it.
fn client(brokers: &[i32]) -> Client {
    let bootstrap = brokers.iter().map(|id| format!("b{id}:{PORT}")).collect();
    Client::new(ClientConfig { bootstrap, watches_cluster: true, ..ClientConfig::default() })
}

async fn at_once<T>(work: impl Future<Output = T>) -> T {
    rt::timeout(AT_ONCE, work).await.expect("nothing is waited for")
}

async fn finding(broker: i32, what: &str) -> Option<Finding> {
    client(&[broker]).describe_health(None).await.unwrap().unwrap().findings.into_iter().find(|it| &*it.what == what)
}

async fn order(action: &str, broker_id: i32) {
    let request = AlterBalanceRequest { action: action.into(), broker_id, ..Default::default() };
    client(SEEDS).alter_balance(&request).await.unwrap();
}

async fn end_of(client: &Client, topic: &str) -> Result<i64, ClientError> {
    let found = client.list_offsets(&[(topic.to_owned(), 0)], When::Latest, Isolation::ReadUncommitted).await?;
    Ok(found.into_values().next().unwrap().offset)
}

async fn produce(client: &Client) -> Result<Option<i64>, ClientError> {
    let mut batch = BatchBuilder::new();
    batch.push(rt::unix_ms(), None, Some(b"a"), &[]);
    client.produce("t", 0, batch.build(), Acks::All).await
}

#[test]
fn an_emptied_partition_is_named_long_after_its_repair() {
    on_three(&[], async |trio| {
        create("lost", &[3]).await;
        create("pair", &[3, 1]).await;
        trio.on_machine(3, World::crash);
        trio.on_machine(3, World::replace_disk);
        trio.start(3, SEEDS);
        rt::sleep(2 * FAILOVER).await;
        for broker in [1, 2] {
            let found = finding(broker, "a lost disk has emptied the log").await.unwrap();
            assert_eq!((found.is_problem, found.partitions), (false, vec!["lost:0".into()]));
            assert!(found.age_ms > 0);
        }
    });
}

#[test]
fn a_drain_and_a_blocked_decommission_are_named() {
    on_three(&[], async |_| {
        create("t", &[1, 2, 3]).await;
        order("drain", 2).await;
        rt::sleep(FAILOVER).await;
        assert!(finding(1, "broker 2 is drained").await.is_some_and(|found| !found.is_problem));
        let brokers = client(&[1]).describe_health(None).await.unwrap().unwrap().brokers;
        assert_eq!(brokers.iter().map(|it| it.mode.as_deref()).collect::<Vec<_>>(), [None, Some("drained"), None]);
        let pause = client(&[1]).describe_balance(None, false).await.unwrap().pause;
        assert_eq!(pause.as_deref(), Some("broker 2 is drained"));

        let blocked = "the decommission of broker 3 is blocked";
        let foreseen = client(&[1]).foresee_decommission(3).await.unwrap().unwrap().partitions.remove(0);
        assert_eq!((&*foreseen.state, finding(1, blocked).await), ("blocked", None));
        order("decommission", 3).await;
        rt::sleep(FAILOVER).await;
        let found = finding(1, blocked).await.unwrap();
        assert_eq!((found.why, found.partitions), (foreseen.reason, vec!["t:0".into()]));
    });
}

#[test]
fn a_broker_that_has_not_returned_from_a_power_cut_is_not_offered() {
    on_three(&[], async |trio| {
        SEEDS.iter().for_each(|broker| trio.on_machine(*broker, World::crash));
        [1, 2].into_iter().for_each(|broker| trio.start(broker, SEEDS));
        let brokers = loop {
            rt::sleep(Duration::from_millis(20)).await;
            if let Ok(metadata) = client(&[1]).metadata(Some(&[]), false).await {
                break metadata.brokers;
            }
        };
        assert!(!brokers.is_empty() && brokers.iter().all(|broker| broker.id != 3), "{brokers:?}");
    });
}

#[test]
fn nothing_waits_for_a_stopped_broker() {
    on_three(&[], async |trio| {
        create("t", &[3]).await;
        trio.on_machine(3, |world, machine| world.pause(machine, FOREVER));
        rt::sleep(Duration::from_millis(10)).await;
        // The other brokers do not know yet.
        let (early, begun) = (client(&[1]), rt::now());
        assert_eq!(early.list_groups().await.unwrap(), []);
        assert!(begun.elapsed() < early.config().connect_timeout);
        assert_eq!(early.take_left_out(), [(3, "it is unreachable")]);
        rt::sleep(FAILOVER).await;

        let client = client(&[3, 1]);
        at_once(client.list_transactions(None)).await.unwrap();
        assert_eq!(client.take_left_out(), [(3, "it is unreachable")]);
        let error = at_once(end_of(&client, "t")).await.unwrap_err();
        assert_eq!(error.to_string(), "t partition 0 is unavailable, because broker 3 is unreachable");
    });
}

#[test]
fn a_broker_that_is_cut_off_is_not_taken_for_the_cluster() {
    on_three(&[], async |trio| {
        create("t", &[1, 2, 3]).await;
        trio.cut(1, &[2, 3]);
        rt::sleep(2 * FAILOVER).await;
        let client = client(&[1]);
        assert_eq!((produce(&client).await.unwrap(), client.lost_majority()), (Some(0), None));
    });
}

#[test]
fn without_a_majority_only_a_stream_of_records_waits() {
    on_three(&[], async |trio| {
        create("t", &[1, 2, 3]).await;
        let streaming = client(&[1]);
        produce(&streaming).await.unwrap();
        [2, 3].into_iter().for_each(|broker| trio.kill(broker));
        let waiting = rt::spawn(rt::TaskClass::Kafka, async move {
            rt::sleep(Duration::from_millis(10)).await;
            produce(&streaming).await
        });
        rt::sleep(FAILOVER).await;
        assert!(matches!(at_once(produce(&client(&[1]))).await, Err(ClientError::NoMajority(_))));
        assert_eq!(at_once(client(&[1]).metadata(None, false)).await.unwrap().topics[0].name, "t");
        trio.start(2, SEEDS);
        waiting.await.unwrap();
    });
}
