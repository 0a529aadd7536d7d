//! The schema registry through the Kafka API. The simulator has the random faults.

mod access;
mod conversations;
mod topic;
mod validation;

use ailurus_client::{Client, ClientConfig};
use ailurus_rt::sim::{Sim, SimConfig};
use serde_json::{Value, json};

use super::{Broker, PORT};

const ON: (&str, &str) = ("registry.listener", "localhost:8081");

fn with_settings(settings: &'static [(&str, &str)], test: impl AsyncFn(Broker) + Copy + 'static) {
    let main = async move || test(Broker::start(settings).await).await;
    Sim::new(1, SimConfig { shards: 2, ..SimConfig::default() }).run(main).finished();
}

fn with_registry(test: impl AsyncFn(Broker) + Copy + 'static) {
    with_settings(&[ON], test);
}

pub(super) fn client_of(host: &str) -> Client {
    Client::new(ClientConfig { bootstrap: vec![format!("{host}:{PORT}")], ..ClientConfig::default() })
}

/// Sends a request, given as its method and its target. Returns the status and the body.
pub(super) async fn call(client: &Client, request: &str, body: &Value) -> (u16, Value) {
    let (method, target) = request.split_once(' ').unwrap();
    let response = client.call_registry(method, target, body.to_string().into()).await.unwrap();
    (response.status, serde_json::from_slice(&response.body).unwrap())
}

pub(super) async fn get(client: &Client, target: &str) -> Value {
    call(client, &format!("GET {target}"), &Value::Null).await.1
}

/// Returns an Avro record with one field of this name, which has a default.
pub(super) fn record(field: &str) -> String {
    format!(r#"{{"type":"record","name":"R","fields":[{{"name":"{field}","type":"int","default":0}}]}}"#)
}

/// Registers an Avro schema, and returns its id.
pub(super) async fn register(client: &Client, subject: &str, schema: &str) -> i32 {
    let (status, answer) =
        call(client, &format!("POST /subjects/{subject}/versions"), &json!({ "schema": schema })).await;
    assert_eq!(status, 200, "{answer}");
    answer["id"].as_i64().unwrap() as i32
}
