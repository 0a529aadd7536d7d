//! Writes records with the v2 and the v3 API.

use serde_json::{Value, json};

use super::http::HttpClient;
use super::{column, create_consumer, poll, start, words};

const ORDER: &str = r#"{"type":"record","name":"Order","fields":[{"name":"note","type":["null","string"]}]}"#;

fn lines(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn records_path(proxy: &mut HttpClient, topic: &str) -> String {
    let id = proxy.get("/v3/clusters").ok()["data"][0]["cluster_id"].take();
    format!("/v3/clusters/{}/topics/{topic}/records", id.as_str().unwrap())
}

#[test]
fn kafka_clients_read_what_was_posted() {
    let (broker, mut proxy) = start("produce", "-s auto.create.topics.enable=false");
    broker.out(&words("topic create t -p 3 --config max.message.bytes=3000"));
    let records = json!([{ "key": "aw==", "value": "b25l", "partition": 2 }, { "value": "dHdv", "partition": "2" }]);
    let written = proxy.produce("t", "binary", &json!({ "records": records })).ok();
    assert_eq!(written["offsets"][1], json!({ "partition": 2, "offset": 1, "error_code": null, "error": null }));
    assert_eq!(broker.out(&words("consume t --exit-at-end")), "one\ntwo\n");

    // These records need several batches, and all have one key.
    let many: Value = (0..100).map(|number| json!({ "key": "k", "value": format!("{number:0100}") })).collect();
    let offsets = proxy.produce("t", "json", &json!({ "records": many })).ok()["offsets"].take();
    let (first, last) = (&offsets[0], &offsets[99]);
    assert!(first["partition"] == last["partition"] && last["offset"] == first["offset"].as_i64().unwrap() + 99);
    let large = json!({ "value": "x".repeat(4000), "partition": 0 });
    let partly = proxy.produce("t", "json", &json!({ "records": [large, { "partition": 1 }] })).ok();
    assert_eq!(column(partly["offsets"].as_array().unwrap(), "error_code"), json!([1, null]));

    let before = proxy.get("/topics/t/partitions/2/offsets").ok();
    let good = json!({ "value": "", "partition": 2 });
    let refused = [
        ("t", "json", json!({ "records": [large] }), (413, 413)),
        ("t", "binary", json!({ "records": [good, { "value": "!" }] }), (422, 422)),
        ("t", "binary", json!({ "records": [good, { "partition": 3 }] }), (404, 40402)),
        ("t", "binary", json!({ "records": [] }), (422, 422)),
        ("t", "binary", json!({ "records": [{ "key": "aw==", "Value": "" }] }), (422, 422)),
        ("t", "binary", json!({ "records": vec![json!({}); 20_001] }), (422, 422)),
        ("t", "avro", json!({ "records": [good] }), (422, 42202)),
        ("t", "xml", json!({ "records": [good] }), (415, 415)),
        ("missing", "binary", json!({ "records": [good] }), (404, 40401)),
    ];
    for (topic, format, body, expected) in refused {
        assert_eq!(proxy.produce(topic, format, &body).error(), expected, "{topic} {format}");
    }
    assert_eq!(
        proxy.send("POST", "/topics/t", "content-type: application/json\r\n", "{\"records\":[").error(),
        (400, 400)
    );
    assert_eq!(proxy.get("/topics/t/partitions/2/offsets").ok(), before);
    let topic = proxy.get("/topics/t").ok();
    assert_eq!(
        (&topic["configs"]["max.message.bytes"], &topic["partitions"][2]["replicas"][0]["leader"]),
        (&json!("3000"), &json!(true))
    );
    assert_eq!(proxy.get("/topics/t/partitions").ok()[1], proxy.get("/topics/t/partitions/1").ok());
}

#[test]
fn each_schema_format_makes_a_round_trip() {
    let (broker, mut proxy) = start("schemas", "");
    let cases = [
        ("avro", ORDER, json!({ "note": { "string": "hi" } }), json!({ "note": 1.5 })),
        ("jsonschema", r#"{"type":"object","required":["n"]}"#, json!({ "n": 1 }), json!({})),
        ("protobuf", "syntax = \"proto3\"; message Order { string note = 1; }", json!({ "note": "hi" }), json!([])),
    ];
    for (format, schema, value, unfit) in cases {
        let first =
            proxy.produce(format, format, &json!({ "value_schema": schema, "records": [{ "value": value }] })).ok();
        let with_id =
            |value: &Value| json!({ "value_schema_id": first["value_schema_id"], "records": [{ "value": value }] });
        proxy.produce(format, format, &with_id(&Value::Null)).ok();
        assert_eq!(proxy.produce(format, format, &with_id(&unfit)).error(), (422, 42203), "{format}");
        let consumer = create_consumer(&mut proxy, format, json!({ "format": format }));
        proxy.post(&format!("{consumer}/subscription"), &json!({ "topics": [format] })).ok();
        assert_eq!(column(&poll(&mut proxy, &consumer, 2), "value"), json!([value, null]), "{format}");
    }
    for schema in [json!({ "value_schema_id": 99 }), json!({ "value_schema_id": 2 }), json!({ "value_schema": "{" })] {
        let mut body = schema.clone();
        body["records"] = json!([{ "value": 1 }]);
        assert_eq!(proxy.produce("avro", "avro", &body).error(), (422, 42205), "{schema}");
    }
    let subjects = HttpClient::new(&broker.banner["registry"]).get("/subjects").ok();
    assert_eq!(subjects, json!(["avro-value", "jsonschema-value", "protobuf-value"]));
}

#[test]
fn streamed_records_are_answered_as_they_arrive() {
    let (_broker, mut proxy) = start("stream", "");
    let path = records_path(&mut proxy, "t");
    proxy.begin("POST", &path, "content-type: application/json\r\ntransfer-encoding: chunked\r\n");
    let first = json!({
        "key": { "type": "STRING", "data": "k" }, "value": { "type": "JSON", "data": { "a": "}" } },
        "headers": [{ "name": "h", "value": "dg==" }], "timestamp": "2020-01-01T00:00:00Z",
    });
    proxy.write_chunk(&format!("{first}\n{{\"value\":"));
    let answer = proxy.head();
    assert!(answer.status == 200 && !answer.closes(), "{answer:?}");
    let report = lines(&proxy.chunk()).remove(0);
    assert_eq!(
        json!([report["error_code"], report["offset"], report["timestamp"]]),
        json!([200, 0, first["timestamp"]])
    );
    assert_eq!(report["key"], json!({ "type": "STRING", "size": 1 }));
    proxy.write_chunk(r#"{"type":"BINARY","data":"!"}}{"partition_id":7}{} {"cut"#);
    proxy.write_chunk("");
    let rest: String = std::iter::repeat_with(|| proxy.chunk()).take_while(|chunk| !chunk.is_empty()).collect();
    assert_eq!(column(&lines(&rest), "error_code"), json!([400, 404, 200, 400]));
    let stored = proxy.get("/topics/t/partitions/0/records?format=json&key_format=string").ok()["records"][0].take();
    assert_eq!(
        json!([stored["key"], stored["value"], stored["headers"]]),
        json!(["k", { "a": "}" }, first["headers"]])
    );
    assert_eq!(stored["timestamp"], 1_577_836_800_000_i64);

    let many = proxy.send("POST", &path, "content-type: application/json\r\n", &"{}".repeat(2500));
    assert_eq!(column(&lines(&many.body), "offset"), Value::from_iter(2..2502));
    assert_eq!(proxy.post("/v3/clusters/other/topics/t/records", &json!({})).error(), (404, 404));
    assert_eq!(proxy.post(&path, &json!([])).error(), (400, 400));
}

#[test]
fn a_batch_finds_its_schemas_by_text_id_and_version() {
    let (_broker, mut proxy) = start("batch", "");
    let (path, data) = (format!("{}:batch", records_path(&mut proxy, "t")), json!({ "note": null }));
    let values = [
        json!({ "type": "AVRO", "schema": ORDER, "data": data }),
        json!({ "type": "AVRO", "schema": ORDER, "subject_name_strategy": "TOPIC_RECORD_NAME", "data": data }),
        json!({ "schema_id": 1, "data": data }),
        json!({ "subject": "t-Order", "schema_version": 1, "data": data }),
        json!({ "data": data }),
        json!({ "subject": "missing", "data": data }),
        json!({ "type": "JSON", "schema_id": 1, "data": data }),
        json!({ "subject": "missing", "schema_id": 1, "data": data }),
        json!({ "note": "without `data`" }),
    ];
    let entries: Value =
        values.iter().enumerate().map(|(id, value)| json!({ "id": id.to_string(), "value": value })).collect();
    let answer = proxy.post(&path, &json!({ "entries": entries }));
    let (successes, failures) = (answer.json()["successes"].take(), answer.json()["failures"].take());
    let reports = column(successes.as_array().unwrap(), "value");
    assert_eq!(
        column(reports.as_array().unwrap(), "subject"),
        json!(["t-value", "t-Order", "t-value", "t-Order", "t-value"])
    );
    assert_eq!((answer.status, column(failures.as_array().unwrap(), "id")), (207, json!(["5", "6", "7", "8"])));
    assert_eq!(proxy.post(&path, &json!({ "entries": [{ "id": "a" }, { "id": "a" }] })).error(), (422, 42208));
    assert_eq!(proxy.get("/topics/t/partitions/0/records?offset=4&format=avro").ok()["records"][0]["value"], data);
}

#[test]
fn records_follow_the_current_settings_of_their_topic() {
    let (broker, mut proxy) = start("settings", "");
    let keyed = json!({ "records": (0..8).map(|key| json!({ "key": key })).collect::<Value>() });
    broker.out(&words("topic create t -p 4"));
    proxy.produce("t", "json", &keyed).ok();
    broker.out(&words("topic delete t"));
    broker.out(&words(
        "topic create t -p 1 -c cleanup.policy=compact -c max.message.bytes=500 \
         -c message.timestamp.type=LogAppendTime -c confluent.schema.validation.context.name=c",
    ));
    let path = records_path(&mut proxy, "t");
    let field = |text: &str| json!({ "type": "STRING", "data": text });
    let good = json!({ "key": field("k"), "value": { "type": "AVRO", "schema": "\"long\"", "data": 7 } });
    let stream = [&good, &json!({}), &json!({ "key": field(&"k".repeat(500)) }), &good].map(Value::to_string).concat();
    let results = lines(&proxy.send("POST", &path, "content-type: application/json\r\n", &stream).body);
    assert_eq!(column(&results, "error_code"), json!([200, 400, 413, 200]));
    assert_eq!(json!([results[0]["timestamp"], results[0]["value"]["subject"]]), json!([null, ":.c:t-value"]));
    assert_eq!(proxy.get("/topics/t/partitions/0/records?format=avro").ok()["records"][1]["value"], 7);
    let offsets = proxy.produce("t", "json", &keyed).ok()["offsets"].take();
    assert_eq!(column(offsets.as_array().unwrap(), "offset"), Value::from_iter(2..10));
}

#[test]
fn a_topic_that_breaks_a_rule_is_not_created() {
    let (broker, mut proxy) = start("rules", "-s topic.rules.name.pattern=app");
    let records = json!({ "records": [{ "value": 1 }] });
    let refused = proxy.produce("other", "json", &records);
    assert!(refused.status == 400 && refused.body.contains("topic.rules.name.pattern"), "{}", refused.body);
    proxy.produce("app", "json", &records).ok();
    assert_eq!(broker.fault(&words("topic describe other")).0, 1);
}
