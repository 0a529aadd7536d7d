//! The library's client for one bucket, and the few requests that the library does not offer.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::join_all;
use hyper::header::AUTHORIZATION;
use hyper::{Request, StatusCode};
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, AwsCredential};
use object_store::azure::{AzureAuthorizer, AzureConfigKey, AzureCredential, MicrosoftAzure, MicrosoftAzureBuilder};
use object_store::client::{HttpClient, HttpConnector, HttpRequest, HttpRequestBody};
use object_store::gcp::{GcpCredential, GoogleCloudStorage, GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::list::PaginatedListStore;
use object_store::path::Path;
use object_store::{BackoffConfig, ClientConfigKey, ClientOptions, Result, RetryConfig};

use crate::connector::StoreConnector;
use crate::copies::{CopySigns, KeptCopies};
use crate::credentials::LastingCredentials;
use crate::failure;
use crate::location::{BucketLocation, CloudProvider, check_endpoint, is_true, value_of};

/// Two quick retries hide a closed connection or a single 503. The callers wait for longer faults.
pub(crate) const RETRIES: RetryConfig = RetryConfig {
    backoff: BackoffConfig { init_backoff: Duration::from_millis(100), max_backoff: Duration::from_secs(1), base: 3.0 },
    max_retries: 2,
    retry_timeout: Duration::from_secs(30),
};

/// Requests for single objects that one deletion sends at the same time.
pub(crate) const SINGLE_REQUESTS_MAX: usize = 20;

/// The library's names of the variables that hold the address of the store.
const ENDPOINT_OPTIONS: [&str; 6] = [
    "aws_endpoint",
    "aws_endpoint_url",
    "aws_endpoint_url_s3",
    "google_base_url",
    "azure_endpoint",
    "azure_storage_endpoint",
];

/// The advice for credentials of Google that the library cannot read.
const GOOGLE_TYPES: &str = "; credentials must have the type service_account, or authorized_user in \
                            GOOGLE_APPLICATION_CREDENTIALS: external_account and other types are not supported";

/// The client of one bucket.
pub(crate) struct BucketClient {
    provider: ProviderClient,
    /// Whether requests need credentials.
    is_signed: bool,
    deletes_in_bulk: bool,
}

enum ProviderClient {
    S3(AmazonS3, Arc<LastingCredentials<AwsCredential>>),
    Google(GoogleCloudStorage, Arc<LastingCredentials<GcpCredential>>, OwnRequests),
    Azure(MicrosoftAzure, Arc<LastingCredentials<AzureCredential>>, OwnRequests),
}

/// The means for requests beside the library.
struct OwnRequests {
    http: HttpClient,
    /// The address of the service, without a final `/`. Empty for the default of Google.
    endpoint: String,
    bucket: String,
    /// The storage account of Azure.
    account: String,
}

type OptionPairs = [(String, String)];

impl BucketClient {
    /// Configures the client. The options of the URL take precedence over `variables`.
    pub(crate) fn new(
        location: &BucketLocation,
        variables: &OptionPairs,
        connector: &StoreConnector,
    ) -> Result<BucketClient, String> {
        let (options, bucket) = (location.options_with(variables), &location.bucket);
        for (name, value) in options.iter().filter(|(name, _)| ENDPOINT_OPTIONS.contains(&name.as_str())) {
            check_endpoint(value).map_err(|why| format!("{}: {why}", name.to_ascii_uppercase()))?;
        }
        let (built, advice) = match location.provider {
            CloudProvider::S3 => (s3(bucket, &options, connector), ""),
            CloudProvider::Google => (google(bucket, &options, connector), GOOGLE_TYPES),
            CloudProvider::Azure => (azure(bucket, &options, variables, connector), ""),
        };
        built.map_err(|error| {
            format!("the store's options or credentials are not usable: {}{advice}", failure::text_of(&error))
        })
    }

    pub(crate) async fn obtain_credentials(&self) -> Result<()> {
        match &self.provider {
            _ if !self.is_signed => Ok(()),
            ProviderClient::S3(_, credentials) => credentials.get().await.map(drop),
            ProviderClient::Google(_, credentials, _) => credentials.get().await.map(drop),
            ProviderClient::Azure(_, credentials, _) => credentials.get().await.map(drop),
        }
    }

    /// Returns the reason why the credentials in use are old, if they are.
    pub(crate) fn refresh_failure(&self) -> Option<String> {
        match &self.provider {
            ProviderClient::S3(_, credentials) => credentials.failure(),
            ProviderClient::Google(_, credentials, _) => credentials.failure(),
            ProviderClient::Azure(_, credentials, _) => credentials.failure(),
        }
    }

    pub(crate) fn objects(&self) -> &dyn object_store::ObjectStore {
        match &self.provider {
            ProviderClient::S3(client, _) => client,
            ProviderClient::Google(client, ..) => client,
            ProviderClient::Azure(client, ..) => client,
        }
    }

    pub(crate) fn listings(&self) -> &dyn PaginatedListStore {
        match &self.provider {
            ProviderClient::S3(client, _) => client,
            ProviderClient::Google(client, ..) => client,
            ProviderClient::Azure(client, ..) => client,
        }
    }

    pub(crate) fn deletes_in_bulk(&self) -> bool {
        self.deletes_in_bulk
    }

    /// Returns the number of objects that [`BucketClient::delete`] takes: those of one bulk
    /// request, or of one round of single requests.
    pub(crate) fn deletions_max(&self) -> usize {
        match self.provider {
            ProviderClient::S3(..) if self.deletes_in_bulk => 1000,
            ProviderClient::Google(..) if self.deletes_in_bulk => 100,
            _ => SINGLE_REQUESTS_MAX,
        }
    }

    /// Returns one result for each path, or a single one if a bulk request has failed as a whole.
    pub(crate) async fn delete(&self, paths: &[Path]) -> Vec<Result<Path>> {
        if let ProviderClient::Azure(_, credentials, own) = &self.provider {
            let credentials = self.is_signed.then_some(&**credentials);
            return join_all(paths.iter().map(|path| own.delete_blob(path, credentials))).await;
        }
        let paths: Vec<_> = paths.iter().cloned().map(Ok).collect();
        self.objects().delete_stream(futures_util::stream::iter(paths).boxed()).collect().await
    }

    /// Returns the copies of a deleted object. Asks the store, unless its responses have `signs`.
    pub(crate) async fn ask_for_copies(&self, path: &Path, signs: &CopySigns) -> KeptCopies {
        let (ProviderClient::Google(_, credentials, own), Some(server)) = (&self.provider, signs.server.get()) else {
            return signs.seen();
        };
        let endpoint = if own.endpoint.is_empty() { server } else { &own.endpoint };
        let (credentials, bucket) = (self.is_signed.then_some(&**credentials), &own.bucket);
        // These listings need no right on the bucket itself.
        let prefix: String = url::form_urlencoded::byte_serialize(path.as_ref().as_bytes()).collect();
        let listing = |kind| format!("{endpoint}/storage/v1/b/{bucket}/o?prefix={prefix}&{kind}=true");
        let has_items = |body: String| body.contains("\"generation\"");
        let has_versions = match own.ask_google(&listing("versions"), credentials).await {
            Ok(body) => Ok(has_items(body)),
            Err(_) => own
                .ask_google(&format!("{endpoint}/{bucket}?versioning"), credentials)
                .await
                .map(|it| it.contains(">Enabled<")),
        };
        let has_soft_deletion = match own.ask_google(&listing("softDeleted"), credentials).await {
            // A bucket without such a policy refuses the parameter.
            Err(error) if failure::text_of(&error).starts_with(StatusCode::BAD_REQUEST.as_str()) => Ok(false),
            answer => answer.map(has_items),
        };
        KeptCopies {
            unknown: has_versions.as_ref().and(has_soft_deletion.as_ref()).err().map(failure::text_of),
            has_versions: has_versions.unwrap_or(false),
            has_soft_deletion: has_soft_deletion.unwrap_or(false),
        }
    }
}

impl OwnRequests {
    fn new(connector: &StoreConnector, allows_http: bool, endpoint: &str, bucket: &str) -> Result<OwnRequests> {
        let http = connector.connect(&ClientOptions::new().with_allow_http(allows_http))?;
        let endpoint = endpoint.trim_end_matches('/').to_owned();
        Ok(OwnRequests { http, endpoint, bucket: bucket.to_owned(), account: String::new() })
    }

    /// The library deletes only with Blob Batch, which also needs the right to write containers.
    async fn delete_blob(
        &self,
        path: &Path,
        credentials: Option<&LastingCredentials<AzureCredential>>,
    ) -> Result<Path> {
        let request = Request::delete(format!("{}/{}/{path}", self.endpoint, self.bucket));
        let mut request = request.body(HttpRequestBody::empty()).map_err(failure::other)?;
        if let Some(credentials) = credentials {
            AzureAuthorizer::new(&*credentials.get().await?, &self.account).try_authorize(&mut request)?;
        }
        self.send(request).await.map(|_| path.clone())
    }

    async fn ask_google(&self, url: &str, credentials: Option<&LastingCredentials<GcpCredential>>) -> Result<String> {
        let mut request = Request::get(url);
        if let Some(credentials) = credentials {
            request = request.header(AUTHORIZATION, format!("Bearer {}", credentials.get().await?.bearer));
        }
        self.send(request.body(HttpRequestBody::empty()).map_err(failure::other)?).await
    }

    /// Returns the body of a successful response. Repeats the request like the library.
    async fn send(&self, request: HttpRequest) -> Result<String> {
        let (begun, mut retries) = (tokio::time::Instant::now(), 0);
        loop {
            let (error, may_pass) = match self.http.execute(request.clone()).await {
                Ok(response) => {
                    let status = response.status();
                    let body = response.into_body().bytes().await.map_err(failure::other)?;
                    let body = String::from_utf8_lossy(&body).into_owned();
                    if status.is_success() {
                        return Ok(body);
                    }
                    (
                        failure::refusal(status, &body),
                        status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS,
                    )
                }
                Err(error) => (failure::other(error), true),
            };
            if !may_pass || retries == RETRIES.max_retries || begun.elapsed() >= RETRIES.retry_timeout {
                return Err(error);
            }
            retries += 1;
            tokio::time::sleep(RETRIES.backoff.init_backoff * retries as u32).await;
        }
    }
}

/// Applies the options that the library knows. Other tools have variables with the same prefixes.
pub(crate) fn configure<B, K: std::str::FromStr>(builder: B, options: &OptionPairs, set: fn(B, K, String) -> B) -> B {
    let known = options.iter().filter_map(|(name, value)| Some((name.parse().ok()?, value.clone())));
    known.fold(builder, |builder, (key, value)| set(builder, key, value))
}

/// Each client is built twice, because only a built one shows the credentials that it has chosen.
fn s3(bucket: &str, options: &OptionPairs, connector: &StoreConnector) -> Result<BucketClient> {
    let builder = configure(AmazonS3Builder::new(), options, AmazonS3Builder::with_config);
    let builder = builder.with_bucket_name(bucket).with_retry(RETRIES).with_http_connector(connector.clone());
    let credentials = LastingCredentials::new(builder.clone().build()?.credentials().clone());
    Ok(BucketClient {
        provider: ProviderClient::S3(builder.with_credentials(credentials.clone()).build()?, credentials),
        is_signed: !is_true(value_of(options, &AmazonS3ConfigKey::SkipSignature)),
        deletes_in_bulk: !is_true(value_of(options, &AmazonS3ConfigKey::DisableBulkDelete)),
    })
}

fn google(bucket: &str, options: &OptionPairs, connector: &StoreConnector) -> Result<BucketClient> {
    let value = |key| value_of(options, &key);
    // Only this builder allows plain HTTP by default.
    let builder = GoogleCloudStorageBuilder::new().with_client_options(ClientOptions::new());
    let builder = configure(builder, options, GoogleCloudStorageBuilder::with_config);
    let builder = builder.with_bucket_name(bucket).with_retry(RETRIES).with_http_connector(connector.clone());
    let credentials = LastingCredentials::new(builder.clone().build()?.credentials().clone());
    let endpoint = value(GoogleConfigKey::BaseUrl).unwrap_or_default();
    let allows_http = is_true(value(GoogleConfigKey::Client(ClientConfigKey::AllowHttp)));
    let own = OwnRequests::new(connector, allows_http, endpoint, bucket)?;
    Ok(BucketClient {
        provider: ProviderClient::Google(builder.with_credentials(credentials.clone()).build()?, credentials, own),
        is_signed: !is_true(value(GoogleConfigKey::SkipSignature)),
        deletes_in_bulk: !is_true(value(GoogleConfigKey::DisableBulkDelete)),
    })
}

fn azure(
    container: &str,
    options: &OptionPairs,
    variables: &OptionPairs,
    connector: &StoreConnector,
) -> Result<BucketClient> {
    let value = |key| value_of(options, &key);
    let builder = configure(MicrosoftAzureBuilder::new(), options, MicrosoftAzureBuilder::with_config);
    let builder = builder.with_container_name(container).with_retry(RETRIES).with_http_connector(connector.clone());
    let credentials = LastingCredentials::new(builder.clone().build()?.credentials().clone());
    // The library accepts a missing account only for the emulator.
    let account = value(AzureConfigKey::AccountName).unwrap_or("devstoreaccount1");
    let is_emulator = is_true(value(AzureConfigKey::UseEmulator));
    let endpoint = match value(AzureConfigKey::Endpoint) {
        _ if is_emulator => {
            let named = variables.iter().find(|(name, _)| name == "AZURITE_BLOB_STORAGE_URL");
            format!("{}/{account}", named.map_or("http://127.0.0.1:10000", |(_, url)| url.trim_end_matches('/')))
        }
        Some(endpoint) => endpoint.to_owned(),
        None if is_true(value(AzureConfigKey::UseFabricEndpoint)) => {
            format!("https://{account}.blob.fabric.microsoft.com")
        }
        None => format!("https://{account}.blob.core.windows.net"),
    };
    let allows_http = is_emulator || is_true(value(AzureConfigKey::Client(ClientConfigKey::AllowHttp)));
    let own =
        OwnRequests { account: account.to_owned(), ..OwnRequests::new(connector, allows_http, &endpoint, container)? };
    Ok(BucketClient {
        provider: ProviderClient::Azure(builder.with_credentials(credentials.clone()).build()?, credentials, own),
        is_signed: !is_true(value(AzureConfigKey::SkipSignature)),
        deletes_in_bulk: false,
    })
}
