//! Requests about items that belong to several shards: one call to each shard that owns some of
//! them.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_model::ShardId;

use crate::calls::crossing::CallGroup;
use crate::calls::sharded::{Call, Lane, Sharded};

/// The items of a request that one shard owns.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Share<P, T> {
    /// The place of each item in the request.
    pub places: Vec<P>,
    /// The items, in the order of the request.
    pub items: Vec<T>,
}

/// Divides items among the shards that own them. Each item comes with its owner and its place in
/// the request.
pub fn by_owner<P, T>(items: impl IntoIterator<Item = (ShardId, P, T)>) -> BTreeMap<ShardId, Share<P, T>> {
    let mut shares: BTreeMap<ShardId, Share<P, T>> = BTreeMap::new();
    for (owner, place, item) in items {
        let share = shares.entry(owner).or_insert_with(|| Share { places: Vec::new(), items: Vec::new() });
        share.places.push(place);
        share.items.push(item);
    }
    shares
}

impl<S: 'static> Sharded<S> {
    /// Runs `work` on each shard that owns some of `items`, with the items that it owns. Returns
    /// the places of these items together with each call.
    ///
    /// All calls are made before this function returns, so they run concurrently. See
    /// [`Sharded::on_async`]. Only the last answer wakes this shard, so `work` must not wait for
    /// anything that the caller does with another answer. After a timeout, the caller finds the
    /// answers that were given until then.
    pub fn on_owners<P, T: Send + 'static, R: Send + 'static, F: Future<Output = R> + 'static>(
        &self,
        lane: Lane,
        items: impl IntoIterator<Item = (ShardId, P, T)>,
        work: impl FnOnce(Rc<S>, Vec<T>) -> F + Clone + Send + 'static,
    ) -> Vec<(Vec<P>, Call<R>)> {
        let group = CallGroup::default();
        let call = |(owner, share): (ShardId, Share<P, T>)| {
            let work = work.clone();
            (share.places, self.on_async_in(&group, owner, lane, move |part| work(part, share.items)))
        };
        by_owner(items).into_iter().map(call).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_owner_gets_its_items_in_their_order() {
        let items = [(1, 'a'), (0, 'b'), (1, 'c')].into_iter().enumerate();
        let shares = by_owner(items.map(|(place, (owner, item))| (ShardId(owner), place, item)));
        let share = |places: &[usize], items: &[char]| Share { places: places.to_vec(), items: items.to_vec() };
        assert_eq!(
            shares,
            BTreeMap::from([(ShardId(0), share(&[1], &['b'])), (ShardId(1), share(&[0, 2], &['a', 'c']))])
        );
    }
}
