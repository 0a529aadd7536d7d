//! Tests lists of objects against a plain list of batches, and the stored bytes of the formats.

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{Offset, PartitionId, ReplicaId, Term, TopicId, TopicIdPartition};
use ailurus_record::{BatchBuilder, BatchHeader};
use ailurus_rt::sim::{Dice, Sim, SimConfig, StoreFaults, seeds, with_store};
use ailurus_rt::{self as rt, ObjectStore};

use crate::*;

pub(crate) const PARTITION: TopicIdPartition = TopicIdPartition { topic: TopicId(0xab), partition: PartitionId(7) };

pub(crate) fn run(seed: u64, test: impl AsyncFnOnce(Rc<SectionCache>) + 'static) {
    let main = async move || test(SectionCache::new(ObjectStore::simulated(), 128 << 10)).await;
    Sim::new(seed, SimConfig { shards: 1, ..SimConfig::default() }).run(main).finished();
}

fn batch(offset: Offset, term: i32, timestamp: i64, is_aborted: bool) -> RemoteBatch {
    let mut builder = BatchBuilder::new().at(offset, Term(term));
    (0..2).for_each(|_| _ = builder.push(timestamp, None, Some(&[7; 100]), &[]));
    let bytes = builder.build();
    RemoteBatch { header: BatchHeader::parse(&bytes).unwrap(), bytes, is_aborted }
}

/// A partition's batches, and their list in the simulated store.
pub(crate) struct Model {
    pub(crate) batches: Vec<RemoteBatch>,
    pub(crate) root: TierRoot,
    pub(crate) names: Vec<ObjectName>,
}

impl Model {
    pub(crate) fn new() -> Model {
        Model { batches: Vec::new(), root: TierRoot::empty(PARTITION, Offset(0), 0), names: Vec::new() }
    }

    pub(crate) async fn upload(&mut self, count: u64, is_shared: bool, dice: &mut Dice) {
        for _ in 0..count {
            let at = 2 * self.batches.len() as i64;
            self.batches.push(batch(Offset(at), at as i32 / 50, at + dice.below(40) as i64, dice.below(3) == 0));
        }
        let (sizes, base) = (ObjectSizes::tiny(), if is_shared { self.root.end() } else { self.root.own_end() });
        let mut segment = RemoteSegmentBuilder::new(base, if is_shared { usize::MAX } else { sizes.block_bytes }, 5);
        self.batches.iter().filter(|batch| batch.header.next_offset() > base).for_each(|batch| segment.push(batch));
        let (name, parts, root) = match is_shared {
            true => {
                let mut object = SharedObject::new(rt::random_u128());
                let root = object.add(&self.root, segment);
                (object.name(), object.finish(), root)
            }
            false => own_object(&self.root, segment, rt::random_u128(), sizes),
        };
        ObjectStore::simulated().put(name.to_string(), parts).await.unwrap();
        self.root = TierRoot::decode(PARTITION, &root.encode()).filter(|decoded| *decoded == root).unwrap();
        self.names.push(name);
    }

    /// Replaces the segments from `from` on by one with some of their batches, and returns its end.
    pub(crate) async fn replace(&mut self, from: Offset, cache: &Rc<SectionCache>, dice: &mut Dice) -> Offset {
        let (tree, sizes) = (TierTree::new(&self.root, cache), ObjectSizes::tiny());
        let within = from.plus(dice.below(20) as i64).min(self.root.end().plus(-1));
        let end = tree.find_segment(within, &|_| true).await.unwrap().unwrap().end;
        let mut segment = RemoteSegmentBuilder::new(from, sizes.block_bytes, 5);
        let kept = self.batches.iter().filter(|it| (from..end).contains(&it.header.last_offset()) && dice.below(3) > 0);
        kept.for_each(|batch| segment.push(batch));
        segment.skip_to(end);
        let (name, parts, root) =
            replacing_object(&tree.unfolded(&[from, end]).await.unwrap(), segment, rt::random_u128(), sizes);
        cache.store().put(name.to_string(), parts).await.unwrap();
        self.root = TierRoot::decode(PARTITION, &root.encode()).unwrap();
        self.names.push(name);
        end
    }

    async fn sweep(&mut self, cache: &Rc<SectionCache>) {
        for name in std::mem::take(&mut self.names) {
            match TierTree::new(&self.root, cache).needs(name).await.unwrap() {
                true => self.names.push(name),
                false => cache.store().delete(vec![name.to_string()]).await.unwrap(),
            }
        }
    }
}

#[test]
fn the_list_has_each_retained_batch_after_random_uploads_trims_and_sweeps() {
    for seed in seeds(5) {
        run(seed, async move |cache| {
            let (mut model, mut dice) = (Model::new(), Dice::new(seed));
            for _ in 0..120 {
                model.upload(1 + dice.below(12), dice.below(3) == 0, &mut dice).await;
                if dice.below(15) == 0 {
                    let start = Offset(dice.below(model.root.end().0 as u64 + 1) as i64);
                    model.root = model.root.clone().trimmed(start);
                }
                model.sweep(&cache).await;
            }
            let (tree, start) = (TierTree::new(&model.root, &cache), model.root.start());
            let retained = || model.batches.iter().filter(|batch| batch.header.next_offset() > start);
            for expected in retained() {
                let offset = Offset(expected.header.base_offset).max(start);
                let block = tree.block(&tree.find_block(offset, &|_| true).await.unwrap().unwrap()).await.unwrap();
                let found = block.batches().find(|batch| batch.header.next_offset() > offset).unwrap();
                assert_eq!((&found.bytes, found.is_aborted), (&expected.bytes, expected.is_aborted));
                assert_eq!(model.root.term_of(offset), Some(Term(expected.header.partition_leader_epoch)));
                let time = expected.header.max_timestamp;
                let first = retained().find(|batch| batch.header.max_timestamp >= time).unwrap();
                let row = tree.find_block(start, &|row| row.max_timestamp >= time).await.unwrap().unwrap();
                assert!(row.base <= first.header.last_offset(), "a search by time skips offset {offset}");
            }
        });
    }
}

#[test]
fn the_root_grows_with_the_logarithm_of_the_objects() {
    run(1, async |cache| {
        let (mut model, mut dice) = (Model::new(), Dice::new(1));
        for _ in 0..3 * 3 * 3 * 3 * 3 - 1 {
            model.upload(1, false, &mut dice).await;
        }
        assert_eq!(model.root.rows().len(), 2 * 5);
        TierTree::new(&model.root, &cache).load(Offset(0)).await.unwrap();
        assert_eq!(with_store(|store| store.counts().gets), 5);
    });
}

#[test]
fn every_wrong_bit_is_found_or_harmless() {
    run(1, async |_| {
        let mut model = Model::new();
        model.upload(8, false, &mut Dice::new(1)).await;
        let name = model.names[0].to_string();
        let sound = with_store(|store| store.objects()[&name].clone());
        let mut found = 0;
        for position in (0..sound.len()).step_by(7) {
            let mut wrong = sound.to_vec();
            wrong[position] ^= 1;
            with_store(|store| store.objects().insert(name.clone(), wrong.into()));
            let cache = SectionCache::new(ObjectStore::simulated(), 1 << 20);
            let tree = TierTree::new(&model.root, &cache);
            for expected in &model.batches {
                let offset = Offset(expected.header.base_offset);
                match async { tree.block(&tree.find_block(offset, &|_| true).await?.unwrap()).await }.await {
                    Ok(block) => assert!(block.batches().any(|batch| batch.bytes == expected.bytes)),
                    Err(TierError::Damaged { offsets, .. }) => found += u32::from(offsets.contains(&offset)),
                    Err(other) => panic!("{other}"),
                }
            }
        }
        assert!(found > 1000, "{found}");
    });
}

#[test]
fn a_verification_does_not_repeat_the_reads_of_a_truncated_object() {
    run(1, async |cache| {
        let mut model = Model::new();
        model.upload(8, false, &mut Dice::new(1)).await;
        with_store(|store| store.objects().values_mut().for_each(|bytes| bytes.truncate(10)));
        let before = with_store(|store| store.counts().gets);
        let found = verify(cache.store(), &model.root, Offset(0), 0).await.unwrap();
        assert!(found.problems[0].contains("is too short"), "{:?}", found.problems);
        assert!(with_store(|store| store.counts().gets) - before <= 2 * found.problems.len() as u64);
    });
}

#[test]
fn more_readers_than_the_cache_has_room_for_read_each_block_once() {
    run(1, async |cache| {
        let mut model = Model::new();
        model.upload(200, false, &mut Dice::new(1)).await;
        with_store(|store| store.set_faults(StoreFaults { latency: Duration::from_millis(30), ..Default::default() }));
        let read = |number: i64| {
            let (root, cache, offset) = (model.root.clone(), cache.clone(), Offset(8 * number));
            rt::spawn(rt::TaskClass::Fetch, async move {
                let row = TierTree::new(&root, &cache).load(offset).await.unwrap().unwrap();
                rt::sleep(Duration::from_millis(100)).await;
                TierTree::new(&root, &cache).cached_block(offset, Some(row)).unwrap().is_some()
            })
        };
        for reader in (0..50).map(read).collect::<Vec<_>>() {
            assert!(reader.await, "a block was evicted before it was read");
        }
        assert_eq!(with_store(|store| store.counts().gets), 1 + 50);
    });
}

/// Eight blocks of an object are read at once, and the rows of the next objects beside them.
#[test]
fn a_sequential_reader_waits_for_no_list_of_rows() {
    run(1, async |_| {
        let mut model = Model::new();
        for _ in 0..2 * 3 * 3 {
            model.upload(24, false, &mut Dice::new(1)).await;
        }
        let latency = Duration::from_millis(100);
        with_store(|store| store.set_faults(StoreFaults { latency, ..Default::default() }));
        let cache = SectionCache::new(ObjectStore::simulated(), 1 << 20);
        let (begun, mut next) = (rt::now(), Offset(0));
        while next < model.root.end() {
            next = TierTree::new(&model.root, &cache).next_block(next, model.root.end()).await.unwrap().0.end;
        }
        assert!(begun.elapsed() < 24 * latency, "18 objects take {:?} of simulated time", begun.elapsed());
    });
}

/// The memory that each section of the model takes in a cache.
const CHARGE: u64 = 16 << 10;
const LATENCY: Duration = Duration::from_millis(30);

/// Returns a list of 30 objects with 8 blocks each, in a store with [`LATENCY`].
async fn long_list() -> TierRoot {
    let mut model = Model::new();
    for _ in 0..30 {
        model.upload(32, false, &mut Dice::new(1)).await;
    }
    with_store(|store| store.set_faults(StoreFaults { latency: LATENCY, ..Default::default() }));
    model.root
}

/// Reads `count` blocks from `next` on as fetches do. Returns the offset after them.
async fn consume(tree: TierTree<'_>, mut next: Offset, count: usize) -> Offset {
    for _ in 0..count {
        let loaded = tree.load(next).await.unwrap();
        let (row, _) = tree.cached_block(next, loaded).unwrap().unwrap();
        tree.continue_after(&row, tree.root().end());
        next = row.end;
    }
    next
}

fn gets() -> u64 {
    with_store(|store| store.counts().gets)
}

#[test]
fn a_consumer_that_seeks_loads_few_blocks_in_vain() {
    run(1, async |_| {
        let (root, cache) = (long_list().await, SectionCache::new(ObjectStore::simulated(), 100 * CHARGE));
        let tree = TierTree::new(&root, &cache);
        tree.find_block(Offset(0), &|_| true).await.unwrap();
        let before = gets();
        consume(tree, Offset(0), 1).await;
        rt::sleep(10 * LATENCY).await;
        assert_eq!(gets() - before, 1 + 4 + 2, "its block, four more, and the rows of two objects");
    });
}

#[test]
fn a_fast_consumer_fills_borrowed_memory_and_reads_each_section_once() {
    run(1, async |_| {
        let root = long_list().await;
        let cache = SectionCache::borrowing(ObjectStore::simulated(), 20 * CHARGE, 60 * CHARGE);
        let (tree, mut next) = (TierTree::new(&root, &cache), Offset(0));
        for consumed in 1..=240 {
            next = consume(tree, next, 1).await;
            assert!(cache.charged() <= 80 * CHARGE);
            rt::sleep(if consumed == 100 { 10 * LATENCY } else { LATENCY / 3 }).await;
            // By then, about 38 requests were for lists of rows.
            assert!(consumed != 100 || gets() >= 100 + 32 + 30, "{} requests", gets());
        }
        assert_eq!((next, gets()), (root.end(), 240 + 30 + 14), "blocks, segments and pages");
    });
}

#[test]
fn uploads_get_their_memory_back_and_keep_it_between_two_objects() {
    run(1, async |_| {
        let root = long_list().await;
        let cache = SectionCache::borrowing(ObjectStore::simulated(), 16 * CHARGE, 16 * CHARGE);
        let tree = TierTree::new(&root, &cache);
        for block in 0..26 {
            tree.load(Offset(8 * block)).await.unwrap();
        }
        assert!(cache.charged() > 24 * CHARGE);
        let claims = (cache.reclaim(8 * CHARGE).await, cache.reclaim(8 * CHARGE).await);
        assert!(cache.charged() <= 16 * CHARGE);
        rt::sleep(Duration::from_secs(3)).await;
        drop(claims);
        let next = consume(tree, Offset(0), 3).await;
        assert!(cache.charged() <= 16 * CHARGE);
        rt::sleep(Duration::from_secs(3)).await;
        consume(tree, next, 60).await;
        rt::sleep(10 * LATENCY).await;
        assert!(cache.charged() > 24 * CHARGE);
        let claim = rt::timeout(LATENCY, cache.reclaim(16 * CHARGE)).await;
        assert!(claim.is_ok() && cache.charged() <= 16 * CHARGE, "blocks that were read ahead give way");
    });
}

#[test]
fn a_large_block_is_built_in_parts_and_checked_in_steps() {
    run(1, async |cache| {
        let batches: Vec<_> = (0..1000).map(|number| batch(Offset(2 * number), 1, 0, number % 3 == 0)).collect();
        let mut segment = RemoteSegmentBuilder::new(Offset(0), 1 << 20, 0);
        batches.iter().for_each(|batch| segment.push(batch));
        let (name, parts, root) = own_object(&Model::new().root, segment, 1, ObjectSizes::tiny());
        assert!(parts.len() > 4 && parts.iter().all(|part| part.len() <= 64 << 10));
        cache.store().put(name.to_string(), parts).await.unwrap();
        let block = TierTree::new(&root, &cache).sound_block(&root.rows()[0]).await.unwrap();
        let content = |batch: RemoteBatch| (batch.bytes, batch.is_aborted);
        assert!(block.batches().map(content).eq(batches.into_iter().map(content)));
    });
}

#[test]
fn replaced_segments_leave_a_small_root_and_the_right_objects() {
    for seed in seeds(3) {
        run(seed, async move |cache| {
            let (mut model, mut dice) = (Model::new(), Dice::new(seed));
            for _ in 0..8 {
                for _ in 0..dice.below(25) {
                    model.upload(1 + dice.below(6), false, &mut dice).await;
                }
                // A pass ends early if its leader fails.
                let (mut from, last) =
                    (model.root.start(), Offset(dice.below(1 + 2 * model.root.end().0 as u64) as i64));
                while from < last.min(model.root.end()) {
                    from = model.replace(from, &cache, &mut dice).await;
                    model.sweep(&cache).await;
                }
                assert!(model.root.rows().len() <= 30, "{:?}", model.root);
                let found = verify(cache.store(), &model.root, Offset(0), 1 << 20).await.unwrap();
                assert_eq!((found.problems, found.segments as usize), (vec![], model.names.len()));
                assert_eq!(found.bytes, model.root.rows().last().map_or(0, TierRow::bytes_through));
            }
        });
    }
}

#[test]
fn only_the_names_that_brokers_write_are_recognized() {
    let own = ObjectName::Own { partition: PARTITION, base: Offset(12), id: 0xc };
    let text = "topics/000000000000000000000000000000ab/7/00000000000000000012-0000000000000000000000000000000c";
    assert_eq!((own.to_string().as_str(), ObjectName::parse(text)), (text, Some(own)));
    assert_eq!(ObjectName::parse("shared/0000000000000000000000000000000c"), Some(ObjectName::Shared(0xc)));
    for foreign in ["shared/c", &format!("{text}.bak"), &text.replace("/7/", "/+7/"), &text.replace("ab", "AB"), ""] {
        assert_eq!(ObjectName::parse(foreign), None, "{foreign}");
    }
}

#[test]
fn uploads_follow_the_rules() {
    use UploadKind::{Own, Rewrite, Shared};
    const HOUR: i64 = 3_600_000;
    run(1, async |_| {
        let mut model = Model::new();
        model.upload(1, true, &mut Dice::new(1)).await;
        let sizes = ObjectSizes::tiny();
        let usual = UploadRules {
            sizes,
            copies: true,
            segment_bytes: 1 << 30,
            segment_ms: 9 * HOUR,
            shared_ms: HOUR,
            lag_ms: 0,
            lag_bytes: 1 << 30,
        };
        for (rules, pending_bytes, is_round, now_ms, expected) in [
            (usual, 0, true, 9, None),
            (usual, 100, false, 9, None),
            (usual, 100, true, 9, Some(Shared)),
            (usual, 2000, true, 9, Some(Own)),
            (usual, 4000, false, 9, Some(Own)),
            (usual, 100, false, 2 * HOUR, Some(Own)),
            (usual, 0, false, 2 * HOUR, Some(Rewrite)),
            (UploadRules { segment_bytes: 1500, ..usual }, 1400, false, 9, Some(Own)),
            (UploadRules { segment_ms: 5, ..usual }, 100, false, 9, Some(Shared)),
            (UploadRules { copies: false, ..usual }, 4000, true, 9, None),
            (UploadRules { copies: false, ..usual }, 4000, true, 2 * HOUR, Some(Rewrite)),
            (UploadRules { lag_ms: 10, ..usual }, 4000, true, 9, None),
            (UploadRules { lag_ms: 10, lag_bytes: 4000, ..usual }, 4000, true, 9, Some(Own)),
            (UploadRules { sizes: ObjectSizes { shared_rows_max: 1, ..sizes }, ..usual }, 100, true, 9, Some(Own)),
        ] {
            let facts = UploadFacts { pending_bytes, is_round, now_ms };
            assert_eq!(rules.decide(&model.root, facts), expected, "{rules:?} {facts:?}");
        }
    });
}

/// The fixture has the bytes of version 1: a root, and the object that it lists.
#[test]
fn the_first_version_is_read_and_written_unchanged() {
    const ROOT: &[u8] = include_bytes!("../testdata/v1.root");
    const OBJECT: &[u8] = include_bytes!("../testdata/v1.object");
    let batches = [batch(Offset(4), 1, 1000, false), batch(Offset(6), 3, -1, true)];
    let mut segment = RemoteSegmentBuilder::new(Offset(5), 1, 2000);
    batches.iter().for_each(|batch| segment.push(batch));
    let (name, parts, root) = own_object(&TierRoot::empty(PARTITION, Offset(5), 1500), segment, 9, ObjectSizes::tiny());
    assert_eq!((&root.encode()[..], &parts.concat()[..]), (ROOT, OBJECT));
    assert_eq!(TierRoot::decode(PARTITION, ROOT).as_ref(), Some(&root));
    let state = TierCompaction {
        clean_below: Offset(1),
        expiry_ms: 2,
        diverse_below: Offset(3),
        steps: 4,
        source: ReplicaId(5),
    };
    let (compacted, fields) = (root.clone().with_compaction(state), [1u64, 2, 3, 4, 5].map(u64::to_le_bytes).concat());
    assert_eq!(compacted.encode(), [&ROOT[..26], &[0x80], &ROOT[27..51], &fields, &ROOT[51..]].concat());
    assert_eq!([&compacted.encode(), ROOT].map(TierRoot::compaction_in), [Some(state), None]);
    assert_eq!(TierRoot::decode(PARTITION, &compacted.encode()), Some(compacted));
    assert_eq!(TierRoot::decode(PARTITION, &[&[2], &ROOT[1..]].concat()), None);
    run(1, async move |cache| {
        cache.store().put(name.to_string(), vec![OBJECT.into()]).await.unwrap();
        let tree = TierTree::new(&root, &cache);
        for (offset, expected) in [5, 6].into_iter().zip(batches) {
            let block = tree.block(&tree.find_block(Offset(offset), &|_| true).await.unwrap().unwrap()).await.unwrap();
            let found: Vec<_> = block.batches().map(|batch| (batch.bytes, batch.is_aborted)).collect();
            assert_eq!(found, [(expected.bytes, expected.is_aborted)]);
        }
    });
}

/// DeleteRecords may move the start into a batch while an upload collects records.
#[test]
fn a_batch_may_begin_before_the_offset_at_which_a_gap_ends() {
    let mut segment = RemoteSegmentBuilder::new(Offset(0), 1000, 0);
    segment.push(&batch(Offset(0), 1, 0, false));
    segment.skip_to(Offset(11));
    segment.push(&batch(Offset(10), 1, 0, false));
    assert_eq!(segment.end(), Offset(12));
}
