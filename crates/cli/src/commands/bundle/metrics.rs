//! The parts of a bundle that come from admin ports.

use ailurus_http_client::Document;

use super::contents::{BundleContents, file_name};
use crate::args::admin_port::AdminPort;
use crate::args::client_options::ClientProperties;
use crate::output::error::CommandError;

/// Maximum size of the metrics of one broker in bytes.
const METRICS_BYTES_MAX: usize = 64 << 20;

/// Adds the metrics of each address. `options` returns the options for an address.
pub(super) async fn collect(
    addresses: &[String],
    options: impl Fn(&str) -> Result<ClientProperties, CommandError>,
    contents: &mut BundleContents,
) {
    if addresses.is_empty() {
        contents.fail("metrics/", "no admin port is known that this machine can reach; name one with --admin-addr");
    }
    for (number, address) in (1..).zip(addresses) {
        let name = format!("metrics/{number}-{}.txt", file_name(address.rsplit(['/', '@']).next().unwrap_or_default()));
        let text = async { fetch(&AdminPort::new(address, &options(address)?)?).await };
        contents.add_metrics(&name, text.await);
    }
}

async fn fetch(port: &AdminPort) -> Result<String, CommandError> {
    let why = match port.get("/metrics", METRICS_BYTES_MAX).await {
        Ok(Document { status: 200, body }) => return Ok(String::from_utf8_lossy(&body).into_owned()),
        Ok(Document { status: 401, .. }) => {
            "it refuses the credentials, or there are none; a port gets them only if --admin-addr, \
             AILURUS_ADMIN_LISTENER or the profile names it, and those of a profile only if that profile names it"
                .into()
        }
        Ok(Document { status, .. }) => format!("it answers with the status {status}"),
        Err(error) => error.to_string(),
    };
    Err(CommandError::refused(format!("cannot ask {}: {why}", port.address)))
}
