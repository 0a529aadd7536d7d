//! Carries out the requests of operators. `create` with `fitness`, `promote`, `recopy` with
//! `recreated`, and `leftovers` have modules of their own. `context` has what all actions share.

mod context;
mod create;
mod error;
mod fitness;
mod leftovers;
mod promote;
mod recopy;
mod recreated;

use ailurus_cluster::controller::mirrors::{MirrorAlteration, MirrorOrder};
use ailurus_cluster::metadata::mirrors::MirrorSelection;
use ailurus_wire::alter_mirror::{AffectedTopic, AlterMirrorRequest, AlterMirrorResponse};

use crate::follow::orders::OrderSender;
use crate::service::MirrorService;
use context::{Action, ChosenTopic, patterns};
pub(crate) use error::MirrorActionError;

/// Carries out the action that `request` names.
pub(crate) async fn run<'a>(
    service: &'a MirrorService,
    request: &'a AlterMirrorRequest,
    submit: OrderSender<'a>,
) -> Result<AlterMirrorResponse, MirrorActionError> {
    let action = Action { service, request, submit };
    match &*request.action {
        "create" => Box::pin(create::create(action)).await,
        "alter" => alter(action).await.map(|()| AlterMirrorResponse::default()),
        name @ ("pause" | "resume") => {
            let order = MirrorOrder::Alter(action.mirror()?, MirrorAlteration::Paused(name == "pause"));
            action.order(vec![order]).await.map(|()| AlterMirrorResponse::default())
        }
        "promote" => Box::pin(promote::promote(action, request.is_forced)).await,
        "recopy" => Box::pin(recopy::recopy(action)).await,
        "leftovers" => Box::pin(leftovers::find(action)).await,
        "remove" => remove(action).await,
        _ => Err(MirrorActionError::refused(
            "the action must be create, alter, pause, resume, promote, recopy, remove or leftovers",
        )),
    }
}

async fn alter(action: Action<'_>) -> Result<(), MirrorActionError> {
    let (request, mirror, mut alterations) = (action.request, action.mirror()?, Vec::new());
    if request.topics.is_some() || request.excluded.is_some() {
        let MirrorSelection { included, excluded } =
            action.service.definition(mirror).ok_or(MirrorActionError::UnknownMirror)?.selection;
        alterations.push(MirrorAlteration::Selection(MirrorSelection {
            included: request.topics.as_deref().map_or(Ok(included), patterns)?,
            excluded: request.excluded.as_deref().map_or(Ok(excluded), patterns)?,
        }));
    }
    // The stored credentials never go to other addresses than those that came with them.
    if let Some(addresses) = &request.addresses {
        alterations.push(MirrorAlteration::Source(action.contact(addresses).await?.0));
    }
    alterations.extend(u64::try_from(request.bytes_per_second).ok().map(MirrorAlteration::Limit));
    action.order(alterations.into_iter().map(|alteration| MirrorOrder::Alter(mirror, alteration)).collect()).await
}

async fn remove(action: Action<'_>) -> Result<AlterMirrorResponse, MirrorActionError> {
    let (mirror, deletes_topics) = (action.mirror()?, action.request.deletes_topics);
    if action.request.topics.is_some() {
        return Err(MirrorActionError::refused("a mirror is removed with all its topics"));
    }
    let deleted = |topic: ChosenTopic| AffectedTopic {
        name: topic.name.into(),
        partitions: topic.count as i32,
        ..Default::default()
    };
    let response = match deletes_topics {
        true => AlterMirrorResponse {
            topics: action.chosen_topics(mirror)?.into_iter().map(deleted).collect(),
            ..Default::default()
        },
        false => Box::pin(promote::promote(action, true)).await?,
    };
    let order = MirrorOrder::Remove { id: mirror, name: action.request.name.to_string(), deletes_topics };
    action.order(vec![order]).await.map(|()| response)
}
