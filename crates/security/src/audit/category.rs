//! The categories of events. Each has its own memory, so a flood of one cannot displace another.

/// The number of parts into which the memory for events is divided.
const PARTS: usize = 16;

/// A kind of event, as far as selection and memory are concerned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Category {
    /// A client has proved its identity.
    Authentication,
    /// A client has failed to prove its identity.
    FailedAuthentication,
    /// A client lacked a right.
    Refusal,
    /// A client used a right to create, alter or delete something.
    Management,
    /// A change of the cluster, with its details. Also the broker's notes about the log itself.
    Change,
    /// A client used a right to describe something.
    Describe,
    /// A client used a right to write.
    Produce,
    /// A client used a right to read.
    Consume,
}

impl Category {
    /// All categories, in the order of their numbers.
    pub const ALL: [Category; 8] = [
        Category::Authentication,
        Category::FailedAuthentication,
        Category::Refusal,
        Category::Management,
        Category::Change,
        Category::Describe,
        Category::Produce,
        Category::Consume,
    ];

    /// Returns the name in records and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Category::Authentication => "authentication",
            Category::FailedAuthentication => "failed_authentication",
            Category::Refusal => "refusal",
            Category::Management => "management",
            Category::Change => "change",
            Category::Describe => "describe",
            Category::Produce => "produce",
            Category::Consume => "consume",
        }
    }

    /// Returns whether a client without any right can cause such events.
    pub fn needs_no_right(self) -> bool {
        matches!(self, Category::FailedAuthentication | Category::Refusal)
    }

    /// Returns the values of `audit.classes` that select this category.
    pub(super) fn classes(self) -> &'static [&'static str] {
        match self {
            Category::Authentication => &["authentication"],
            Category::FailedAuthentication => &["authentication", "refusals"],
            Category::Refusal => &["refusals"],
            Category::Management | Category::Change => &["management"],
            Category::Describe => &["describe"],
            Category::Produce => &["produce"],
            Category::Consume => &["consume"],
        }
    }

    /// Returns this category's share of `bytes`.
    pub(super) const fn share_of(self, bytes: usize) -> usize {
        let parts = match self {
            Category::Authentication | Category::FailedAuthentication | Category::Refusal => 1,
            Category::Management | Category::Change | Category::Describe => 2,
            Category::Produce => 3,
            Category::Consume => 4,
        };
        bytes / PARTS * parts
    }
}
