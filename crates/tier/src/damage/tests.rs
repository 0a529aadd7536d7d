//! Tests what is saved from damaged objects.

use ailurus_model::{Offset, Term};
use ailurus_record::{BatchBuilder, BatchHeader};
use ailurus_rt::ObjectStore;
use ailurus_rt::sim::{Dice, with_store};
use bytes::Bytes;

use crate::tests::{Model, PARTITION, run};
use crate::*;

/// Returns one object of transactional batches, of which some were aborted.
async fn transactions(count: i64) -> Model {
    let (mut model, mut segment) = (Model::new(), RemoteSegmentBuilder::new(Offset(0), 256, 5));
    for number in 0..count {
        let mut builder = BatchBuilder::new().at(Offset(number), Term(1)).producer(7, 0, 0).transactional();
        builder.push(5, None, Some(b"v"), &[]);
        let bytes = builder.build();
        model.batches.push(RemoteBatch {
            header: BatchHeader::parse(&bytes).unwrap(),
            bytes,
            is_aborted: number % 3 == 0,
        });
    }
    model.batches.iter().for_each(|batch| segment.push(batch));
    let (name, parts, root) = own_object(&model.root, segment, 1, ObjectSizes::tiny());
    ObjectStore::simulated().put(name.to_string(), parts).await.unwrap();
    Model { root, names: vec![name], ..model }
}

fn replace(name: ObjectName, bytes: Bytes) -> Bytes {
    with_store(|store| store.objects().insert(name.to_string(), bytes)).unwrap()
}

/// Returns the number of batches that are saved from `row`, and checks that each is as it was.
async fn salvaged(model: &Model, row: &TierRow) -> (usize, bool) {
    let found = salvage(&ObjectStore::simulated(), &model.root, row).await.unwrap();
    let mut next = row.base.0;
    for (batch, follows) in &found.batches {
        let sound = &model.batches[batch.header.base_offset as usize];
        assert_eq!((&batch.bytes, batch.is_aborted), (&sound.bytes, sound.is_aborted));
        assert!(!follows || batch.header.base_offset == next, "the batch at {next} is missing without notice");
        next = batch.header.next_offset().0;
    }
    (found.batches.len(), found.is_complete)
}

#[test]
fn a_list_needs_a_replaced_object_while_it_lacks_records_of_it() {
    run(1, async |cache| {
        let model = transactions(4).await;
        for lost in [0, 2] {
            let mut segment = RemoteSegmentBuilder::new(Offset(0), 256, 5);
            if lost > 0 {
                segment.push_lost(&model.root.rows()[0].lost_block(Offset(0)..Offset(lost)));
            }
            model.batches[lost as usize..].iter().for_each(|batch| segment.push(batch));
            let (name, parts, root) = replacing_object(&model.root, segment, 2 + lost as u128, ObjectSizes::tiny());
            ObjectStore::simulated().put(name.to_string(), parts).await.unwrap();
            let root = root.with_compaction(TierCompaction { steps: 1, ..model.root.compaction() });
            assert_eq!(TierTree::new(&root, &cache).needs(model.names[0]).await.unwrap(), lost > 0);
            assert!(!TierTree::new(&root.trimmed(Offset(2)), &cache).needs(model.names[0]).await.unwrap());
        }
    });
}

#[test]
fn no_changed_bit_of_a_block_makes_a_saved_batch_wrong() {
    run(1, async |cache| {
        let model = transactions(4).await;
        let (row, name, size) = (model.root.rows()[0], model.names[0], model.batches[0].bytes.len());
        let sound = with_store(|store| store.objects()[&name.to_string()].clone());
        for (position, bit) in (0..row.section.length as usize).flat_map(|position| [(position, 1), (position, 0x80)]) {
            replace(
                name,
                sound.iter().enumerate().map(|(at, byte)| byte ^ if at == position { bit } else { 0 }).collect(),
            );
            assert!(TierTree::new(&model.root, &cache).block(&row).await.is_err());
            let (count, is_complete) = salvaged(&model, &row).await;
            // The checksum of a batch covers its bytes from the 21st on.
            let is_in_one_batch = position < 4 * size && position % size >= 21;
            assert!(!is_complete && (!is_in_one_batch || count == 3), "{count} batches with byte {position} changed");
        }
    });
}

/// The first bytes of the batch at offset 7 look like the end of a block of seven batches.
#[test]
fn an_object_without_its_index_keeps_its_whole_blocks() {
    run(1, async |_| {
        let model = transactions(12).await;
        let (row, name) = (model.root.rows()[0], model.names[0]);
        let (sound, block_bytes) = (replace(name, Bytes::new()), 4 * model.batches[0].bytes.len() + 4 + 4);
        for length in 0..3 * block_bytes + 10 {
            replace(name, sound.slice(..length));
            assert_eq!(salvaged(&model, &row).await, (length / block_bytes * 4, length >= 3 * block_bytes));
        }
    });
}

#[test]
fn a_page_is_rebuilt_from_the_smallest_versions_and_marks_missing_objects() {
    run(1, async |cache| {
        let (mut model, mut dice) = (Model::new(), Dice::new(1));
        for _ in 0..9 {
            model.upload(4, false, &mut dice).await;
        }
        let mut next = Offset(0);
        while next < model.root.end() {
            next = model.replace(next, &cache, &mut dice).await;
        }
        let (tree, page) = (TierTree::new(&model.root, &cache), model.root.rows()[0]);
        let mut listed = vec![tree.find_segment(Offset(0), &|_| true).await.unwrap().unwrap()];
        while listed[listed.len() - 1].end < page.end {
            listed.push(tree.find_segment(listed[listed.len() - 1].end, &|_| true).await.unwrap().unwrap());
        }
        assert!(listed.len() >= 3, "{listed:?}");
        let sections = |rows: &[TierRow]| rows.iter().map(|row| row.section).collect::<Vec<_>>();
        let (mut segments, unread) = segments_in(cache.store(), PARTITION, &model.names).await.unwrap();
        assert_eq!(sections(RebuiltPage::new(&page, Offset(0), &segments, &unread).rows()), sections(&listed));

        segments.retain(|row| row.end <= listed[1].base || row.base >= listed[1].end);
        let rebuilt = RebuiltPage::new(&page, Offset(0), &segments, &unread);
        let lost: Vec<_> = rebuilt.rows().iter().filter(|row| row.is_lost()).map(|row| row.base..row.end).collect();
        assert_eq!((lost.len(), &lost[0]), (1, &(listed[1].base..listed[1].end)));
        assert_eq!(rebuilt.apply(tree).await.unwrap().unwrap().end(), model.root.end());
    });
}
