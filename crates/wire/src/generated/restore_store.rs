//! RestoreStore (API 30014), versions 0 to 0.
//!
//! Written by `cargo xtask codegen` from `messages/restore_store.txt`.

use crate::{ApiKey, ErrorCode, Message, Reader, Request, Response, Str, WireError, Writer};

impl Message for RestoreStoreRequest {
    const API: ApiKey = ApiKey::RestoreStore;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Request for RestoreStoreRequest {
    type Response = RestoreStoreResponse;
}

/// Only Ailurus has this request. It performs one step of the restore of a cluster from its
/// object store.
#[derive(Debug, Clone, PartialEq)]
pub struct RestoreStoreRequest {
    /// `plan`, `topics`, `rules` or `finish`.
    pub step: Str,
    /// The topics to restore; null for all.
    pub topics: Option<Vec<Str>>,
    /// The time after which records are left out; -1 for none.
    pub until_ms: i64,
    /// Whether the store is taken over although its owner seems to run.
    pub is_forced: bool,
    /// Settings as `NAME=VALUE`, which the tiered topics get instead of their saved ones.
    pub configs: Vec<Str>,
    /// The name that the only topic gets instead of its former one.
    pub new_name: Option<Str>,
    /// Whether records are left out that a cluster has appended during an unfinished restore.
    pub discards_unfinished: bool,
}

impl Default for RestoreStoreRequest {
    fn default() -> Self {
        Self {
            step: Str::new(),
            topics: None,
            until_ms: -1,
            is_forced: false,
            configs: Vec::new(),
            new_name: None,
            discards_unfinished: false,
        }
    }
}

impl RestoreStoreRequest {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.step = r.str()?;
        m.topics = r.opt_array(1, |r| r.str())?;
        m.until_ms = r.i64()?;
        m.is_forced = r.bool()?;
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                0 => m.configs = r.array(1, |r| r.str())?,
                1 => m.new_name = r.opt_str()?,
                2 => m.discards_unfinished = r.bool()?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.step);
        w.opt_array(&self.topics, |w, x| w.str(x));
        w.i64(self.until_ms);
        w.bool(self.is_forced);
        let tag0 = !self.configs.is_empty();
        let tag1 = self.new_name.is_some();
        let tag2 = self.discards_unfinished;
        w.tags(u32::from(tag0) + u32::from(tag1) + u32::from(tag2));
        if tag0 {
            w.tag(0, |w| {
                w.array(&self.configs, |w, x| w.str(x));
            });
        }
        if tag1 {
            w.tag(1, |w| {
                w.opt_str(&self.new_name);
            });
        }
        if tag2 {
            w.tag(2, |w| {
                w.bool(self.discards_unfinished);
            });
        }
    }
}

impl Message for RestoreStoreResponse {
    const API: ApiKey = ApiKey::RestoreStore;

    fn read(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        Self::read_fields(r, version)
    }

    fn write(&self, w: &mut Writer, version: i16) {
        self.write_fields(w, version);
    }
}

impl Response for RestoreStoreResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, time: i32) {
        self.throttle_time_ms = time;
    }
}

/// The answer to [`RestoreStoreRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct RestoreStoreResponse {
    /// The time in ms for which a quota delayed the request.
    pub throttle_time_ms: i32,
    /// The error, or `None`.
    pub error_code: ErrorCode,
    /// The error message for users; null if there is no error.
    pub error_message: Option<Str>,
    /// The cluster that has saved the latest state.
    pub source_cluster_id: Str,
    /// When it has done so.
    pub saved_ms: i64,
    /// The time until that cluster counts as stopped; 0 if it already does.
    pub silent_in_ms: i64,
    /// Whether this cluster had taken the store over before the step.
    pub is_open: bool,
    /// Whether the former cluster had an open restore, which may have left records out.
    pub was_restoring: bool,
    /// The number of saved users.
    pub users: i32,
    /// The number of saved ACLs.
    pub acls: i32,
    /// The number of saved entities with quotas.
    pub quotas: i32,
    /// The number of groups with offsets in the topics.
    pub groups: i32,
    /// The topics of the steps `plan` and `topics`.
    pub topics: Vec<TopicOutcome>,
    /// The offsets that the client should commit after the step `topics`, ordered by group.
    pub offsets: Vec<GroupOffset>,
    /// One sentence for each setting or rule that is not restored.
    pub problems: Vec<Str>,
    /// `takeover`, `undelete` or `read-only`. It is empty if the broker ignores the tagged fields
    /// of the request.
    pub kind: Str,
    /// Sentences about the store that the operator should read.
    pub warnings: Vec<Str>,
    /// Whether only the operator may finish the restore, because that may delete wanted records.
    pub stays_open: bool,
    /// Up to 1000 objects that may have records which no restored list has.
    pub unlisted_objects: Vec<Str>,
}

impl Default for RestoreStoreResponse {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: ErrorCode::None,
            error_message: Some(Str::new()),
            source_cluster_id: Str::new(),
            saved_ms: 0,
            silent_in_ms: 0,
            is_open: false,
            was_restoring: false,
            users: 0,
            acls: 0,
            quotas: 0,
            groups: 0,
            topics: Vec::new(),
            offsets: Vec::new(),
            problems: Vec::new(),
            kind: Str::new(),
            warnings: Vec::new(),
            stays_open: false,
            unlisted_objects: Vec::new(),
        }
    }
}

impl RestoreStoreResponse {
    fn read_fields(r: &mut Reader, version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.throttle_time_ms = r.i32()?;
        m.error_code = r.error_code()?;
        m.error_message = r.opt_str()?;
        m.source_cluster_id = r.str()?;
        m.saved_ms = r.i64()?;
        m.silent_in_ms = r.i64()?;
        m.is_open = r.bool()?;
        m.was_restoring = r.bool()?;
        m.users = r.i32()?;
        m.acls = r.i32()?;
        m.quotas = r.i32()?;
        m.groups = r.i32()?;
        m.topics = r.array(25, |r| TopicOutcome::read_fields(r, version))?;
        m.offsets = r.array(15, |r| GroupOffset::read_fields(r, version))?;
        m.problems = r.array(1, |r| r.str())?;
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                0 => m.kind = r.str()?,
                1 => m.warnings = r.array(1, |r| r.str())?,
                2 => m.stays_open = r.bool()?,
                3 => m.unlisted_objects = r.array(1, |r| r.str())?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, version: i16) {
        w.i32(self.throttle_time_ms);
        w.error_code(self.error_code);
        w.opt_str(&self.error_message);
        w.str(&self.source_cluster_id);
        w.i64(self.saved_ms);
        w.i64(self.silent_in_ms);
        w.bool(self.is_open);
        w.bool(self.was_restoring);
        w.i32(self.users);
        w.i32(self.acls);
        w.i32(self.quotas);
        w.i32(self.groups);
        w.array(&self.topics, |w, x| x.write_fields(w, version));
        w.array(&self.offsets, |w, x| x.write_fields(w, version));
        w.array(&self.problems, |w, x| w.str(x));
        let tag0 = !self.kind.is_empty();
        let tag1 = !self.warnings.is_empty();
        let tag2 = self.stays_open;
        let tag3 = !self.unlisted_objects.is_empty();
        w.tags(u32::from(tag0) + u32::from(tag1) + u32::from(tag2) + u32::from(tag3));
        if tag0 {
            w.tag(0, |w| {
                w.str(&self.kind);
            });
        }
        if tag1 {
            w.tag(1, |w| {
                w.array(&self.warnings, |w, x| w.str(x));
            });
        }
        if tag2 {
            w.tag(2, |w| {
                w.bool(self.stays_open);
            });
        }
        if tag3 {
            w.tag(3, |w| {
                w.array(&self.unlisted_objects, |w, x| w.str(x));
            });
        }
    }
}

/// The topics of the steps `plan` and `topics`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopicOutcome {
    /// The name of the topic.
    pub name: Str,
    /// The number of its partitions.
    pub partitions: i32,
    /// Whether the store has its records.
    pub is_tiered: bool,
    /// Whether the topic exists, and is left alone.
    pub is_present: bool,
    /// The reason why it cannot be restored.
    pub failure: Option<Str>,
    /// The number of offsets that the step restores.
    pub records: i64,
    /// Their size.
    pub size_bytes: i64,
    /// Sentences about differences from the former topic.
    pub notes: Vec<Str>,
    /// The part of the records that retention deletes right after the restore.
    pub expired_records: i64,
    /// The number of partitions whose lists are made from their objects alone.
    pub rebuilt_partitions: i32,
}

impl TopicOutcome {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.name = r.str()?;
        m.partitions = r.i32()?;
        m.is_tiered = r.bool()?;
        m.is_present = r.bool()?;
        m.failure = r.opt_str()?;
        m.records = r.i64()?;
        m.size_bytes = r.i64()?;
        m.notes = r.array(1, |r| r.str())?;
        let mut tags = r.tags()?;
        while let Some(tag) = tags.next(r)? {
            match tag {
                0 => m.expired_records = r.i64()?,
                1 => m.rebuilt_partitions = r.i32()?,
                _ => tags.skip(r),
            }
        }
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.name);
        w.i32(self.partitions);
        w.bool(self.is_tiered);
        w.bool(self.is_present);
        w.opt_str(&self.failure);
        w.i64(self.records);
        w.i64(self.size_bytes);
        w.array(&self.notes, |w, x| w.str(x));
        let tag0 = self.expired_records != 0;
        let tag1 = self.rebuilt_partitions != 0;
        w.tags(u32::from(tag0) + u32::from(tag1));
        if tag0 {
            w.tag(0, |w| {
                w.i64(self.expired_records);
            });
        }
        if tag1 {
            w.tag(1, |w| {
                w.i32(self.rebuilt_partitions);
            });
        }
    }
}

/// The offsets that the client should commit after the step `topics`, ordered by group.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct GroupOffset {
    /// The id of the group.
    pub group_id: Str,
    /// The topic's name.
    pub topic: Str,
    /// The partition's number.
    pub partition_index: i32,
    /// The committed offset.
    pub offset: i64,
    /// The text that the group has stored with it.
    pub metadata: Str,
}

impl GroupOffset {
    fn read_fields(r: &mut Reader, _version: i16) -> Result<Self, WireError> {
        let mut m = Self::default();
        m.group_id = r.str()?;
        m.topic = r.str()?;
        m.partition_index = r.i32()?;
        m.offset = r.i64()?;
        m.metadata = r.str()?;
        r.skip_tags()?;
        Ok(m)
    }

    fn write_fields(&self, w: &mut Writer, _version: i16) {
        w.str(&self.group_id);
        w.str(&self.topic);
        w.i32(self.partition_index);
        w.i64(self.offset);
        w.str(&self.metadata);
        w.tags(0);
    }
}
