//! Moves the records of a session between rustls and a socket.

use super::error::TlsError;
use super::session::{HANDSHAKE_BYTES_MAX, TlsInfo, TlsProgress, TlsSession};
use crate::memory::parts::UnwrittenParts;
use crate::net::frame::Frame;
use crate::net::wire::Wire;
use crate::task::yield_if_needed;
use bytes::Bytes;
use rustls::{Error, InvalidMessage};
use std::cell::RefCell;
use std::io;
use std::rc::Rc;

/// The fatal alert unexpected_message. Kafka clients without TLS recognize its first bytes, and
/// tell their user that the port needs TLS.
const NOT_TLS_ALERT: [u8; 7] = [21, 3, 3, 0, 2, 2, 10];

/// A socket with its session. The session is never borrowed across an await.
#[derive(Clone, Copy)]
pub(in crate::net) struct SessionSocket<'a> {
    pub(in crate::net) wire: &'a Rc<Wire>,
    pub(in crate::net) session: &'a RefCell<TlsSession>,
}

impl SessionSocket<'_> {
    /// Performs the handshake. Bytes that arrive behind it stay in the session.
    pub(in crate::net) async fn handshake(self) -> Result<TlsInfo, TlsError> {
        let mut processed = 0;
        loop {
            let info = self.session.borrow().info();
            if let Some(info) = info {
                self.flush().await?;
                self.session.borrow_mut().inbound.shrink();
                return Ok(info);
            }
            // A record may cost a signature or the verification of a chain.
            yield_if_needed().await;
            let progress = self.session.borrow_mut().open(&mut |_| unreachable!("data follows the handshake"));
            match progress {
                Ok(TlsProgress::Record(bytes)) if processed + bytes > HANDSHAKE_BYTES_MAX => {
                    return Err(TlsError::too_large());
                }
                Ok(TlsProgress::Record(bytes)) => processed += bytes,
                Ok(TlsProgress::Incomplete) => self.exchange(processed).await?,
                Ok(TlsProgress::Closed) => return Err(TlsError::Abandoned),
                Err(TlsError::Refused(Error::InvalidMessage(InvalidMessage::InvalidContentType))) if processed == 0 => {
                    _ = self.send(Bytes::from_static(&NOT_TLS_ALERT)).await;
                    return Err(TlsError::Plaintext);
                }
                Err(error) => {
                    // The alert only helps the other end to explain the failure.
                    _ = self.flush().await;
                    return Err(error);
                }
            }
        }
    }

    /// Sends this end's messages of the handshake, and receives more of the other end's.
    async fn exchange(self, processed: usize) -> Result<(), TlsError> {
        self.flush().await?;
        let has_ended = match self.receive(0).await {
            Err(error) if error.kind() == io::ErrorKind::ConnectionReset => true,
            received => received? == 0,
        };
        let session = self.session.borrow();
        match (has_ended, processed + session.undecrypted()) {
            (false, _) => Ok(()),
            (true, 0) if session.is_client() => Err(TlsError::Unanswered),
            (true, 0) => Err(TlsError::Unused),
            (true, _) => Err(TlsError::Abandoned),
        }
    }

    async fn flush(self) -> io::Result<()> {
        let records = self.session.borrow_mut().take_records();
        self.send(records.into()).await
    }

    async fn send(self, records: Bytes) -> io::Result<()> {
        self.session.borrow_mut().is_sending = true;
        self.wire.send_all(UnwrittenParts::new(vec![records])).await?;
        self.session.borrow_mut().is_sending = false;
        Ok(())
    }

    async fn receive(self, wanted: usize) -> io::Result<usize> {
        let buffer = self.session.borrow_mut().inbound.lend(wanted);
        let (received, buffer) = self.wire.receive(buffer).await;
        self.session.borrow_mut().inbound.restore(buffer, *received.as_ref().unwrap_or(&0));
        received
    }

    /// Decrypts into `frame` until it has all wanted bytes, or the stream ends. Returns the rest of
    /// the last record.
    ///
    /// Many clients close their socket without close_notify, or with a part of it. This counts as
    /// the end of the stream: the protocols above have lengths, so they notice a truncated message.
    pub(in crate::net) async fn fill(self, frame: &mut Frame) -> io::Result<Vec<u8>> {
        let mut rest = Vec::new();
        while frame.wanted() > 0 {
            let progress = self.session.borrow_mut().open(&mut |plaintext| {
                let (wanted, beyond) = plaintext.split_at(frame.wanted().min(plaintext.len()));
                frame.append(wanted);
                rest.extend_from_slice(beyond);
            })?;
            match progress {
                TlsProgress::Record(_) => yield_if_needed().await,
                TlsProgress::Incomplete if self.receive(frame.wanted()).await? > 0 => {}
                TlsProgress::Incomplete | TlsProgress::Closed => break,
            }
        }
        self.session.borrow_mut().inbound.shrink();
        Ok(rest)
    }

    /// Encrypts and sends all of `parts`.
    pub(in crate::net) async fn send_all(self, mut parts: UnwrittenParts) -> io::Result<()> {
        while !parts.is_done() {
            let sealed = self.session.borrow_mut().seal(&mut parts)?;
            self.send(sealed).await?;
            if !parts.is_done() {
                yield_if_needed().await;
            }
        }
        Ok(())
    }
}
