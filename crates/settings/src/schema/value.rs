//! The types of values that are more than a number or a text.

use std::net::IpAddr;
use std::time::Duration;

/// Returns the elements of a list.
pub(crate) fn list(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|part| !part.is_empty())
}

/// The cleanup policy of a topic (Kafka's `cleanup.policy`). If both fields are false, all records
/// are kept.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CleanupPolicy {
    /// Compaction keeps the last record of each key.
    pub compact: bool,
    /// Retention deletes records by age and size.
    pub delete: bool,
}

/// The codec with which a topic stores new batches (Kafka's `compression.type`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CompressionType {
    /// The codec that the producer chose.
    Producer,
    /// No codec.
    Uncompressed,
    /// Gzip.
    Gzip,
    /// Snappy.
    Snappy,
    /// LZ4.
    Lz4,
    /// Zstandard.
    Zstd,
}

/// The columns of a topic's Iceberg table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IcebergMode {
    /// The topic has no table.
    None,
    /// The value is one column of bytes.
    Raw,
    /// The value's schema in the registry determines the columns.
    Schema,
}

/// The I/O driver to use.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IoBackend {
    /// The best driver that the kernel allows.
    Auto,
    /// io_uring. The broker does not start without it.
    Uring,
    /// epoll.
    Epoll,
}

/// The directions in which a group with members may change between the classic protocol and the
/// consumer protocol (KIP-848).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MigrationPolicy {
    /// Both directions.
    Bidirectional,
    /// Only from the classic protocol to the consumer protocol.
    Upgrade,
    /// Only from the consumer protocol to the classic protocol.
    Downgrade,
    /// Neither direction.
    Disabled,
}

/// The records of transactions that a share group receives.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IsolationLevel {
    /// All records.
    ReadUncommitted,
    /// Only the records of committed transactions.
    ReadCommitted,
}

/// The position at which a share group begins to read a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OffsetReset {
    /// The start of the log.
    Earliest,
    /// The end of the log.
    Latest,
    /// The first record that is at most this old.
    ByDuration(Duration),
}

impl OffsetReset {
    /// Parses `earliest`, `latest`, or `by_duration:` followed by a duration of ISO 8601.
    pub fn parse(text: &str) -> Option<OffsetReset> {
        match text {
            "earliest" => Some(OffsetReset::Earliest),
            "latest" => Some(OffsetReset::Latest),
            _ => iso_duration(text.strip_prefix("by_duration:")?).map(OffsetReset::ByDuration),
        }
    }
}

/// Parses a duration of the form `PnDTnHnMn.nS`. Parts may be left out. Weeks, months, years and
/// signs are refused. The result fits an `i64` of milliseconds.
fn iso_duration(text: &str) -> Option<Duration> {
    let text = text.to_ascii_uppercase();
    let parts = text.strip_prefix('P').filter(|parts| !parts.is_empty() && !parts.ends_with('T'))?;
    let (mut date, mut time) = parts.split_once('T').unwrap_or((parts, ""));
    let days = take_part(&mut date, 'D', 86_400)?;
    let hours = take_part(&mut time, 'H', 3600)?;
    let minutes = take_part(&mut time, 'M', 60)?;
    let seconds = if time.is_empty() { Duration::ZERO } else { seconds(time.strip_suffix('S')?)? };
    let total = days.checked_add(hours)?.checked_add(minutes)?.checked_add(seconds)?;
    (date.is_empty() && i64::try_from(total.as_millis()).is_ok()).then_some(total)
}

/// Removes a number and its `letter` from the start of `text`. A missing part counts as zero.
fn take_part(text: &mut &str, letter: char, unit_seconds: u64) -> Option<Duration> {
    let Some((number, rest)) = text.split_once(letter) else { return Some(Duration::ZERO) };
    *text = rest;
    digits(number)?.checked_mul(unit_seconds).map(Duration::from_secs)
}

/// Parses seconds with up to nine decimal places.
fn seconds(text: &str) -> Option<Duration> {
    let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, ""));
    let nanos = digits(&format!("{fraction:0<9}")).filter(|_| fraction.len() <= 9)?;
    Some(Duration::new(digits(whole)?, nanos as u32))
}

fn digits(text: &str) -> Option<u64> {
    text.parse().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()))
}

/// An address on which the broker listens, or which it advertises: `PLAINTEXT://127.0.0.1:9092`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Endpoint {
    /// The listener's name, in upper case.
    pub listener: String,
    /// A host name or an IP address, without the brackets of IPv6. Empty means all addresses of the
    /// machine.
    pub host: String,
    /// The port. 0 means any free port.
    pub port: u16,
}

impl Endpoint {
    /// Parses endpoints separated by commas. `NAME://` defaults to PLAINTEXT.
    pub fn parse_all(text: &str) -> Result<Vec<Endpoint>, String> {
        list(text).map(Self::parse).collect()
    }

    fn parse(text: &str) -> Result<Endpoint, String> {
        let (listener, address) = text.split_once("://").unwrap_or(("PLAINTEXT", text));
        let shape = || format!("`{text}` is not an address: write HOST:PORT or NAME://HOST:PORT");
        let bracketed = address.strip_prefix('[').and_then(|rest| rest.split_once(']'));
        let (host, port) = match bracketed {
            Some((host, rest)) => (host, if rest.is_empty() { None } else { rest.strip_prefix(':').or(Some("?")) }),
            None => address.split_once(':').map_or((address, None), |(host, port)| (host, Some(port))),
        };
        if listener.is_empty() || host.contains(['/', '[', ']']) {
            return Err(shape());
        }
        let Some(port) = port.filter(|port| !port.is_empty()) else {
            if host.parse::<u16>().is_ok() {
                return Err(format!("host missing: write 127.0.0.1:{host}, or :{host} for all addresses"));
            }
            let host = if bracketed.is_some() { format!("[{host}]") } else { host.to_owned() };
            return Err(format!("port missing: write {host}:9092"));
        };
        if bracketed.is_none() && port.contains(':') {
            return Err(format!("`{address}` has several colons: write an IPv6 address in brackets, like [::1]:9092"));
        }
        let port = port.parse().map_err(|_| match port.bytes().all(|b| b.is_ascii_digit()) {
            true => format!("port {port} does not exist: the highest is 65535"),
            false => shape(),
        })?;
        Ok(Endpoint { listener: listener.to_ascii_uppercase(), host: host.to_owned(), port })
    }
}

impl std::fmt::Display for Endpoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "{}://[{}]:{}", self.listener, self.host, self.port),
            false => write!(f, "{}://{}:{}", self.listener, self.host, self.port),
        }
    }
}

/// The maximum number of connections from one client address: `10.0.0.7:100`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AddressLimit {
    /// The address that clients connect from.
    pub address: IpAddr,
    /// The maximum number of connections from this address.
    pub connections_max: usize,
}

impl AddressLimit {
    /// Parses limits separated by commas.
    pub fn parse_all(text: &str) -> Option<Vec<AddressLimit>> {
        list(text).map(Self::parse).collect()
    }

    fn parse(text: &str) -> Option<AddressLimit> {
        let (address, count) = text.rsplit_once(':')?;
        let bare = address.strip_prefix('[').and_then(|address| address.strip_suffix(']'));
        let address: IpAddr = bare.unwrap_or(address).parse().ok()?;
        let count: u32 = count.parse().ok()?;
        Some(AddressLimit { address: address.to_canonical(), connections_max: count as usize })
    }
}
