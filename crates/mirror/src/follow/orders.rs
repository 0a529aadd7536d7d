//! Sends the orders of a mirror to the controller.

use ailurus_cluster::controller::Unavailable;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::controller::mirrors::MirrorOrder;
use ailurus_cluster::controller::topics::TopicRefusal;
use ailurus_rt::BorrowingFuture;

/// Maximum number of topics or ACLs in one command, so that its delta stays small.
const ORDERS_MAX: usize = 200;

/// A function that sends a command to the controller. The sender of a request audits the
/// command, too.
pub(crate) type OrderSender<'a> = &'a dyn Fn(Command) -> BorrowingFuture<'a, Result<Reply, Unavailable>>;

/// Returns the outcome of each of `orders`.
pub(crate) async fn send(submit: OrderSender<'_>, orders: Vec<MirrorOrder>) -> Vec<Result<(), TopicRefusal>> {
    let mut outcomes = Vec::new();
    for part in orders.chunks(ORDERS_MAX) {
        match submit(Command::Mirror(part.to_vec())).await {
            Ok(Reply::Topics(decided)) => outcomes.extend(decided.into_iter().map(|outcome| outcome.map(drop))),
            _ => break,
        }
    }
    outcomes.resize(orders.len(), Err(TopicRefusal::Unavailable));
    outcomes
}

/// Returns the sentence for a refusal.
pub(crate) fn reason(refusal: &TopicRefusal) -> &str {
    match refusal {
        TopicRefusal::InvalidName(why)
        | TopicRefusal::InvalidPartitions(why)
        | TopicRefusal::InvalidReplicationFactor(why)
        | TopicRefusal::InvalidAssignment(why)
        | TopicRefusal::InvalidConfig(why)
        | TopicRefusal::InvalidRequest(why)
        | TopicRefusal::PolicyViolation(why) => why,
        TopicRefusal::Exists => "this cluster has another topic with the name",
        TopicRefusal::UnknownTopic | TopicRefusal::UnknownTopicId => "the topic was deleted",
        TopicRefusal::Unavailable | TopicRefusal::NotMoving | TopicRefusal::Throttled => {
            "the controller has not answered"
        }
    }
}
