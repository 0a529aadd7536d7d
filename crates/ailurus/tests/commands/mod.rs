//! Tests of what holds for all commands: their interface, their input, and the names they show.

mod apply;
mod bundle;
mod filters;
mod habits;
mod input;
mod interface;
mod keystores;
mod lists;
mod logins;
mod names;
mod profiles;
mod providers;
mod schemas;
mod scripts;
mod secured;
mod send_back;
mod slips;
mod streams_groups;
mod tokens;
mod waits;

use crate::support::{Broker, fresh};

/// The settings of a broker that stores ACLs, and lets the tests do everything.
const WITH_ACLS: [&str; 4] = [
    "--set=authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "--set=super.users=User:ANONYMOUS",
    "--set=offsets.topic.num.partitions=1",
    "--set=transaction.state.log.num.partitions=1",
];

fn start(name: &str) -> Broker {
    Broker::start(&fresh(name), &WITH_ACLS)
}

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

fn text(bytes: &[u8]) -> &str {
    str::from_utf8(bytes).unwrap()
}
