//! The stream of bytes below the protocol. No other module reads or writes a socket.
//!
//! A TLS session begins in [`TransportStream::connect`] and [`TransportStream::accept`], which both
//! run within the time limit of the handshake. Its configuration admits only the certificates of
//! brokers.

use std::io;
use std::net::SocketAddr;

use ailurus_model::ShardId;
use ailurus_rt::{self as rt, Closer, Conn, ConnRx, ConnTx, Lane, TaskClass, TlsError};
use bytes::Bytes;

use crate::config::Protection;

/// The first byte of a TLS handshake. The handshake between brokers begins with a letter.
const TLS_HANDSHAKE: u8 = 0x16;

/// Both directions of a stream. It closes when both are dropped.
pub(crate) struct TransportStream {
    pub(crate) rx: TransportReader,
    pub(crate) tx: TransportWriter,
}

/// The receiving direction of a stream.
pub(crate) struct TransportReader(ConnRx);

/// The sending direction of a stream.
pub(crate) struct TransportWriter(ConnTx);

impl TransportStream {
    /// Opens a stream to `addr`.
    pub(crate) async fn connect(addr: SocketAddr, protection: &Protection) -> Result<TransportStream, TlsError> {
        let conn = Conn::connect(addr).await?;
        match protection.outgoing() {
            Some(tls) => Ok(TransportStream::new(conn.connect_tls(tls.client(), &addr.ip().to_string()).await?.0)),
            None => Ok(TransportStream::new(conn)),
        }
    }

    /// Begins a stream on a connection that the listener has accepted. Also returns whether the
    /// other end has proved that it is a broker.
    pub(crate) async fn accept(conn: Conn, protection: &Protection) -> Result<(TransportStream, bool), TlsError> {
        let mut stream = TransportStream::new(conn);
        let Some(tls) = protection.incoming() else { return Ok((stream, false)) };
        if stream.rx.0.peek_first().await? != Some(TLS_HANDSHAKE) {
            return Ok((stream, false));
        }
        // Anyone can make the listener sign a handshake, which must not delay replication.
        let config = tls.server();
        let handshake = async move { stream.rx.0.accept_tls(config).await.map(|_| (stream, true)) };
        rt::spawn(TaskClass::Admin, handshake).await
    }

    fn new(conn: Conn) -> TransportStream {
        let (rx, tx) = conn.split();
        TransportStream { rx: TransportReader(rx), tx: TransportWriter(tx) }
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
        serve: impl FnOnce(TransportStream) -> F + Send + 'static,
    ) {
        Conn::join(self.rx.0, self.tx.0).move_to(shard, Lane::Raft, |conn| serve(TransportStream::new(conn)));
    }
}

impl TransportReader {
    /// Reads exactly `len` bytes. Returns `None` if the stream ends before the first of them.
    pub(crate) async fn read(&mut self, len: usize) -> io::Result<Option<Bytes>> {
        self.0.read(len).await
    }
}

impl TransportWriter {
    /// Sends all of `parts`, in order.
    pub(crate) async fn write(&mut self, parts: Vec<Bytes>) -> io::Result<()> {
        self.0.write(parts).await
    }
}
