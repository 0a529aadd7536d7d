//! The limit of a mirror's bandwidth. All shards of all brokers charge what they have fetched to
//! one account, so the partitions that lag can use the whole limit.

use std::time::Duration;

use ailurus_rt::{self as rt, Instant};

/// The time for which unused bandwidth can be saved.
const BURST: Duration = Duration::from_millis(250);

/// Charges bytes to the limit of a mirror, and waits until they are within it.
pub(crate) type BandwidthGate = std::rc::Rc<dyn Fn(u64) -> rt::LocalBoxFuture<()>>;

/// The account of one mirror.
pub(crate) struct BandwidthAccount {
    bytes_per_second: u64,
    /// The time at which all charged bytes are within the limit.
    paid_at: Instant,
}

impl BandwidthAccount {
    pub(crate) fn new() -> Self {
        BandwidthAccount { bytes_per_second: 0, paid_at: Instant::ZERO }
    }

    /// Charges `bytes`, and returns the time that their sender must wait.
    pub(crate) fn charge(&mut self, bytes: u64, bytes_per_second: u64, now: Instant) -> Duration {
        if std::mem::replace(&mut self.bytes_per_second, bytes_per_second) != bytes_per_second {
            self.paid_at = now;
        }
        self.paid_at = self.paid_at.max(now) + time_for(bytes, bytes_per_second);
        (self.paid_at - now).saturating_sub(BURST)
    }
}

/// Returns the time that `bytes` take within a limit. A limit of 0 stands for none.
pub(crate) fn time_for(bytes: u64, bytes_per_second: u64) -> Duration {
    Duration::from_micros(bytes.saturating_mul(1_000_000).checked_div(bytes_per_second).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn senders_share_the_limit_and_a_new_limit_forgives_the_debt() {
        let (mut account, now) = (BandwidthAccount::new(), Instant::ZERO + Duration::from_secs(9));
        let waits = [100, 1000, 1000].map(|bytes| account.charge(bytes, 1000, now).as_millis());
        assert_eq!(waits, [0, 850, 1850]);
        assert_eq!(account.charge(1000, 2000, now).as_millis(), 250);
    }
}
