//! Sends the requests with which a client obtains tokens.

use ailurus_rt::LocalBoxFuture;
use ailurus_security::login::{IssuerRequest, IssuerResponse};
use hyper::header::{ACCEPT, CONTENT_TYPE, HeaderValue};

use crate::document::{BYTES_MAX, Document, Get};

/// Sends a request on a new connection. The error is a reason without secrets.
pub fn ask_issuer(request: IssuerRequest) -> LocalBoxFuture<Result<IssuerResponse, String>> {
    let IssuerRequest { url, authorization, form, accepts, trusted } = request;
    Box::pin(async move {
        let (server, method) = (Get { url, authorization, trusted }, if form.is_empty() { "GET" } else { "POST" });
        let mut request = server.request(method, "", form.into()).map_err(|error| error.to_string())?;
        request.headers_mut().insert(ACCEPT, HeaderValue::from_static(accepts));
        if let Some(media_type) = request.headers_mut().get_mut(CONTENT_TYPE) {
            *media_type = HeaderValue::from_static("application/x-www-form-urlencoded");
        }
        let Document { status, body } =
            server.send_once(request, None, BYTES_MAX).await.map_err(|error| error.to_string())?;
        Ok(IssuerResponse { status, body })
    })
}
