//! Deletes objects in a bucket.
//!
//! A refusal for one name keeps no other from being tried. The status 404 does not show that an
//! object is gone, because a server also sends it for a request that it does not support. So such
//! an object is looked up, like one that the response does not mention.

use ailurus_rt::ObjectStoreError;
use futures_util::future::join_all;
use object_store::GetOptions;
use object_store::path::Path;

use crate::client::{BucketClient, SINGLE_REQUESTS_MAX};
use crate::failure;

/// Deletes all `paths` that the store allows, and returns the first failure.
pub(crate) async fn delete(client: &BucketClient, paths: &[Path]) -> Result<(), ObjectStoreError> {
    let mut outcome = Ok(());
    for round in paths.chunks(client.deletions_max()) {
        let results = client.delete(round).await;
        let mut unconfirmed = Vec::new();
        for (place, path) in round.iter().enumerate() {
            // A bulk request that fails as a whole has a single result.
            let result = if results.len() == round.len() { results.get(place) } else { results.first() };
            match result.map(|it| it.as_ref().map_err(|error| failure::of_request(error, true))) {
                Some(Ok(deleted)) if deleted == path => {}
                None | Some(Ok(_) | Err(ObjectStoreError::NotFound)) => unconfirmed.push(path),
                Some(Err(error)) => outcome = outcome.and(Err(error)),
            }
        }
        outcome = outcome.and(confirm(client, &unconfirmed).await);
        // Each further round would wait for a timeout.
        if results.iter().all(|result| result.as_ref().is_err_and(failure::is_unanswered)) && outcome.is_err() {
            break;
        }
    }
    outcome
}

/// Checks that none of the objects exists.
async fn confirm(client: &BucketClient, paths: &[&Path]) -> Result<(), ObjectStoreError> {
    for round in paths.chunks(SINGLE_REQUESTS_MAX) {
        join_all(round.iter().map(|path| confirm_one(client, path))).await.into_iter().collect::<Result<(), _>>()?;
    }
    Ok(())
}

async fn confirm_one(client: &BucketClient, path: &Path) -> Result<(), ObjectStoreError> {
    let found = client.objects().get_opts(path, GetOptions { head: true, ..GetOptions::default() }).await;
    match found.map_err(|error| failure::of_request(&error, true)) {
        Err(ObjectStoreError::NotFound) => Ok(()),
        Err(error) => Err(error),
        Ok(_) => {
            let hint = if client.deletes_in_bulk() { "; add disable_bulk_delete=true to the URL" } else { "" };
            Err(ObjectStoreError::Unavailable(format!("it still has an object after its deletion{hint}")))
        }
    }
}
