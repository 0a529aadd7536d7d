//! A bounded queue from one thread to one other thread.
//!
//! ```text
//!  producer                     slots (power of two)                    consumer
//!  tail ----publish (Release)---> [..][x][x][x][..] <---free (Release)---- head
//! ```
//!
//! Invariants: `head <= tail <= head + capacity`. The slots in `head..tail` contain values, and all
//! other slots are uninitialized. Each end owns its index and keeps an older copy of the other
//! end's index, so that most operations do not access a cache line that the other thread writes.

use std::cell::{Cell, UnsafeCell};
use std::mem::MaybeUninit;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Aligns a value so that two values written by different cores never share a cache line, nor the
/// neighbouring line that the prefetcher loads with it.
#[repr(align(128))]
#[derive(Default)]
pub(crate) struct Padded<T>(pub(crate) T);

struct Ring<T> {
    slots: Box<[UnsafeCell<MaybeUninit<T>>]>,
    mask: usize,
    /// The next slot to read. Written only by the consumer.
    head: Padded<AtomicUsize>,
    /// The next slot to write. Written only by the producer.
    tail: Padded<AtomicUsize>,
}

// SAFETY: a slot is written only by the producer while the slot is outside `head..tail`, and read
// only by the consumer while it is inside. The Release store of an index and the Acquire load by
// the other end order the two accesses. Values move between threads, hence `T: Send`.
#[allow(unsafe_code, reason = "see SAFETY above")]
unsafe impl<T: Send> Sync for Ring<T> {}

/// The writing end of a queue. Not `Sync`: only one thread at a time may use it.
pub(crate) struct RingProducer<T> {
    ring: Arc<Ring<T>>,
    tail: Cell<usize>,
    head_seen: Cell<usize>,
}

/// The reading end of a queue. Not `Sync`: only one thread at a time may use it.
pub(crate) struct RingConsumer<T> {
    ring: Arc<Ring<T>>,
    head: Cell<usize>,
    tail_seen: Cell<usize>,
}

/// Creates a queue for at least `capacity` values.
pub(crate) fn ring<T: Send>(capacity: usize) -> (RingProducer<T>, RingConsumer<T>) {
    let capacity = capacity.max(2).next_power_of_two();
    let ring = Arc::new(Ring {
        slots: (0..capacity).map(|_| UnsafeCell::new(MaybeUninit::uninit())).collect(),
        mask: capacity - 1,
        head: Padded::default(),
        tail: Padded::default(),
    });
    let producer = RingProducer { ring: ring.clone(), tail: Cell::new(0), head_seen: Cell::new(0) };
    (producer, RingConsumer { ring, head: Cell::new(0), tail_seen: Cell::new(0) })
}

impl<T> RingProducer<T> {
    /// Appends `value`, or returns it if the queue is full. The value is immediately visible to the
    /// consumer.
    pub(crate) fn push(&self, value: T) -> Result<(), T> {
        let tail = self.tail.get();
        if tail.wrapping_sub(self.head_seen.get()) > self.ring.mask {
            self.head_seen.set(self.ring.head.0.load(Ordering::Acquire));
            if tail.wrapping_sub(self.head_seen.get()) > self.ring.mask {
                return Err(value);
            }
        }
        // SAFETY: `tail - head <= mask`, so this slot is outside `head..tail`, and the consumer
        // does not access it until the store below. There is only one producer.
        #[allow(unsafe_code, reason = "see SAFETY")]
        unsafe {
            (*self.ring.slots[tail & self.ring.mask].get()).write(value);
        }
        self.tail.set(tail.wrapping_add(1));
        self.ring.tail.0.store(tail.wrapping_add(1), Ordering::Release);
        Ok(())
    }
}

impl<T> RingConsumer<T> {
    /// Removes and returns the oldest value.
    pub(crate) fn pop(&self) -> Option<T> {
        let head = self.head.get();
        if head == self.tail_seen.get() && !self.look() {
            return None;
        }
        // SAFETY: `head != tail`, so the slot is inside `head..tail`. The producer wrote it before
        // its Release store of `tail`, which this thread has acquired, and does not access it until
        // the store below. There is only one consumer.
        #[allow(unsafe_code, reason = "see SAFETY")]
        let value = unsafe { (*self.ring.slots[head & self.ring.mask].get()).assume_init_read() };
        self.head.set(head.wrapping_add(1));
        self.ring.head.0.store(head.wrapping_add(1), Ordering::Release);
        Some(value)
    }

    /// Returns true if the queue is empty.
    pub(crate) fn is_empty(&self) -> bool {
        self.head.get() == self.tail_seen.get() && !self.look()
    }

    fn look(&self) -> bool {
        self.tail_seen.set(self.ring.tail.0.load(Ordering::Acquire));
        self.head.get() != self.tail_seen.get()
    }
}

impl<T> Drop for Ring<T> {
    fn drop(&mut self) {
        let (head, tail) = (*self.head.0.get_mut(), *self.tail.0.get_mut());
        let mut place = head;
        while place != tail {
            // SAFETY: both ends are dropped, because this function has `&mut`. The slots in
            // `head..tail` contain values.
            #[allow(unsafe_code, reason = "see SAFETY")]
            unsafe {
                self.slots[place & self.mask].get_mut().assume_init_drop();
            }
            place = place.wrapping_add(1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_queue_is_first_in_first_out_and_bounded() {
        let (producer, consumer) = ring(4);
        for round in 0..10 {
            for value in 0..4 {
                assert_eq!(producer.push(round * 4 + value), Ok(()));
            }
            assert_eq!(producer.push(99), Err(99));
            for value in 0..4 {
                assert_eq!(consumer.pop(), Some(round * 4 + value));
            }
            assert_eq!(consumer.pop(), None);
            assert!(consumer.is_empty());
        }
    }

    #[test]
    fn values_left_in_the_queue_are_dropped_once() {
        let value = Arc::new(());
        let (producer, consumer) = ring(8);
        for _ in 0..5 {
            producer.push(value.clone()).expect("space");
        }
        drop(consumer.pop());
        drop((producer, consumer));
        assert_eq!(Arc::strong_count(&value), 1);
    }

    #[test]
    #[allow(clippy::disallowed_methods, reason = "the test is about threads")]
    fn two_threads_see_every_value_in_order() {
        const COUNT: u64 = 200_000;
        let (producer, consumer) = ring(64);
        let writer = std::thread::spawn(move || {
            for value in 0..COUNT {
                while producer.push(value).is_err() {
                    std::hint::spin_loop();
                }
            }
        });
        let mut next = 0;
        while next < COUNT {
            match consumer.pop() {
                Some(value) => {
                    assert_eq!(value, next);
                    next += 1;
                }
                None => std::thread::yield_now(),
            }
        }
        writer.join().expect("the writer ends");
    }
}
