//! Connections: a receiving and a sending half, and a handle to end both from another task.

use crate::memory::parts::UnwrittenParts;
use crate::net::count::CountedConnection;
use crate::net::frame::{Frame, READ_AHEAD, READ_AHEAD_MAX};
use crate::net::tls::session::TlsSession;
use crate::net::tls::stream::SessionSocket;
use crate::net::tls::{TlsError, TlsInfo};
use crate::net::wire::{Connected, Wire};
use crate::reactor::shard::Shard;
use bytes::Bytes;
use rustls::{ClientConfig, ServerConfig};
use std::cell::RefCell;
use std::io;
use std::net::{Shutdown, SocketAddr};
use std::rc::{Rc, Weak};
use std::sync::Arc;

/// A TCP connection of this shard.
pub struct Conn {
    wire: Rc<Wire>,
}

impl Conn {
    /// Connects to `addr`. The connection is counted on this shard.
    ///
    /// # Errors
    /// Returns the error of the operating system.
    pub async fn connect(addr: SocketAddr) -> io::Result<Conn> {
        let socket = Connected::connect(addr).await?;
        let counted = Shard::with(|shard| CountedConnection::new(shard, &shard.inbox, usize::MAX));
        Conn::new(socket, counted.expect("there is no limit"))
    }

    pub(super) fn new(socket: Connected, counted: CountedConnection) -> io::Result<Conn> {
        Ok(Conn { wire: Wire::new(socket, counted)? })
    }

    /// Performs the server's side of a TLS handshake. All later bytes are encrypted.
    ///
    /// The handshake has no time limit. Dropping the future closes the connection.
    ///
    /// # Errors
    /// Returns the reason why the handshake failed.
    pub async fn accept_tls(self, config: Arc<ServerConfig>) -> Result<(Conn, TlsInfo), TlsError> {
        let (mut rx, tx) = self.split();
        let info = rx.accept_tls(config).await?;
        Ok((Conn::join(rx, tx), info))
    }

    /// Performs the client's side of a TLS handshake with the server `host`, as
    /// [`Conn::accept_tls`] does. With TLS 1.3, the server checks the client's certificate
    /// afterwards. Its refusal is then the error of the first read.
    ///
    /// # Errors
    /// Returns the reason why the handshake failed.
    pub async fn connect_tls(self, config: Arc<ClientConfig>, host: &str) -> Result<(Conn, TlsInfo), TlsError> {
        let (mut rx, tx) = self.split();
        let info = rx.handshake(TlsSession::client(config, host)?).await?;
        Ok((Conn::join(rx, tx), info))
    }

    /// Returns a handle that can end a pending handshake, read or write.
    pub fn closer(&self) -> Closer {
        Closer(Rc::downgrade(&self.wire))
    }

    /// Returns the address of the remote end.
    pub fn peer(&self) -> SocketAddr {
        self.wire.peer
    }

    /// Returns the address of the local end.
    pub fn local(&self) -> SocketAddr {
        self.wire.local
    }

    /// Admits the connection, unless all shards together already have `most` admitted connections.
    /// A caller that closes all other connections therefore serves at most `most` of them. The
    /// place becomes free when the connection is closed.
    ///
    /// # Panics
    /// Panics if the connection was admitted before.
    pub fn admit(&self, most: usize) -> bool {
        self.wire.counted.admit(most)
    }

    /// Joins the two halves of a connection again.
    ///
    /// # Panics
    /// Panics if the halves belong to different connections, if bytes were read ahead
    /// ([`ConnRx::ahead`]), or if a read or a write was cancelled.
    pub fn join(rx: ConnRx, tx: ConnTx) -> Conn {
        assert!(Rc::ptr_eq(&rx.wire, &tx.wire), "both halves belong to the same connection");
        assert!(rx.ahead() == 0 && !rx.broken && !tx.broken, "no bytes of the connection are lost");
        Conn { wire: tx.wire.clone() }
    }

    /// Continues the TLS session that the socket had on another shard.
    pub(super) fn with_session(self, session: Option<Box<RefCell<TlsSession>>>) -> Conn {
        if let Some(session) = session {
            assert!(self.wire.tls.set(session).is_ok(), "a connection has one TLS session");
        }
        self
    }

    /// Returns the numbers of bytes that were received and sent.
    pub(super) fn byte_counts(&self) -> (u64, u64) {
        (self.wire.arrived(), self.wire.sent())
    }

    /// Continues the [counts](Conn::byte_counts) that the socket had on another shard, so that they
    /// agree with those of the remote end.
    pub(super) fn with_byte_counts(self, (received, sent): (u64, u64)) -> Conn {
        self.wire.set_counts(received, sent);
        self
    }

    /// Returns the socket, its TLS session and its count, which another shard may then use.
    pub(super) fn into_socket(self) -> (Connected, Option<Box<RefCell<TlsSession>>>, CountedConnection) {
        let wire = Rc::into_inner(self.wire).expect("no operation uses the connection");
        wire.into_socket()
    }

    /// Splits the connection into its two halves. The connection closes when both halves are
    /// dropped.
    pub fn split(self) -> (ConnRx, ConnTx) {
        let rx = ConnRx { wire: self.wire.clone(), ahead: Box::default(), from: 0, to: 0, broken: false };
        (rx, ConnTx { wire: self.wire, broken: false })
    }
}

/// The receiving half of a connection.
pub struct ConnRx {
    pub(super) wire: Rc<Wire>,
    /// The read-ahead buffer. Empty until the first read. With TLS, the rest of the last record.
    pub(super) ahead: Box<[u8]>,
    from: usize,
    to: usize,
    broken: bool,
}

impl ConnRx {
    /// Returns the first byte of a connection without reading it, for a port on which TLS is
    /// optional. Returns `None` if the remote end closed the connection.
    ///
    /// # Errors
    /// See [`ConnRx::read`].
    ///
    /// # Panics
    /// Panics if the connection has TLS, or was read before.
    pub async fn peek_first(&mut self) -> io::Result<Option<u8>> {
        assert!(self.ahead.is_empty() && !self.broken && self.wire.tls.get().is_none(), "the connection is new");
        self.broken = true;
        let received = self.receive_ahead(1).await?;
        self.broken = false;
        Ok((received > 0).then(|| self.ahead[0]))
    }

    /// Like [`Conn::accept_tls`], after [`ConnRx::peek_first`]. The sending half must not be used
    /// before this function returns.
    ///
    /// # Errors
    /// Returns the reason why the handshake failed.
    pub async fn accept_tls(&mut self, config: Arc<ServerConfig>) -> Result<TlsInfo, TlsError> {
        self.handshake(TlsSession::server(config, &self.ahead[self.from..self.to])?).await
    }

    async fn handshake(&mut self, session: TlsSession) -> Result<TlsInfo, TlsError> {
        (self.ahead, self.from, self.to, self.broken) = (Box::default(), 0, 0, true);
        assert!(self.wire.tls.set(Box::new(RefCell::new(session))).is_ok(), "a connection has one TLS session");
        let info = encrypted(&self.wire).expect("the session was set").handshake().await?;
        self.broken = false;
        Ok(info)
    }

    /// Reads exactly `len` bytes. Returns `None` if the remote end closed the connection before the
    /// first byte.
    ///
    /// To stop a pending read, use a [`Closer`]. If the future is dropped instead, all later reads
    /// fail.
    ///
    /// # Errors
    /// Returns `UnexpectedEof` if the remote end closed the connection after the first byte, or the
    /// error of the operating system.
    pub async fn read(&mut self, len: usize) -> io::Result<Option<Bytes>> {
        if self.broken {
            return Err(io::Error::other("an earlier read of this connection was cancelled"));
        }
        self.broken = true;
        let result = self.read_exactly(len).await;
        self.broken = result.is_err();
        result
    }

    /// See [`Conn::admit`].
    pub fn admit(&self, most: usize) -> bool {
        self.wire.counted.admit(most)
    }

    /// Returns the number of bytes that were read ahead. Reading up to this many bytes does not
    /// wait.
    pub fn ahead(&self) -> usize {
        self.to - self.from
    }

    /// Waits until the next `bytes` have arrived, without reading them. They stay in the kernel's
    /// receive buffer and use no memory of this process.
    ///
    /// Returns false if the wait ended early because the remote end has closed the connection or
    /// the kernel's buffer is full. This function needs several system calls, so use it only where
    /// a buffer must not be allocated before it can be filled.
    ///
    /// With TLS, this waits for as many encrypted bytes and returns false, because the record with
    /// the last of the `bytes` may still be incomplete.
    ///
    /// # Errors
    /// See [`ConnRx::read`].
    pub async fn arrived(&mut self, bytes: usize) -> io::Result<bool> {
        if self.broken {
            return Err(io::Error::other("an earlier read of this connection was cancelled"));
        }
        let missing = bytes.saturating_sub(self.ahead());
        if missing == 0 {
            return Ok(true);
        }
        let undecrypted = self.wire.tls.get().map(|session| session.borrow().undecrypted());
        let missing = missing.saturating_sub(undecrypted.unwrap_or(0));
        if missing == 0 {
            return Ok(false);
        }
        self.broken = true;
        let arrived = self.wire.readable(missing).await;
        self.broken = arrived.is_err();
        arrived.map(|arrived| arrived >= missing as u64 && undecrypted.is_none())
    }

    /// Receives the next `bytes` of a frame, or its remaining bytes if they are fewer.
    ///
    /// # Errors
    /// See [`ConnRx::read`].
    pub async fn read_part(&mut self, mut frame: Frame, bytes: usize) -> io::Result<Frame> {
        if self.broken {
            return Err(io::Error::other("an earlier read of this connection was cancelled"));
        }
        self.broken = true;
        frame.upto = frame.len.min(frame.filled + bytes);
        let frame = self.fill(frame).await?;
        if frame.wanted() > 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.broken = false;
        Ok(frame)
    }

    async fn read_exactly(&mut self, len: usize) -> io::Result<Option<Bytes>> {
        let frame = self.fill(Frame::new(len)).await?;
        match frame.wanted() {
            0 => Ok(Some(frame.freeze())),
            _ if frame.filled == 0 => Ok(None),
            _ => Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }

    /// Receives bytes until the frame has all wanted bytes, or until the remote end closes the
    /// connection.
    async fn fill(&mut self, mut frame: Frame) -> io::Result<Frame> {
        loop {
            let taken = frame.wanted().min(self.ahead());
            frame.append(&self.ahead[self.from..self.from + taken]);
            self.from += taken;
            if let Some(stream) = encrypted(&self.wire) {
                if self.ahead() == 0 {
                    (self.ahead, self.from, self.to) = (Box::default(), 0, 0);
                    self.ahead = stream.fill(&mut frame).await?.into();
                    self.to = self.ahead.len();
                }
                return Ok(frame);
            }
            if frame.wanted() == 0 {
                return Ok(frame);
            }
            let received;
            if frame.len > READ_AHEAD_MAX && frame.wanted() > READ_AHEAD {
                (received, frame) = self.wire.receive(frame).await;
                frame.filled += *received.as_ref().unwrap_or(&0);
            } else {
                received = self.receive_ahead(frame.len).await;
            }
            if received? == 0 {
                return Ok(frame);
            }
        }
    }

    /// Receives bytes into the empty read-ahead buffer, for a frame of `len` bytes. Allocates the
    /// buffer on the first read, and enlarges it if a frame of this size then needs one receive.
    async fn receive_ahead(&mut self, len: usize) -> io::Result<usize> {
        assert_eq!(self.ahead(), 0, "bytes that were read ahead are used first");
        let size = if (READ_AHEAD..=READ_AHEAD_MAX).contains(&len) { READ_AHEAD_MAX } else { READ_AHEAD };
        if self.ahead.len() < size {
            self.ahead = vec![0; size].into();
        }
        (self.from, self.to) = (0, 0);
        let ahead = std::mem::take(&mut self.ahead);
        let (received, ahead) = self.wire.receive(ahead).await;
        self.ahead = ahead;
        let received = received?;
        self.to = received;
        Ok(received)
    }

    /// Returns a handle that can end a pending read.
    pub fn closer(&self) -> Closer {
        Closer(Rc::downgrade(&self.wire))
    }

    /// Returns the address of the remote end.
    pub fn peer(&self) -> SocketAddr {
        self.wire.peer
    }
}

impl Drop for ConnRx {
    fn drop(&mut self) {
        if self.broken {
            // The future of a read was dropped, and its operation may still hold the socket.
            // Shutting the socket down ends the operation.
            self.wire.shut_down(Shutdown::Both);
        }
        close_if_last(&self.wire);
    }
}

/// Returns the encrypted stream of a connection with TLS.
fn encrypted(wire: &Rc<Wire>) -> Option<SessionSocket<'_>> {
    wire.tls.get().map(|session| SessionSocket { wire, session })
}

/// Ends the TLS session when the last half of a connection is dropped.
fn close_if_last(wire: &Rc<Wire>) {
    if Rc::strong_count(wire) == 1 {
        wire.close_tls();
    }
}

/// The sending half of a connection.
pub struct ConnTx {
    pub(super) wire: Rc<Wire>,
    broken: bool,
}

impl ConnTx {
    /// Sends all of `parts`, in order, with as few system calls as possible. If the future is
    /// dropped before it completes, all later writes fail, because the number of bytes sent is
    /// unknown.
    ///
    /// # Errors
    /// Returns the error of the operating system. The connection cannot be used after an error.
    pub async fn write(&mut self, parts: Vec<Bytes>) -> io::Result<()> {
        if self.broken {
            return Err(io::Error::other("an earlier write to this connection was cancelled"));
        }
        self.broken = true;
        let result = match encrypted(&self.wire) {
            None => self.wire.send_all(UnwrittenParts::new(parts)).await,
            Some(stream) => stream.send_all(UnwrittenParts::new(parts)).await,
        };
        self.broken = result.is_err();
        result
    }

    /// Ends the sending direction. The remote end reads the bytes that were sent and then the end
    /// of the stream. It can still send.
    pub fn finish(self) {
        self.wire.shut_down(Shutdown::Write);
    }

    /// Returns a handle that can end a pending read or write.
    pub fn closer(&self) -> Closer {
        Closer(Rc::downgrade(&self.wire))
    }
}

impl Drop for ConnTx {
    fn drop(&mut self) {
        if self.broken {
            self.wire.shut_down(Shutdown::Both);
        }
        close_if_last(&self.wire);
    }
}

/// A handle to shut a connection down from another task of the same shard. This is the only way to
/// end a pending read. The handle does not keep the connection open.
#[derive(Clone)]
pub struct Closer(Weak<Wire>);

impl Closer {
    /// Returns the number of bytes that have arrived on the connection, including those that have
    /// not been read.
    pub fn received(&self) -> u64 {
        self.0.upgrade().map_or(0, |wire| wire.arrived())
    }

    /// Returns the number of bytes sent on the connection, including the sent parts of unfinished
    /// writes.
    pub fn sent(&self) -> u64 {
        self.0.upgrade().map_or(0, |wire| wire.sent())
    }

    /// Resets the connection as soon as both halves are dropped. A pending read ends as if the
    /// remote end had closed the connection. A pending write is not ended, and bytes that were sent
    /// may be lost.
    pub fn reset(&self) {
        if let Some(wire) = self.0.upgrade() {
            wire.reset();
        }
    }

    /// Shuts both directions down. A pending read ends as if the remote end had closed the
    /// connection, and a pending write fails.
    pub fn shutdown(&self) {
        if let Some(wire) = self.0.upgrade() {
            wire.shut_down(Shutdown::Both);
        }
    }
}
