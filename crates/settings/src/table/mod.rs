//! The rows of all settings. Each setting is one block with its documentation, its field in the
//! typed view, its name, and the properties that differ from a blank row.
//!
//! - [`topic`]: settings of a topic. The broker settings that are their defaults, such as
//!   `log.retention.ms`, are derived from these rows.
//! - [`broker`]: settings of a broker.
//! - [`group`]: settings of a group. They name the broker settings that are their defaults and
//!   bounds.
//! - [`subscription`]: settings of a telemetry subscription.
//! - [`accepted`]: settings that Kafka's tools set and read, but that have no effect here.

pub mod accepted;
pub mod broker;
pub mod group;
pub mod subscription;
pub mod topic;

pub use broker::BrokerConfig;
pub use group::GroupConfig;
pub use subscription::SubscriptionConfig;
pub use topic::TopicConfig;

/// Generates a row of `$rows` and a field of `$view` from each block.
macro_rules! settings {
    (
        $(#[$meta:meta])* $view:ident, $rows:ident, $scope:expr;
        $($doc:literal $field:ident: $type:ty = $name:literal { $($key:ident: $value:expr),* $(,)? })*
    ) => {
        /// The rows of the typed view.
        pub const $rows: &[$crate::Setting] = &[$($crate::Setting {
            name: $name,
            kind: <$type as $crate::schema::typed::Typed>::KIND,
            doc: $doc,
            $($key: $value,)*
            ..$crate::Setting::blank($scope)
        }),*];

        $(#[$meta])*
        #[derive(Clone, PartialEq, Debug)]
        pub struct $view {
            $(#[doc = $doc] #[doc = concat!("(`", $name, "`)")] pub $field: $type,)*
        }

        impl $view {
            /// Creates the view from `value`, which returns the checked text for a name.
            pub(crate) fn from_texts(mut value: impl FnMut(&'static str) -> Option<String>) -> Self {
                $view { $($field: $crate::schema::typed::Typed::read($name, value($name)),)* }
            }
        }
    };
}
pub(crate) use settings;
