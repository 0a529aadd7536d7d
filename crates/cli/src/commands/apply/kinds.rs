//! The flag `--only`, which `apply` and `export` share.

use ailurus_content::ContentKind;
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};

#[derive(Debug, Args)]
pub(super) struct KindFlags {
    /// Only these kinds, separated by commas.
    #[arg(long, value_name = "KIND", value_delimiter = ',', value_parser = kind_parser())]
    pub(super) only: Vec<ContentKind>,
}

fn kind_parser() -> impl TypedValueParser<Value = ContentKind> {
    let kind = |name: String| ContentKind::ALL.into_iter().find(|kind| kind.name() == name).ok_or("no such kind");
    PossibleValuesParser::new(ContentKind::ALL.map(ContentKind::name)).try_map(kind)
}
