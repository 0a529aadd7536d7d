//! An operator who turns tiering on and pauses it, while the object store fails from time to time.

use ailurus_client::admin::{ConfigUpdate, Resource};
use ailurus_rt::sim::StoreFaults;
use ailurus_rt::{self as rt, ObjectStoreError};

use super::{Context, any, pause};

/// The settings with which a topic uploads, and keeps records on the disk only for a moment.
const UPLOADING: [(&str, &str); 3] =
    [("remote.storage.enable", "true"), ("remote.log.copy.disable", "false"), ("local.retention.ms", "100")];
/// The settings with which a topic keeps its objects, and adds none.
const PAUSED: [(&str, &str); 3] =
    [("remote.storage.enable", "true"), ("remote.log.copy.disable", "true"), ("local.retention.ms", "-2")];

/// Turns tiering on for topics that are in use, pauses it, and takes the store down from time to
/// time, until the run stops the actor. It leaves all topics uploading.
pub async fn run(context: Context) {
    let client = context.client();
    let topics: Vec<&str> = context.topics.iter().map(|it| it.name.as_str()).collect();
    let alter = async |topic: &str, settings: [(&str, &str); 3]| {
        let changes = settings.map(|(name, value)| ConfigUpdate::Set(name.to_owned(), value.to_owned()));
        let altered = client.alter_configs(&Resource::Topic(topic.to_owned()), &changes, false).await;
        altered.inspect(|()| context.progressed())
    };
    while !context.is_stopped() {
        if !topics.is_empty()
            && let Err(error) =
                alter(any::<&str>(&topics), if rt::random_below(6) == 0 { PAUSED } else { UPLOADING }).await
        {
            context.recover(error).await;
        }
        if rt::random_below(10) == 0 {
            take_store_down().await;
        }
        context.progress.update(|count| count + u64::from(topics.is_empty()));
        pause(1000).await;
        if let Err(problem) = rt::sim::with_store(crate::tiering::check_restorable) {
            panic!("violated: the store can be restored at any moment: {problem}");
        }
    }
    for topic in topics {
        while let Err(error) = alter(topic, UPLOADING).await {
            context.recover(error).await;
        }
    }
}

/// Lets all requests to the store fail for a few seconds.
pub(crate) async fn take_store_down() {
    let errors = [ObjectStoreError::Denied("403".to_owned()), ObjectStoreError::Unavailable("no route".to_owned())];
    let set = |outage| rt::sim::with_store(|store| store.set_faults(StoreFaults { outage, ..store.faults().clone() }));
    set(Some(any(&errors).clone()));
    pause(4000).await;
    set(None);
}
