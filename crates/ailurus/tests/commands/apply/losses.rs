//! The predictions of deleted records, which `apply` and `topic alter` share.

use super::super::secured::Home;
use super::super::words;
use super::write;
use crate::support::{Broker, until};

/// Writes about 3.9 MiB to the first partition of a topic.
fn fill(broker: &Broker, topic: &str) {
    broker.feed(&["produce", topic, "-p", "0", "--compression=none"], &format!("{}\n", "x".repeat(1000)).repeat(4000));
}

/// Checks that both commands foresee the effect of a limit of 3 MiB on a filled topic.
fn check_limit(home: &Home, broker: &Broker, topic: &str) {
    let at = format!("--dry-run -b {}", broker.address());
    write(home, "a.yaml", &format!("topics: {{name: {topic}, settings: {{retention.bytes: 3MiB}}}}"));
    home.says(&format!("apply -f a.yaml {at}"), 6, "KiB of the 3.");
    home.says(&format!("topic alter {topic} --set retention.bytes=3MiB {at}"), 0, "KiB of the 3.");
}

#[test]
fn a_limit_of_size_is_compared_with_each_partition() {
    let home = Home::new("losses-uneven");
    let broker = Broker::start(&home.dir.join("data"), &[]);
    broker.out(&words("topic create uneven -p 4"));
    fill(&broker, "uneven");
    check_limit(&home, &broker, "uneven");
}

#[test]
fn records_in_the_object_store_count() {
    let home = Home::new("losses-tiered");
    let store = format!("--set=remote.storage.url=file://{}/bucket", home.dir.display());
    let broker = Broker::start(&home.dir.join("data"), &[&store, "--set=log.retention.check.interval.ms=100"]);
    broker.out(&words("topic create tiered -c remote.storage.enable=true,local.retention.ms=1ms,segment.bytes=1MiB"));
    fill(&broker, "tiered");
    broker.out(&words("storage upload"));
    let on_disk = || broker.json(&words("storage status"))[0]["local_bytes"].as_i64().unwrap();
    until("most records have left the disk", || on_disk() < 2 << 20);
    check_limit(&home, &broker, "tiered");
    write(&home, "a.yaml", "topics: {name: other}");
    home.says(&format!("apply -f a.yaml --prune -b {}", broker.address()), 2, "deletes 4000 records (3.");
    for edit in ["--set remote.storage.enable=false", "--delete remote.storage.enable"] {
        let line = format!("topic alter tiered {edit} --set remote.log.delete.on.disable=true,local.retention.ms=-2");
        home.says(&format!("{line} --dry-run -b {}", broker.address()), 0, "only in the object store");
    }
}

#[test]
fn a_default_that_the_brokers_hide_may_keep_more_or_less() {
    for (name, default, own, part) in [
        ("retention.ms", "-1", "30d", "topic plain will keep less"),
        ("cleanup.policy", "compact", "delete", "its present cleanup.policy is unknown"),
    ] {
        let home = Home::new(&format!("losses-hidden-{name}"));
        let flags = format!(
            "--set=config.providers=env --set=log.{name}=${{env:DEFAULT}} \
             --set=config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider"
        );
        let broker = Broker::with_environment(&[("DEFAULT", default)], &home.dir.join("data"), &words(&flags));
        let at = format!("-b {}", broker.address());
        broker.out(&words("topic create plain"));
        write(&home, "a.yaml", &format!("topics: {{name: plain, settings: {{{name}: {own}}}}}"));
        home.says(&format!("apply -f a.yaml {at}"), 2, part);
        home.says(&format!("apply -f a.yaml --yes {at}"), 0, "made 1 change");
        home.says(&format!("topic alter plain --delete {name} {at}"), 0, "topic plain may lose records");
    }
}
