//! What the routes of topics and of groups share: the offsets, sizes and rates of all logs, and the
//! lag of all groups.
//!
//! A list takes two rounds, however many topics and groups there are. The first one asks every
//! broker for the logs that it leads (`logs`). The second one sends their offsets to every broker,
//! which compares them with the offsets of the groups that it coordinates (`lags`). Beside the
//! second one, `readers` asks for the topics of the groups' members. Tiered topics take a third
//! round for their whole size (`uploads`).
//!
//! These answers have no rights applied. A route filters them with a [`viewer::Viewer`].

pub(super) mod lags;
pub(super) mod logs;
pub(super) mod notes;
pub(super) mod position;
pub(super) mod rates;
pub(super) mod readers;
pub(super) mod uploads;
pub(super) mod viewer;
