//! The table of the questions that brokers answer, and the samplers whose data the answers need.

use std::rc::Rc;

use crate::reports::{self, Row};
use crate::shard::ConsoleShard;

/// Starts the samplers, and answers the questions of other brokers.
pub(crate) fn start(shard: &Rc<ConsoleShard>) {
    // One row for each question: `reports::row::<Question>()`.
    let table: Vec<Row> = vec![
        reports::row::<super::transactions::UnstablePartitions>(),
        reports::row::<super::offsets::logs::LogsQuestion>(),
        reports::row::<super::offsets::lags::CoordinatedLags>(),
        reports::row::<super::offsets::readers::MemberTopics>(),
        reports::row::<super::offsets::uploads::PendingUploads>(),
        reports::row::<super::groups::ages::RecordAges>(),
        reports::row::<super::groups::history::LagSamples>(),
        reports::row::<super::overview::sampler::LastHour>(),
    ];
    shard.spawn(super::groups::history::sample_lag(shard.clone()));
    shard.spawn(super::overview::sampler::run(shard.clone()));
    reports::listen(shard, table);
}
