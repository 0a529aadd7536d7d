//! A request of any API, and its response as a text in which a test can search.

use std::collections::BTreeSet;
use std::pin::Pin;

use ailurus_coordinator::transaction::ProducerIdAndEpoch;
use ailurus_wire::{ErrorCode, Request, Str, TopicId};

use super::table::{all_errors, named};
use crate::user::User;

/// The values by which requests refer to a scene.
#[derive(Clone)]
pub(super) struct Names {
    pub(super) topic: &'static str,
    pub(super) topic_id: TopicId,
    pub(super) group: &'static str,
    pub(super) transaction: &'static str,
    pub(super) member: Str,
    pub(super) generation: i32,
    pub(super) producer: ProducerIdAndEpoch,
    pub(super) broker: i32,
    pub(super) log_dir: String,
}

impl Names {
    /// Returns `text` with the names of `other` in place of these.
    pub(super) fn replaced_by(&self, other: &Names, text: &str) -> String {
        text.replace(self.topic, other.topic)
            .replace(&self.topic_id.to_string(), &other.topic_id.to_string())
            .replace(self.group, other.group)
            .replace(self.transaction, other.transaction)
    }
}

/// A request and its response, each in its `Debug` form.
#[derive(Debug)]
pub(super) struct Exchange {
    pub(super) request: String,
    pub(super) response: String,
}

impl Exchange {
    /// Returns the errors in all fields of the response whose names end with `error_code`.
    pub(super) fn errors(&self) -> BTreeSet<ErrorCode> {
        let names = self.response.split("error_code: ").skip(1).filter_map(|rest| rest.split([',', ' ']).next());
        names.filter(|name| *name != "None").map(|name| named(name, all_errors(), |code| format!("{code:?}"))).collect()
    }

    /// Returns whether the request has the id of the topic, and not its name.
    pub(super) fn has_id_only(&self, names: &Names) -> bool {
        self.request.contains(&names.topic_id.to_string()) && !self.request.contains(names.topic)
    }
}

/// A request whose type is hidden, so that one function can return those of all APIs.
pub(super) trait AnyRequest {
    fn send<'a>(&'a self, user: &'a User, version: i16) -> Pin<Box<dyn Future<Output = Exchange> + 'a>>;
}

impl<R: Request> AnyRequest for R {
    fn send<'a>(&'a self, user: &'a User, version: i16) -> Pin<Box<dyn Future<Output = Exchange> + 'a>> {
        Box::pin(async move {
            Exchange { request: format!("{self:?}"), response: format!("{:?}", user.call(version, self).await) }
        })
    }
}
