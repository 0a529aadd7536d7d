//! The timestamps that the input gives its records: their unit, and their age.

use std::collections::BTreeMap;

use ailurus_client::Client;
use ailurus_client::admin::Resource;
use ailurus_rt as rt;
use clap::ValueEnum;

use crate::args::units::{show_age, show_time_beside};
use crate::output::report::tell;

/// Records younger than this need no look at the retention of their topic.
const RECENT_MS: i64 = 60_000;

/// The unit of a Unix time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum TimestampUnit {
    S,
    Ms,
    Us,
    Ns,
}

impl TimestampUnit {
    /// Returns the unit in which `number` is a time from 2001 to 2286. It is `Ms` for other
    /// numbers.
    fn implied_by(number: i64) -> TimestampUnit {
        match number.checked_ilog10() {
            Some(9) => TimestampUnit::S,
            Some(15) => TimestampUnit::Us,
            Some(18) => TimestampUnit::Ns,
            _ => TimestampUnit::Ms,
        }
    }

    fn name(self) -> &'static str {
        ["seconds", "milliseconds", "microseconds", "nanoseconds"][self as usize]
    }

    fn to_millis(self, number: i64) -> i64 {
        match self {
            _ if number < 0 => number,
            TimestampUnit::S => number.saturating_mul(1000),
            TimestampUnit::Ms => number,
            TimestampUnit::Us => number / 1000,
            TimestampUnit::Ns => number / 1_000_000,
        }
    }
}

/// Converts the timestamps of one command, and remembers the oldest one of each topic.
pub(super) struct InputTimestamps {
    unit: Option<TimestampUnit>,
    has_warned: bool,
    oldest: BTreeMap<String, i64>,
}

impl InputTimestamps {
    /// Without a `unit`, the number of digits decides.
    pub(super) fn new(unit: Option<TimestampUnit>) -> Self {
        InputTimestamps { unit, has_warned: false, oldest: BTreeMap::new() }
    }

    /// Returns a timestamp in milliseconds. One that `is_exact` has that unit already.
    pub(super) fn millis(&mut self, topic: &str, number: i64, is_exact: bool) -> i64 {
        let implied = if is_exact { TimestampUnit::Ms } else { TimestampUnit::implied_by(number) };
        let millis = self.unit.unwrap_or(implied).to_millis(number);
        if self.unit.is_none() && implied != TimestampUnit::Ms && !std::mem::replace(&mut self.has_warned, true) {
            let (unit, time) = (implied.name(), show_time_beside(millis, rt::unix_ms()));
            tell(&format!(
                "warning: timestamps such as {number} are read as {unit}, which is {time}; see --timestamp-unit"
            ));
        }
        match self.oldest.get_mut(topic) {
            _ if millis < 0 => {}
            Some(oldest) => *oldest = millis.min(*oldest),
            None => _ = self.oldest.insert(topic.to_owned(), millis),
        }
        millis
    }

    /// Warns of each topic whose retention has already passed for a record.
    pub(super) async fn warn_of_retention(&self, client: &Client) {
        let now = rt::unix_ms();
        for (topic, oldest) in self.oldest.iter().filter(|(_, oldest)| now - **oldest > RECENT_MS) {
            // A producer need not have the right to read the settings.
            let Ok(entries) = client.describe_configs(&Resource::Topic(topic.clone()), false).await else { continue };
            let value = |name: &str| entries.iter().find(|it| it.name == name).and_then(|it| it.value.as_deref());
            let applies = value("cleanup.policy").is_some_and(|it| it.contains("delete"))
                && value("message.timestamp.type") != Some("LogAppendTime");
            let retention = value("retention.ms").and_then(|it| it.parse::<i64>().ok()).filter(|_| applies);
            if let Some(retention) = retention.filter(|retention| (0..now - oldest).contains(retention)) {
                let (time, kept) = (show_time_beside(*oldest, now), show_age(retention));
                tell(&format!(
                    "warning: the oldest record is from {time}, and topic {topic} keeps records for {kept}, so \
                     retention may delete it at any moment; `ailurus topic alter` can raise retention.ms"
                ));
            }
        }
    }
}
