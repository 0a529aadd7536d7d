//! Measures the time of one check of a right, for several shapes of 10,000 ACLs.
//!
//! `cargo run --release -p ailurus-security --example acl_check`. Successive checks ask for
//! different ACLs in a scattered order, so they do not all hit the same cache lines. The program
//! fails if a check allocates or returns the wrong answer, or if the ACLs take more memory than is
//! counted for them.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, clippy::unwrap_used, reason = "a benchmark")]

use std::alloc::System;
use std::hint::black_box;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Instant;

use ailurus_security::acl::{self, Acl, Authorizer, Caller, Operation, ResourceType, RoleMembership};
use ailurus_security::{SecurityChange, SecurityState};
use stats_alloc::{Region, StatsAlloc};

#[global_allocator]
static MEMORY: StatsAlloc<System> = StatsAlloc::system();

const RULES: usize = 10_000;
/// The fastest round counts, because other processes can only make a round slower.
const ROUNDS: usize = if cfg!(debug_assertions) { 1 } else { 50 };
/// The roles of `User:app` are `0` to `3`.
const OWN_ROLES: usize = 4;

/// One ACL, and a check that it allows.
struct Case {
    acl: Acl,
    principal: String,
    host: IpAddr,
    topic: String,
}

impl Case {
    fn literal(principal: String, topic: String) -> Case {
        let acl = Acl {
            resource_type: ResourceType::Topic,
            name: topic.clone(),
            is_prefix: false,
            principal: principal.clone(),
            host: "*".to_owned(),
            operation: Operation::Read,
            allows: true,
        };
        Case { acl, principal, host: Ipv4Addr::LOCALHOST.into(), topic }
    }

    fn prefix(prefix: String) -> Case {
        let case = Case::literal("User:one".to_owned(), prefix);
        Case { acl: Acl { is_prefix: true, ..case.acl }, topic: format!("{}.events", case.topic), ..case }
    }
}

/// A description of ACLs, and the function that makes the one with a given number.
type Shape = (&'static str, fn(usize) -> Case);

const SHAPES: [Shape; 10] = [
    ("10,000 principals on one topic", |n| Case::literal(format!("User:u{n}"), "orders".to_owned())),
    ("10,000 topics of one principal", |n| Case::literal("User:one".to_owned(), format!("topic-{n}"))),
    ("1,000 principals with 10 topics", |n| Case::literal(format!("User:u{}", n / 10), format!("topic-{n}"))),
    ("10,000 prefixes", |n| Case::prefix(format!("team-{n}"))),
    ("10,000 names of 249 bytes", |n| Case::literal("User:one".to_owned(), format!("{n:x>249}"))),
    ("10,000 hosts", |n| {
        let (case, host) = (Case::literal("User:one".to_owned(), "orders".to_owned()), Ipv4Addr::from_bits(n as u32));
        Case { acl: Acl { host: host.to_string(), ..case.acl }, host: host.into(), ..case }
    }),
    ("10,000 principals with a host and a topic", |n| {
        let (case, host) = (Case::literal(format!("User:u{n}"), format!("topic-{n}")), Ipv4Addr::from_bits(n as u32));
        Case { acl: Acl { host: host.to_string(), ..case.acl }, host: host.into(), ..case }
    }),
    ("10,000 topics in 4 roles of the principal", |n| Case {
        principal: "User:app".to_owned(),
        ..Case::literal(format!("Role:{}", n % OWN_ROLES), format!("t{n}"))
    }),
    ("prefixes of each other, 10 deep", |n| Case::prefix(format!("{}-{}", n / 10, "x".repeat(n % 10)))),
    ("prefixes of each other, 200 deep", |n| Case::prefix(format!("{}-{}", n / 200, "x".repeat(n % 200)))),
];

fn main() {
    println!("{:<44}{:>10}{:>10}{:>16}", "", "allowed", "denied", "bytes per ACL");
    for (name, case) in SHAPES {
        let cases: Vec<Case> = (0..RULES).map(|n| case(n * 7919 % RULES)).collect();
        let memory = Region::new(&MEMORY);
        let state = state_of(&cases);
        let bytes = (memory.change().bytes_allocated - memory.change().bytes_deallocated) / RULES;
        let (allowed, denied) = (time(&state, &cases, Operation::Read), time(&state, &cases, Operation::Write));
        println!("{name:<44}{allowed:>7.0} ns{denied:>7.0} ns{bytes:>16}");
        assert!(bytes * RULES <= state.acls().memory_bytes(), "the ACLs take more memory than is counted");
    }
}

fn state_of(cases: &[Case]) -> SecurityState {
    let mut state = SecurityState::default();
    let joins = (0..OWN_ROLES).map(|role| RoleMembership { role: role.to_string(), member: "User:app".to_owned() });
    let changes =
        cases.iter().map(|case| acl::AclChange::Added(case.acl.clone())).chain(joins.map(acl::AclChange::Joined));
    changes.for_each(|change| state.apply(&SecurityChange::Acl(change)));
    state
}

/// Returns the nanoseconds of one check.
fn time(state: &SecurityState, cases: &[Case], operation: Operation) -> f64 {
    let authorizer = Authorizer::new("User:admin;User:operator", false);
    let round = |_| {
        let (memory, start) = (Region::new(&MEMORY), Instant::now());
        for case in cases {
            let caller = black_box(Caller { principal: &case.principal, host: case.host });
            let allows = authorizer.allows(state.acls(), caller, operation, ResourceType::Topic, &case.topic);
            assert_eq!(allows, operation == Operation::Read);
        }
        assert_eq!(memory.change().allocations, 0, "a check does not allocate");
        start.elapsed()
    };
    (0..ROUNDS).map(round).min().unwrap().as_nanos() as f64 / RULES as f64
}
