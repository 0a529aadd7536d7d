//! Iceberg tables of whole brokers, read with the simulator's reader. The simulator has the
//! random faults.

mod current_rows;
mod external;
mod faults;
mod lifecycle;
mod maintenance;
mod retention;
mod translation;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use ailurus_broker::{BrokerOptions, ServiceRow};
use ailurus_client::Client;
use ailurus_client::admin::{ConfigUpdate, Resource};
use ailurus_model::{Acks, FormatLevel};
use ailurus_record::BatchBuilder;
use ailurus_rt::sim::{Sim, SimConfig, StoreFaults, with_store};
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};
use ailurus_tables::{CatalogEffects, TableEffects, TableLimits};
use ailurus_wire::alter_table::AlterTableRequest;
use ailurus_wire::describe_tables::DescribedTable;
use ailurus_wire::read_catalog::ReadCatalogRequest;
use sim_server::table::{Row, STORAGE_URL, TableReader};

use super::{Broker, options, registry, services};

type Settings = &'static [(&'static str, &'static str)];

const LAKE: Settings = &[
    ("iceberg.storage.url", STORAGE_URL),
    ("iceberg.memory.bytes", "8388608"),
    ("registry.listener", "localhost:8081"),
    ("remote.storage.url", "file:///simulated"),
    ("remote.storage.upload.interval.ms", "500"),
    ("log.retention.check.interval.ms", "200"),
    ("transaction.state.log.num.partitions", "1"),
];
const RAW: Settings = &[("iceberg.mode", "raw"), ("iceberg.target.lag.ms", "400")];
const SCHEMA: Settings = &[("iceberg.mode", "schema"), ("iceberg.target.lag.ms", "400")];
const TIERED: Settings = &[("remote.storage.enable", "true"), ("local.retention.bytes", "0")];
/// The namespaces of the two tables of a topic.
const MAIN: &str = "kafka";
const REJECTED: &str = "kafka_rejected";

/// Gives the tables of a broker the simulated store, and tiny limits.
pub(super) fn simulate(options: BrokerOptions) -> BrokerOptions {
    simulate_with(options, CatalogEffects::with_transport(Arc::new(|_| Box::pin(std::future::pending()))))
}

fn simulate_with(mut options: BrokerOptions, catalog: CatalogEffects) -> BrokerOptions {
    let effects = TableEffects { store: Some(ObjectStore::simulated()), catalog, limits: TableLimits::tiny() };
    *options.services.iter_mut().find(|row| row.name == "iceberg").unwrap() = ServiceRow::iceberg(Some(effects));
    options
}

fn machine() -> Sim {
    Sim::new(1, SimConfig { shards: 2, ..SimConfig::default() })
}

fn with_lake(test: impl AsyncFn(Broker) + Copy + 'static) {
    machine().run(async move || test(Broker::start(LAKE).await).await).finished();
}

fn client() -> Client {
    registry::client_of("localhost")
}

fn set_outage(is_down: bool) {
    let outage = is_down.then(|| ObjectStoreError::Unavailable("down".into()));
    with_store(|store| store.set_faults(StoreFaults { outage, ..Default::default() }));
}

fn batch(values: &[&[u8]]) -> BatchBuilder {
    let mut batch = BatchBuilder::new();
    values.iter().for_each(|value| _ = batch.push(rt::unix_ms(), None, Some(value), &[]));
    batch
}

/// Appends `count` batches of one record to a partition of `t`.
async fn fill(partition: i32, count: usize) {
    let client = client();
    for _ in 0..count {
        client.produce("t", partition, batch(&[&[b'v'; 100]]).build(), Acks::All).await.unwrap();
    }
}

/// Appends a record with the first schema and an undecodable one, so odd offsets are rejected.
async fn produce_pair(broker: Broker) {
    broker.produce("t", 0, &[(None, &[0, 0, 0, 0, 1, 14]), (None, b"plain text")]).await;
}

async fn alter(topic: &str, settings: &[(&str, &str)]) -> Result<(), String> {
    let changes =
        Vec::from_iter(settings.iter().map(|(name, value)| ConfigUpdate::Set((*name).into(), (*value).into())));
    client().alter_configs(&Resource::Topic(topic.into()), &changes, false).await.map_err(|error| error.to_string())
}

fn action(action: &str) -> AlterTableRequest {
    AlterTableRequest { action: action.into(), topic: "t".into(), ..Default::default() }
}

async fn until(what: &str, condition: impl AsyncFn() -> bool) {
    let deadline = rt::now() + Duration::from_secs(60);
    while !condition().await {
        assert!(rt::now() < deadline, "not in time: {what}");
        rt::sleep(Duration::from_millis(100)).await;
    }
}

/// Waits until the table of `t` has a status that `is_wanted`, and returns it.
async fn until_status(client: &Client, is_wanted: impl Fn(&DescribedTable) -> bool) -> DescribedTable {
    let deadline = rt::now() + Duration::from_secs(60);
    loop {
        rt::sleep(Duration::from_millis(100)).await;
        match client.describe_tables(Some("t")).await.map(|mut response| response.tables.pop()) {
            Ok(Some(table)) if is_wanted(&table) => return table,
            other => assert!(rt::now() < deadline, "not in time: {other:?}"),
        }
    }
}

/// Waits until the tables of `t` have all stable records.
pub(super) async fn until_covered_at(client: &Client) -> DescribedTable {
    until_status(client, |table| &*table.state == "following" && table.lag_offsets == 0).await
}

async fn until_covered() -> DescribedTable {
    until_covered_at(&client()).await
}

async fn until_error(state: &str, words: &str) -> DescribedTable {
    until_status(&client(), |it| &*it.state == state && it.error.as_ref().is_some_and(|error| error.contains(words)))
        .await
}

/// Returns the URI of the current metadata file of `t` in a namespace.
async fn location(broker: Broker, namespace: &str) -> String {
    let request =
        ReadCatalogRequest { namespace: Some(namespace.into()), table: Some("t".into()), with_metadata: true };
    broker.clients.local().take().read_catalog(&request).await.unwrap().metadata_location.to_string()
}

fn read<T>(location: &str, look: impl FnOnce(TableReader<'_>) -> T) -> T {
    with_store(|store| look(TableReader::open(store.objects(), location).unwrap()))
}

async fn rows(broker: Broker, namespace: &str) -> Vec<Row> {
    read(&location(broker, namespace).await, |table| table.rows().unwrap())
}

/// Returns the offsets of all rows, ordered by partition and offset.
async fn offsets(broker: Broker, namespace: &str) -> Vec<i64> {
    rows(broker, namespace).await.iter().map(|row| row["offset"].as_i64().unwrap()).collect()
}

/// Checks that the main table comes to have exactly these offsets, and returns its status.
async fn check_offsets(broker: Broker, expected: impl IntoIterator<Item = i64>) -> DescribedTable {
    let status = until_covered().await;
    assert_eq!(offsets(broker, MAIN).await, Vec::from_iter(expected));
    status
}

/// Checks both tables after [`produce_pair`] has written the offsets in `range`.
async fn check_pairs(broker: Broker, range: Range<i64>) {
    check_offsets(broker, range.clone().step_by(2)).await;
    assert_eq!(offsets(broker, REJECTED).await, Vec::from_iter(range.skip(1).step_by(2)));
}
