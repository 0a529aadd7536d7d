//! The audit log's part on one shard: its settings and its outputs.

use std::cell::{Cell, Ref, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_rt as rt;
use ailurus_security::Principal;
use ailurus_security::audit::{AuditEvent, AuditPolicy, AuditTicket, Backlog, Stream};
use ailurus_settings::BrokerConfig;

use super::output::{AuditOutput, OutputStats};

/// Collects the audit events of one shard. It exists only with `audit.enable`.
pub struct Recorder {
    cluster: Rc<ClusterShard>,
    audit_settings: RefCell<AuditSettings>,
    operators: BTreeSet<String>,
    topic: Rc<AuditOutput>,
    files: Option<Rc<AuditOutput>>,
    /// Requests that were not answered because their records were not durable.
    refused: Cell<u64>,
}

/// The settings that can change while the broker runs.
struct AuditSettings {
    settings: Rc<BrokerConfig>,
    policy: AuditPolicy,
}

impl AuditSettings {
    fn new(settings: Rc<BrokerConfig>) -> AuditSettings {
        let excluded = principals(&settings.audit_excluded_principals);
        AuditSettings {
            policy: AuditPolicy::new(&settings.audit_classes, excluded, &settings.audit_excluded_topics),
            settings,
        }
    }
}

impl Recorder {
    /// Creates the recorder of this shard. `run` is a random number of the process.
    pub(super) fn new(cluster: Rc<ClusterShard>, run: u64) -> Recorder {
        let settings = cluster.settings();
        let output = || {
            let stream = Stream::new(cluster.node().0, run, rt::this_shard().0);
            Rc::new(AuditOutput::new(Backlog::new(stream, settings.audit_memory_bytes as usize, window(&settings))))
        };
        let operators = settings.audit_operators.clone().or_else(|| cluster.layers().get("super.users"));
        Recorder {
            operators: principals(&operators.unwrap_or_default()).map(str::to_owned).collect(),
            topic: output(),
            files: settings.audit_file_dir.is_some().then(output),
            audit_settings: RefCell::new(AuditSettings::new(settings)),
            refused: Cell::new(0),
            cluster,
        }
    }

    /// Records an event that nobody waits for, if the settings select it.
    pub fn record(&self, event: &AuditEvent<'_>) {
        if self.selects(event) {
            self.add(event);
        }
    }

    /// Returns the statistics of each output, with its name.
    pub fn stats(&self) -> Vec<(&'static str, OutputStats)> {
        ["topic", "file"].into_iter().zip(self.outputs().map(AuditOutput::stats)).collect()
    }

    /// Returns the number of requests that `audit.lossless` has refused.
    pub fn refused_count(&self) -> u64 {
        self.refused.get()
    }

    pub(super) fn count_refusal(&self) {
        self.refused.set(self.refused.get() + 1);
    }

    pub(super) fn selects(&self, event: &AuditEvent<'_>) -> bool {
        self.audit_settings().policy.selects(event)
    }

    /// Adds an event to all outputs. Returns its ticket for the topic, unless it is dropped there.
    pub(super) fn add(&self, event: &AuditEvent<'_>) -> Option<AuditTicket> {
        if let Some(files) = &self.files {
            files.add(event);
        }
        self.topic.add(event)
    }

    pub(super) fn cluster(&self) -> &Rc<ClusterShard> {
        &self.cluster
    }

    pub(super) fn topic(&self) -> &Rc<AuditOutput> {
        &self.topic
    }

    pub(super) fn files(&self) -> Option<&Rc<AuditOutput>> {
        self.files.as_ref()
    }

    pub(super) fn outputs(&self) -> impl Iterator<Item = &AuditOutput> {
        [&self.topic].into_iter().chain(&self.files).map(|output| &**output)
    }

    pub(super) fn is_lossless(&self) -> bool {
        self.audit_settings().settings.audit_lossless
    }

    /// Returns the time after which an output counts as stalled.
    pub(super) fn patience(&self) -> Duration {
        Duration::from_millis(self.audit_settings().settings.audit_timeout_ms as u64)
    }

    pub(super) fn is_operator(&self, principal: &Principal) -> bool {
        self.operators.contains(principal.as_str())
    }

    fn audit_settings(&self) -> Ref<'_, AuditSettings> {
        let settings = self.cluster.settings();
        if !Rc::ptr_eq(&settings, &self.audit_settings.borrow().settings) {
            self.outputs().for_each(|output| output.set_window(window(&settings)));
            self.audit_settings.replace(AuditSettings::new(settings));
        }
        self.audit_settings.borrow()
    }
}

fn window(settings: &BrokerConfig) -> Duration {
    Duration::from_millis(settings.audit_merge_ms as u64)
}

/// Splits a list of principals. Their names may contain commas.
fn principals(list: &str) -> impl Iterator<Item = &str> {
    list.split(';').map(str::trim).filter(|principal| !principal.is_empty())
}
