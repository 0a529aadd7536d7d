//! The controller's exchanges with other brokers about the format level, before it founds the
//! cluster or raises the level.

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::{FormatLevel, NodeId};
use ailurus_rpc::{CallError, Peer};
use ailurus_rt::{self as rt, TaskClass};

use super::messages::{PeerRequest, call};
use crate::controller::features::FeatureRefusal;

/// Time within which a running broker prepares its data directory.
const PREPARE_TIME_MAX: Duration = Duration::from_secs(3);
/// Time within which a running broker accepts a connection.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(1);

/// Returns the highest level that this broker and all `founders` support. A founder that does not
/// accept a connection is left out: the cluster is empty, so it loses nothing if it must be
/// upgraded before it can join.
pub(super) async fn common_level(own: FormatLevel, founders: Vec<Peer>) -> FormatLevel {
    let (mut level, deadline) = (own, rt::now() + CONNECT_TIME_MAX);
    for founder in founders {
        if let Ok(connection) = rt::timeout(deadline - rt::now().min(deadline), founder.until_connected()).await {
            level = level.min(connection.level_max());
        }
    }
    level
}

/// Asks the `others` to prepare their data directories for `level`. Brokers that are stopped or
/// starting are left out, because they learn the level before they open a partition.
///
/// # Errors
/// A broker runs and has not confirmed.
pub(super) async fn prepare(others: Vec<(NodeId, Rc<Peer>)>, level: FormatLevel) -> Result<(), FeatureRefusal> {
    let ask = |(broker, peer): (NodeId, Rc<Peer>)| {
        rt::spawn(TaskClass::Cluster, async move {
            let refused = |why: String| FeatureRefusal::Unprepared(unprepared(broker, level, &why));
            if peer.connection().is_some_and(|connection| connection.level_max() < level) {
                return Err(refused("it runs an older release".to_owned()));
            }
            match call::<Result<(), String>>(&peer, &PeerRequest::PrepareLevel(level), PREPARE_TIME_MAX).await {
                Ok(prepared) => prepared.map_err(refused),
                Err(CallError::Unserved | CallError::Unconnected(_)) => Ok(()),
                Err(error) => Err(FeatureRefusal::Unanswered(unprepared(broker, level, &error.to_string()))),
            }
        })
    };
    for answer in others.into_iter().map(ask).collect::<Vec<_>>() {
        answer.await?;
    }
    Ok(())
}

/// Returns the sentence about a broker that has not prepared its data directory.
pub(super) fn unprepared(broker: NodeId, level: FormatLevel, why: &str) -> String {
    format!(
        "broker {broker} has not prepared its data directory for format level {level}: {why}; the level is unchanged"
    )
}
