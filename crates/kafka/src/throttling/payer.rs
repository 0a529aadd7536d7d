//! Charges the CPU time of a request to its `request_percentage`. Only the time in which the
//! request's code runs is measured, never the time in which it waits.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use ailurus_rt as rt;

use super::accounts::Payer;

/// Runs `work`, and charges its CPU time on this shard to `payer`, if there is one.
///
/// The caller pins `work`, because a future that is passed by value takes its memory twice.
pub(crate) fn paid_by<F: Future>(payer: Option<Arc<Payer>>, mut work: Pin<&mut F>) -> impl Future<Output = F::Output> {
    poll_fn(move |context| match &payer {
        None => work.as_mut().poll(context),
        Some(payer) => poll_measured(payer, work.as_mut(), context),
    })
}

#[inline(never)]
fn poll_measured<T>(
    payer: &Arc<Payer>,
    work: Pin<&mut (dyn Future<Output = T> + '_)>,
    context: &mut Context<'_>,
) -> Poll<T> {
    let accounts = payer.accounts.local();
    // A call to the caller's own shard begins within the caller's measurement.
    if accounts.payer().is_some() {
        return work.poll(context);
    }
    accounts.set_payer(Some(payer.clone()));
    let begun = rt::cpu_time();
    let poll = work.poll(context);
    let spent = rt::cpu_time().saturating_sub(begun);
    accounts.set_payer(None);
    payer.budgets.iter().for_each(|budget| accounts.charge(budget, spent.as_secs_f64()));
    poll
}
