//! One shard, which runs as a separate machine.

use ailurus_rt::{self as rt, StopRequest, Listener, TaskClass};
use std::cell::{Cell, RefCell};
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::{Arc, mpsc};

use crate::commit::Commit;
use crate::disk::Disk;
use crate::memory::Memory;
use crate::topics::{Registry, Topics};
use crate::{Class, Cli, commit, connection};

/// The state shared by the connections of a shard.
pub(crate) struct Node {
    pub(crate) shard: u16,
    pub(crate) shards: u16,
    pub(crate) class: Class,
    pub(crate) registry: Arc<Registry>,
    pub(crate) topics: RefCell<Topics>,
    pub(crate) memory: RefCell<Memory>,
    pub(crate) commit: Commit,
    pub(crate) next_producer: Cell<i64>,
}

impl Node {
    /// Returns the node id of a partition's leader.
    pub(crate) fn leader(&self, partition: usize) -> i32 {
        node_id((partition % usize::from(self.shards)) as u16)
    }

    /// Returns whether this shard leads the partition.
    pub(crate) fn leads(&self, partition: usize) -> bool {
        partition % usize::from(self.shards) == usize::from(self.shard)
    }
}

/// Returns the node id of a shard.
pub(crate) fn node_id(shard: u16) -> i32 {
    i32::from(shard) + 1
}

/// Prepares the shard's part of the file, reports its listening address, and serves connections.
pub(crate) async fn serve(
    cli: Cli,
    shard: u16,
    registry: Arc<Registry>,
    listening: mpsc::Sender<Result<(u16, SocketAddr), String>>,
) -> Result<(), String> {
    let shards = u64::from(cli.shards);
    let disk = Disk::prepare(&cli.file, (cli.file_mib << 20) / shards, shard)
        .await
        .map_err(|error| format!("cannot prepare {}: {error}", cli.file.display()))?;
    let mut addr = cli.listen;
    if addr.port() != 0 {
        let port = addr.port().checked_add(shard).ok_or("there is no such port")?;
        addr.set_port(port);
    }
    let listener = Listener::bind(addr).await.map_err(|error| format!("cannot listen on {addr}: {error}"))?;
    let node = Rc::new(Node {
        shard,
        shards: cli.shards,
        class: cli.class,
        registry,
        topics: RefCell::default(),
        memory: RefCell::new(Memory::new((cli.memory_mib << 20) as usize / usize::from(cli.shards))),
        commit: Commit::default(),
        // The upper bits make the ids of different shards distinct.
        next_producer: Cell::new(i64::from(shard) << 32),
    });
    rt::spawn(TaskClass::Kafka, commit::run(node.clone(), disk)).detach();
    // The address is announced to users when all shards are ready. Clients that connect earlier
    // know only this shard.
    _ = listening.send(Ok((shard, listener.local_addr())));
    let here = Here::set(node);
    listener.serve(rt::Lane::Kafka, StopRequest::new(), move |conn| connection::serve(here.get(), conn)).await;
    Ok(())
}

thread_local! {
    /// Each machine has one shard and so one thread. The node is in a thread-local variable because
    /// the listener's closure must be `Send`.
    static NODE: RefCell<Option<Rc<Node>>> = const { RefCell::new(None) };
}

/// Access to the node of this thread.
#[derive(Clone, Copy)]
struct Here;

impl Here {
    fn set(node: Rc<Node>) -> Here {
        NODE.set(Some(node));
        Here
    }

    fn get(self) -> Rc<Node> {
        NODE.with_borrow(|node| node.clone()).expect("connections are served on the thread that set it")
    }
}
