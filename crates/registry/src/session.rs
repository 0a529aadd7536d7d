//! The access of one request to the state, to the rights of its user, and to the thread pool.

use std::cell::{Cell, RefCell};
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;

use ailurus_base::sync::Units;
use ailurus_cluster::ClusterShard;
use ailurus_rt::{self as rt, Limit};
use ailurus_schema::{Schema, SchemaError};
use ailurus_security::Principal;
use ailurus_security::acl::{Caller, Operation, ResourceType};
use ailurus_stm::{StmError, until_space};

use crate::driver::{self, RegistryRuntime};
use crate::error::{RefusalCode, RegistryError, RegistryRefusal};
use crate::state::RegistryState;
use crate::stored::record::RegistryRecord;
use crate::stored::schema::{SchemaGuid, SchemaSpelling, StoredSchema};
use crate::worker::SchemaWorker;

/// The client of a request.
#[derive(Clone, Debug)]
pub(crate) struct RegistryUser {
    /// The client's identity.
    pub(crate) principal: Principal,
    /// The client's address.
    pub(crate) host: IpAddr,
}

/// One request on the shard that leads `_schemas`.
pub(crate) struct RegistrySession {
    cluster: Rc<ClusterShard>,
    /// `None` if the topic does not exist. The registry is empty then.
    runtime: Option<Rc<RegistryRuntime>>,
    pub(crate) worker: SchemaWorker,
    /// `None` for the broker itself.
    user: Option<RegistryUser>,
    /// The subject on which the right to read was decisive, unless the request names it.
    read_subject: RefCell<Option<String>>,
    /// Whether the answer is right even if another broker leads by now.
    needs_no_confirmation: Cell<bool>,
}

impl RegistrySession {
    pub(crate) fn new(
        cluster: Rc<ClusterShard>,
        runtime: Option<Rc<RegistryRuntime>>,
        worker: SchemaWorker,
        user: Option<RegistryUser>,
    ) -> Self {
        RegistrySession {
            cluster,
            runtime,
            worker,
            user,
            read_subject: RefCell::default(),
            needs_no_confirmation: Cell::new(false),
        }
    }

    /// Reads the state.
    pub(crate) fn look<T>(&self, read: impl FnOnce(&RegistryState) -> T) -> Result<T, StmError> {
        match &self.runtime {
            Some(runtime) => driver::look(runtime, read),
            None => Ok(read(&RegistryState::default())),
        }
    }

    /// Like [`RegistrySession::look`], for a question that may be refused.
    pub(crate) fn ask<T>(
        &self,
        read: impl FnOnce(&RegistryState) -> Result<T, RegistryRefusal>,
    ) -> Result<T, RegistryError> {
        Ok(self.look(read)??)
    }

    /// Waits until no other change is being prepared, and until the log has space. The state stays
    /// as it is while the result exists.
    pub(crate) async fn turn(&self) -> Result<Option<Units>, StmError> {
        let Some(runtime) = &self.runtime else { return Ok(None) };
        until_space(&self.cluster).await?;
        Ok(Some(runtime.sink.turn.acquire(1).await))
    }

    /// Makes a decision and appends its records. The caller must have its turn.
    pub(crate) fn decide<T>(
        &self,
        rule: impl FnOnce(&RegistryState, &mut Vec<RegistryRecord>) -> Result<T, RegistryRefusal>,
    ) -> Result<T, RegistryError> {
        // Without a topic, only deletions get here, and they find nothing to delete.
        let Some(runtime) = &self.runtime else { return self.ask(|state| rule(state, &mut Vec::new())) };
        driver::decide(runtime, |state, records| {
            let reply = rule(state, records)?;
            if !records.is_empty() && runtime.log().partition().is_read_only() {
                records.clear();
                let why = "The registry is a mirror, and is read-only until `ailurus mirror promote`.";
                return Err(RefusalCode::NotPermitted.because(why.to_owned()).into());
            }
            // The commit of a new record proves that this broker leads.
            self.needs_no_confirmation.set(!records.is_empty());
            Ok(reply)
        })
    }

    /// Checks that the registry may grow by `bytes`.
    pub(crate) fn check_memory(&self, bytes: usize) -> Result<(), RegistryError> {
        let (used, most) = (self.look(|state| state.counts().bytes)?, self.cluster.settings().registry_memory_bytes);
        if (used + bytes) as u64 <= most.unsigned_abs() {
            return Ok(());
        }
        let why = format!(
            "The registry takes {used} bytes, and registry.memory.bytes is {most}: raise it, or delete schemas \
             permanently."
        );
        Limit::RegistryMemory.reached(&why);
        Err(RefusalCode::NotPermitted.because(why).into())
    }

    /// Returns whether the user has a right on a subject. Nothing is logged or audited.
    pub(crate) fn allows(&self, operation: Operation, subject: &str) -> bool {
        self.user.as_ref().is_none_or(|user| {
            let caller = Caller { principal: user.principal.as_str(), host: user.host };
            self.cluster.allows(caller, operation, ResourceType::Subject, subject)
        })
    }

    /// Notes that the answer depends on the right to read `subject`, so that the right is audited.
    pub(crate) fn note_read(&self, subject: &str) {
        self.read_subject.replace(Some(subject.to_owned()));
    }

    /// Notes that the answer is right even if another broker leads by now.
    pub(crate) fn skip_confirmation(&self) {
        self.needs_no_confirmation.set(true);
    }

    /// Parses a stored schema of a context, and passes the result to `work` on the thread pool.
    pub(crate) async fn with_parsed<T: Send + 'static>(
        &self,
        context: &str,
        schema: Arc<StoredSchema>,
        work: impl FnOnce(Result<Schema, SchemaError>, &StoredSchema) -> T + Send + 'static,
    ) -> Result<T, RegistryError> {
        let dependencies = self.ask(|state| state.dependencies(context, &schema.references))?;
        Ok(self.worker.run(move || work(dependencies.parse(schema.format, &schema.text), &schema)).await)
    }

    /// Returns the fingerprint of a stored schema without its data contract, or `None` if the
    /// schema cannot be parsed.
    pub(crate) async fn fingerprint(
        &self,
        context: &str,
        schema: &Arc<StoredSchema>,
        spelling: SchemaSpelling,
    ) -> Result<Option<SchemaGuid>, StmError> {
        let needs_parsing = !schema.is_plain() || spelling == SchemaSpelling::Other;
        let Some(runtime) = self.runtime.as_ref().filter(|_| needs_parsing) else { return Ok(Some(schema.guid)) };
        if let Some(known) = runtime.sink.fingerprints.borrow().get(&(schema.guid, spelling)) {
            return Ok(*known);
        }
        let compute = move |parsed: Result<Schema, _>, it: &StoredSchema| {
            let parsed = parsed.ok()?;
            match (spelling == SchemaSpelling::Other).then(|| parsed.resolved()).flatten() {
                Some(resolved) => Some(SchemaGuid::fingerprint(it.format, &resolved.ok()?.identity(), &[])),
                None => Some(SchemaGuid::fingerprint(it.format, &parsed.identity(), &it.references)),
            }
        };
        let computed = match self.with_parsed(context, schema.clone(), compute).await {
            Ok(computed) => computed,
            // A missing dependency may still be imported.
            Err(RegistryError::Refused(_)) => return Ok(None),
            Err(RegistryError::Unavailable(error)) => return Err(error),
        };
        let versions = self.look(|state| state.counts().versions)?;
        let mut known = runtime.sink.fingerprints.borrow_mut();
        if known.len() > 2 * versions {
            known.clear();
        }
        known.insert((schema.guid, spelling), computed);
        Ok(computed)
    }

    /// Waits until everything that this request has seen is committed and known to be current.
    /// Returns the subject of [`RegistrySession::note_read`].
    pub(crate) async fn finish(self) -> Result<Option<String>, StmError> {
        if let Some(runtime) = &self.runtime {
            let mut committed = Ok::<(), StmError>(());
            if !rt::planted!("confirm schemas before they are stored") {
                runtime.until_acked(&mut committed).await;
            }
            committed?;
            if !self.needs_no_confirmation.get() && !runtime.confirm_leadership().await {
                return Err(StmError::NotLeader);
            }
        }
        Ok(self.read_subject.into_inner())
    }
}
