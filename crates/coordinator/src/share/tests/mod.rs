//! Tests of the pure state machines of share groups. The Kafka API has the tests of whole brokers.

mod conversations;
mod coordinator;
mod model;
