//! One request of an operator, and the helpers that several actions use.

use ailurus_base::text::matches_pattern;
use ailurus_cluster::controller::mirrors::MirrorOrder;
use ailurus_cluster::controller::topics::check_name;
use ailurus_cluster::metadata::mirrors::{MirrorId, SourceAccess};
use ailurus_model::{PartitionId, TopicId, TopicIdPartition};
use ailurus_wire::Str;
use ailurus_wire::alter_mirror::{AlterMirrorRequest, AlterationNote};

use super::error::MirrorActionError;
use crate::follow::notes::MirrorNotes;
use crate::follow::orders::{self, OrderSender};
use crate::service::MirrorService;
use crate::source::{SourceCluster, credentials};

/// Maximum number of addresses, and of names and patterns in each list.
const ITEMS_MAX: usize = 1000;
/// Maximum length of an address, in bytes.
const ADDRESS_BYTES_MAX: usize = 300;

/// One request of an operator.
#[derive(Clone, Copy)]
pub(super) struct Action<'a> {
    pub(super) service: &'a MirrorService,
    pub(super) request: &'a AlterMirrorRequest,
    pub(super) submit: OrderSender<'a>,
}

/// A topic of a mirror that a request concerns.
pub(super) struct ChosenTopic {
    pub(super) id: TopicId,
    pub(super) name: String,
    pub(super) count: usize,
}

impl ChosenTopic {
    pub(super) fn partitions(&self) -> impl Iterator<Item = TopicIdPartition> {
        (0..self.count as i32).map(|index| TopicIdPartition { topic: self.id, partition: PartitionId(index) })
    }
}

impl Action<'_> {
    /// Returns the mirror that the request names.
    pub(super) fn mirror(&self) -> Result<MirrorId, MirrorActionError> {
        let state = self.service.cluster.state();
        state.mirrors().named(&self.request.name).map(|(id, _)| id).ok_or(MirrorActionError::UnknownMirror)
    }

    /// Sends orders to the controller, unless the request only validates.
    pub(super) async fn order(&self, all: Vec<MirrorOrder>) -> Result<(), MirrorActionError> {
        if !self.request.validate_only {
            orders::send(self.submit, all).await.into_iter().collect::<Result<(), _>>()?;
        }
        Ok(())
    }

    /// Connects to the addresses in the request, and returns them with the credentials as they are
    /// stored.
    pub(super) async fn contact(&self, addresses: &[Str]) -> Result<(SourceAccess, SourceCluster), MirrorActionError> {
        let (cluster, settings) = (&self.service.cluster, self.service.cluster.settings());
        if !(1..=ITEMS_MAX).contains(&addresses.len()) || addresses.iter().any(|it| it.len() > ADDRESS_BYTES_MAX) {
            let why = format!("a source has 1 to {ITEMS_MAX} addresses of at most {ADDRESS_BYTES_MAX} bytes");
            return Err(MirrorActionError::Refused(why));
        }
        addresses
            .iter()
            .try_for_each(|it| ailurus_client::address::parse(it).map(drop))
            .map_err(MirrorActionError::refused)?;
        let level = cluster.state().format_level();
        let mut access = SourceAccess {
            addresses: addresses.iter().map(|address| address.trim().to_owned()).collect(),
            cluster_id: String::new(),
            credentials: credentials::seal(&self.request.credentials, &settings, level)
                .map_err(MirrorActionError::Refused)?,
        };
        let source = SourceCluster::new(&access, &settings, &self.service.supplies).await?;
        access.cluster_id = source.metadata(Some(&[])).await?.cluster_id.unwrap_or_default();
        if access.cluster_id == cluster.cluster_id() {
            let why =
                format!("the source has the id of this cluster, {}; a mirror needs two clusters", access.cluster_id);
            return Err(MirrorActionError::Refused(why));
        }
        Ok((access, source))
    }

    /// Returns the topics of `mirror` that the request names and that are not promoted.
    pub(super) fn chosen_topics(&self, mirror: MirrorId) -> Result<Vec<ChosenTopic>, MirrorActionError> {
        let (state, named) = (self.service.cluster.state(), self.request.topics.as_deref().map(patterns).transpose()?);
        let is_known =
            |pattern: &&String| state.topics_of(mirror).any(|(topic, _)| matches_pattern(pattern, &topic.name));
        if let Some(unknown) = named.iter().flatten().find(|pattern| !is_known(pattern)) {
            return Err(MirrorActionError::Refused(format!("mirror `{}` has no topic `{unknown}`", self.request.name)));
        }
        let is_named = |name: &str| named.as_ref().is_none_or(|all| all.iter().any(|it| matches_pattern(it, name)));
        let chosen = state.topics_of(mirror).filter(|(topic, link)| !link.is_promoted && is_named(&topic.name));
        Ok(chosen
            .map(|(it, _)| ChosenTopic { id: it.id, name: it.name.to_string(), count: it.partitions.len() })
            .collect())
    }
}

/// Checks names and patterns of topics.
pub(super) fn patterns(given: &[Str]) -> Result<Vec<String>, MirrorActionError> {
    if given.len() > ITEMS_MAX {
        return Err(MirrorActionError::Refused(format!("a list has at most {ITEMS_MAX} topics; use patterns")));
    }
    let checked = |pattern: &Str| match check_name(&pattern.replace(['*', '?'], "_")) {
        Ok(()) => Ok(pattern.to_string()),
        Err(_) => Err(MirrorActionError::Refused(format!(
            "`{}` is neither a topic name nor a pattern, in which `*` matches any characters and `?` matches one",
            ailurus_rt::log_excerpt(pattern)
        ))),
    };
    given.iter().map(checked).collect()
}

/// Returns notes as a response has them.
pub(super) fn listed(notes: MirrorNotes) -> Vec<AlterationNote> {
    notes.into_list().into_iter().map(|it| AlterationNote { is_problem: it.is_problem, text: it.text.into() }).collect()
}
