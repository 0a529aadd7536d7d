//! Tests of large batches, which are written from the tail without a copy.

use ailurus_rt::memory::dma::PAGE;

use super::*;

/// Sizes of values, in which large and small batches alternate.
const SIZES: [usize; 8] = [40_000, 100, 70_001, 33_000, 5_000, 300_000, 999_000, 1_200_000];

/// Returns a configuration in which only idle logs are drained.
fn config() -> StorageConfig {
    StorageConfig { drain_bytes: 1 << 30, drain_idle: Duration::from_secs(1), ..StorageConfig::new("/data") }
}

/// Returns the content of the only segment of the only log.
async fn segment() -> Vec<u8> {
    let mut path = std::path::PathBuf::from("/data/topics");
    while path.extension().is_none() {
        let entries = rt::fs::read_dir(&path).await.expect("it is a directory");
        path.push(
            &entries
                .iter()
                .find(|entry| entry.is_dir || entry.name.to_string_lossy().ends_with(".log"))
                .expect("one")
                .name,
        );
    }
    rt::fs::read(&path).await.expect("it can be read").to_vec()
}

#[test]
fn large_batches_are_aligned_with_their_segment() {
    sim(1, DiskFaults::default())
        .run(|| async {
            let (_dir, storage, _) = open_with(config()).await.expect("it opens");
            let log = storage.create_log(id(1), LogConfig::keeping()).await.expect("it is created");
            let mut in_memory = Vec::new();
            for _ in 0..2 {
                let from = log.end_offset();
                for len in SIZES {
                    log.writer().append(TERM, LogEntry::Control { payload: "between".into() }).expect("it is taken");
                    commit(&log, append(&log, len)).await;
                }
                in_memory.extend(
                    log.reader().read(from, log.end_offset(), usize::MAX, true).await.expect("it reads").batches,
                );
                until(|| log.drained().offset == log.end_offset()).await;
            }
            assert_eq!(in_memory.len(), 2 * SIZES.len());
            let (file, mut position) = (segment().await, 0);
            for batch in in_memory {
                position += file[position..].windows(64).position(|it| it == &batch[..64]).expect("it is stored");
                assert!(file[position..].starts_with(&batch));
                let is_aligned = batch.as_ptr().addr() % PAGE == position % PAGE;
                assert!(is_aligned || batch.len() < config().aligned_bytes_min, "{} bytes", batch.len());
                position += batch.len();
            }
        })
        .finished();
}

#[test]
fn large_batches_are_recovered_from_the_journal() {
    let mut sim = sim(2, DiskFaults::default());
    sim.run(|| async {
        let (_dir, storage, _) = open_with(config()).await.expect("it opens");
        let log = storage.create_log(id(1), LogConfig::keeping()).await.expect("it is created");
        SIZES.into_iter().for_each(|len| _ = append(&log, len));
        storage.flush_all().await;
    })
    .finished();
    sim.run(|| async {
        let (_dir, _storage, logs) = open_with(config()).await.expect("it opens");
        assert_eq!(logs[0].drained().offset, Offset(0));
        assert_eq!(offsets(&logs[0]).await, Vec::from_iter(0..SIZES.len() as i64));
    })
    .finished();
}
