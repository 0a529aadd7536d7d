//! A store in a bucket. The crate `object_store` builds, signs and repeats the requests.

use std::sync::Arc;
use std::time::Duration;

use ailurus_rt::ObjectStoreError;
use ailurus_rt::objects::{ObjectListing, StoreRequest, StoreResponse};
use futures_util::StreamExt;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey};
use object_store::azure::{AzureConfigKey, MicrosoftAzure, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorage, GoogleCloudStorageBuilder, GoogleConfigKey};
use object_store::list::{PaginatedListOptions, PaginatedListStore};
use object_store::path::Path;
use object_store::{BackoffConfig, ClientOptions, GetOptions, PutOptions, RetryConfig};

use crate::connector::{ListingMark, StoreConnector, is_true};
use crate::failure;
use crate::location::{BucketLocation, CloudProvider, check_endpoint};
use crate::names::PAGE_NAMES_MAX;

/// Two quick retries hide a closed connection or a single 503. The callers wait for longer faults.
const RETRIES: RetryConfig = RetryConfig {
    backoff: BackoffConfig { init_backoff: Duration::from_millis(100), max_backoff: Duration::from_secs(1), base: 3.0 },
    max_retries: 2,
    retry_timeout: Duration::from_secs(30),
};

/// The library's names of the variables that hold the address of the store.
const ENDPOINT_OPTIONS: [&str; 6] = [
    "aws_endpoint",
    "aws_endpoint_url",
    "aws_endpoint_url_s3",
    "google_base_url",
    "azure_endpoint",
    "azure_storage_endpoint",
];

/// A prefix in a bucket.
pub(crate) struct CloudStore {
    client: ProviderClient,
    /// Empty, or with a final `/`.
    prefix: String,
    /// Whether requests need credentials.
    is_signed: bool,
}

enum ProviderClient {
    S3(AmazonS3),
    Google(GoogleCloudStorage),
    Azure(MicrosoftAzure),
}

impl CloudStore {
    /// Configures the client. The options of the URL take precedence over `variables`.
    pub(crate) fn open(location: BucketLocation, variables: Vec<(String, String)>) -> Result<CloudStore, String> {
        let BucketLocation { provider, bucket, prefix, options: of_url } = location;
        let mut options: Vec<_> = variables.into_iter().filter_map(|variable| option_of(provider, variable)).collect();
        for (name, value) in options.iter().filter(|(name, _)| ENDPOINT_OPTIONS.contains(&name.as_str())) {
            check_endpoint(value).map_err(|why| format!("{}: {why}", name.to_ascii_uppercase()))?;
        }
        options.extend(of_url);
        let (client, skips_signature) =
            ProviderClient::build(provider, bucket, options).map_err(|error| failure::of_configuration(&error))?;
        Ok(CloudStore { client, prefix, is_signed: !is_true(skips_signature) })
    }

    pub(crate) async fn serve(&self, request: StoreRequest) -> Result<StoreResponse, ObjectStoreError> {
        // The library caches the credentials. Asking first tells their errors from the store's.
        if self.is_signed {
            self.client.obtain_credentials().await.map_err(|error| failure::of_credentials(&error))?;
        }
        let objects = self.client.objects();
        match request {
            StoreRequest::Put { name, parts } => {
                let put = objects.put_opts(&self.path(&name), parts.into_iter().collect(), PutOptions::default()).await;
                put.map(|_| StoreResponse::Done).map_err(|error| failure::of_request(&error, false))
            }
            StoreRequest::Get { name, range } => {
                let options = GetOptions { range: Some(range.into()), ..GetOptions::default() };
                let read = async { objects.get_opts(&self.path(&name), options).await?.bytes().await };
                read.await.map(StoreResponse::Bytes).map_err(|error| failure::of_request(&error, true))
            }
            StoreRequest::Size { name } => {
                let found =
                    objects.get_opts(&self.path(&name), GetOptions { head: true, ..GetOptions::default() }).await;
                found.map(|it| StoreResponse::Size(it.meta.size)).map_err(|error| failure::of_request(&error, true))
            }
            StoreRequest::List { folder, page } => self.list(&folder, page).await.map(StoreResponse::Listing),
            StoreRequest::Delete { names } => self.delete(&names).await.map(|()| StoreResponse::Done),
        }
    }

    async fn list(&self, folder: &str, page_token: Option<String>) -> Result<ObjectListing, ObjectStoreError> {
        let prefix = if folder.is_empty() { self.prefix.clone() } else { format!("{}{folder}/", self.prefix) };
        let mut options = PaginatedListOptions { max_keys: Some(PAGE_NAMES_MAX), page_token, ..Default::default() };
        options.extensions.insert(ListingMark);
        let page = self.client.listings().list_paginated(Some(&prefix), options).await;
        let page = page.map_err(|error| failure::of_request(&error, false))?;
        let keys = page.result.objects.iter().map(|object| object.location.as_ref());
        let names = keys.filter(|key| key.starts_with(&prefix)).map(|key| key[self.prefix.len()..].to_owned());
        // Azure ends a listing with an empty token.
        Ok(ObjectListing { names: names.collect(), next: page.page_token.filter(|token| !token.is_empty()) })
    }

    /// The library divides the names into requests of the size that the provider allows.
    async fn delete(&self, names: &[String]) -> Result<(), ObjectStoreError> {
        let paths: Vec<_> = names.iter().map(|name| Ok(self.path(name))).collect();
        let mut results = self.client.objects().delete_stream(futures_util::stream::iter(paths).boxed());
        while let Some(result) = results.next().await {
            match result.map_err(|error| failure::of_request(&error, true)) {
                Ok(_) | Err(ObjectStoreError::NotFound) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn path(&self, name: &str) -> Path {
        Path::from(format!("{}{name}", self.prefix))
    }
}

/// Returns the library's option for an environment variable, if it belongs to `provider`. An empty
/// variable counts as unset, because templates for containers produce those.
fn option_of(provider: CloudProvider, (name, value): (String, String)) -> Option<(String, String)> {
    let name = match provider {
        CloudProvider::S3 if name.starts_with("AWS_") => name,
        CloudProvider::Google if name.starts_with("GOOGLE_") => name,
        CloudProvider::Azure if name.starts_with("AZURE_") || name == "IDENTITY_ENDPOINT" => name,
        _ => return None,
    };
    (!value.is_empty()).then(|| (name.to_ascii_lowercase(), value))
}

/// Applies the options that the library knows. Other tools have variables with the same prefixes.
fn configure<B, K: std::str::FromStr>(builder: B, options: Vec<(String, String)>, set: fn(B, K, String) -> B) -> B {
    let known = options.into_iter().filter_map(|(name, value)| Some((name.parse().ok()?, value)));
    known.fold(builder, |builder, (key, value)| set(builder, key, value))
}

impl ProviderClient {
    /// Returns the client, and the value of the option that turns signatures off.
    fn build(
        provider: CloudProvider,
        bucket: String,
        options: Vec<(String, String)>,
    ) -> object_store::Result<(ProviderClient, Option<String>)> {
        let connector = StoreConnector { tls: Arc::default() };
        Ok(match provider {
            CloudProvider::S3 => {
                let builder = configure(AmazonS3Builder::new(), options, AmazonS3Builder::with_config);
                let skips = builder.get_config_value(&AmazonS3ConfigKey::SkipSignature);
                let builder = builder.with_bucket_name(bucket).with_retry(RETRIES).with_http_connector(connector);
                (ProviderClient::S3(builder.build()?), skips)
            }
            CloudProvider::Google => {
                // Only this builder allows plain HTTP by default.
                let builder = GoogleCloudStorageBuilder::new().with_client_options(ClientOptions::new());
                let builder = configure(builder, options, GoogleCloudStorageBuilder::with_config);
                let skips = builder.get_config_value(&GoogleConfigKey::SkipSignature);
                let builder = builder.with_bucket_name(bucket).with_retry(RETRIES).with_http_connector(connector);
                (ProviderClient::Google(builder.build()?), skips)
            }
            CloudProvider::Azure => {
                let builder = configure(MicrosoftAzureBuilder::new(), options, MicrosoftAzureBuilder::with_config);
                let skips = builder.get_config_value(&AzureConfigKey::SkipSignature);
                let builder = builder.with_container_name(bucket).with_retry(RETRIES).with_http_connector(connector);
                (ProviderClient::Azure(builder.build()?), skips)
            }
        })
    }

    async fn obtain_credentials(&self) -> object_store::Result<()> {
        match self {
            ProviderClient::S3(client) => client.credentials().get_credential().await.map(drop),
            ProviderClient::Google(client) => client.credentials().get_credential().await.map(drop),
            ProviderClient::Azure(client) => client.credentials().get_credential().await.map(drop),
        }
    }

    fn objects(&self) -> &dyn object_store::ObjectStore {
        match self {
            ProviderClient::S3(client) => client,
            ProviderClient::Google(client) => client,
            ProviderClient::Azure(client) => client,
        }
    }

    fn listings(&self) -> &dyn PaginatedListStore {
        match self {
            ProviderClient::S3(client) => client,
            ProviderClient::Google(client) => client,
            ProviderClient::Azure(client) => client,
        }
    }
}
