//! Questions that the console asks every broker, for data that no Kafka request gives.
//!
//! A call has the name of the question and then the question, and its response has the answer, all
//! encoded with postcard. A question or an answer that changes gets a new name. A broker refuses
//! a name that it does not know.

use std::rc::Rc;
use std::time::Duration;

use ailurus_model::NodeId;
use ailurus_rpc::Channel;
use ailurus_rt::{self as rt, LocalBoxFuture};
use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::shard::{ConsoleShard, WorkContext};

/// Time limit for the answer of one broker.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(3);

/// A question to a broker. No rights apply to it, so the asking handler must check them.
pub(crate) trait BrokerQuestion: Serialize + DeserializeOwned + 'static {
    /// The name in calls between brokers.
    const NAME: &'static str;
    /// The answer of one broker.
    type Answer: Serialize + DeserializeOwned + 'static;

    /// Answers the question on the first shard of a broker.
    async fn answer(self, shard: Rc<ConsoleShard>) -> Self::Answer;
}

/// The name of a question, and the function that answers its encoded form.
pub(crate) type Row = (&'static str, fn(Rc<ConsoleShard>, &[u8]) -> Option<LocalBoxFuture<Vec<u8>>>);

/// Returns the row of `R` in the table of questions.
pub(crate) fn row<R: BrokerQuestion>() -> Row {
    (R::NAME, |shard, encoded| {
        let question: R = postcard::from_bytes(encoded).ok()?;
        Some(Box::pin(async move { encode(&question.answer(shard).await) }))
    })
}

/// Answers the questions of other brokers until the console stops.
pub(crate) fn listen(shard: &Rc<ConsoleShard>, table: Vec<Row>) {
    let served = Rc::downgrade(shard);
    shard.relay().calls().serve(Channel::Console, move |call| {
        let begin = || {
            let (name, question): (&str, _) = postcard::take_from_bytes(&call).ok()?;
            let (_, answer) = table.iter().find(|(known, _)| *known == name)?;
            answer(served.upgrade()?, question)
        };
        let answer = begin();
        Box::pin(async move { Some(answer?.await.into()) })
    });
}

impl WorkContext {
    /// Asks all brokers at the same time. A broker that gives no answer has the reason instead.
    pub(crate) async fn ask_brokers<R: BrokerQuestion>(&self, question: R) -> Vec<(NodeId, Result<R::Answer, String>)> {
        let (cluster, call) = (self.shard.cluster(), Bytes::from(encode(&(R::NAME, &question))));
        let others: Vec<NodeId> = cluster.state().nodes().filter(|broker| *broker != cluster.node()).collect();
        let start = |broker| rt::spawn(rt::TaskClass::Admin, ask::<R>(self.shard.clone(), broker, call.clone()));
        let calls: Vec<_> = others.into_iter().map(|broker| (broker, start(broker))).collect();
        let mut answers = vec![(cluster.node(), Ok(question.answer(self.shard.clone()).await))];
        for (broker, call) in calls {
            answers.push((broker, call.await));
        }
        answers.sort_by_key(|(broker, _)| *broker);
        answers
    }
}

async fn ask<R: BrokerQuestion>(shard: Rc<ConsoleShard>, broker: NodeId, call: Bytes) -> Result<R::Answer, String> {
    let called = rt::timeout(ANSWER_TIME_MAX, shard.relay().calls().call(broker, Channel::Console, &call));
    let response = called.await.map_err(|_| format!("broker {broker} has not answered in time"))?;
    let answer = postcard::from_bytes(&response.map_err(|error| error.to_string())?);
    answer.map_err(|error| format!("the answer of broker {broker} cannot be read: {error:?}"))
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(value).expect("questions and answers are plain data")
}
