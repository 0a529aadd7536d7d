//! Time limits that begin again whenever a byte passes a connection.

use std::error::Error;
use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

/// The longest time between two looks at a connection.
const TICK_MAX: Duration = Duration::from_millis(500);

/// The cause of a failed exchange.
pub type AnyCause = Box<dyn Error + Send + Sync>;

/// The number of bytes that have passed a connection in both directions. It may wrap around.
#[derive(Clone, Debug, Default)]
pub struct ByteCounter(Arc<AtomicUsize>);

/// A socket that counts its bytes.
pub(crate) struct CountingSocket {
    socket: TcpStream,
    progress: ByteCounter,
}

impl ByteCounter {
    /// Returns `socket` with a count of its bytes in this value.
    pub(crate) fn counting(&self, socket: TcpStream) -> CountingSocket {
        CountingSocket { socket, progress: self.clone() }
    }

    /// Runs `work`, and fails once no byte has passed for `silence_max`, which may change.
    pub async fn watch<T>(
        &self,
        work: impl Future<Output = Result<T, AnyCause>>,
        silence_max: &(dyn Fn() -> Duration + Sync),
    ) -> Result<T, AnyCause> {
        let (mut work, mut seen, mut since) = (pin!(work), self.0.load(Ordering::Relaxed), Instant::now());
        loop {
            if let Ok(result) = timeout(TICK_MAX.min(silence_max() / 4), &mut work).await {
                return result;
            }
            match self.0.load(Ordering::Relaxed) {
                bytes if bytes != seen => (seen, since) = (bytes, Instant::now()),
                _ if since.elapsed() >= silence_max() => {
                    return Err(format!("no answer within {} s", since.elapsed().as_secs()).into());
                }
                _ => {}
            }
        }
    }

    fn add_written(&self, written: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        if let Poll::Ready(Ok(bytes)) = written {
            self.0.fetch_add(bytes, Ordering::Relaxed);
        }
        written
    }
}

impl AsyncRead for CountingSocket {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.socket).poll_read(cx, buffer);
        self.progress.0.fetch_add(buffer.filled().len() - before, Ordering::Relaxed);
        read
    }
}

impl AsyncWrite for CountingSocket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.socket).poll_write(cx, bytes);
        self.progress.add_written(written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.socket).poll_write_vectored(cx, parts);
        self.progress.add_written(written)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}
