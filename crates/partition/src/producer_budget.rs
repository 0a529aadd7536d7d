//! Limits the memory for idempotent producers over all partitions of a shard.
//!
//! Every partition reports how many producers it remembers. When all partitions together exceed the
//! limit, those with the most producers forget their least recently active ones. The most recent
//! producer of each partition is always kept and does not count towards the limit.
//!
//! Producers with an open transaction cannot be forgotten. They may take half of the budget, and
//! further transactions are refused. One open transaction of each partition does not count.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};

use crate::producers::{PRODUCER_BYTES, Producers};

/// When the limit is exceeded, one in this many producers is forgotten at once. So this work is not
/// needed for every append.
const FORGOTTEN_PART: usize = 8;

/// The producer budget of one shard.
pub struct ProducerBudget {
    most: usize,
    known: Cell<usize>,
    /// The part of `known` that has an open transaction.
    open: Cell<usize>,
    shares: RefCell<Vec<Weak<BudgetShare>>>,
}

/// The part of the budget that one partition uses.
pub(crate) struct BudgetShare {
    budget: Rc<ProducerBudget>,
    producers: Rc<RefCell<Producers>>,
    /// Number of producers that may be forgotten.
    known: Cell<usize>,
    /// Number of producers with an open transaction, without the first one.
    open: Cell<usize>,
}

impl ProducerBudget {
    /// Creates a budget of `bytes` bytes.
    pub fn new(bytes: u64) -> Rc<ProducerBudget> {
        let most = usize::try_from(bytes / PRODUCER_BYTES).unwrap_or(usize::MAX);
        Rc::new(ProducerBudget { most, known: Cell::new(0), open: Cell::new(0), shares: RefCell::default() })
    }

    /// Returns the number of remembered producers in all partitions, without the most recent one of
    /// each.
    pub fn known(&self) -> usize {
        self.known.get()
    }

    /// Counts `producers` in the budget until the returned share is dropped.
    pub(crate) fn share(self: &Rc<Self>, producers: &Rc<RefCell<Producers>>) -> Rc<BudgetShare> {
        let share = Rc::new(BudgetShare {
            budget: self.clone(),
            producers: producers.clone(),
            known: Cell::new(0),
            open: Cell::new(0),
        });
        self.add(&share);
        share.update();
        share
    }

    fn add(&self, share: &Rc<BudgetShare>) {
        let mut shares = self.shares.borrow_mut();
        if shares.len() == shares.capacity() {
            // The shares of deleted partitions are removed before the list grows.
            shares.retain(|share| share.strong_count() > 0);
        }
        shares.push(Rc::downgrade(share));
    }

    fn forget_some(&self) {
        self.shares.borrow_mut().retain(|share| share.strong_count() > 0);
        let shares: Vec<Rc<BudgetShare>> = self.shares.borrow().iter().filter_map(Weak::upgrade).collect();
        let wanted = (self.most - self.most / FORGOTTEN_PART).saturating_sub(self.open.get());
        let kept_with = |each: usize| shares.iter().map(|share| share.known.get().min(each)).sum::<usize>();
        // Find the highest limit per partition with which all partitions together are within the
        // budget.
        let (mut fits, mut too_many) = (0, shares.iter().map(|share| share.known.get()).max().unwrap_or(0) + 1);
        while fits + 1 < too_many {
            let middle = usize::midpoint(fits, too_many);
            if kept_with(middle) <= wanted { fits = middle } else { too_many = middle }
        }
        for share in shares.iter().filter(|share| share.known.get() > fits) {
            share.producers.borrow_mut().forget_all_but_last_and(fits);
            share.count();
        }
    }
}

impl BudgetShare {
    /// Updates the budget after the partition may have added producers. Forgets producers if the
    /// limit is exceeded.
    pub(crate) fn update(&self) {
        let before = self.budget.known.get();
        self.count();
        if self.budget.known.get() > before.max(self.budget.most) {
            self.budget.forget_some();
        }
    }

    /// Returns whether the shard has memory for a further open transaction.
    pub(crate) fn admits_transaction(&self) -> bool {
        self.budget.open.get() < self.budget.most / 2
    }

    fn count(&self) {
        let producers = self.producers.borrow();
        self.set(producers.count_beside_last(), producers.transactions().open().len().saturating_sub(1));
    }

    fn set(&self, known: usize, open: usize) {
        let (known_before, open_before) = (self.known.replace(known), self.open.replace(open));
        self.budget.known.update(|all| all + known + open - known_before - open_before);
        self.budget.open.update(|all| all + open - open_before);
    }
}

impl Drop for BudgetShare {
    fn drop(&mut self) {
        self.set(0, 0);
    }
}

#[cfg(test)]
mod tests {
    use ailurus_model::Offset;

    use super::*;
    use crate::producers::ProducerBatch;

    struct Partition {
        producers: Rc<RefCell<Producers>>,
        share: Rc<BudgetShare>,
    }

    impl Partition {
        fn new(budget: &Rc<ProducerBudget>) -> Self {
            let producers = Rc::default();
            Partition { share: budget.share(&producers), producers }
        }

        /// Appends the first batch of a producer, at the offset `producer_id`.
        fn append(&self, producer_id: i64) {
            let batch =
                ProducerBatch { producer_id, producer_epoch: 0, first_sequence: 0, last_sequence: 0, max_timestamp: 0 };
            self.producers.borrow_mut().replay(&batch, Offset(producer_id), Offset::ZERO, 0);
            self.share.update();
        }

        /// Refuses a batch of an unknown producer that does not begin with sequence number 0.
        fn refuse(&self, producer_id: i64) {
            let batch =
                ProducerBatch { producer_id, producer_epoch: 0, first_sequence: 9, last_sequence: 9, max_timestamp: 0 };
            self.producers.borrow_mut().refused(&batch, 0);
            self.share.update();
        }

        fn known(&self) -> Vec<i64> {
            self.producers.borrow().describe().iter().map(|producer| producer.producer_id).collect()
        }
    }

    #[test]
    fn the_largest_partitions_forget_producers_first_and_keep_the_last_one() {
        let budget = ProducerBudget::new(16 * PRODUCER_BYTES);
        let [busy, quiet, other] = [0; 3].map(|_| Partition::new(&budget));
        (1..4).for_each(|id| quiet.append(id));
        (0..15).for_each(|id| busy.append(id));
        other.append(7);
        assert_eq!((budget.known(), busy.known().len()), (16, 15));
        let logged = ailurus_rt::Limit::ProducerMemory.count();
        other.append(8);
        assert_eq!(ailurus_rt::Limit::ProducerMemory.count(), logged + 3);
        assert_eq!((budget.known(), quiet.known(), other.known()), (14, vec![1, 2, 3], vec![7, 8]));
        assert_eq!(busy.known(), (3..15).collect::<Vec<_>>());
        drop(busy);
        assert_eq!(budget.known(), 3);
    }

    #[test]
    fn two_producers_can_alternate_with_any_number_of_partitions() {
        let budget = ProducerBudget::new(16 * PRODUCER_BYTES);
        let many: Vec<Partition> = (0..40).map(|_| Partition::new(&budget)).collect();
        many.iter().for_each(|partition| partition.append(5));
        many[0].append(6);
        assert_eq!((many[0].known(), budget.known()), (vec![5, 6], 1));
        assert!(many[1..].iter().all(|partition| partition.known() == [5]));
    }

    #[test]
    fn refused_batches_use_the_budget_and_are_forgotten_first() {
        let budget = ProducerBudget::new(16 * PRODUCER_BYTES);
        let [one, other] = [0; 2].map(|_| Partition::new(&budget));
        (0..8).for_each(|id| one.append(id));
        (0..9).for_each(|id| one.refuse(100 + id));
        assert_eq!(budget.known(), 16);
        other.refuse(100);
        assert_eq!((budget.known(), one.known().len()), (8, 8));
    }

    #[test]
    fn deleted_partitions_release_their_budget() {
        let budget = ProducerBudget::new(16 * PRODUCER_BYTES);
        (0..1000).for_each(|_| drop(Partition::new(&budget)));
        assert!(budget.shares.borrow().len() < 10);
    }
}
