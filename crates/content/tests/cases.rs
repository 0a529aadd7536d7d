//! Runs the cases in `cases/`. Each has files, the state of a cluster, and the complete errors or
//! the complete plan. `AILURUS_WRITE_PAGES=1` writes the results into the cases.
//!
//! A case begins with `== TITLE | OPTIONS`. Its parts begin with `-- cluster`, `-- FILE` and
//! `-- result`. The cluster is written as a file too.
#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "a test, which reads its cases")]

use std::collections::BTreeSet;

use ailurus_content::{
    ClusterContent, ContentError, ContentExport, ContentKind, ContentReader, ObservedCluster, ObservedMirror,
    ObservedTopic, ObservedUser, PlanOptions, PlannedChange, ReadContent, SchemaStanding, SettingContent, json_schema,
    plan,
};

const EVERYTHING: &str = include_str!("cases/everything.yaml");

fn read(files: &[(&str, &[u8])]) -> Result<ReadContent, Vec<ContentError>> {
    let mut reader = ContentReader::default();
    files.iter().for_each(|(name, bytes)| reader.add(name, bytes));
    reader.finish()
}

fn content_of(text: &str) -> ClusterContent {
    read(&[("f", text.as_bytes())]).unwrap_or_else(|errors| panic!("{errors:?} in {text}")).content
}

/// Returns a cluster with this content. A mirror copies the topics that it names.
fn cluster_with(content: &ClusterContent) -> ObservedCluster {
    let mut cluster = ObservedCluster { is_ailurus: true, caller: Some("me".into()), ..Default::default() };
    let defaults = [("cleanup.policy", "delete"), ("retention.ms", "604800000"), ("retention.bytes", "-1")];
    cluster.topic_defaults = defaults.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let delays = [("min.compaction.lag.ms", "0"), ("delete.retention.ms", "86400000")];
    cluster.topic_defaults.extend(delays.map(|(name, value)| (name.to_owned(), value.to_owned())));
    for (name, setting) in &content.settings {
        let value = if let SettingContent::Plain(text) = &setting.value { Some(text.clone()) } else { None };
        cluster.topic_defaults.extend(name.strip_prefix("log.").map(str::to_owned).zip(value.clone()));
        cluster.settings.insert(name.clone(), value);
    }
    for (name, topic) in content.topics.iter().map(|(name, it)| (name.clone(), it.value.clone())) {
        let (partitions, replicas) = (topic.partitions.unwrap_or(1), topic.replicas.unwrap_or(1));
        cluster
            .topics
            .insert(name, ObservedTopic { partitions, replicas, settings: topic.settings, is_internal: false });
    }
    for (name, user) in &content.users {
        let credentials = user.value.mechanisms.iter().map(|hash| (*hash, 4096)).collect();
        cluster.users.insert(name.clone(), ObservedUser { credentials, has_password: None });
    }
    for (name, definition) in content.mirrors.iter().map(|(name, it)| (name.clone(), it.value.clone())) {
        let (copies, has_acls) = (definition.topics.iter().cloned().collect(), definition.copies_acls);
        cluster.mirrors.insert(name, ObservedMirror { definition, copies, is_promoted: false, has_acls });
    }
    ObservedCluster {
        groups: content.groups.iter().map(|(id, it)| (id.clone(), it.value.clone())).collect(),
        acls: content.acls.keys().cloned().collect(),
        roles: content.roles.keys().cloned().collect(),
        quotas: content.quotas.iter().map(|(clients, it)| (clients.clone(), it.value.clone())).collect(),
        subjects: content.schemas.iter().map(|it| it.value.subject.clone()).collect(),
        compatibility: content.compatibility.iter().map(|(subject, it)| (subject.clone(), it.value.clone())).collect(),
        schemas: content.schemas.iter().map(|it| it.value.clone()).collect(),
        ..cluster
    }
}

/// Returns the lines of the plan for a cluster that has the content `present`. Passwords with the
/// same source are the same.
fn plan_lines(wanted: &ClusterContent, present: &ClusterContent, options: &str) -> Vec<String> {
    let (mut cluster, has) = (cluster_with(present), |word| options.split(' ').any(|it| it == word));
    cluster.is_ailurus = !has("kafka");
    cluster.caller.take_if(|_| has("certificate"));
    cluster.topic_defaults.retain(|_, _| !has("unknown-defaults"));
    cluster.unsupported.extend(has("kafka").then(|| (ContentKind::Roles, "only Ailurus has them".to_owned())));
    for (name, user) in cluster.users.iter_mut().filter(|_| !has("kafka")) {
        user.has_password = wanted.users.get(name).map(|it| it.value.password == present.users[name].value.password);
    }
    for (name, mirror) in cluster.mirrors.iter_mut().filter(|_| has("promoted")) {
        mirror.is_promoted = true;
        cluster.promoted.extend(std::mem::take(&mut mirror.copies).into_iter().map(|topic| (topic, name.clone())));
    }
    let standing = |schema| match cluster.schemas.contains(schema) {
        true => SchemaStanding::Registered,
        false if has("incompatible") => SchemaStanding::Incompatible("a field is missing".into()),
        false => SchemaStanding::Missing,
    };
    cluster.standings = wanted.schemas.iter().map(|it| standing(&it.value)).collect();
    let plan = plan(
        wanted,
        &cluster,
        PlanOptions { prunes: has("prune"), resends_secrets: has("resend"), is_at_start: has("start") },
    );
    let lines_of = |change: &PlannedChange| {
        let mut lines = change.lines();
        lines[0].push_str(if change.destroys { " (asks)" } else { "" });
        lines
    };
    let mut lines: Vec<String> = plan.changes.iter().flat_map(lines_of).collect();
    lines.extend(plan.losses.iter().map(|loss| format!("loss: {loss:?}").replace(&i64::MAX.to_string(), "none")));
    lines.extend(plan.obstacles.iter().map(|obstacle| format!("obstacle: {obstacle}")));
    lines.extend(plan.notes.iter().map(|note| format!("note: {note}")));
    lines.extend(plan.unlisted.iter().map(|(kind, count)| format!("unlisted {}: {count}", kind.name())));
    lines
}

/// Returns the result of a case without its own.
fn result(case: &str) -> String {
    let mut parts = case.split("\n-- ").map(|part| part.split_once('\n').unwrap_or((part, "")));
    let options = parts.next().unwrap().0.split_once(" | ").map_or("", |(_, options)| options);
    let (cluster, files): (Vec<_>, Vec<_>) = parts.partition(|(name, _)| *name == "cluster");
    let lines: Vec<String> = match read(&Vec::from_iter(files.iter().map(|(name, text)| (*name, text.as_bytes())))) {
        Err(errors) => errors.iter().map(|error| format!("error: {error}")).collect(),
        Ok(read) => {
            let present = content_of(cluster.first().map_or("", |(_, text)| text));
            let remarks = read.doubts.iter().map(|it| format!("doubt: {it}"));
            let remarks = remarks.chain(read.notes.iter().map(|it| format!("note: {it}")));
            remarks.chain(plan_lines(&read.content, &present, options)).collect()
        }
    };
    lines.iter().map(|line| format!("{line}\n")).collect()
}

fn run_cases(name: &str) {
    let path = format!("{}/tests/cases/{name}.txt", env!("CARGO_MANIFEST_DIR"));
    let text = format!("\n{}", std::fs::read_to_string(&path).unwrap());
    let mut all = Vec::new();
    for case in text.split("\n== ").skip(1) {
        let (input, expected) = case.split_once("\n-- result").unwrap_or((case.trim_end(), ""));
        let result = result(input);
        assert!(!result.contains("hunter2"), "a secret is shown: {result}");
        if std::env::var_os("AILURUS_WRITE_PAGES").is_none() {
            assert_eq!(result.trim(), expected.trim(), "{input}");
        }
        all.push(format!("== {input}\n-- result\n{result}"));
    }
    assert!(!all.is_empty());
    if std::env::var_os("AILURUS_WRITE_PAGES").is_some() {
        std::fs::write(path, all.join("\n")).unwrap();
    }
}

#[test]
fn files_are_read_or_refused() {
    run_cases("reading");
}

#[test]
fn resources_of_strimzi_are_read() {
    run_cases("strimzi");
}

#[test]
fn plans_are_as_expected() {
    run_cases("planning");
}

#[test]
fn encodings_and_line_ends_make_no_difference() {
    let utf16 = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    let (windows, expected) = (format!("\u{feff}{}", EVERYTHING.replace('\n', "\r\n")), content_of(EVERYTHING));
    for bytes in [windows.as_bytes(), &utf16(&windows), &utf16(EVERYTHING), EVERYTHING.trim_end().as_bytes()] {
        assert_eq!(read(&[("f", bytes)]).unwrap().content, expected);
    }
    let latin = read(&[("f", b"topics: []\n# caf\xe9\n")]).err().unwrap();
    assert_eq!(latin[0].to_string(), "f:2: the text is not UTF-8; save it as UTF-8");
}

#[test]
fn aliases_and_nesting_have_limits() {
    let chain = |count: usize, copies: usize| {
        let line = |n: usize| format!("x-{n}: &a{n} [{}]\n", vec![format!("*a{}", n - 1); copies].join(", "));
        format!("x-0: &a0 a\n{}", (1..count).map(line).collect::<String>())
    };
    for (text, part) in [
        (chain(12, 10), "f:8: with its aliases expanded, the file is larger than 256 MiB"),
        (chain(100, 1), "nested more than 64 deep"),
        (format!("{}a", "- ".repeat(100_000)), "nested more than 64 deep"),
        ("x-a: &a [*a]".to_owned(), "an alias cannot be a part of its own anchor"),
    ] {
        let error = read(&[("f", text.as_bytes())]).err().unwrap()[0].to_string();
        assert!(error.contains(part), "{error}");
    }
}

#[test]
fn repeated_values_count_against_the_limit_of_acls() {
    let list = |value: &str| vec![value; 2000].join(", ");
    let (principals, topics, hosts) = (list("User:a"), list("a"), list("10.0.0.1"));
    let text = format!("acls: {{allow: [{principals}], operations: read, topics: [{topics}], hosts: [{hosts}]}}");
    let errors = read(&[("f", text.as_bytes())]).err().unwrap();
    assert_eq!(errors[0].to_string(), "f:1: the files stand for more than 1000000 ACLs");
}

#[test]
fn an_export_changes_nothing_and_recreates_everything_but_secrets() {
    let (original, all) = (content_of(EVERYTHING), BTreeSet::from(ContentKind::ALL));
    assert_eq!(original.kinds(), all);
    let export = ContentExport::new(&cluster_with(&original), &all);
    for text in [export.to_yaml(), export.to_json().to_string()] {
        let exported = content_of(&text);
        let changes = plan_lines(&exported, &original, "prune").into_iter().filter(|line| !line.starts_with("note: "));
        assert_eq!(changes.collect::<Vec<_>>(), [""; 0], "{text}");
        assert_eq!(ContentExport::new(&cluster_with(&exported), &all).to_json(), export.to_json());
    }
}

#[test]
fn the_examples_of_the_manual_are_valid() {
    let blocks = include_str!("../../../docs/operations/apply.md").split("```yaml\n").skip(1);
    let mut kinds = BTreeSet::new();
    for example in blocks.map(|block| block.split_once("```").unwrap().0).filter(|it| !it.starts_with("environment:")) {
        let read = read(&[("example", example.as_bytes())]).unwrap_or_else(|errors| panic!("{errors:?}"));
        assert_eq!([read.doubts, read.notes].concat(), []);
        kinds.extend(read.content.kinds());
    }
    assert_eq!(kinds, ContentKind::ALL.into());
}

/// Returns the paths of all mappings in a value.
fn mappings(value: &serde_json::Value, path: &str) -> Vec<String> {
    let fields = value.as_object().into_iter().flatten().map(|(key, inner)| (key.clone(), inner));
    let items = value.as_array().into_iter().flatten().enumerate().map(|(index, inner)| (index.to_string(), inner));
    let below = fields.chain(items).flat_map(|(key, inner)| mappings(inner, &format!("{path}/{key}")));
    below.chain(value.is_object().then(|| path.to_owned())).collect()
}

/// The schema and the reader share their tables. This checks that they draw the same conclusions.
#[test]
fn the_json_schema_and_the_reader_agree() {
    let validator = jsonschema::validator_for(&json_schema()).unwrap();
    let is_read =
        |value: &serde_json::Value| read(&[("f", value.to_string().as_bytes())]).is_ok_and(|it| it.doubts.is_empty());
    let mut valid = ContentExport::new(&cluster_with(&content_of(EVERYTHING)), &ContentKind::ALL.into()).to_json();
    valid["users"][0]["password"] = serde_json::json!({ "secret": "a", "key": "b" });
    valid["keep"] = serde_json::json!({ "topics": ["a*"] });
    valid["x-anchors"] = 1.into();
    assert!(validator.is_valid(&valid) && is_read(&valid), "{:?}", validator.validate(&valid));
    for path in mappings(&valid, "") {
        let with = |key: &str, value: Option<serde_json::Value>| {
            let mut changed = valid.clone();
            let mapping = changed.pointer_mut(&path).unwrap().as_object_mut().unwrap();
            mapping.remove(key);
            mapping.extend(value.map(|value| (key.to_owned(), value)));
            changed
        };
        let unknown = with("nonsense", Some(1.into()));
        assert!(!validator.is_valid(&unknown) && !is_read(&unknown), "{path}");
        for key in valid.pointer(&path).unwrap().as_object().unwrap().keys().filter(|key| *key != "x-anchors") {
            // The reader also checks how fields relate to each other.
            assert!(validator.is_valid(&with(key, None)) || !is_read(&with(key, None)), "{path}/{key}");
            let wrong = with(key, Some(serde_json::json!({ "a": { "b": 1 } })));
            assert!(!validator.is_valid(&wrong) && !is_read(&wrong), "{path}/{key}");
        }
    }
}
