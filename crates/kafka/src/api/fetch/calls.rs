//! The calls of one fetch to the shards that own its partitions. They wait there together: the
//! first answer ends the waits of the others.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll, ready};

use ailurus_model::ShardId;
use ailurus_rt::{self as rt, Lane};

use super::waits::{WaitKey, WaitingFetch};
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
        work: impl FnOnce(Rc<KafkaShard>, Rc<WaitingFetch>) -> F + Send + 'static,
    ) -> Self
    where
        R: Send + 'static,
    {
        let key = shard.waits().new_key();
        let (payer, is_deferring) = (shard.accounts().payer(), rt::is_deferring());
        let body = move |owner: Rc<KafkaShard>| async move {
            let work = pin!(work(owner.clone(), owner.waits().enter(key)));
            let paid = pin!(paid_by(payer, work));
            let answer = if is_deferring { rt::deferring(paid).await } else { paid.await };
            owner.waits().leave(key);
            answer
        };
        let call = shard.sharded().on_async(owner, Lane::Kafka, body);
        OwnerCall { shard: shard.clone(), owner, key, call: Some(call) }
    }

    /// Lets the owner answer with what it has, unless it has answered.
    pub(super) fn end_wait(&self) {
        if self.call.as_ref().is_none_or(rt::Call::has_ended) {
            return;
        }
        let key = self.key;
        let _nothing_to_wait_for =
            self.shard.sharded().on(self.owner, Lane::Kafka, move |owner: &Rc<KafkaShard>| owner.waits().end(key));
    }

    /// Waits for the owner's answer.
    pub(crate) async fn answer(&mut self) -> R {
        poll_fn(|context| self.poll_answer(context)).await
    }

    pub(super) fn poll_answer(&mut self, context: &mut Context<'_>) -> Poll<R> {
        let answer = ready!(Pin::new(self.call.as_mut().expect("a call is answered once")).poll(context));
        self.call = None;
        Poll::Ready(answer)
    }

    /// Returns whether the answer was taken.
    pub(super) fn is_answered(&self) -> bool {
        self.call.is_none()
    }
}

impl<R> Drop for OwnerCall<R> {
    fn drop(&mut self) {
        self.end_wait();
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
        for (place, call) in calls.iter_mut().enumerate().filter(|(_, call)| !call.is_answered()) {
            if let Poll::Ready(answer) = call.poll_answer(context) {
                answers[place] = Some(answer);
            }
        }
        if !ended && calls.iter().any(OwnerCall::is_answered) {
            ended = true;
            calls.iter().for_each(OwnerCall::end_wait);
        }
        match calls.iter().all(OwnerCall::is_answered) {
            true => Poll::Ready(()),
            false => Poll::Pending,
        }
    })
    .await;
    answers.into_iter().map(|answer| answer.expect("all owners have answered")).collect()
}
