//! Sends requests side by side over connections that stay open.

use std::io;
use std::sync::Arc;

use ailurus_base::sync::race;
use bytes::Bytes;
use hyper::header::HeaderValue;
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

use crate::connection::HttpOrigin;
use crate::document::{Document, Get, exchange};
use crate::pool::HttpPool;
use crate::progress::AnyCause;

/// A thread with a pool of connections. The thread ends when the agent is dropped.
pub struct HttpAgent {
    runtime: Handle,
    pool: Arc<HttpPool>,
    bytes_max: usize,
    _stop: oneshot::Sender<()>,
}

impl HttpAgent {
    /// Starts the thread for requests whose responses have at most `bytes_max` bytes.
    pub fn start(bytes_max: usize) -> io::Result<HttpAgent> {
        let (runtime, (stop, stopped)) = (Builder::new_current_thread().enable_all().build()?, oneshot::channel());
        let agent = HttpAgent { runtime: runtime.handle().clone(), pool: Arc::default(), bytes_max, _stop: stop };
        ailurus_rt::start_background_thread("http-client", move || {
            _ = runtime.block_on(stopped);
            runtime.shutdown_background();
        })?;
        Ok(agent)
    }

    /// Sends a request once to the URL of `server`. `body` is JSON, or empty. There is no time
    /// limit, but dropping the future closes the connection.
    ///
    /// # Errors
    /// The reason why there is no complete response, without the values of headers.
    pub async fn send(
        &self,
        server: Get,
        method: &'static str,
        headers: Vec<(&'static str, String)>,
        body: Bytes,
    ) -> Result<Document, AnyCause> {
        let mut request = server.request(method, "", body)?;
        for (name, value) in headers {
            request.headers_mut().insert(name, HeaderValue::try_from(value)?);
        }
        let origin = HttpOrigin::of(&server.url.parse()?).ok_or("the URL has no host")?;
        let (pool, bytes_max) = (self.pool.clone(), self.bytes_max);
        let answer = async move {
            let mut connection = match pool.take(&origin).await {
                Some(idle) => idle,
                None => server.connect(None).await?,
            };
            let document = exchange(&mut connection, request, bytes_max).await?;
            pool.put(origin, connection);
            Ok::<_, AnyCause>(document)
        };
        let (mut sender, receiver) = oneshot::channel();
        self.runtime.spawn(async move {
            if let Some(outcome) = race(answer, sender.closed()).await {
                _ = sender.send(outcome);
            }
        });
        receiver.await?
    }
}
