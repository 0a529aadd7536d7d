//! Tests of a store in a folder.

use std::fs;
use std::path::PathBuf;
use std::time::SystemTime;

use ailurus_rt::{self as rt, ObjectStore, ObjectStoreError};

use super::run;

fn fresh(test: &str) -> (PathBuf, ObjectStore) {
    let root = std::env::temp_dir().join(format!("ailurus-objects-{test}-{}", std::process::id()));
    _ = fs::remove_dir_all(&root);
    let store = crate::open(&format!("file://{}/", root.display())).unwrap();
    (root, store)
}

#[test]
fn objects_are_written_read_listed_and_deleted() {
    run(async || {
        let (root, store) = fresh("round-trip");
        let name = || "a/b/c.1".to_owned();
        assert_eq!(store.get(name(), 0..1).await, Err(ObjectStoreError::NotFound));
        assert!(store.list("a", None).await.unwrap().names.is_empty());
        store.put(name(), vec!["hello ".into(), "world".into()]).await.unwrap();
        assert_eq!(store.get(name(), 4..7).await.unwrap(), "o w");
        assert!(matches!(store.get(name(), 4..99).await, Err(ObjectStoreError::Unavailable(_))));
        assert!(store.put("../outside".into(), Vec::new()).await.is_err());
        for folder in ["", "a", "a/b"] {
            assert_eq!(store.list(folder, None).await.unwrap().names, [name()]);
        }
        store.delete(vec![name(), "a/missing".into()]).await.unwrap();
        fs::remove_dir(&root).expect("no directory remains");
        let gone = ObjectStoreError::Unavailable(format!("{}/: the folder does not exist", root.display()));
        assert_eq!(store.get(name(), 0..1).await, Err(gone.clone()));
        assert_eq!(store.put(name(), Vec::new()).await, Err(gone.clone()));
        assert_eq!(store.delete(vec![name()]).await, Err(gone));
    });
}

#[test]
fn pages_have_each_object_once_also_if_they_are_repeated() {
    run(async || {
        let (root, store) = fresh("pages");
        let mut names: Vec<_> = (0..2500).map(|n| format!("t/{}{n}", ["a/", "a-", "a/b/", "a0"][n % 4])).collect();
        names.sort();
        fs::create_dir_all(root.join("t/a/b")).unwrap();
        for name in names.iter().map(String::as_str).chain(["t/odd name", "t/new~upload", "t/old~upload", "t0"]) {
            fs::write(root.join(name), "").unwrap();
        }
        fs::File::open(root.join("t/old~upload")).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        let (mut listed, mut page) = (Vec::new(), None);
        loop {
            let listing = store.list("t", page.clone()).await.unwrap();
            assert_eq!(store.list("t", page).await.unwrap().names, listing.names);
            assert!(listing.names.len() <= 1000);
            listed.extend(listing.names);
            let Some(next) = listing.next else { break };
            page = Some(next);
        }
        assert_eq!(listed, names);
        assert!(root.join("t/new~upload").exists() && !root.join("t/old~upload").exists());
        fs::remove_dir_all(root).unwrap();
    });
}

#[test]
fn writes_succeed_while_deletions_remove_their_directory() {
    run(async || {
        let (root, store) = fresh("race");
        let writer = |id: usize| {
            let store = store.clone();
            async move {
                for round in 0..25 {
                    let name = format!("a/b/{id}-{round}");
                    store.put(name.clone(), vec!["x".into()]).await.unwrap();
                    assert_eq!(store.get(name.clone(), 0..1).await.unwrap(), "x");
                    store.delete(vec![name]).await.unwrap();
                }
            }
        };
        let other = rt::spawn(rt::TaskClass::Admin, writer(0));
        writer(1).await;
        other.await;
        fs::remove_dir_all(root).unwrap();
    });
}

#[test]
fn a_refused_deletion_blocks_no_other() {
    run(async || {
        let (root, store) = fresh("refused");
        for name in ["a/held/1", "a/2"] {
            store.put(name.into(), Vec::new()).await.unwrap();
        }
        assert!(store.delete(vec!["a/held".into(), "a/2".into()]).await.is_err());
        assert_eq!(store.list_all("a").await.unwrap(), ["a/held/1"]);
        fs::remove_dir_all(root).unwrap();
    });
}
