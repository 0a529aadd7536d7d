//! `ailurus table`: shows the Iceberg tables of topics, and repairs them.

mod alter;
pub(crate) mod status;

use clap::Subcommand;

use crate::output::error::CommandError;
use crate::session::Session;

/// Commands for tables.
#[derive(Debug, Subcommand)]
pub(crate) enum TableCommand {
    /// List the tables with their lag, their size and their errors.
    #[command(visible_alias = "status", after_help = "Examples:\n  ailurus table list")]
    List,
    /// Show the state of a topic's table, and what to do about an error.
    Describe(status::DescribeTableArgs),
    /// Print the lines with which DuckDB, PyIceberg, ClickHouse or Spark reads a table.
    Connect(status::ConnectTableArgs),
    /// Convert the rejected records of a table again.
    Retry(alter::RetryTableArgs),
    /// Remove a table from the catalog, and keep its files.
    #[command(visible_alias = "delete")]
    Drop(alter::DropTableArgs),
    /// Enter a table that is in the object store into the catalog.
    Register(alter::RegisterTableArgs),
}

impl TableCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        match self {
            TableCommand::List => status::list(session).await,
            TableCommand::Describe(describe) => describe.run(session).await,
            TableCommand::Connect(connect) => connect.run(session).await,
            TableCommand::Retry(retry) => retry.run(session).await,
            TableCommand::Drop(drop) => drop.run(session).await,
            TableCommand::Register(register) => register.run(session).await,
        }
    }
}
