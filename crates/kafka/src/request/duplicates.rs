//! Finds and removes the items that a request names more than once. Requests may be large, so all
//! functions take linear time.

use std::hash::Hash;

use ailurus_base::{HashMap, HashSet};

/// Returns the keys that occur more than once.
pub fn repeated<K: Hash + Eq + Clone>(keys: impl IntoIterator<Item = K>) -> HashSet<K> {
    let mut seen = HashSet::default();
    keys.into_iter().filter(|key| !seen.insert(key.clone())).collect()
}

/// Returns, for each name, the numbers that occur more than once with it. A name is hashed once
/// for each entry and not for each number, because a client may send a very long one.
pub fn repeated_numbers<'a>(
    entries: impl Iterator<Item = (&'a str, impl Iterator<Item = i32>)>,
) -> HashMap<&'a str, HashSet<i32>> {
    let mut all: HashMap<&str, Vec<i32>> = HashMap::default();
    for (name, numbers) in entries {
        all.entry(name).or_default().extend(numbers);
    }
    all.into_iter().map(|(name, numbers)| (name, repeated(numbers))).collect()
}

/// Keeps the first entry of each key. Handlers with long responses use this to describe an item
/// once per request, however often it is named. Otherwise a short request could cause a response of
/// a thousand times its size.
pub fn once<T, K: Hash + Eq>(entries: Vec<T>, key: impl Fn(&T) -> K) -> Vec<T> {
    let mut seen = HashSet::default();
    entries.into_iter().filter(|entry| seen.insert(key(entry))).collect()
}

/// Removes repeated pairs of name and number, and keeps the first of each. A name may still occur
/// more than once, with different numbers.
pub fn distinct<K: Hash + Eq + Clone>(entries: impl Iterator<Item = (K, Vec<i32>)>) -> Vec<(K, Vec<i32>)> {
    let mut seen: HashMap<K, HashSet<i32>> = HashMap::default();
    let rest = |(name, mut numbers): (K, Vec<i32>)| {
        let seen = seen.entry(name.clone()).or_default();
        numbers.retain(|number| seen.insert(*number));
        (name, numbers)
    };
    entries.map(rest).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_of_equal_entries_keeps_its_place() {
        assert_eq!(once(vec![(2, 'a'), (1, 'b'), (2, 'c'), (3, 'd')], |entry| entry.0), [(2, 'a'), (1, 'b'), (3, 'd')]);
    }

    #[test]
    fn distinct_keeps_each_pair_once() {
        let entries = [('a', vec![1, 2, 1]), ('b', vec![1]), ('a', vec![2, 3]), ('b', vec![1])];
        let left = [('a', vec![1, 2]), ('b', vec![1]), ('a', vec![3]), ('b', vec![])];
        assert_eq!(distinct(entries.into_iter()), left);
    }

    #[test]
    fn numbers_are_repeated_across_the_entries_of_one_name() {
        let entries = [("a", [1, 2]), ("b", [1, 3]), ("a", [2, 3])];
        let twice = repeated_numbers(entries.into_iter().map(|(name, numbers)| (name, numbers.into_iter())));
        assert_eq!((&twice["a"], twice["b"].len()), (&HashSet::from_iter([2]), 0));
    }

    #[test]
    fn only_entries_that_occur_twice_are_repeated() {
        assert_eq!(repeated([1, 2, 3, 2, 2, 1]), HashSet::from_iter([1, 2]));
        assert!(repeated([1, 2, 3]).is_empty());
    }
}
