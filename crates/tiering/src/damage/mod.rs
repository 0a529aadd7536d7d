//! Missing and damaged objects. The leader of a partition finds them, and keeps them in memory.
//!
//! `scrub` checks all objects at a low rate, and `leaving` those whose records are about to leave
//! the disks. [`repair`] replaces damaged objects, and [`report`] collects the rest for operators.
//! `marks` passes the known damage on to the next leader.

mod leaving;
mod marks;
pub mod repair;
pub mod report;
mod scrub;

use std::rc::Rc;

use ailurus_partition::CheckDepth;
use ailurus_rt as rt;

use crate::shard::{Tiering, TieringShard};

/// Starts the tasks of this shard.
pub(super) fn start(shard: &Rc<TieringShard>, tiering: &Rc<Tiering>) -> [rt::Task<()>; 5] {
    [
        rt::spawn(rt::TaskClass::Compaction, leaving::run(shard.cluster.clone(), tiering.clone())),
        rt::spawn(rt::TaskClass::Compaction, repair::run(shard.clone(), tiering.clone())),
        rt::spawn(rt::TaskClass::Compaction, marks::run(shard.cluster.clone(), tiering.clone())),
        rt::spawn(rt::TaskClass::Recovery, scrub::run(shard.cluster.clone(), tiering.clone(), CheckDepth::Presence)),
        rt::spawn(rt::TaskClass::Recovery, scrub::run(shard.cluster.clone(), tiering.clone(), CheckDepth::Content)),
    ]
}
