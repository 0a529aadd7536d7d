//! Tests an object store that the brokers only read, without writing to it.

use std::time::Duration;

use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};
use ailurus_tiering::manifests::format::MANIFESTS_FOLDER;

/// Returns a sentence about the store at `url`, as an error if a broker cannot read the store.
pub(super) async fn test(url: &str, timeout: Duration) -> Result<String, String> {
    let refused = |why| format!("remote.storage.url: {why}");
    if let Some(ignored) = ailurus_objects::check_url(url).map_err(refused)? {
        return Err(refused(ignored));
    }
    let store = ailurus_objects::open(url).map_err(|error| refused(error.to_string()))?.read_only();
    let place = url.split('?').next().unwrap_or(url);
    match rt::timeout(timeout, read_manifest(&store)).await {
        Ok(Ok(true)) => Ok(format!("{place}: a manifest was listed and read; nothing was written")),
        Ok(Ok(false)) => Err(format!("{place}: there is no manifest; remote.storage.url must be that of the owner")),
        Ok(Err(error)) => Err(format!("{place}: cannot list and read: {error}")),
        Err(_) => Err(format!("{place}: no answer within {timeout:?}")),
    }
}

/// Returns whether the store has a manifest, after reading its first byte.
async fn read_manifest(store: &ObjectStore) -> Result<bool, ObjectStoreError> {
    for name in store.list_all(MANIFESTS_FOLDER).await? {
        match store.get(name, 0..1).await {
            // The owner has replaced it.
            Err(ObjectStoreError::NotFound) => {}
            read => return read.map(|_| true),
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::session::on_one_shard;

    #[test]
    fn a_folder_is_only_read() {
        let dir = std::env::temp_dir().join(format!("ailurus-doctor-read-only-{}", std::process::id()));
        on_one_shard(async move || {
            let (url, timeout) = (format!("file://{}", dir.display()), Duration::from_secs(60));
            let (store, name) = (ailurus_objects::open(&url).unwrap(), format!("{MANIFESTS_FOLDER}/0-1"));
            store.put(name.clone(), vec!["x".into()]).await.unwrap();
            assert!(test(&url, timeout).await.unwrap().contains("nothing was written"));
            store.delete(vec![name]).await.unwrap();
            assert!(test(&url, timeout).await.unwrap_err().contains("there is no manifest"));
            let ignored = test("s3://b?endpoint=http://127.0.0.1:1&allow_http=true&sse_kms_key_id=k", timeout).await;
            assert!(ignored.unwrap_err().contains("has no effect"));
            Ok(())
        })
        .unwrap();
    }
}
