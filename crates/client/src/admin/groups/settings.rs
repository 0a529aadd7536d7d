//! Reads the settings that groups have themselves.

use std::collections::BTreeMap;

use ailurus_wire::ErrorCode;
use ailurus_wire::list_config_resources::ListConfigResourcesRequest;

use crate::admin::{DescribedSource, Resource};
use crate::error::check;
use crate::{Client, ClientError, Target};

impl Client {
    /// Returns the groups that have settings, with their names and values. Groups whose settings
    /// this client may not describe are left out.
    pub async fn group_overrides(&self) -> Result<BTreeMap<String, BTreeMap<String, String>>, ClientError> {
        let mut found = BTreeMap::new();
        for group in self.configured_groups().await? {
            let entries = match self.describe_configs(&Resource::Group(group.clone()), false).await {
                Err(error) if error.code() == Some(ErrorCode::GroupAuthorizationFailed) => continue,
                entries => entries?,
            };
            let own = entries.into_iter().filter(|entry| entry.source == DescribedSource::Group);
            let settings = BTreeMap::from_iter(own.filter_map(|entry| Some((entry.name, entry.value?))));
            found.extend((!settings.is_empty()).then_some((group, settings)));
        }
        Ok(found)
    }

    async fn configured_groups(&self) -> Result<Vec<String>, ClientError> {
        let (what, (kind, _)) = ("the groups with settings", Resource::Group(String::new()).wire());
        let request = ListConfigResourcesRequest { resource_types: vec![kind] };
        self.retry(what, async || {
            let response = self.call_in(Target::Any, 1..=1, &request).await?;
            check(|| what.to_owned(), response.error_code, None)?;
            Ok(response.config_resources.iter().map(|it| it.resource_name.to_string()).collect())
        })
        .await
    }
}
