//! The export of spans in a build without the feature `monitoring`. Asking for it is an error.

use ailurus_kafka::KafkaShard;
use ailurus_rt::Sharded;
use ailurus_settings::BrokerConfig;

use super::server::NO_HTTP;
use crate::error::StartError;

/// An export that sends nothing.
pub(crate) struct NoSpanExport;

impl NoSpanExport {
    pub(crate) fn check(config: &BrokerConfig) -> Result<(), StartError> {
        match config.slow_request_otlp_endpoint.as_deref() {
            None | Some("") => Ok(()),
            Some(_) => Err(StartError::settings(format!("slow.request.otlp.endpoint: {NO_HTTP}"))),
        }
    }

    pub(crate) fn prepare(config: &BrokerConfig) -> Result<NoSpanExport, StartError> {
        Self::check(config).map(|()| NoSpanExport)
    }

    pub(crate) fn attach(&mut self, _: Sharded<KafkaShard>) {}

    pub(crate) async fn stop(self) {}
}
