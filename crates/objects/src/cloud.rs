//! A store in a bucket. The crate `object_store` builds, signs and repeats the requests.

use std::sync::Arc;

use ailurus_rt::ObjectStoreError;
use ailurus_rt::objects::{ObjectListing, StoreRequest, StoreResponse};
use object_store::list::PaginatedListOptions;
use object_store::path::Path;
use object_store::{GetOptions, PutOptions};

use crate::client::BucketClient;
use crate::connector::{ListingMark, StoreConnector};
use crate::copies::{CopySigns, KeptCopies};
use crate::link::StoreLink;
use crate::location::BucketLocation;
use crate::names::PAGE_NAMES_MAX;
use crate::{deletion, failure};

/// A prefix in a bucket.
pub(crate) struct CloudStore {
    client: BucketClient,
    /// Empty, or with a final `/`.
    prefix: String,
    signs: Arc<CopySigns>,
}

impl CloudStore {
    /// Configures the client. The options of the URL take precedence over `variables`.
    pub(crate) fn open(
        location: BucketLocation,
        variables: &[(String, String)],
        link: Arc<StoreLink>,
    ) -> Result<CloudStore, String> {
        let connector = StoreConnector::new(link);
        let client = BucketClient::new(&location, variables, &connector)?;
        Ok(CloudStore { client, prefix: location.prefix, signs: connector.signs })
    }

    pub(crate) async fn serve(&self, request: StoreRequest) -> Result<StoreResponse, ObjectStoreError> {
        // The library caches the credentials. Asking first tells their errors from the store's.
        self.client.obtain_credentials().await.map_err(|error| failure::of_credentials(&error))?;
        self.send(request).await.map_err(|error| match (error, self.client.refresh_failure()) {
            (ObjectStoreError::Denied(why), Some(refresh)) => {
                ObjectStoreError::Denied(format!("{why}; the credentials could not be renewed: {refresh}"))
            }
            (error, _) => error,
        })
    }

    /// Returns what the store has kept of the deleted object `name`.
    pub(crate) async fn kept_copies(&self, name: &str) -> KeptCopies {
        self.client.ask_for_copies(&self.path(name), &self.signs).await
    }

    async fn send(&self, request: StoreRequest) -> Result<StoreResponse, ObjectStoreError> {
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
            StoreRequest::Delete { names } => {
                let paths: Vec<_> = names.iter().map(|name| self.path(name)).collect();
                deletion::delete(&self.client, &paths).await.map(|()| StoreResponse::Done)
            }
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

    fn path(&self, name: &str) -> Path {
        Path::from(format!("{}{name}", self.prefix))
    }
}
