//! Decides which files of a table partition are merged. This is a pure computation.
//!
//! A partition with too many small files merges its smallest ones. The number is chosen so that the
//! largest input has the least share of the output, which keeps a grown file from being copied for
//! a few new rows. A file with half the target size is copied again only because of its deletes.

/// The small data files that a table partition keeps, together with their delete files.
pub(super) const SMALL_FILES_MAX: usize = 8;
/// The delete files that a data file keeps. Only other engines write more than one.
const DELETE_FILES_MAX: usize = 4;
/// A file is rewritten when its deleted rows reach its size divided by this number.
const DELETED_PART: u64 = 3;
/// Such a rewrite must free the target size divided by this number.
const FREED_PART: u64 = 8;

/// The sizes of a data file.
#[derive(Clone, Copy, Debug)]
pub(super) struct MergeCandidate {
    /// The bytes of the rows that are not deleted.
    pub live_bytes: u64,
    pub deleted_bytes: u64,
    pub delete_files: usize,
}

impl MergeCandidate {
    /// Returns whether any plan may contain this file.
    pub(super) fn is_eligible(&self, target_bytes: u64) -> bool {
        self.is_small(target_bytes) || self.is_wasteful(target_bytes)
    }

    fn is_small(&self, target_bytes: u64) -> bool {
        self.live_bytes < target_bytes / 2
    }

    fn is_wasteful(&self, target_bytes: u64) -> bool {
        let deleted_max =
            (self.live_bytes.saturating_add(self.deleted_bytes) / DELETED_PART).max(target_bytes / FREED_PART);
        self.deleted_bytes > deleted_max || self.delete_files > DELETE_FILES_MAX
    }
}

/// Returns groups of indexes of `files`. Each group becomes one file.
pub(super) fn merges(files: &[MergeCandidate], target_bytes: u64) -> Vec<Vec<usize>> {
    let small = small_files(files, target_bytes);
    let wasteful = (0..files.len()).filter(|index| files[*index].is_wasteful(target_bytes) && !small.contains(index));
    // One rewrite at a time is enough, and lets the next small files wait least.
    let worst = wasteful.max_by_key(|index| files[*index].deleted_bytes);
    [small, Vec::from_iter(worst)].into_iter().filter(|group| !group.is_empty()).collect()
}

fn small_files(files: &[MergeCandidate], target_bytes: u64) -> Vec<usize> {
    let mut small = Vec::from_iter((0..files.len()).filter(|index| files[*index].is_small(target_bytes)));
    if small.iter().map(|index| 1 + files[*index].delete_files).sum::<usize>() <= SMALL_FILES_MAX {
        return Vec::new();
    }
    small.sort_by_key(|index| files[*index].live_bytes);
    let (mut total, mut best_count, mut best_growth) = (0, 0, 0.0);
    for (count, index) in (1..).zip(&small) {
        let largest = files[*index].live_bytes.max(1);
        total += largest;
        let growth = total as f64 / largest as f64;
        if total <= target_bytes && growth >= best_growth {
            (best_count, best_growth) = (count, growth);
        }
    }
    small.truncate(best_count);
    small
}

#[cfg(test)]
mod tests {
    use super::*;

    const TARGET: u64 = 128 << 20;

    fn file(live_bytes: u64, deleted_bytes: u64, delete_files: usize) -> MergeCandidate {
        MergeCandidate { live_bytes, deleted_bytes, delete_files }
    }

    /// Makes 10,000 commits with one round of merging after each. Returns the number of times that
    /// the average byte was copied.
    fn copies(size_of: fn(u64) -> u64, has_updates: bool) -> u64 {
        let (mut files, mut appended, mut copied) = (Vec::<MergeCandidate>::new(), 0, 0);
        for commit in 0..10_000 {
            files.iter_mut().for_each(|file| file.delete_files = has_updates.into());
            files.push(file(size_of(commit), 0, 0));
            appended += size_of(commit);
            for group in merges(&files, TARGET) {
                let bytes = group.iter().map(|index| std::mem::take(&mut files[*index].live_bytes)).sum();
                assert!(bytes <= TARGET);
                files.push(file(bytes, 0, 0));
                copied += bytes;
            }
            files.retain(|file| file.live_bytes > 0 && file.is_small(TARGET));
            assert!(files.iter().map(|file| 1 + file.delete_files).sum::<usize>() <= SMALL_FILES_MAX, "{files:?}");
        }
        copied.div_ceil(appended)
    }

    #[test]
    fn ten_thousand_commits_leave_few_small_files_and_copy_each_byte_a_few_times() {
        let sizes: [fn(u64) -> u64; 5] = [|_| 4000, |_| 1 << 20, |n| 1 + n, |n| 10_000 - n, |n| 1000 << (n * n % 13)];
        for size_of in sizes {
            let (appends, updates) = (copies(size_of, false), copies(size_of, true));
            assert!(appends <= 10 && updates <= 25, "{appends} and {updates} copies");
        }
    }

    #[test]
    fn a_large_file_is_copied_only_because_of_its_deletes() {
        assert!(merges(&[file(TARGET / 2, TARGET / 5, 1); 100], TARGET).is_empty());
        assert_eq!(merges(&[file(10, 1000, 1), file(TARGET / 2, TARGET / 3, 1)], TARGET), [[1]]);
        assert_eq!(merges(&[file(TARGET, 0, 4), file(TARGET, 0, 5)], TARGET), [[1]]);
    }
}
