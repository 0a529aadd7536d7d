//! A blocking connection to a broker, and the threads that use such connections.

use super::routes::Route;
use crate::client::PATIENCE;
use std::io::{self, BufReader, IoSlice, Read, Write};
use std::net::TcpStream;

/// A connection on which an operation fails if it makes no progress within [`PATIENCE`].
pub(super) struct Connection {
    stream: BufReader<TcpStream>,
    /// Holds the latest response. It only grows, so that it is not filled with zeros again.
    buffer: Vec<u8>,
}

impl Connection {
    /// Opens a connection for each route.
    pub(super) fn open_all(routes: Vec<Route>) -> Result<Vec<(Route, Connection)>, String> {
        let open = |route: Route| match Connection::open(&route.address) {
            Ok(connection) => Ok((route, connection)),
            Err(error) => Err(format!("cannot connect to {}: {error}", route.address)),
        };
        routes.into_iter().map(open).collect()
    }

    fn open(address: &str) -> io::Result<Connection> {
        let stream = TcpStream::connect(address)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        stream.set_write_timeout(Some(PATIENCE))?;
        Ok(Connection { stream: BufReader::new(stream), buffer: Vec::new() })
    }

    /// Sends a request that consists of `parts`.
    pub(super) fn send(&mut self, mut parts: &mut [IoSlice<'_>]) -> io::Result<()> {
        while !parts.is_empty() {
            match self.stream.get_mut().write_vectored(parts) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => IoSlice::advance_slices(&mut parts, written),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Waits for the next response, and returns it without its length.
    pub(super) fn receive(&mut self) -> io::Result<&[u8]> {
        let mut length = [0; 4];
        self.stream.read_exact(&mut length)?;
        let length = u32::from_be_bytes(length) as usize;
        self.buffer.resize(self.buffer.len().max(length), 0);
        self.stream.read_exact(&mut self.buffer[..length])?;
        Ok(&self.buffer[..length])
    }
}

/// Runs `work` in one thread for each connection, and `meanwhile` in this thread. Returns the
/// results of all threads, or the first failure.
pub(super) fn on_each<T: Send>(
    connections: Vec<(Route, Connection)>,
    work: impl Fn(&Route, Connection) -> io::Result<T> + Sync,
    meanwhile: impl FnOnce(),
) -> Result<Vec<T>, String> {
    std::thread::scope(|scope| {
        let work = &work;
        let start = |(route, connection): (Route, Connection)| {
            scope.spawn(move || work(&route, connection).map_err(|error| format!("{}: {error}", route.address)))
        };
        let threads: Vec<_> = connections.into_iter().map(start).collect();
        meanwhile();
        threads.into_iter().map(|thread| thread.join().map_err(|_| "a thread panicked")?).collect()
    })
}
