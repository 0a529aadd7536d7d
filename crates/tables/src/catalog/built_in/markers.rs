//! The markers in a table's folder, which name its latest commits.
//!
//! A marker is written only after its commit has succeeded. A marker beyond the pointer therefore
//! proves that the cluster has forgotten commits, or that a copy of the cluster writes the table.
//! Markers never decide a commit, and the latest one may be missing.

use bytes::Bytes;

use super::pointers::TablePointer;
use crate::error::TableError;
use crate::store::TableStore;

/// The number of markers at which the older ones are deleted together.
const MARKERS_MAX: usize = 16;

/// The markers of one table, as a listing has found them.
pub(super) struct CommitMarkers {
    /// The folder of the table.
    pub(super) folder: String,
    /// The number of each commit with the name of its metadata file, in ascending order.
    commits: Vec<(u64, String)>,
}

/// Splits the URI of a metadata file into the folder of its table and its name.
pub(super) fn split(location: &str) -> Result<(&str, &str), TableError> {
    let parts = location.rsplit_once("/metadata/").filter(|(_, file)| !file.contains('/'));
    parts.ok_or_else(|| TableError::Stopped(format!("{location} is not in the folder `metadata` of a table")))
}

impl CommitMarkers {
    pub(super) async fn list(store: &TableStore, folder: &str) -> Result<Self, TableError> {
        let folder = folder.trim_end_matches('/').to_owned();
        let parse = |uri: &String| {
            let (commit, file) = uri.rsplit('/').next()?.strip_suffix(".commit")?.split_once('-')?;
            Some((commit.parse().ok()?, file.to_owned()))
        };
        let (mut commits, mut page) = (Vec::new(), None);
        loop {
            let listing = store.list(&format!("{folder}/commits"), page).await?;
            commits.extend(listing.names.iter().filter_map(parse));
            page = listing.next;
            if page.is_none() {
                commits.sort_unstable();
                return Ok(CommitMarkers { folder, commits });
            }
        }
    }

    /// Returns the number of the latest commit, and the URI of its metadata file.
    pub(super) fn latest(&self) -> Option<(u64, String)> {
        self.commits.last().map(|(commit, file)| (*commit, format!("{}/metadata/{file}", self.folder)))
    }

    /// Returns whether there is a later commit than that of `pointer`, or another in its place.
    pub(super) fn contradict(&self, pointer: &TablePointer) -> bool {
        self.commits.iter().any(|(commit, file)| *commit >= pointer.commit && !pointer.location.ends_with(file))
    }

    /// Adds the marker of a committed pointer if it is missing, and deletes old ones.
    pub(super) async fn add(&self, store: &TableStore, pointer: &TablePointer) -> Result<(), TableError> {
        if self.commits.last().is_some_and(|(commit, _)| *commit >= pointer.commit) {
            return Ok(());
        }
        let uri = |commit: u64, file: &str| format!("{}/commits/{commit:012}-{file}.commit", self.folder);
        store.write(&uri(pointer.commit, split(&pointer.location)?.1), vec![Bytes::from_static(b"\n")]).await?;
        // The previous marker stays for a listing that has already passed the new one's place.
        if let Some([older @ .., _]) = self.commits.get(..MARKERS_MAX)
            && let Err(error) = store.delete(older.iter().map(|(commit, file)| uri(*commit, file)).collect()).await
        {
            tracing::warn!(folder = self.folder, %error, "cannot delete the old markers of a table");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_and_competing_commits_contradict_a_pointer() {
        let pointer = TablePointer { topic: "t".into(), commit: 2, location: "s3://lake/t/metadata/b".into() };
        let cases: [(&[(u64, &str)], bool); 5] = [
            (&[], false),
            (&[(1, "a")], false),
            (&[(1, "a"), (2, "b")], false),
            (&[(2, "b"), (3, "c")], true),
            (&[(2, "a"), (2, "b")], true),
        ];
        for (listed, expected) in cases {
            let commits = listed.iter().map(|(commit, file)| (*commit, (*file).to_owned())).collect();
            let markers = CommitMarkers { folder: "s3://lake/t".into(), commits };
            assert_eq!(markers.contradict(&pointer), expected, "{listed:?}");
        }
    }
}
