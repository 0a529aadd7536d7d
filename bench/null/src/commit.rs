//! Writes batches to memory and to disk. Each shard has one task for this, which commits all
//! pending requests as one group.
//!
//! The class `flushed` copies, writes and flushes the batches, then makes them readable and
//! acknowledges them. Requests that arrive in the meantime form the next group. The class `cached`
//! copies the batches, makes them readable and acknowledges them. Their bytes are collected in a
//! block that is written when it is full or old. If the disk is too slow, producers have to wait:
//! at most [`UNWRITTEN_MAX`] full blocks are in memory.

use ailurus_base::sync::Notify;
use ailurus_model::{Offset, Term};
use ailurus_record::{BatchTime, stamp};
use ailurus_rt::{self as rt, Chunk, DmaBuf, TaskClass};
use ailurus_wire::ErrorCode;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use crate::Class;
use crate::disk::{BLOCK, Disk};
use crate::node::Node;
use crate::partition::{Batch, Partition};
use crate::produce::Pending;

/// The maximum number of full blocks of cached writes that wait for the disk.
const UNWRITTEN_MAX: usize = 8;
/// The age at which a block of cached writes is written even if it is not full.
const AGE_MAX: Duration = Duration::from_millis(100);

/// The requests that wait for the next group.
#[derive(Default)]
pub(crate) struct Commit {
    pending: RefCell<Vec<Pending>>,
    changed: Notify,
}

impl Commit {
    /// Adds a request whose batches have been checked.
    pub(crate) fn push(&self, pending: Pending) {
        self.pending.borrow_mut().push(pending);
        self.changed.notify_all();
    }

    /// Waits for requests and returns all that have arrived.
    async fn next(&self) -> Vec<Pending> {
        self.changed.until(|| (!self.pending.borrow().is_empty()).then_some(())).await;
        // Let the tasks that are ready in this turn of the reactor add their requests first.
        rt::yield_now().await;
        self.pending.take()
    }
}

/// Commits groups until the disk fails.
pub(crate) async fn run(node: Rc<Node>, disk: Disk) {
    let ended = match node.class {
        Class::Flushed => durably(&node, disk).await,
        Class::Cached => relaxed(&node, disk).await,
    };
    let Err(error) = ended;
    // After a disk error, no measurement is possible.
    eprintln!("ailurus-null: the disk failed: {error}");
    std::process::exit(1);
}

async fn durably(node: &Node, mut disk: Disk) -> io::Result<std::convert::Infallible> {
    let mut memory = Chunk::new(BLOCK);
    loop {
        let mut group = node.commit.next().await;
        let batches = copy(&mut memory, &mut group);
        for block in blocks(&batches) {
            disk.write(block).await?;
        }
        disk.flush().await?;
        publish(node, batches);
        group.into_iter().for_each(Pending::answer);
    }
}

async fn relaxed(node: &Node, disk: Disk) -> io::Result<std::convert::Infallible> {
    let behind = Rc::new(Behind::default());
    let mut writer = rt::spawn(TaskClass::Kafka, write_behind(behind.clone(), disk));
    let mut memory = Chunk::new(BLOCK);
    loop {
        let mut group = node.commit.next().await;
        let batches = copy(&mut memory, &mut group);
        batches.iter().for_each(|(_, batch)| behind.push(&batch.bytes));
        publish(node, batches);
        group.into_iter().for_each(Pending::answer);
        if !behind.has_space() {
            let space = behind.changed.until(|| behind.has_space().then_some(()));
            // Wait for space or for the end of the writer, which ends only with an error.
            if let Some(failed) = either(space, &mut writer).await {
                return failed;
            }
        }
        if writer.is_finished() {
            return writer.await;
        }
    }
}

/// Waits for either future. Returns the result of `second` if that completed, otherwise `None`.
async fn either<T>(first: impl Future<Output = ()>, second: &mut rt::Task<T>) -> Option<T> {
    let mut first = std::pin::pin!(first);
    std::future::poll_fn(|context| {
        if first.as_mut().poll(context).is_ready() {
            return std::task::Poll::Ready(None);
        }
        std::pin::Pin::new(&mut *second).poll(context).map(Some)
    })
    .await
}

/// The blocks of cached writes that are acknowledged but not written yet.
#[derive(Default)]
struct Behind {
    full: RefCell<VecDeque<DmaBuf>>,
    open: Cell<Option<DmaBuf>>,
    changed: Notify,
}

impl Behind {
    fn has_space(&self) -> bool {
        self.full.borrow().len() < UNWRITTEN_MAX
    }

    fn push(&self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let mut open = self.open.take().unwrap_or_else(|| {
                self.changed.notify_all();
                DmaBuf::new(BLOCK)
            });
            let (fits, rest) = bytes.split_at(bytes.len().min(open.capacity() - open.len()));
            open.extend_from_slice(fits);
            bytes = rest;
            if open.len() == open.capacity() {
                self.full.borrow_mut().push_back(open);
                self.changed.notify_all();
            } else {
                self.open.set(Some(open));
            }
        }
    }

    fn has_full(&self) -> bool {
        !self.full.borrow().is_empty()
    }

    fn has_open(&self) -> bool {
        let open = self.open.take();
        let has = open.is_some();
        self.open.set(open);
        has
    }

    /// Waits for the next full block, or returns the open block after [`AGE_MAX`].
    async fn next(&self) -> DmaBuf {
        self.changed.until(|| (self.has_full() || self.has_open()).then_some(())).await;
        let full = self.changed.until(|| self.has_full().then_some(()));
        // After the timeout, the open block is written although it is not full.
        _ = rt::timeout(AGE_MAX, full).await;
        let full = self.full.borrow_mut().pop_front();
        full.or_else(|| self.open.take()).expect("nobody else takes any")
    }
}

async fn write_behind(behind: Rc<Behind>, mut disk: Disk) -> io::Result<std::convert::Infallible> {
    loop {
        let block = behind.next().await;
        disk.write(block).await?;
        behind.changed.notify_all();
    }
}

/// Makes batches readable.
fn publish(node: &Node, batches: Vec<(Rc<Partition>, Batch)>) {
    for (partition, batch) in batches {
        let bytes = batch.bytes.len();
        partition.append(batch);
        node.memory.borrow_mut().keep(bytes, partition);
    }
}

/// Assigns offsets to the batches of a group and copies them into memory, after those of the
/// previous group.
fn copy(memory: &mut Chunk, group: &mut [Pending]) -> Vec<(Rc<Partition>, Batch)> {
    let mut copied = Vec::new();
    for pending in group {
        for accepted in std::mem::take(&mut pending.batches) {
            let (base, len) = (accepted.partition.assign(accepted.count), accepted.bytes.len());
            if memory.space() < len {
                *memory = Chunk::new(len.max(BLOCK));
            }
            let bytes = memory.push(len, |place| {
                place.copy_from_slice(&accepted.bytes);
                stamp(place, Offset(base), Term(0), BatchTime::AsSent);
            });
            let answer = &mut pending.response.responses[accepted.place.0].partition_responses[accepted.place.1];
            answer.base_offset = base;
            answer.error_code = ErrorCode::None;
            copied.push((accepted.partition, Batch { base, next: base + accepted.count, bytes }));
        }
    }
    copied
}

/// Copies the batches into as few disk blocks as possible.
fn blocks(batches: &[(Rc<Partition>, Batch)]) -> Vec<DmaBuf> {
    let mut left: usize = batches.iter().map(|(_, batch)| batch.bytes.len()).sum();
    let mut blocks: Vec<DmaBuf> = Vec::new();
    for (_, batch) in batches {
        let mut bytes = &batch.bytes[..];
        while !bytes.is_empty() {
            if blocks.last().is_none_or(|block| block.len() == block.capacity()) {
                blocks.push(DmaBuf::new(left.min(BLOCK)));
            }
            let block = blocks.last_mut().expect("there is one with space");
            let (fits, rest) = bytes.split_at(bytes.len().min(block.capacity() - block.len()));
            block.extend_from_slice(fits);
            (bytes, left) = (rest, left - fits.len());
        }
    }
    blocks
}
