//! The filter with which DescribeClientQuotas selects entities.

use super::entity::{CLIENT_ID, Entity, IP, USER, address_name};

/// The condition for one component of an entity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Match {
    /// The component has this name.
    Exact(String),
    /// The component is the default.
    Default,
    /// The entity has the component, with any name or as the default.
    Any,
}

/// The reason why a filter is refused.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum FilterError {
    /// The filter names an entity type that does not exist.
    #[error("the type of an entity must be user, client-id or ip")]
    UnknownType,
    /// The filter is malformed.
    #[error("{0}")]
    Invalid(&'static str),
}

/// Conditions for an entity, at most one for each type.
#[derive(Debug)]
pub struct QuotaFilter {
    components: Vec<(&'static str, Match)>,
    is_strict: bool,
}

impl QuotaFilter {
    /// Returns a filter without conditions. A strict filter refuses entities that have a component
    /// for which it has no condition.
    pub fn new(is_strict: bool) -> QuotaFilter {
        QuotaFilter { components: Vec::new(), is_strict }
    }

    /// Adds a condition.
    ///
    /// # Errors
    /// The type is unknown, or cannot be combined with the earlier ones.
    pub fn require(&mut self, entity_type: &str, mut condition: Match) -> Result<(), FilterError> {
        if entity_type.is_empty() {
            return Err(FilterError::Invalid("the type of an entity is empty"));
        }
        let known = [USER, CLIENT_ID, IP].into_iter().find(|known| *known == entity_type);
        let entity_type = known.ok_or(FilterError::UnknownType)?;
        for (earlier, _) in &self.components {
            if *earlier == entity_type {
                return Err(FilterError::Invalid("an entity type is named more than once"));
            } else if *earlier == IP || entity_type == IP {
                return Err(FilterError::Invalid("the entity type ip cannot be combined with others"));
            }
        }
        if let (IP, Match::Exact(name)) = (entity_type, &mut condition)
            && let Ok(address) = name.parse()
        {
            *name = address_name(address);
        }
        self.components.push((entity_type, condition));
        Ok(())
    }

    /// Returns whether `entity` meets all conditions.
    pub fn matches(&self, entity: &Entity) -> bool {
        let is_met = |(wanted_type, condition): &(&str, Match)| {
            let component = entity.components().find(|(entity_type, _)| entity_type == wanted_type);
            component.is_some_and(|(_, name)| match condition {
                Match::Exact(wanted) => name == Some(wanted),
                Match::Default => name.is_none(),
                Match::Any => true,
            })
        };
        self.components.iter().all(is_met) && (!self.is_strict || entity.components().count() == self.components.len())
    }
}
