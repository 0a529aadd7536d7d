//! Carries exchanges to the KDCs of a realm over TCP (RFC 4120, 7.2.2).

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use ailurus_rt as rt;
use ailurus_security::kerberos::client::{KdcExchange, KerberosCredential, Krb5Config, MessageSeed, is_unavailable};
use bytes::{Buf, Bytes};

use crate::address;
use crate::error::plain;
use crate::race::take_first;

/// The time after which the next KDC or address is asked too.
const HEAD_START: Duration = Duration::from_millis(500);
/// Time limit of one request to one KDC.
const REQUEST_TIME_MAX: Duration = Duration::from_secs(5);
/// Maximum size of a reply. A ticket of Active Directory has at most 64 KiB.
const REPLY_BYTES_MAX: usize = 1 << 20;

/// A client of the KDCs that `krb5.conf` lists.
#[derive(Default)]
pub(super) struct KdcClient {
    /// The KDC of each realm that has answered last. The next request goes there first.
    preferred: RefCell<BTreeMap<String, (String, u16)>>,
}

impl KdcClient {
    /// Runs an exchange to its end.
    pub(super) async fn complete(
        &self,
        config: &Krb5Config,
        exchange: &mut dyn KdcExchange,
    ) -> Result<KerberosCredential, String> {
        loop {
            let (request, realm) = exchange.request(&message_seed());
            match exchange.on_reply(&self.ask(config, realm, &request).await?)? {
                Some(ticket) if ticket.end() > unix_seconds() => return Ok(ticket),
                Some(_) => return Err("the KDC's ticket has expired already; compare the clocks".to_owned()),
                None => {}
            }
        }
    }

    async fn ask(&self, config: &Krb5Config, realm: String, request: &[u8]) -> Result<Bytes, String> {
        let frame = &Bytes::from([&(request.len() as u32).to_be_bytes(), request].concat());
        let mut kdcs = config.kdcs(&realm)?;
        kdcs.sort_by_key(|kdc| self.preferred.borrow().get(&realm) != Some(kdc));
        let attempts = kdcs.into_iter().map(|(host, port)| async move {
            let reply = rt::timeout(REQUEST_TIME_MAX, ask_host(&host, port, frame)).await;
            let reply = reply.unwrap_or_else(|_| Err(format!("no answer within {} s", REQUEST_TIME_MAX.as_secs())));
            reply.map_err(|why| format!("{host}:{port}: {why}")).map(|reply| (reply, (host, port)))
        });
        let (reply, kdc) = first_success(attempts).await.map_err(|why| format!("no KDC of {realm} answers: {why}"))?;
        self.preferred.borrow_mut().insert(realm, kdc);
        Ok(reply)
    }
}

/// Returns the seed of a new message.
pub(crate) fn message_seed() -> MessageSeed {
    MessageSeed { now: unix_seconds(), random: rt::secret_bytes() }
}

pub(super) fn unix_seconds() -> i64 {
    rt::unix_ms() / 1000
}

/// Starts the next attempt after each failure and each [`HEAD_START`]. Returns the first success,
/// or all failures.
async fn first_success<T>(mut attempts: impl Iterator<Item: Future<Output = Result<T, String>>>) -> Result<T, String> {
    let (mut running, mut failures) = (Vec::new(), Vec::new());
    loop {
        running.extend(attempts.next().map(Box::pin));
        if running.is_empty() {
            failures.dedup();
            return Err(failures.join("; "));
        }
        match rt::timeout(HEAD_START, take_first(&mut running)).await {
            Ok(Ok(value)) => return Ok(value),
            Ok(Err(why)) => failures.push(why),
            Err(_) => {}
        }
    }
}

async fn ask_host(host: &str, port: u16, frame: &Bytes) -> Result<Bytes, String> {
    let addresses = address::resolve(host, port).await.map_err(|error| error.to_string())?;
    let attempt = |address| async move { ask_address(address, frame.clone()).await.map_err(|error| plain(&error)) };
    first_success(addresses.into_iter().map(attempt)).await
}

async fn ask_address(address: SocketAddr, frame: Bytes) -> io::Result<Bytes> {
    let closed = || io::Error::other("the KDC closed the connection");
    let (mut rx, mut tx) = rt::Conn::connect(address).await?.split();
    tx.write(vec![frame]).await?;
    let len = rx.read(size_of::<u32>()).await?.ok_or_else(closed)?.get_u32() as usize;
    if !(1..=REPLY_BYTES_MAX).contains(&len) {
        return Err(io::Error::other(format!("a reply must have 1 to {REPLY_BYTES_MAX} bytes; is this a KDC?")));
    }
    let reply = rx.read(len).await?.ok_or_else(closed)?;
    if is_unavailable(&reply) { Err(io::Error::other("the KDC is out of service")) } else { Ok(reply) }
}
