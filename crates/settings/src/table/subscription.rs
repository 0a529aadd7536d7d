//! Settings of a telemetry subscription (KIP-714).

use super::settings;
use crate::schema::setting::Scope;
use crate::schema::setting::Unit::*;
use crate::schema::setting::Valid::*;

settings! {
    /// The configuration of one telemetry subscription. Values are within the bounds of their rows.
    SubscriptionConfig, SUBSCRIPTION, Scope::Subscription;

    "Prefixes of the names of the metrics that clients send. `*` means all metrics."
    metrics: Vec<String> = "metrics" { default: Some(""), example: "org.apache.kafka.producer." }
    "Interval at which clients send their metrics. If several subscriptions match a client, the shortest interval applies."
    interval_ms: i32 = "interval.ms" { unit: Milliseconds, default: Some("300000"), valid: Between(100, 3_600_000), example: "30000" }
    "Conditions of the form `PROPERTY=REGEX` that a client must all meet. The properties are `client_id`, `client_instance_id`, `client_software_name`, `client_software_version`, `client_source_address` and `client_source_port`. An expression must match the whole value. Without conditions, all clients match."
    conditions: Vec<String> = "match" { default: Some(""), example: "client_id=orders-.*" }
}
