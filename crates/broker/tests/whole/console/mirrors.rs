//! The routes of mirrors, with a second cluster as the source.

use std::time::Duration;

use ailurus_client::admin::TopicSpec;
use ailurus_client::{Client, ClientConfig};
use ailurus_model::Acks;
use ailurus_record::BatchBuilder;
use ailurus_rt as rt;
use ailurus_wire::alter_mirror::AlterMirrorRequest;
use serde_json::{Value, json};

use super::machines::Consoles;
use super::visits;
use crate::PORT;

/// Time within which a mirror follows a change of its source.
const FOLLOWING: Duration = Duration::from_secs(15);
/// The header with the password of the user who has no right on the cluster.
const ONLOOKER: &str = "Basic b25sb29rZXI6c2VjcmV0";

fn source() -> Client {
    Client::new(ClientConfig { bootstrap: vec![format!("source:{PORT}")], ..ClientConfig::default() })
}

/// Starts a broker with the mirror `old` of the topics `a`, `b` and `c`, each with one record.
fn mirrored() -> Consoles {
    let mut consoles = Consoles::start(1, 1);
    consoles.start_source();
    consoles.with_client(async |client| {
        let source = source();
        for name in ["a", "b", "c"] {
            let spec = TopicSpec { name: name.into(), partitions: 1, replicas: 1, configs: Default::default() };
            source.create_topics(&[spec], false).await.unwrap();
            let mut batch = BatchBuilder::new();
            batch.push(rt::unix_ms(), None, Some(b"value"), &[]);
            source.produce(name, 0, batch.build(), Acks::All).await.unwrap();
        }
        let mut request = AlterMirrorRequest { action: "create".into(), name: "old".into(), ..Default::default() };
        (request.addresses, request.bytes_per_second) = (Some(vec![format!("source:{PORT}").into()]), 1 << 20);
        client.alter_mirror(&request).await.unwrap();
    });
    consoles.run_for(FOLLOWING);
    consoles
}

fn get(consoles: &mut Consoles, path: &'static str) -> Value {
    consoles.visit(1, async move |api| api.ask(path, &Value::Null).await).unwrap()
}

fn set_paused(consoles: &mut Consoles, user: Option<&'static str>, path: &'static str, paused: bool) -> u16 {
    consoles.visit(1, async move |api| api.send_by("PATCH", user, path, &json!({ "paused": paused })).await).0
}

#[test]
fn topics_are_paged_and_a_stopped_one_comes_first() {
    let mut consoles = mirrored();
    let mirror = get(&mut consoles, "/mirrors?offset=1&limit=1")["mirrors"][0].take();
    assert_eq!((&mirror["state"], &mirror["limit_bytes_per_second"]), (&json!("copying"), &json!(1 << 20)));
    let figures = ["copied_records", "lag_records", "remaining_ms"].map(|name| mirror["figures"][name].as_i64());
    assert_eq!(figures, [Some(3), Some(0), Some(0)], "{mirror}");
    assert_eq!(mirror["figures"]["unchecked_partitions"], 0);
    assert!(mirror["total"] == 3 && mirror["topics"][0]["name"] == "b" && mirror["topics"][1].is_null(), "{mirror}");
    assert_eq!(get(&mut consoles, "/mirrors?name=old&search=C")["mirrors"][0]["total"], 1);
    assert_eq!(get(&mut consoles, "/mirrors?name=other")["mirrors"], json!([]));
    assert_eq!(get(&mut consoles, "/topics/a")["mirrored"], true);

    consoles.with_client(async |_| source().delete_topics(&["c".to_owned()]).await.map(drop).unwrap());
    consoles.run_for(FOLLOWING);
    let mirror = get(&mut consoles, "/mirrors?limit=1")["mirrors"][0].take();
    let fault = mirror["topics"][0]["fault"].as_str().unwrap_or_default();
    assert!(mirror["topics"][0]["name"] == "c" && fault.starts_with("partition 0: "), "{mirror}");
    assert!(mirror["figures"]["stopped_partitions"] == 1 && mirror["figures"]["remaining_ms"].is_null(), "{mirror}");
}

#[test]
fn only_a_user_with_the_right_sees_and_pauses_a_mirror() {
    let mut consoles = mirrored();
    consoles.visit(1, visits::create_onlooker);
    consoles.run_for(Duration::from_secs(1));
    assert_eq!(consoles.visit(1, async |api| api.send(Some(ONLOOKER), "/mirrors", &Value::Null).await).0, 403);
    assert_eq!(set_paused(&mut consoles, Some(ONLOOKER), "/mirrors/old", true), 403);
    assert_eq!(set_paused(&mut consoles, None, "/mirrors/other", true), 404);
    for (paused, state) in [(true, "paused"), (false, "copying")] {
        assert_eq!(set_paused(&mut consoles, None, "/mirrors/old", paused), 204);
        let list = get(&mut consoles, "/mirrors");
        assert!(list["may_change"] == true && list["mirrors"][0]["state"] == state, "{list}");
    }
}
