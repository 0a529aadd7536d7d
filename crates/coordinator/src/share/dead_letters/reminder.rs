//! Reminds the leaders of partitions of their held records. A new leader would otherwise learn of
//! them only with the group's next fetch, and the group may have no member left.

use std::time::Duration;

use ailurus_rt::{self as rt, Sharded};

use super::calls::ask_each;
use super::messages::DeadLetterVerb;
use crate::group::coordinator::GroupCoordinator;

/// Interval between two reminders.
const REMINDER_INTERVAL: Duration = Duration::from_secs(5);

/// Sends the reminders for the groups that this shard coordinates.
pub(crate) async fn remind_leaders(coordinators: Sharded<GroupCoordinator>) {
    loop {
        rt::sleep_lazily(REMINDER_INTERVAL).await;
        let runtimes = coordinators.local().runtimes().into_iter();
        let holding: Vec<_> = runtimes.flat_map(|it| it.look(|stm| stm.shares().holding())).flatten().collect();
        ask_each(coordinators, &holding, DeadLetterVerb::Resume, |_, _, _| ()).await;
    }
}
