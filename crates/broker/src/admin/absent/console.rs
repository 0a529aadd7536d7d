//! The console of a build without the feature `console`.

use ailurus_kafka::KafkaShard;
use ailurus_kafka::relay::Relay;
use ailurus_rt::Sharded;

/// A console that serves nothing.
pub(crate) struct NoConsole;

impl NoConsole {
    pub(crate) async fn start(_: Sharded<KafkaShard>, _: Sharded<Relay>) -> NoConsole {
        NoConsole
    }

    pub(crate) async fn stop(self) {}
}
