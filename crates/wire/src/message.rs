//! The traits of all messages: [`Message`], [`Request`] and [`Response`].

use std::fmt::Debug;

use bytes::Bytes;

use crate::{ApiKey, Reader, WireError, Writer};

/// The body of a request or response of one API.
///
/// A version outside the API's [decodable range](ApiKey::versions) is an error on encoding and
/// decoding. After decoding, a field that the version does not carry has its default value. On
/// encoding, such a field is dropped if Kafka calls it ignorable. Otherwise it is an error if the
/// field is set.
pub trait Message: Sized + Default + Clone + PartialEq + Debug {
    /// The API to which the message belongs.
    const API: ApiKey;

    /// Decodes the body at the start of `frame` and removes it from there. Strings and records are
    /// slices of the frame. The bytes after the body stay in `frame`.
    ///
    /// # Errors
    /// If the bytes are not a valid message of this version, or if the decoded form would take much
    /// more memory than they do.
    fn decode(frame: &mut Bytes, version: i16) -> Result<Self, WireError> {
        Self::decode_within(frame, version, usize::MAX).map(|(message, _)| message)
    }

    /// Like [`Message::decode`], but the decoded form may take at most `budget` bytes. The frame
    /// does not count towards this budget. Also returns the number of bytes that the decoded form
    /// takes.
    ///
    /// # Errors
    /// The errors of [`Message::decode`]. [`WireError::TooMuchMemory`] is also returned if the
    /// budget does not suffice.
    fn decode_within(frame: &mut Bytes, version: i16, budget: usize) -> Result<(Self, usize), WireError> {
        let mut reader = Reader::within(frame.clone(), Self::API.flexible(version)?, budget);
        let message = Self::read(&mut reader, version)?;
        let spent = reader.spent();
        *frame = reader.rest();
        Ok((message, spent))
    }

    /// Encodes the body, without header or length prefix. Records are not copied.
    ///
    /// # Errors
    /// If the message holds a value that this version cannot express.
    fn encode(&self, version: i16) -> Result<Vec<Bytes>, WireError> {
        let mut writer = Writer::new(Self::API.flexible(version)?);
        self.write(&mut writer, version);
        writer.finish()
    }

    /// Reads the body from `reader`, which must be flexible exactly if `version` is.
    fn read(reader: &mut Reader, version: i16) -> Result<Self, WireError>;

    /// Writes the body to `writer`, which must be flexible exactly if `version` is. The writer
    /// keeps the first error.
    fn write(&self, writer: &mut Writer, version: i16);
}

/// A message that a client sends.
pub trait Request: Message {
    /// The response to this request.
    type Response: Response;
}

/// A message that a broker sends in response to a request.
pub trait Response: Message {
    /// Returns the time for which a quota requires the client to wait, or 0 if the response has no
    /// such field.
    fn throttle_time_ms(&self) -> i32 {
        0
    }

    /// Sets that time, if the response has the field.
    fn set_throttle_time_ms(&mut self, _time: i32) {}
}
