//! Binds the ports of the HTTP listeners.

use std::io;

use ailurus_client::address;
use ailurus_http::Bound;
use ailurus_kafka::listener::HttpListener;
use ailurus_rt as rt;

use crate::error::{StartError, cannot_listen};
use crate::listen::addresses::{everywhere, everywhere_without_ipv6, first_address};

/// Binds the address that the setting of `listener` names. If the port is in use and there is a
/// `substitute`, warns and binds that address.
pub(super) async fn bind(listener: HttpListener, text: &str, substitute: Option<&str>) -> Result<Bound, StartError> {
    match (bind_exactly(listener, text).await, substitute) {
        (Err(error), Some(substitute)) if error.reason() == rt::Fatal::PortTaken => {
            tracing::warn!("the default port of {}.listener is in use, so a free port is used", listener.name());
            bind_exactly(listener, substitute).await
        }
        (bound, _) => bound,
    }
}

async fn bind_exactly(listener: HttpListener, text: &str) -> Result<Bound, StartError> {
    let setting = format!("{}.listener", listener.name());
    check_complete(listener, text)?;
    let addr = match (text.parse(), text.strip_prefix(':').map(str::parse)) {
        (Ok(addr), _) => addr,
        (_, Some(Ok(port))) => match Bound::bind(everywhere(port)) {
            Ok(bound) => return Ok(bound),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => everywhere(port),
            Err(_) => everywhere_without_ipv6(port),
        },
        _ => {
            let (host, port) =
                address::parse(text).map_err(|error| StartError::settings(format!("{setting}: {error}")))?;
            first_address(&setting, &host, port).await?
        }
    };
    Bound::bind(addr).map_err(|error| cannot_listen(addr, &error, &format!("--{}-addr", listener.name())))
}

/// Checks that an address has a host and a port.
pub(super) fn check_complete(listener: HttpListener, text: &str) -> Result<(), StartError> {
    let refusal = |how| Err(StartError::settings(format!("{}.listener: {how}", listener.name())));
    incomplete_address(text, listener.usual_port()).map_or(Ok(()), refusal)
}

/// Returns advice for an address without a port or a host.
fn incomplete_address(text: &str, usual_port: u16) -> Option<String> {
    let is_bare_ipv6 = text.matches(':').count() > 1 && !text.contains(']');
    let port = text.rsplit_once(':').filter(|_| !is_bare_ipv6).and_then(|(_, port)| port.parse::<u16>().ok());
    match port {
        Some(_) => None,
        None if text.parse::<u16>().is_ok() => Some(format!("host missing: write 127.0.0.1:{text}")),
        None if is_bare_ipv6 => Some(format!("port missing: write [{text}]:{usual_port}")),
        None => Some(format!("port missing: write {}:{usual_port}", text.trim_end_matches(':'))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_needs_a_host_and_a_port() {
        let cases = [
            ("127.0.0.1:9644", None),
            (":9644", None),
            ("[::1]:9644", None),
            ("localhost", Some("port missing: write localhost:9644")),
            ("localhost:", Some("port missing: write localhost:9644")),
            ("::1", Some("port missing: write [::1]:9644")),
            ("9644", Some("host missing: write 127.0.0.1:9644")),
        ];
        for (text, how) in cases {
            assert_eq!(incomplete_address(text, 9644).as_deref(), how, "{text}");
        }
    }
}
