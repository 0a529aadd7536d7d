//! The functions with which the mirrors of this build obtain tokens.

use ailurus_client::BearerEffects;
use ailurus_settings::files::text;

pub(super) const EFFECTS: BearerEffects = BearerEffects {
    #[cfg(feature = "monitoring")]
    ask_issuer: ailurus_http_client::ask_issuer,
    #[cfg(not(feature = "monitoring"))]
    ask_issuer: |_| missing("monitoring"),
    #[cfg(feature = "objects")]
    machine_keys: |region| Box::pin(ailurus_objects::aws_keys(region)),
    #[cfg(not(feature = "objects"))]
    machine_keys: |_| missing("objects"),
    variable: |name| std::env::var(name).ok(),
    decode: |bytes| text::decode(bytes).map_err(|error| error.to_string()),
    warn: |error| tracing::warn!(error, "cannot renew the token of a mirror; trying again"),
};

#[cfg(not(all(feature = "monitoring", feature = "objects")))]
fn missing<T: 'static>(feature: &str) -> ailurus_rt::LocalBoxFuture<Result<T, String>> {
    Box::pin(std::future::ready(Err(format!(
        "this program was built without the feature `{feature}` of ailurus-broker"
    ))))
}
