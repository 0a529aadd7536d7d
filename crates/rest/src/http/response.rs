//! Responses, whole or streamed.

use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use hyper::body::{Body, Frame, SizeHint};
use hyper::header::{
    CACHE_CONTROL, CONTENT_TYPE, HeaderName, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS,
};
use hyper::{Response, StatusCode};

use crate::error::RestError;

/// The future of the response to a request.
pub(crate) type ResponseFuture = Pin<Box<dyn Future<Output = Result<Response<ResponseParts>, RestError>> + Send>>;

/// The future of the remaining parts of a response. It runs only while the client takes the earlier
/// parts, and is dropped when the client leaves.
pub(crate) type LaterParts = Pin<Box<dyn Future<Output = ResponseParts> + Send>>;

/// The body of a response.
pub(crate) struct ResponseParts {
    pub(crate) first: Bytes,
    pub(crate) later: Option<LaterParts>,
}

impl Body for ResponseParts {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        while self.first.is_empty() {
            let Some(later) = &mut self.later else { return Poll::Ready(None) };
            *self = ready!(later.as_mut().poll(context));
        }
        Poll::Ready(Some(Ok(Frame::data(std::mem::take(&mut self.first)))))
    }

    fn is_end_stream(&self) -> bool {
        self.first.is_empty() && self.later.is_none()
    }

    fn size_hint(&self) -> SizeHint {
        if self.later.is_none() { SizeHint::with_exact(self.first.len() as u64) } else { SizeHint::new() }
    }
}

pub(crate) fn whole(status: u16, media_type: &'static str, body: Bytes) -> Response<ResponseParts> {
    streamed(status, media_type, ResponseParts { first: body, later: None })
}

pub(crate) fn streamed(status: u16, media_type: &'static str, parts: ResponseParts) -> Response<ResponseParts> {
    let is_stream = parts.later.is_some();
    let mut response = Response::new(parts);
    *response.status_mut() = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let mut add = |name, value| response.headers_mut().append(name, HeaderValue::from_static(value));
    add(CONTENT_TYPE, media_type);
    // Responses contain the text of users, which no browser may run and no cache may share.
    add(X_CONTENT_TYPE_OPTIONS, "nosniff");
    add(CACHE_CONTROL, "no-store");
    if is_stream {
        // nginx would otherwise hold the parts back until its buffer is full.
        add(HeaderName::from_static("x-accel-buffering"), "no");
    }
    if status == 401 {
        add(WWW_AUTHENTICATE, r#"Basic realm="Ailurus", charset="UTF-8""#);
        add(WWW_AUTHENTICATE, r#"Bearer realm="Ailurus""#);
    }
    if status == 503 {
        add(RETRY_AFTER, "1");
    }
    response
}
