//! The calls of one fetch to the shards that own its partitions. They wait there together: the
//! first answer ends the waits of the others.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::Poll;

use ailurus_model::ShardId;
use ailurus_rt::{self as rt, Lane};

use super::waits::{WaitKey, Waiting};
use crate::shard::KafkaShard;
use crate::throttling::payer::paid_by;

/// A call to one owner. Dropping it before it is answered ends the owner's wait.
pub(crate) struct OwnerCall<R> {
    shard: Rc<KafkaShard>,
    owner: ShardId,
    key: WaitKey,
    call: Option<rt::Call<R>>,
}

impl<R> OwnerCall<R> {
    /// Runs `work` at the owner, with a wait that this shard can end early.
    pub(crate) fn start<F: Future<Output = R> + 'static>(
        shard: &Rc<KafkaShard>,
        owner: ShardId,
        work: impl FnOnce(Rc<KafkaShard>, Rc<Waiting>) -> F + Send + 'static,
    ) -> Self
    where
        R: Send + 'static,
    {
        let key = shard.waits().new_key();
        let payer = shard.accounts().payer();
        let body = move |owner: Rc<KafkaShard>| async move {
            let answer = paid_by(payer, pin!(work(owner.clone(), owner.waits().enter(key)))).await;
            owner.waits().leave(key);
            answer
        };
        let call = shard.sharded().on_async(owner, Lane::Kafka, body);
        OwnerCall { shard: shard.clone(), owner, key, call: Some(call) }
    }

    fn end_wait(&self) {
        let key = self.key;
        let _nothing_to_wait_for =
            self.shard.sharded().on(self.owner, Lane::Kafka, move |owner: &Rc<KafkaShard>| owner.waits().end(key));
    }

    /// Waits for the owner's answer.
    pub(crate) async fn answer(&mut self) -> R {
        let answer = self.call.as_mut().expect("a call is answered once").await;
        self.call = None;
        answer
    }
}

impl<R> Drop for OwnerCall<R> {
    fn drop(&mut self) {
        if self.call.is_some() {
            self.end_wait();
        }
    }
}

/// Waits for the answers of all owners. As soon as one has answered, the waits of the others are
/// ended, and they answer with what they have.
pub(crate) async fn first_ends_the_others<R>(mut calls: Vec<OwnerCall<R>>) -> Vec<R> {
    if let [call] = &mut calls[..] {
        return vec![call.answer().await];
    }
    let mut answers: Vec<Option<R>> = calls.iter().map(|_| None).collect();
    let mut ended = false;
    poll_fn(|context| {
        for (place, call) in calls.iter_mut().enumerate() {
            let Some(pending) = call.call.as_mut() else { continue };
            if let Poll::Ready(answer) = Pin::new(pending).poll(context) {
                answers[place] = Some(answer);
                call.call = None;
            }
        }
        if !ended && calls.iter().any(|call| call.call.is_none()) {
            ended = true;
            calls.iter().filter(|call| call.call.is_some()).for_each(OwnerCall::end_wait);
        }
        match calls.iter().all(|call| call.call.is_none()) {
            true => Poll::Ready(()),
            false => Poll::Pending,
        }
    })
    .await;
    answers.into_iter().map(|answer| answer.expect("all owners have answered")).collect()
}
