//! Tests of produce requests whose responses are sent together, because they share a commit.
#![allow(clippy::unwrap_used, reason = "tests")]

use ailurus_wire::decode_response;
use ailurus_wire::produce::ProduceResponse;

use crate::support::client::{Client, PRODUCE, batch, produce};
use crate::support::{Broker, fresh};

#[test]
fn earlier_responses_arrive_before_a_failure_with_acks_0_closes_the_connection() {
    let broker = Broker::start(&fresh("mixed-acks"), &[]);
    let mut client = Client::connect(broker.address());
    client.create("t", 1);
    for acks in [-1, 0].repeat(30) {
        client.send(PRODUCE, &produce("t", 0, acks, batch(&[b"x"])));
    }
    client.send(PRODUCE, &produce("t", 9, 0, batch(&[b"x"])));
    for offset in (0..60).step_by(2) {
        let (correlation, response): (_, ProduceResponse) =
            decode_response(&mut client.answer().unwrap(), PRODUCE).unwrap();
        assert_eq!(
            (correlation, response.responses[0].partition_responses[0].base_offset),
            (2 + offset, offset.into())
        );
    }
    client.must_be_closed("a request with acks=0 for a missing partition");
}
