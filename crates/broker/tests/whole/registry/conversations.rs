//! Requests with their answers, from text files.
//!
//! A line is `METHOD TARGET [BODY] => ANSWER`. The answer is an error code after `!`, or JSON. Of
//! an object, only the given fields are compared, and `null` stands for a missing one. In bodies
//! and answers, `schema` may be JSON in place of a string with it.

use super::*;

fn converse(script: &'static str) {
    with_registry(async move |_| {
        let client = client_of("localhost");
        for line in script.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let (request, expected) = line.rsplit_once(" => ").unwrap();
            let (request, body) = request.find(" {").map_or((request, "null"), |at| request.split_at(at));
            let (status, answer) = call(&client, request, &with_text(serde_json::from_str(body).unwrap())).await;
            match expected.strip_prefix('!') {
                Some(code) => {
                    assert_eq!(
                        (status.to_string(), answer["error_code"].to_string()),
                        (code[..3].into(), code.into()),
                        "{line}\n{answer}"
                    );
                    assert!(answer["message"].is_string(), "{line}");
                }
                None => {
                    let expected = with_text(serde_json::from_str(expected).unwrap());
                    assert!(status == 200 && matches(&expected, &answer), "{line}\n{answer}");
                }
            }
        }
    });
}

fn with_text(mut value: Value) -> Value {
    if let Some(schema) = value.get_mut("schema").filter(|schema| schema.is_object()) {
        *schema = schema.to_string().into();
    }
    value
}

fn matches(expected: &Value, found: &Value) -> bool {
    match (expected, found) {
        (Value::Object(fields), Value::Object(_)) => fields.iter().all(|(name, value)| matches(value, &found[name])),
        (Value::Array(all), Value::Array(found)) => {
            all.len() == found.len() && all.iter().zip(found).all(|(a, b)| matches(a, b))
        }
        _ => expected == found,
    }
}

#[test]
fn schemas_get_ids_and_versions() {
    converse(include_str!("versions.txt"));
}

#[test]
fn levels_decide_which_versions_are_accepted() {
    converse(include_str!("levels.txt"));
}

#[test]
fn deletions_have_two_steps_and_respect_references() {
    converse(include_str!("deletions.txt"));
}

#[test]
fn modes_and_contexts_separate_imports() {
    converse(include_str!("imports.txt"));
}

#[test]
fn the_habits_of_another_registry_work() {
    converse(include_str!("foreign.txt"));
}

#[test]
fn limits_refuse_and_change_nothing() {
    with_settings(&[ON, ("registry.memory.bytes", "65536")], async |_| {
        let client = client_of("localhost");
        let code = async |subject: &str, body: Value| {
            call(&client, &format!("POST /subjects/{subject}/versions"), &body).await.1["error_code"].clone()
        };
        let documented = |bytes| json!({ "schema": json!({"type": "enum", "name": "E", "symbols": ["A"], "doc": "x".repeat(bytes)}).to_string() });
        assert_eq!(code("s", documented(1 << 20)).await, 42209);
        assert_eq!(code("s", documented(70_000)).await, 42205);
        assert_eq!(code(&"s".repeat(2049), documented(1)).await, 42208);
        let references = vec![json!({"name": "n", "subject": "s", "version": 1}); 1001];
        assert_eq!(code("s", json!({ "schema": "\"int\"", "references": references })).await, 42209);
        let deep = (0..126).fold(json!(1), |inner, _| json!({ "a": inner }));
        assert_eq!(code("s", json!({ "schema": "\"int\"", "metadata": { "a": deep } })).await, 42201);
        assert_eq!(get(&client, "/subjects").await, json!([]));
        assert_eq!(code("s", documented(40_000)).await, Value::Null);
        assert_eq!(code("t", documented(40_001)).await, 42205);
        for query in ["", "?permanent=true"] {
            assert_eq!(call(&client, &format!("DELETE /subjects/s{query}"), &Value::Null).await.0, 200);
        }
        assert_eq!(code("t", documented(40_001)).await, Value::Null);
    });
}

#[test]
fn a_long_list_has_each_subject_once() {
    with_registry(async |_| {
        let (client, names) = (client_of("localhost"), Vec::from_iter((0..300).map(|number| format!("s{number:03}"))));
        for name in &names {
            register(&client, name, "\"int\"").await;
        }
        assert_eq!(get(&client, "/subjects").await, json!(names));
        assert_eq!(get(&client, "/schemas/ids/1/subjects").await, json!(names));
        assert_eq!(get(&client, "/subjects?offset=255&limit=2").await, json!(names[255..257]));
    });
}
