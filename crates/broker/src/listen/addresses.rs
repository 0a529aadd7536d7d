//! Resolves and reserves the addresses on which a broker listens.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use ailurus_client::{ClientError, address};
use ailurus_rt as rt;

use crate::error::StartError;

/// Time that a start waits for its port to become free. After a killed process has ended, the
/// kernel still has to release its io_uring instances, and its listening socket stays open until
/// then. A broker that is restarted immediately would find its own port in use. The release waits
/// for the disk, so on a busy disk it takes more than a second.
pub const PORT_WAIT: Duration = Duration::from_secs(5);

/// The pause between two attempts to resolve a host name.
const RESOLVE_PAUSE: Duration = Duration::from_millis(500);
/// The interval at which a host name that does not resolve is logged.
const LOG_INTERVAL: Duration = Duration::from_secs(15);
/// The messages of glibc and musl for `EAI_AGAIN`. The standard library does not pass the code on.
const NAME_SERVER_FAILED: [&str; 2] = ["Temporary failure in name resolution", "Try again"];

/// Reserves an address without listening on it yet. If the port is in use, waits up to
/// `time_max` for it.
pub async fn bind(addr: SocketAddr, time_max: Duration) -> io::Result<rt::Listener> {
    let deadline = rt::now() + time_max;
    let mut told = false;
    loop {
        match rt::Listener::reserve(addr).await {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && rt::now() < deadline => {
                if !std::mem::replace(&mut told, true) {
                    tracing::info!(%addr, "the port is in use; waiting, because a broker that was just killed may \
                    still use it");
                }
                rt::sleep(Duration::from_millis(5)).await;
            }
            outcome => return outcome,
        }
    }
}

/// Returns the address that listens on all IPv6 and IPv4 addresses of this machine.
pub(crate) fn everywhere(port: u16) -> SocketAddr {
    SocketAddr::new(IpAddr::V6(Ipv6Addr::UNSPECIFIED), port)
}

/// Like [`everywhere`], for a kernel without IPv6.
pub(crate) fn everywhere_without_ipv6(port: u16) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), port)
}

/// Resolves a host name from a setting.
pub(crate) async fn first_address(setting: &str, host: &str, port: u16) -> Result<SocketAddr, StartError> {
    let found = address::resolve(host, port).await.map_err(|error| unresolved(setting, &error))?;
    found.first().copied().ok_or_else(|| StartError::settings(format!("{setting}: {host} has no address")))
}

/// Returns the error for a failed lookup. A failure of the name server is not a wrong setting,
/// because a later start can succeed.
fn unresolved(setting: &str, error: &ClientError) -> StartError {
    let sentence = format!("{setting}: {error}");
    if NAME_SERVER_FAILED.iter().any(|text| sentence.ends_with(text)) {
        StartError::new(rt::Fatal::System, sentence).hint("check the name server, or use an IP address")
    } else {
        StartError::settings(sentence)
    }
}

/// Waits until a host name resolves. The name of a new machine or container may be published only
/// after its processes have started.
pub(crate) async fn until_resolved(setting: &str, host: &str, port: u16) -> SocketAddr {
    let mut log_at = rt::now();
    loop {
        if let Ok(addr) = first_address(setting, host, port).await {
            return addr;
        }
        if rt::now() >= log_at {
            log_at = rt::now() + LOG_INTERVAL;
            tracing::warn!(setting, host, "the start waits until this broker's host name resolves");
        }
        rt::sleep(RESOLVE_PAUSE).await;
    }
}

/// Returns whether a host is the unspecified address (`0.0.0.0` or `::`), which clients cannot
/// connect to.
pub fn is_nowhere(host: &str) -> bool {
    host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_of_the_name_server_is_no_wrong_setting() {
        for (text, expected) in [
            ("Temporary failure in name resolution", rt::Fatal::System),
            ("Try again", rt::Fatal::System),
            ("Name or service not known", rt::Fatal::Config),
            ("Name does not resolve", rt::Fatal::Config),
        ] {
            let error = ClientError::Address(format!("failed to lookup address information: {text}"));
            assert_eq!(unresolved("listeners", &error).reason(), expected, "{text}");
        }
    }
}
