//! The keys that AWS gives to this machine, for logins at Amazon MSK. They are found like those for
//! S3: in variables, with a web identity, or from the service of the container or the instance.

use std::sync::Arc;
use std::time::Duration;

use object_store::aws::{AmazonS3Builder, AwsCredential};
use tokio::sync::oneshot;

use crate::client::{RETRIES, configure};
use crate::connector::StoreConnector;
use crate::failure;
use crate::link::StoreLink;

/// Time for which a request may make no progress.
const SILENCE_MAX: Duration = Duration::from_secs(5);

/// Each of these sets of variables selects another source than the service of the instance.
const SOURCES: [&[&str]; 4] = [
    &["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"],
    &["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"],
    &["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"],
    &["AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"],
];

/// Obtains the keys on a thread of its own.
pub(crate) async fn obtain(sts_region: &str, variables: &[(String, String)]) -> Result<Arc<AwsCredential>, String> {
    let builder = builder(variables)?.with_region(sts_region);
    let ask = async move {
        // Only the client of a bucket shows its source of credentials.
        let client = builder.with_bucket_name("unused").build()?;
        client.credentials().get_credential().await
    };
    let (sender, receiver) = oneshot::channel();
    let work = move || match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => sender.send(runtime.block_on(ask).map_err(|error| failure::text_of(&error))),
        Err(error) => sender.send(Err(error.to_string())),
    };
    ailurus_rt::start_thread("aws-keys", work).map_err(|error| format!("cannot start a thread: {error}"))?;
    receiver.await.map_err(|error| error.to_string())?
}

fn builder(variables: &[(String, String)]) -> Result<AmazonS3Builder, String> {
    let own = || variables.iter().filter(|(name, value)| name.starts_with("AWS_") && !value.is_empty());
    let value = |wanted: &str| own().find(|(name, _)| name == wanted).map(|(_, value)| value.as_str());
    // In both cases, the library would take the identity of the instance.
    match SOURCES.into_iter().find(|names| value(names[0]).is_some()) {
        Some([first, second]) if value(second).is_none() => return Err(format!("{first} needs {second}")),
        None if value("AWS_EC2_METADATA_DISABLED").is_some_and(|it| it.eq_ignore_ascii_case("true")) => {
            return Err("no variable or profile has keys, and AWS_EC2_METADATA_DISABLED is true".to_owned());
        }
        _ => {}
    }
    let options = Vec::from_iter(own().map(|(name, value)| (name.to_ascii_lowercase(), value.clone())));
    let mut builder = configure(AmazonS3Builder::new(), &options, AmazonS3Builder::with_config);
    if let Some(endpoint) = value("AWS_EC2_METADATA_SERVICE_ENDPOINT") {
        builder = builder.with_metadata_endpoint(endpoint.trim_end_matches('/'));
    }
    let connector = StoreConnector::new(Arc::new(StoreLink::new(SILENCE_MAX)));
    Ok(builder.with_s3_express(false).with_retry(RETRIES).with_http_connector(connector))
}
