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
    ///
    /// The lag counts offsets, which are records unless the topic is compacted or has transactions.
    Describe(status::DescribeTableArgs),
    /// Print the lines with which DuckDB, PyIceberg, ClickHouse or Spark reads a table.
    ///
    /// Replace USER:PASSWORD and the words that begin with YOUR_ with the reader's credentials.
    Connect(status::ConnectTableArgs),
    /// Convert the rejected records of a table again.
    ///
    /// Records that can be decoded move to the table. The command does not wait for this.
    Retry(alter::RetryTableArgs),
    /// Remove a table from the catalog, and keep its files.
    ///
    /// A topic that still has an iceberg.mode gets a new table with the records that it retains.
    #[command(visible_alias = "delete")]
    Drop(alter::DropTableArgs),
    /// Enter a table that is in the object store into the catalog.
    ///
    /// This undoes `drop`, and gives a restored cluster its tables back.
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
