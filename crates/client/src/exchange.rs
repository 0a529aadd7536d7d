//! A request and its response, behind a trait that hides their types.
//!
//! Routing, connections and time limits work on [`Exchange`], so they are compiled once. Only
//! encoding and decoding are compiled for each API, in each crate that calls it.

use ailurus_wire::{ApiKey, Request, Response, Str, WireError, decode_response, encode_request};
use bytes::Bytes;

/// A request of any API, with a place for its response.
pub(crate) trait Exchange {
    fn api(&self) -> ApiKey;

    /// Returns the frame of the request.
    fn encode(&self, correlation: i32, client_id: &Str, version: i16) -> Result<Vec<Bytes>, WireError>;

    /// Decodes and keeps the response. Returns its throttle time in milliseconds.
    fn accept(&mut self, frame: Bytes, version: i16) -> Result<i32, WireError>;
}

/// The [`Exchange`] of one API.
pub(crate) struct TypedExchange<'a, R: Request> {
    request: &'a R,
    response: Option<R::Response>,
}

impl<'a, R: Request> TypedExchange<'a, R> {
    pub(crate) fn new(request: &'a R) -> Self {
        TypedExchange { request, response: None }
    }

    /// Returns the response of an exchange that has succeeded.
    pub(crate) fn into_response(self) -> R::Response {
        self.response.expect("an exchange succeeds only after it has accepted a response")
    }
}

impl<R: Request> Exchange for TypedExchange<'_, R> {
    fn api(&self) -> ApiKey {
        R::API
    }

    fn encode(&self, correlation: i32, client_id: &Str, version: i16) -> Result<Vec<Bytes>, WireError> {
        encode_request(correlation, Some(client_id), version, self.request)
    }

    fn accept(&mut self, mut frame: Bytes, version: i16) -> Result<i32, WireError> {
        let (_, response) = decode_response::<R::Response>(&mut frame, version)?;
        Ok(self.response.insert(response).throttle_time_ms())
    }
}
