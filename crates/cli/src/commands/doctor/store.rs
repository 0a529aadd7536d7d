//! Tests an object store with one small object, and names each right that is missing.

use std::time::Duration;

use ailurus_objects::{KeptCopies, StoreInspector};
use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};

/// The content of the test object.
const CONTENT: &str = "ailurus doctor";

/// A request of the test, which needs one right.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StoreRight {
    Write,
    Read,
    List,
    Delete,
}

impl StoreRight {
    /// Returns the verb, with the name of the permission at the provider of `url`.
    fn describe(self, url: &str) -> String {
        let (verb, s3, google, azure) = match self {
            StoreRight::Write => ("write", "PutObject", "create", "write"),
            StoreRight::Read => ("read", "GetObject", "get", "read"),
            StoreRight::List => ("list", "ListBucket", "list", "read"),
            StoreRight::Delete => ("delete", "DeleteObject", "delete", "delete"),
        };
        match url.split(':').next() {
            Some("s3") => format!("{verb} (s3:{s3})"),
            Some("gs") => format!("{verb} (storage.objects.{google})"),
            Some("az") => format!("{verb} (containers/blobs/{azure})"),
            _ => verb.to_owned(),
        }
    }

    /// Sends the request for the object `name`, which is alone in `folder`.
    async fn exercise(self, store: &ObjectStore, folder: &str, name: String) -> Result<(), ObjectStoreError> {
        let (is_correct, otherwise) = match self {
            StoreRight::Write => return store.put(name, vec![CONTENT.into()]).await,
            StoreRight::Delete => {
                store.delete(vec![name.clone()]).await?;
                (store.size(name).await.is_err(), "it still has the object afterwards")
            }
            StoreRight::Read => (store.get(name, 2..9).await? == CONTENT[2..9], "it returns other bytes"),
            StoreRight::List => (is_listed(store, folder, &name).await?, "it does not list a new object"),
        };
        is_correct.then_some(()).ok_or_else(|| ObjectStoreError::Unavailable(otherwise.into()))
    }
}

async fn is_listed(store: &ObjectStore, folder: &str, name: &str) -> Result<bool, ObjectStoreError> {
    let mut listing = store.list(folder, None).await?;
    while listing.names.is_empty() && listing.next.is_some() {
        listing = store.list(folder, listing.next).await?;
    }
    Ok(listing.names == [name])
}

/// The result for a store that a broker can use.
#[derive(Debug)]
pub(super) struct UsableStore {
    pub(super) seen: String,
    /// Whether the store keeps the content of deleted objects.
    pub(super) keeps_copies: bool,
}

/// Returns a sentence about the store at `url`, as an error if a broker cannot use the store.
/// `timeout` applies to each request.
pub(super) async fn test(url: &str, timeout: Duration) -> Result<UsableStore, String> {
    let refused = |why| format!("remote.storage.url: {why}");
    if let Some(ignored) = ailurus_objects::check_url(url).map_err(refused)? {
        return Err(refused(ignored));
    }
    let inspector = StoreInspector::open(url).map_err(|error| refused(error.to_string()))?;
    let (store, place) = (inspector.store(), url.split('?').next().unwrap_or(url));
    let folder = format!("doctor/{:032x}", rt::random_u128());
    let name = format!("{folder}/test");
    let attempt = async |right: StoreRight| {
        let result = rt::timeout(timeout, right.exercise(&store, &folder, name.clone())).await;
        result.unwrap_or_else(|_| Err(ObjectStoreError::Unavailable(format!("no answer within {timeout:?}"))))
    };
    let start = rt::now();
    if let Err(error) = attempt(StoreRight::Write).await {
        return Err(format!("{place}: {}; nothing else was tested", problem(url, StoreRight::Write, &error)));
    }
    let mut problems = Vec::new();
    for right in [StoreRight::Read, StoreRight::List, StoreRight::Delete] {
        let Err(error) = attempt(right).await else { continue };
        problems.push(problem(url, right, &error));
        if right == StoreRight::Delete {
            problems.push(format!("{name} may remain"));
        }
    }
    let milliseconds = (rt::now() - start).as_millis();
    if !problems.is_empty() {
        return Err(format!("{place}: {}", problems.join("; ")));
    }
    let late = |_| KeptCopies { unknown: Some(format!("no answer within {timeout:?}")), ..KeptCopies::default() };
    let copies = rt::timeout(timeout, inspector.kept_copies(name)).await.unwrap_or_else(late);
    let done = format!("{place}: an object was written, read, listed and deleted in {milliseconds} ms");
    let seen = [vec![done], remarks(&copies)].concat().join("; ");
    Ok(UsableStore { seen, keeps_copies: copies.has_versions || copies.has_soft_deletion })
}

fn remarks(copies: &KeptCopies) -> Vec<String> {
    let versions = "the bucket keeps old versions, which have erased records: add a rule that expires them";
    let soft = "the bucket has soft deletion, which keeps erased records until its period ends";
    let known = [copies.has_versions.then_some(versions), copies.has_soft_deletion.then_some(soft)];
    let unknown =
        copies.unknown.as_ref().map(|why| format!("it does not tell whether it keeps deleted objects: {why}"));
    known.into_iter().flatten().map(str::to_owned).chain(unknown).collect()
}

fn problem(url: &str, right: StoreRight, error: &ObjectStoreError) -> String {
    match error {
        ObjectStoreError::Denied(why) => format!("no right to {}: {why}", right.describe(url)),
        ObjectStoreError::Unavailable(why) => format!("cannot {}: {why}", right.describe("")),
        ObjectStoreError::NotFound => "a new object is not found".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::session::on_one_shard;

    #[test]
    fn a_folder_is_tested_and_left_empty() {
        let dir = std::env::temp_dir().join(format!("ailurus-doctor-store-{}", std::process::id()));
        on_one_shard(async move || {
            let (url, timeout) = (format!("file://{}", dir.display()), Duration::from_secs(60));
            assert!(test(&url, timeout).await.unwrap().seen.contains("written, read, listed and deleted"));
            rt::fs::write_durably(&dir.join("doctor"), b"a file in the way").await.unwrap();
            assert!(test(&url, timeout).await.unwrap_err().contains(": cannot write: "));
            rt::fs::remove_file(&dir.join("doctor")).await.unwrap();
            rt::fs::remove_dir(&dir).await.unwrap();
            Ok(())
        })
        .unwrap();
    }

    #[test]
    fn an_option_without_effect_is_refused() {
        on_one_shard(async || {
            let url = "s3://a?endpoint=http://127.0.0.1:1&server_side_encryption=AES256&sse_kms_key_id=b";
            assert!(test(url, Duration::ZERO).await.unwrap_err().contains("sse_kms_key_id has no effect"));
            Ok(())
        })
        .unwrap();
    }

    #[test]
    fn kept_copies_are_named() {
        let copies = KeptCopies { has_versions: true, has_soft_deletion: true, unknown: None };
        assert!(matches!(&remarks(&copies)[..], [a, b] if a.contains("versions") && b.contains("soft deletion")));
        assert!(remarks(&KeptCopies::default()).is_empty());
    }

    #[test]
    fn a_missing_right_has_the_name_that_its_provider_uses() {
        for (url, right, expected) in [
            ("s3://a", StoreRight::List, "no right to list (s3:ListBucket): 403"),
            ("gs://a", StoreRight::Write, "no right to write (storage.objects.create): 403"),
            ("az://a", StoreRight::Delete, "no right to delete (containers/blobs/delete): 403"),
            ("file:///a", StoreRight::Read, "no right to read: 403"),
        ] {
            assert_eq!(problem(url, right, &ObjectStoreError::Denied("403".into())), expected);
        }
    }
}
