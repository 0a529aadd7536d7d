//! Counts and logs the operations that the authorizer denies.
//!
//! A client usually repeats a denied request. The first denial is logged with the rule that has
//! decided. Repetitions are counted and summarized once a minute.

use std::cell::Cell;
use std::net::IpAddr;

use ailurus_rt::{LogLimit, log_excerpt};
use ailurus_security::acl::{Caller, Operation, ResourceType};
use ailurus_wire::{ApiKey, RequestHeader};

/// An operation for which a client lacks the right.
pub(crate) struct Denial<'a> {
    pub(crate) caller: Caller<'a>,
    pub(crate) operation: Operation,
    pub(crate) resource_type: ResourceType,
    pub(crate) name: &'a str,
    /// False if the operation is carried out anyway, because `authorizer.mode` is `observe`.
    pub(crate) is_enforced: bool,
}

/// Numbers of denials, indexed by [`ResourceType::position`].
#[derive(Clone, Copy, Debug, Default)]
pub struct DenialCounts {
    /// Operations that were refused.
    pub enforced: [u64; ResourceType::EACH.len()],
    /// Operations that would have been refused.
    pub observed: [u64; ResourceType::EACH.len()],
}

/// The denials of one shard.
pub(crate) struct Denials {
    counts: Cell<DenialCounts>,
    limit: LogLimit<Line>,
}

/// The fields by which log lines count as repetitions.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Line {
    principal: String,
    host: IpAddr,
    operation: Operation,
    resource: String,
    verdict: &'static str,
}

impl Denials {
    pub(crate) fn new() -> Self {
        let summarize = |line: Option<&Line>, repeated| match line {
            Some(Line { principal, host, operation, resource, verdict }) => {
                tracing::info!(principal, %host, %operation, resource, repeated, "{verdict} again");
            }
            None => tracing::info!(repeated, "more operations without the right"),
        };
        Denials { counts: Cell::default(), limit: LogLimit::new(1, summarize) }
    }

    /// Counts a denial, and logs it unless it is a repetition. `reason` is only called for a line.
    pub(crate) fn note(&self, denial: &Denial<'_>, header: &RequestHeader, reason: impl FnOnce() -> String) {
        let mut counts = self.counts.get();
        let by_type = if denial.is_enforced { &mut counts.enforced } else { &mut counts.observed };
        by_type[denial.resource_type.position()] += 1;
        self.counts.set(counts);

        let line = Line {
            principal: log_excerpt(denial.caller.principal).to_owned(),
            host: denial.caller.host.to_canonical(),
            operation: denial.operation,
            resource: format!("{}:{}", denial.resource_type, log_excerpt(denial.name)),
            verdict: if denial.is_enforced { "operation denied" } else { "operation would be denied" },
        };
        if self.limit.admits(line.clone()) {
            let Line { principal, host, operation, resource, verdict } = line;
            let (request, client) = (header.api().map(ApiKey::name), header.client_id.as_deref().map(log_excerpt));
            tracing::info!(principal, %host, %operation, resource, request, client, reason = reason(), "{verdict}");
        }
    }

    pub(crate) fn counts(&self) -> DenialCounts {
        self.counts.get()
    }
}
