//! Checks the passwords of PLAIN against stored credentials, with a limit on the CPU time.
//!
//! A check hashes the password thousands of times, and any stranger can ask for one. Therefore:
//! - Checks run on the thread pool, one at a time for each shard.
//! - After a check that fails, the shard pauses its checks. The pause is so long that all shards
//!   together spend at most half a core on wrong passwords.
//! - Each address has one place in the queue, so that a guesser delays other clients only a little.
//! - A right password is remembered. Clients that connect again do not wait in the queue.

use std::cell::{OnceCell, RefCell};
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::HashSet;
use ailurus_base::sync::{Semaphore, Units, oneshot};
use ailurus_rt as rt;
use ailurus_security::sasl::{Failure, PasswordCheck};

use super::by_address::AddressSemaphores;

/// Number of right passwords that a shard remembers, with 32 bytes each. At the limit, it forgets
/// all of them.
const REMEMBERED_MAX: usize = 4096;

/// The longest pause. The measured time of a check includes its wait for a thread, which can be
/// long while the disk is slow.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The password checks of one shard.
pub(super) struct Passwords {
    /// The key of the fingerprints, drawn at the first check.
    key: OnceCell<[u8; 32]>,
    remembered: RefCell<HashSet<[u8; 32]>>,
    /// Held during a check and the pause after it.
    turn: Rc<Semaphore>,
    /// The place in the queue of each address that waits for a check.
    places: AddressSemaphores,
}

impl Default for Passwords {
    fn default() -> Self {
        Passwords {
            key: OnceCell::new(),
            remembered: RefCell::default(),
            turn: Semaphore::new(1),
            places: AddressSemaphores::new(1),
        }
    }
}

impl Passwords {
    /// Performs a check for a client at `address`. Dropping the future leaves the queue.
    pub(super) async fn check(&self, check: PasswordCheck, address: IpAddr) -> Result<(), Failure> {
        let fingerprint = check.fingerprint(self.key.get_or_init(rt::secret_bytes));
        let is_remembered = || self.remembered.borrow().contains(&fingerprint);
        if is_remembered() {
            return Ok(());
        }
        let place = self.places.acquire(address, 1).await;
        let turn = self.turn.acquire(1).await;
        if is_remembered() {
            return Ok(());
        }
        let (failure, (sender, is_right)) = (check.failure(), oneshot::channel());
        // The task is detached, so that a client cannot skip the pause by closing its connection.
        rt::spawn(rt::TaskClass::Handshake, run(check, sender, [place, turn])).detach();
        if is_right.await != Ok(true) {
            return Err(failure);
        }
        let mut remembered = self.remembered.borrow_mut();
        if remembered.len() >= REMEMBERED_MAX {
            remembered.clear();
        }
        remembered.insert(fingerprint);
        Ok(())
    }
}

async fn run(check: PasswordCheck, result: oneshot::Sender<bool>, _held: [Units; 2]) {
    let began = rt::now();
    let is_right = rt::run_blocking(move || check.run()).await;
    let _the_client_may_be_gone = result.send(is_right);
    if !is_right {
        rt::sleep(pause(began.elapsed(), rt::active_shards())).await;
    }
}

/// Returns the pause after a check that took `spent`, on a broker with this number of shards.
fn pause(spent: Duration, shards: u16) -> Duration {
    (spent * (2 * u32::from(shards) - 1)).min(PAUSE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_shards_together_spend_half_a_core() {
        let spent = Duration::from_millis(2);
        for shards in [1, 2, 64] {
            assert_eq!(spent * u32::from(shards) * 2, spent + pause(spent, shards));
        }
    }
}
