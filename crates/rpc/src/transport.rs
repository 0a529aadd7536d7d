//! The stream of bytes below the protocol. No other module reads or writes a socket.
//!
//! This is the seam for TLS. A session would begin in [`Stream::connect`] and [`Stream::accept`],
//! which both run within the time limit of the handshake. [`Reader`] and [`Writer`] would share its
//! state, and [`Stream::move_to`] would take the state to the other shard.

use std::io;
use std::net::SocketAddr;

use ailurus_model::ShardId;
use ailurus_rt::{Closer, Conn, ConnRx, ConnTx, Lane};
use bytes::Bytes;

/// Both directions of a stream. It closes when both are dropped.
pub(crate) struct Stream {
    pub(crate) rx: Reader,
    pub(crate) tx: Writer,
}

/// The receiving direction of a stream.
pub(crate) struct Reader(ConnRx);

/// The sending direction of a stream.
pub(crate) struct Writer(ConnTx);

impl Stream {
    /// Opens a stream to `addr`.
    pub(crate) async fn connect(addr: SocketAddr) -> io::Result<Stream> {
        Conn::connect(addr).await.map(Stream::plain)
    }

    /// Begins a stream on a connection that the listener has accepted.
    pub(crate) fn accept(conn: Conn) -> Stream {
        Stream::plain(conn)
    }

    fn plain(conn: Conn) -> Stream {
        let (rx, tx) = conn.split();
        Stream { rx: Reader(rx), tx: Writer(tx) }
    }

    /// Returns the address of the other end.
    pub(crate) fn peer(&self) -> SocketAddr {
        self.rx.0.peer()
    }

    /// Returns the handle that shuts the stream down and counts the bytes that have arrived.
    pub(crate) fn closer(&self) -> Closer {
        self.rx.0.closer()
    }

    /// Returns whether bytes were received but not read. Such a stream cannot be moved.
    pub(crate) fn has_unread(&self) -> bool {
        self.rx.0.ahead() > 0
    }

    /// Moves the stream to `shard` and runs `serve` there.
    pub(crate) fn move_to<F: Future<Output = ()> + 'static>(
        self,
        shard: ShardId,
        serve: impl FnOnce(Stream) -> F + Send + 'static,
    ) {
        Conn::join(self.rx.0, self.tx.0).move_to(shard, Lane::Raft, |conn| serve(Stream::plain(conn)));
    }
}

impl Reader {
    /// Reads exactly `len` bytes. Returns `None` if the stream ends before the first of them.
    pub(crate) async fn read(&mut self, len: usize) -> io::Result<Option<Bytes>> {
        self.0.read(len).await
    }
}

impl Writer {
    /// Sends all of `parts`, in order.
    pub(crate) async fn write(&mut self, parts: Vec<Bytes>) -> io::Result<()> {
        self.0.write(parts).await
    }
}
