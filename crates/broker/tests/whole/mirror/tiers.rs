//! Tiered copies that lose their disks, or are copied again.

use ailurus_wire::restore_store::RestoreStoreRequest;

use super::side::MirrorSide;
use super::stage::on_stage;
use super::*;

const STORE: Settings = &[
    ("remote.storage.url", "file:///simulated"),
    ("remote.storage.upload.interval.ms", "1000"),
    ("default.replication.factor", "1"),
];

/// Mirrors `t` of `old`, and waits until only the store has its records before `end`.
async fn mirror_into_store(old: &MirrorSide, new: &MirrorSide, end: i64) {
    let settings = overrides(&[("remote.storage.enable", "true"), ("local.retention.bytes", "0")]);
    new.alter(AlterMirrorRequest { settings, ..old.as_source() }).await;
    let local_start = async || {
        let tiers = new.client.describe_health(Some("t")).await.unwrap().unwrap().tiers;
        tiers.first().map(|tier| tier.local_start_offset)
    };
    until_equal("the disk has no record", local_start, Some(end)).await;
}

#[test]
fn a_copy_without_replicas_continues_from_the_store_although_its_source_is_lost() {
    on_stage(async |stage| {
        let (old, new) =
            (MirrorSide::start(&stage, "old", 1, &[]).await, MirrorSide::start(&stage, "new", 3, STORE).await);
        old.create("t", 1, &[]).await;
        old.fill("t", 20).await;
        mirror_into_store(&old, &new, 20).await;
        let (values, leader) = (old.values("t").await, new.leader("t", 0).await);
        old.crash(1);
        new.crash(leader);
        stage.replace_disk("new", leader);
        new.start_again(&[leader]).await;
        new.until_range("t", 0, 0..20).await;
        assert_eq!(new.values("t").await, values);

        old.start_again(&[1]).await;
        old.fill("t", 5).await;
        new.until_copied(&old, "t", 0).await;
        new.promote().await;
        assert_eq!(new.write("t", &["own"]).await, 25);
    });
}

#[test]
fn a_compacted_copy_that_continues_from_the_store_is_unchecked_until_it_is_compared() {
    on_stage(async |stage| {
        let (old, new) =
            (MirrorSide::start(&stage, "old", 1, &[]).await, MirrorSide::start(&stage, "new", 3, STORE).await);
        old.create("t", 1, &[("cleanup.policy", "compact")]).await;
        old.fill("t", 20).await;
        mirror_into_store(&old, &new, 20).await;
        // The latest manifest still has the tentative list, which the objects have completed.
        let unchecked = async || new.status().await.total.unchecked_partitions;
        assert_eq!(unchecked().await, 0);
        let leader = new.leader("t", 0).await;
        old.crash(1);
        new.crash(leader);
        stage.replace_disk("new", leader);
        new.start_again(&[leader]).await;
        new.until_range("t", 0, 0..20).await;
        rt::sleep(ROUNDS).await;
        assert_eq!(unchecked().await, 1);
        let findings = new.client.describe_health(None).await.unwrap().unwrap().findings;
        assert!(findings.iter().all(|finding| !finding.why.contains("begun at 0")), "{findings:?}");

        old.start_again(&[1]).await;
        until_equal("the comparison finds nothing", unchecked, 0).await;
        new.until_healthy().await;
    });
}

#[test]
fn a_recopy_leaves_out_the_records_in_the_store() {
    on_stage(async |stage| {
        let (old, new) =
            (MirrorSide::start(&stage, "old", 1, &[]).await, MirrorSide::start(&stage, "new", 1, STORE).await);
        old.create("t", 1, &[]).await;
        old.fill("t", 5).await;
        let backup = stage.back_up("old", 1).await;
        old.fill("t", 15).await;
        mirror_into_store(&old, &new, 20).await;
        old.crash(1);
        stage.put_back("old", 1, backup);
        old.start_again(&[1]).await;
        old.write("t", &["other"]).await;
        new.until_stopped(&["t:0"], "the copy").await;
        new.alter(action("recopy")).await;
        new.until_range("t", 0, 0..6).await;
        assert_eq!(new.values("t").await, old.values("t").await);
        new.until_healthy().await;
        let undelete = RestoreStoreRequest { step: "topics".into(), topics: names(&["t"]), ..Default::default() };
        assert!(new.client.restore_store(&undelete).await.unwrap_err().to_string().contains("is not a deleted"));
    });
}
