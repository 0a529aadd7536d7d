//! The running services of a broker.

use std::any::Any;
use std::slice;
use std::sync::Arc;

use ailurus_settings::TopicConfig;

use crate::check::{BatchCheck, MissingCheck};
use crate::service::Service;

/// The services of a broker, in the order of their start. It can be used on any shard.
#[derive(Clone)]
pub struct ServiceList(Arc<[Box<dyn Service>]>);

impl ServiceList {
    /// Creates the list of services that have `started` in this order.
    pub fn new(started: Vec<Box<dyn Service>>) -> Self {
        ServiceList(started.into())
    }

    /// Returns the services in the order of their start.
    pub fn iter(&self) -> slice::Iter<'_, Box<dyn Service>> {
        self.0.iter()
    }

    /// Returns the service of this type, if the broker has it.
    pub fn find<S: Service>(&self) -> Option<&S> {
        self.iter().find_map(|service| (&**service as &dyn Any).downcast_ref())
    }

    /// Stops the services in the reverse order of their start. Must be called on shard 0.
    pub async fn stop(self) {
        for service in self.iter().rev() {
            service.stop().await;
        }
    }

    /// Returns the check for the batches of a topic, if its settings require one. Without a service
    /// for it, the check refuses all batches.
    #[inline]
    pub fn batch_check(&self, topic: &str, config: &TopicConfig) -> Option<Box<dyn BatchCheck>> {
        (config.key_schema_validation || config.value_schema_validation).then(|| {
            let found = self.iter().find_map(|service| service.batch_check(topic, config));
            found.unwrap_or_else(|| Box::new(MissingCheck))
        })
    }
}
