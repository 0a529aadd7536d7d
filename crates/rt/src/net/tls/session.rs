//! The state of TLS on one connection: records in, plaintext out, and the reverse.
//!
//! rustls gets one whole record at a time. It then never refers to the receive buffer between two
//! calls, so the sending half can encrypt while the kernel fills that buffer.

use super::error::TlsError;
use super::inbound::{BUFFER_BYTES_MAX, InboundRecords, OVERHEAD_BYTES_MAX, PLAINTEXT_BYTES_MAX};
use crate::memory::dma::DmaBuf;
use crate::memory::parts::UnwrittenParts;
use bytes::Bytes;
use rustls::client::UnbufferedClientConnection;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::UnbufferedServerConnection;
use rustls::unbuffered::{ConnectionState, EncodeError, EncodeTlsData, UnbufferedStatus};
use rustls::{ClientConfig, CommonState, ContentType, Error, InvalidMessage, ProtocolVersion, ServerConfig};
use std::sync::Arc;

/// The most bytes that the other end may send for a handshake, or for a later message of the
/// protocol. A chain of four certificates with RSA keys of 4096 bits has 8 KiB, and the names of
/// all public CAs have 17 KiB.
pub(super) const HANDSHAKE_BYTES_MAX: usize = 32 << 10;

/// An upper bound of the memory of a connection during its handshake: the receive buffer for the
/// largest record, an incomplete message, the decoded messages, and the keys with the answer.
pub const TLS_HANDSHAKE_MEMORY_MAX: usize = 4 * HANDSHAKE_BYTES_MAX;

/// Space in each send buffer for the messages that rustls adds: key updates and alerts.
const CONTROL_BYTES_MAX: usize = 256;
/// The plaintext of one send operation: as many whole records as fit the largest buffer.
const SEND_BYTES_MAX: usize = BUFFER_BYTES_MAX - PLAINTEXT_BYTES_MAX;

/// The outcome of a TLS handshake.
#[derive(Clone, Debug)]
pub struct TlsInfo {
    /// The verified certificate of the other end, followed by its intermediates. Empty if a client
    /// has sent none.
    pub peer_certificates: Vec<CertificateDer<'static>>,
    /// `TLSv1.2` or `TLSv1.3`.
    pub protocol: &'static str,
    /// The IANA name of the cipher suite.
    pub cipher: String,
}

/// The result of an attempt to process the next record.
#[derive(PartialEq, Eq)]
pub(super) enum TlsProgress {
    /// A record of this many bytes was processed.
    Record(usize),
    /// More bytes must be received.
    Incomplete,
    /// The other end has sent close_notify.
    Closed,
}

enum TlsSide {
    Client(UnbufferedClientConnection),
    Server(UnbufferedServerConnection),
}

/// Passes `$input` to rustls, and its status to `$handle`. The two sides have different types.
macro_rules! process {
    ($side:expr, $input:expr, |$status:ident| $handle:expr) => {
        match $side {
            TlsSide::Client(client) => {
                let $status = client.process_tls_records($input);
                $handle
            }
            TlsSide::Server(server) => {
                let $status = server.process_tls_records($input);
                $handle
            }
        }
    };
}

/// The TLS state that both halves of a connection share.
pub(in crate::net) struct TlsSession {
    side: TlsSide,
    pub(super) inbound: InboundRecords,
    /// The records of a message of the protocol whose end has not arrived. rustls joins them in
    /// place, so each call must pass them again.
    fragments: Vec<u8>,
    output: TlsOutput,
    /// Nothing more may be encrypted: the session has failed, or close_notify was sent.
    is_over: bool,
    /// A send operation has not completed, so no other bytes may enter the socket.
    pub(super) is_sending: bool,
}

/// The results of processing records, apart from plaintext.
#[derive(Default)]
struct TlsOutput {
    /// Records of the protocol. They are sent before the next data.
    records: Vec<u8>,
    is_peer_closed: bool,
}

impl TlsSession {
    pub(in crate::net) fn server(config: Arc<ServerConfig>, received: &[u8]) -> Result<TlsSession, TlsError> {
        Ok(TlsSession::new(TlsSide::Server(UnbufferedServerConnection::new(config)?), InboundRecords::with(received)))
    }

    pub(in crate::net) fn client(config: Arc<ClientConfig>, host: &str) -> Result<TlsSession, TlsError> {
        let name = ServerName::try_from(host.to_owned()).map_err(|_| TlsError::Host(host.to_owned()))?;
        let mut session =
            TlsSession::new(TlsSide::Client(UnbufferedClientConnection::new(config, name)?), InboundRecords::default());
        // This produces the ClientHello.
        run(&mut session.side, &mut [], &mut session.output, &mut |_| {})?;
        Ok(session)
    }

    fn new(side: TlsSide, inbound: InboundRecords) -> TlsSession {
        TlsSession {
            side,
            inbound,
            fragments: Vec::new(),
            output: TlsOutput::default(),
            is_over: false,
            is_sending: false,
        }
    }

    fn state(&self) -> &CommonState {
        match &self.side {
            TlsSide::Client(client) => client,
            TlsSide::Server(server) => server,
        }
    }

    pub(super) fn is_client(&self) -> bool {
        matches!(self.side, TlsSide::Client(_))
    }

    /// Returns the outcome of the handshake, or `None` while it is in progress.
    pub(super) fn info(&self) -> Option<TlsInfo> {
        let state = self.state();
        let suite = state.negotiated_cipher_suite().filter(|_| !state.is_handshaking())?.suite();
        Some(TlsInfo {
            peer_certificates: state.peer_certificates().unwrap_or_default().to_vec(),
            protocol: if state.protocol_version()? == ProtocolVersion::TLSv1_3 { "TLSv1.3" } else { "TLSv1.2" },
            cipher: format!("{suite:?}").replace("TLS13_", "TLS_"),
        })
    }

    /// Returns the number of bytes that were received and are not decrypted.
    pub(in crate::net) fn undecrypted(&self) -> usize {
        self.inbound.unread().len()
    }

    /// Processes the next received record, and passes its plaintext to `deliver`. After an error,
    /// [`TlsSession::take_records`] has the alert for the other end, if rustls has made one.
    pub(super) fn open(&mut self, deliver: &mut dyn FnMut(&[u8])) -> Result<TlsProgress, TlsError> {
        if self.output.is_peer_closed {
            return Ok(TlsProgress::Closed);
        }
        self.open_next(deliver).inspect_err(|_| self.fail())
    }

    fn open_next(&mut self, deliver: &mut dyn FnMut(&[u8])) -> Result<TlsProgress, TlsError> {
        self.check_outer_type().map_err(Error::from)?;
        let Some(record) = self.inbound.take_record().map_err(Error::from)? else { return Ok(TlsProgress::Incomplete) };
        if self.fragments.is_empty() {
            let used = run(&mut self.side, record, &mut self.output, deliver)?;
            self.fragments = record[used..].to_vec();
        } else if self.fragments.len() + record.len() > HANDSHAKE_BYTES_MAX {
            return Err(TlsError::too_large());
        } else {
            self.fragments.reserve_exact(record.len());
            self.fragments.extend_from_slice(record);
            let used = run(&mut self.side, &mut self.fragments, &mut self.output, deliver)?;
            if used > 0 {
                self.fragments = self.fragments.split_off(used);
            }
        }
        Ok(TlsProgress::Record(record.len()))
    }

    /// Checks the type in the header of the next record. After a handshake of TLS 1.3, it is always
    /// application data (RFC 8446, section 5.2). rustls does not authenticate this byte.
    fn check_outer_type(&self) -> Result<(), InvalidMessage> {
        let is_other =
            self.inbound.unread().first().is_some_and(|first| *first != u8::from(ContentType::ApplicationData));
        let state = self.state();
        if is_other && !state.is_handshaking() && state.protocol_version() == Some(ProtocolVersion::TLSv1_3) {
            return Err(InvalidMessage::InvalidContentType);
        }
        Ok(())
    }

    fn fail(&mut self) {
        self.is_over = true;
        // While rustls has records to send, it returns them without looking at its input.
        while self.state().wants_write() {
            _ = process!(&mut self.side, &mut [], |status| step(status, &mut self.output, &mut |_| {}));
        }
    }

    /// Takes the records of the protocol that wait to be sent.
    pub(super) fn take_records(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.output.records)
    }

    /// Encrypts the beginning of `parts`, and returns the bytes for one send operation. Small parts
    /// share a record.
    pub(super) fn seal(&mut self, parts: &mut UnwrittenParts) -> Result<Bytes, TlsError> {
        let mut left = parts.bytes_up_to(SEND_BYTES_MAX);
        let overhead = left.div_ceil(PLAINTEXT_BYTES_MAX) * OVERHEAD_BYTES_MAX + CONTROL_BYTES_MAX;
        let mut sealed = DmaBuf::announced(self.output.records.len() + left + overhead);
        sealed.extend_from_slice(&self.take_records());
        let mut gathered = Vec::new();
        while left > 0 {
            let (bytes, filled) = (left.min(PLAINTEXT_BYTES_MAX), sealed.len());
            let written = self.encrypt(parts.front(bytes, &mut gathered), &mut sealed.whole_mut()[filled..])?;
            sealed.set_filled(filled + written);
            parts.advance(bytes);
            left -= bytes;
        }
        Ok(sealed.freeze())
    }

    fn encrypt(&mut self, plaintext: &[u8], to: &mut [u8]) -> Result<usize, Error> {
        let ended = || Error::General("the session has ended".into());
        if self.is_over {
            return Err(ended());
        }
        process!(&mut self.side, &mut self.fragments, |status| match status.state? {
            ConnectionState::WriteTraffic(mut traffic) => {
                traffic.encrypt(plaintext, to).map_err(|error| Error::General(error.to_string()))
            }
            _ => Err(ended()),
        })
    }

    /// Ends the sending direction. Returns the last bytes for the other end: close_notify, or the
    /// alert of a failure. They are empty if they would interrupt a record.
    pub(in crate::net) fn close(&mut self) -> Vec<u8> {
        let (mut last, was_over) = (self.take_records(), std::mem::replace(&mut self.is_over, true));
        if self.is_sending {
            return Vec::new();
        }
        if !was_over {
            let mut alert = [0; CONTROL_BYTES_MAX];
            let written = process!(&mut self.side, &mut self.fragments, |status| match status.state {
                Ok(ConnectionState::WriteTraffic(mut traffic)) => traffic.queue_close_notify(&mut alert).unwrap_or(0),
                _ => 0,
            });
            last.extend_from_slice(&alert[..written]);
        }
        last
    }
}

/// Lets rustls process `input` until it needs more. Returns the number of used bytes.
fn run(
    side: &mut TlsSide,
    input: &mut [u8],
    output: &mut TlsOutput,
    deliver: &mut dyn FnMut(&[u8]),
) -> Result<usize, Error> {
    let mut used = 0;
    loop {
        let (discard, is_done) = process!(&mut *side, &mut input[used..], |status| step(status, output, deliver))?;
        used += discard;
        if is_done {
            return Ok(used);
        }
    }
}

/// Does what `status` asks for. Returns the number of used bytes, and whether rustls needs more.
fn step<Data>(
    status: UnbufferedStatus<'_, '_, Data>,
    output: &mut TlsOutput,
    deliver: &mut dyn FnMut(&[u8]),
) -> Result<(usize, bool), Error> {
    let mut discard = status.discard;
    match status.state? {
        ConnectionState::ReadTraffic(mut traffic) => {
            while let Some(record) = traffic.next_record().transpose()? {
                discard += record.discard;
                deliver(record.payload);
            }
        }
        ConnectionState::EncodeTlsData(mut message) => encode(&mut message, &mut output.records),
        ConnectionState::TransmitTlsData(transmit) => transmit.done(),
        ConnectionState::PeerClosed => output.is_peer_closed = true,
        ConnectionState::WriteTraffic(_) | ConnectionState::BlockedHandshake | ConnectionState::Closed => {
            return Ok((discard, true));
        }
        _ => return Err(Error::General("early data is not supported".into())),
    }
    Ok((discard, false))
}

fn encode<Data>(message: &mut EncodeTlsData<'_, Data>, records: &mut Vec<u8>) {
    // An attempt without space returns the size.
    if let Err(EncodeError::InsufficientSize(size)) = message.encode(&mut []) {
        let start = records.len();
        records.resize(start + size.required_size, 0);
        message.encode(&mut records[start..]).expect("the space is as large as rustls has asked for");
    }
}
