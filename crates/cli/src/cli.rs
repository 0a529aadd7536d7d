//! The command line as clap parses it. Each family of commands has its own module.

use std::ffi::OsString;

use ailurus_base::text::{escaped, needs_escape};
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};

use crate::args::flags::Global;
use crate::commands::cluster::balance;
use crate::commands::start::redpanda::RedpandaStart;
use crate::commands::{
    acl, apply, bundle, cluster, config, consume, doctor, group, kubernetes, log_level, mirror, pages, partition,
    probe, produce, profile, quota, role, schema, security, start, storage, table, token, topic, transaction, user,
};
use crate::habits;
use crate::output::report::tell;
use crate::version::RELEASE;

/// An event-streaming broker that Kafka clients can use, and a command line for any Kafka broker.
#[derive(Debug, Parser)]
#[command(
    name = "ailurus",
    version = RELEASE,
    about,
    propagate_version = true,
    max_term_width = 110,
    arg_required_else_help = true
)]
#[command(after_help = "Examples:\n  \
    ailurus start --mode dev\n  \
    echo hello | ailurus produce greetings\n  \
    ailurus consume greetings")]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: Global,
    #[command(subcommand)]
    pub(crate) command: CliCommand,
}

impl Cli {
    /// Parses the arguments of the process, or ends it with the help or an error.
    pub(crate) fn from_arguments() -> Cli {
        let mut words: Vec<OsString> = std::env::args_os().collect();
        let texts: Option<Vec<String>> = words.iter().skip(1).map(|word| Some(word.to_str()?.to_owned())).collect();
        let redpanda = RedpandaStart::translate(&texts.unwrap_or_default()).unwrap_or_else(|error| {
            tell(&error);
            std::process::exit(error.reason() as i32)
        });
        if let Some(start) = &redpanda {
            words.splice(1.., start.words.iter().map(OsString::from));
        }
        let mut cli = Cli::from_words(&words).unwrap_or_else(|error| refuse(&words, &error));
        if let (CliCommand::Start(start), Some(redpanda)) = (&mut cli.command, redpanda) {
            start.take_over_from(&redpanda);
        }
        cli
    }

    fn from_words(words: &[OsString]) -> Result<Cli, clap::Error> {
        let matches = Cli::command().try_get_matches_from(words)?;
        let mut cli = Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut Cli::command()))?;
        cli.global.note_timeout(&matches);
        Ok(cli)
    }
}

/// Ends the process with the help, or with the reason why `words` are no command.
fn refuse(words: &[OsString], error: &clap::Error) -> ! {
    if error.kind() == clap::error::ErrorKind::DisplayVersion && chooses_a_version(words) {
        let reason =
            "--version shows the program's version, and takes no value; a schema's version follows its subject";
        clap::Error::raw(clap::error::ErrorKind::TooManyValues, format!("{reason}\n")).exit();
    }
    if !error.use_stderr() {
        error.exit();
    }
    let words: Vec<String> = words.iter().map(|word| word.to_string_lossy().into_owned()).collect();
    if words.iter().any(|word| word.contains(needs_escape)) {
        // clap quotes arguments as they are, so its message is made from escaped arguments.
        let again = Cli::try_parse_from(words.iter().map(|word| escaped(word).into_owned())).err();
        let brief = || clap::Error::raw(error.kind(), "an argument contains a control character\n");
        again.filter(|again| again.kind() == error.kind()).unwrap_or_else(brief).exit()
    }
    let Some(lines) = with_tips(words.get(1..).unwrap_or_default(), error) else { error.exit() };
    lines.iter().for_each(tell);
    std::process::exit(error.exit_code())
}

/// Returns whether `--version` is followed by the version of a schema.
fn chooses_a_version(words: &[OsString]) -> bool {
    let is_version = |word: &str| word == "latest" || word.parse::<i32>().is_ok();
    words.windows(2).any(|pair| pair[0] == "--version" && pair[1].to_str().is_some_and(is_version))
}

/// Returns the lines of an error for arguments that follow another tool's habit. They lack clap's
/// own tip, which names a flag that only looks similar.
fn with_tips(arguments: &[String], error: &clap::Error) -> Option<Vec<String>> {
    let (tips, message) = (habits::tips(&Cli::command(), arguments, error), error.to_string());
    let reason = message.lines().take_while(|line| !line.is_empty()).filter(|_| message.starts_with("error:"));
    let lines = reason.map(str::to_owned).chain(tips.iter().map(|tip| format!("  tip: {tip}")));
    (!tips.is_empty()).then(|| lines.collect())
}

/// The commands.
#[derive(Debug, Subcommand)]
pub(crate) enum CliCommand {
    /// Run a broker.
    Start(Box<start::Start>),
    /// Create, list, describe, change and delete topics.
    #[command(subcommand, visible_alias = "topics", arg_required_else_help = true)]
    Topic(topic::TopicCommand),
    /// List, describe, move and recover partitions.
    #[command(subcommand, visible_alias = "partitions", arg_required_else_help = true)]
    Partition(partition::PartitionCommand),
    /// List, describe and delete groups, reset their offsets, and send dead letters back.
    #[command(subcommand, visible_alias = "groups", arg_required_else_help = true)]
    Group(group::GroupCommand),
    /// List and describe transactions.
    #[command(subcommand, visible_alias = "transactions", arg_required_else_help = true)]
    Transaction(transaction::Transaction),
    /// Add, list, remove and check the ACLs that give rights to principals.
    #[command(subcommand, visible_alias = "acls", arg_required_else_help = true)]
    Acl(acl::AclCommand),
    /// List and change the members of roles.
    #[command(subcommand, visible_alias = "roles", arg_required_else_help = true)]
    Role(role::RoleCommand),
    /// Write records to a topic, from standard input or a file.
    Produce(Box<produce::Produce>),
    /// Read records from topics, alone or as a member of a consumer group.
    Consume(Box<consume::Consume>),
    /// List, register, check and compare schemas, and import another registry.
    #[command(subcommand, visible_alias = "schemas", arg_required_else_help = true)]
    Schema(Box<schema::SchemaCommand>),
    /// Make topics, users, ACLs and more match YAML files.
    Apply(Box<apply::ApplyArgs>),
    /// Write topics, users, ACLs and more as a YAML file.
    Export(Box<apply::export::ExportArgs>),
    /// Check the health of a cluster, show its moves, and drain or remove its brokers.
    #[command(subcommand, arg_required_else_help = true)]
    Cluster(cluster::Cluster),
    /// Show and verify the object store of tiered topics, and restore a cluster from it.
    #[command(subcommand, arg_required_else_help = true)]
    Storage(storage::StorageCommand),
    /// Move in from another cluster, or keep a copy of it, with all offsets.
    #[command(subcommand, visible_alias = "mirrors", arg_required_else_help = true)]
    Mirror(Box<mirror::MirrorCommand>),
    /// Show the Iceberg tables of topics, connect readers to them, and repair them.
    #[command(subcommand, visible_alias = "tables", arg_required_else_help = true)]
    Table(table::TableCommand),
    /// Explain why a partition moves or stays.
    #[command(subcommand, arg_required_else_help = true)]
    Explain(balance::Explain),
    /// Show and change the settings of topics, brokers and groups.
    #[command(subcommand, visible_alias = "configs", arg_required_else_help = true)]
    Config(config::Config),
    /// Show or change the log levels of brokers, until they restart.
    LogLevel(log_level::LogLevelArgs),
    /// Limit the share of a broker that clients use, and show who is throttled.
    #[command(subcommand, visible_alias = "quotas", arg_required_else_help = true)]
    Quota(quota::Quota),
    /// Create, list and delete users, and change their passwords.
    #[command(subcommand, visible_alias = "users", arg_required_else_help = true)]
    User(user::UserCommand),
    /// Create, list, renew and expire delegation tokens, which act for a user for a limited time.
    #[command(subcommand, visible_alias = "tokens", arg_required_else_help = true)]
    Token(token::TokenCommand),
    /// Create a CA, and certificates for brokers and clients.
    #[command(subcommand, arg_required_else_help = true)]
    Security(security::CertificatesCommand),
    /// Store the addresses and credentials of clusters under names, and switch between them.
    #[command(subcommand, visible_alias = "profiles", arg_required_else_help = true)]
    Profile(profile::ProfileCommand),
    /// Collect the state of a cluster in an archive for support, without records or secrets.
    Bundle(bundle::BundleArgs),
    /// Test whether this machine is suitable for a broker: I/O, limits, disk, clock, addresses.
    Doctor(doctor::Doctor),
    /// Ask a broker whether it lives, is ready, or is safe to restart.
    Probe(probe::ProbeArgs),
    /// Read what a broker's pod needs from the API server of Kubernetes.
    #[command(subcommand, arg_required_else_help = true)]
    Kubernetes(kubernetes::Kubernetes),
    /// Print the completion script for a shell.
    Completions(pages::Completions),
    /// Write the manual pages into a directory.
    #[command(hide = true)]
    Man(pages::Man),
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::report::OutputFormat;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    /// Longer help lines would wrap in a terminal of the usual width.
    const COLUMNS: usize = 110;

    /// Line breaks in examples are fixed, so the lines must fit a narrow terminal.
    const EXAMPLE_COLUMNS: usize = 80;

    /// Collects the style errors in the help of a command and its subcommands.
    fn complaints(command: &clap::Command, path: &str, found: &mut Vec<String>) {
        let path = format!("{path} {}", command.get_name());
        let summary = command.get_about().map(ToString::to_string).unwrap_or_default();
        if summary.is_empty() || summary.ends_with('.') || summary.contains('\n') {
            found.push(format!("{path}: a summary is one line without a full stop, not {summary:?}"));
        }
        let examples = command.get_after_help().map(ToString::to_string).unwrap_or_default();
        for line in examples.lines().filter(|line| line.chars().count() > EXAMPLE_COLUMNS) {
            found.push(format!("{path}: too long: {line}"));
        }
        for line in command.clone().render_long_help().to_string().lines().filter(|line| line.chars().count() > COLUMNS)
        {
            found.push(format!("{path}: too long: {line}"));
        }
        for argument in command.get_arguments().filter(|argument| argument.get_help().is_none()) {
            found.push(format!("{path}: {} has no help", argument.get_id()));
        }
        let is_leaf = command.get_subcommands().next().is_none();
        if is_leaf && !examples.contains(path.trim()) {
            found.push(format!("{path}: there is no example"));
        }
        let below = command.get_subcommands().filter(|below| below.get_name() != "help");
        below.for_each(|below| complaints(below, &path, found));
    }

    #[test]
    fn every_command_has_a_summary_examples_and_short_lines() {
        let mut found = Vec::new();
        complaints(&Cli::command().term_width(COLUMNS), "", &mut found);
        assert!(found.is_empty(), "{}", found.join("\n"));
    }

    /// Collects the examples in the help of a command and its subcommands.
    fn examples(command: &clap::Command, found: &mut Vec<String>) {
        let text = command.get_after_help().map(ToString::to_string).unwrap_or_default();
        found.extend(text.lines().filter_map(|line| line.strip_prefix("  ")).map(str::to_owned));
        command.get_subcommands().for_each(|below| examples(below, found));
    }

    /// Splits an example into the words of its first command, as a shell would, without
    /// redirections.
    fn words(line: &str) -> Vec<String> {
        let mut words = vec![String::new()];
        let mut is_quoted = false;
        // Several spaces separate an example from its explanation.
        for c in line.split("  ").next().unwrap_or_default().chars() {
            match c {
                '\'' => is_quoted = !is_quoted,
                ' ' if !is_quoted => words.push(String::new()),
                other => words.last_mut().expect("there is a first word").push(other),
            }
        }
        let end = words.iter().position(|word| ["<", ">", "|"].contains(&&word[..])).unwrap_or(words.len());
        words.truncate(end);
        words.retain(|word| !word.is_empty());
        words
    }

    #[test]
    fn every_example_can_be_parsed() {
        let mut found = Vec::new();
        examples(&Cli::command(), &mut found);
        let commands: Vec<_> = found.iter().filter_map(|line| Some(&line[line.find("ailurus ")?..])).collect();
        assert!(commands.len() > 40, "{}", commands.len());
        for command in commands {
            let parsed = Cli::try_parse_from(words(command));
            assert!(parsed.is_ok(), "{command}: {}", parsed.err().map(|error| error.to_string()).unwrap_or_default());
        }
    }

    #[test]
    fn habits_of_other_tools_get_a_tip() {
        let cases = include_str!("habits/cases.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        let mut wrong = Vec::new();
        for (line, expected) in cases.map(|case| case.split_once(" =>").unwrap()) {
            let typed = words(&format!("ailurus {line}"));
            let said = match Cli::try_parse_from(&typed) {
                Ok(_) => "works".to_owned(),
                Err(error) => with_tips(&typed[1..], &error).map_or("no tip".to_owned(), |lines| lines.join("\n")),
            };
            let is_right = match expected.trim().strip_prefix("ailurus ") {
                Some(_) => said.ends_with(&format!("try:{expected}")),
                None => said.contains(expected.trim()) && !said.contains("try:"),
            };
            wrong.extend((!is_right || said.contains("hunter2")).then(|| format!("{line}\n{said}")));
        }
        assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
    }

    #[test]
    fn only_a_timeout_that_is_given_limits_a_whole_wait() {
        for (line, seconds) in [
            ("cluster decommission 1", None),
            ("cluster decommission 1 --timeout 30s", Some(30)),
            ("--timeout 5 cluster decommission 1", Some(5)),
            ("probe ready --timeout 5", Some(5)),
        ] {
            let typed: Vec<OsString> = words(&format!("ailurus {line}")).iter().map(OsString::from).collect();
            assert_eq!(Cli::from_words(&typed).unwrap().global.wait_limit.map(|it| it.as_secs()), seconds, "{line}");
        }
    }

    #[test]
    fn flags_may_follow_the_subcommand() {
        let cli = Cli::try_parse_from(["ailurus", "topic", "list", "-b", "a:1,b:2", "--format", "json"]).unwrap();
        assert_eq!(cli.global.bootstrap(None), ["a:1", "b:2"]);
        assert_eq!(cli.global.format, OutputFormat::Json);
    }

    #[test]
    fn commands_without_a_connection_accept_the_flags_for_one() {
        for line in ["doctor --brokers a:1", "config reference --bootstrap-server a:1", "start --bootstrap-server a:1"]
        {
            assert!(Cli::try_parse_from(words(&format!("ailurus {line} --timeout 5"))).is_ok(), "{line}");
        }
    }

    #[test]
    fn brokers_come_from_the_flag_then_the_environment_then_the_default() {
        let brokers = |words: &[&str], variable: Option<&str>| {
            let cli = Cli::try_parse_from([&["ailurus", "topic", "list"][..], words].concat()).unwrap();
            cli.global.bootstrap(variable.map(str::to_owned))
        };
        assert_eq!(brokers(&["-b", "a:1"], Some("b:2")), ["a:1"]);
        assert_eq!(brokers(&[], Some("b:2,c:3")), ["b:2", "c:3"]);
        assert_eq!(brokers(&[], Some("")), ["127.0.0.1:9092"]);
        assert_eq!(brokers(&[], None), ["127.0.0.1:9092"]);
    }

    #[test]
    fn only_commands_that_connect_to_a_broker_show_the_flags_for_that() {
        for (words, shown) in [(&["start"][..], false), (&["completions"], false), (&["topic", "list"], true)] {
            let help = Cli::try_parse_from([&["ailurus"][..], words, &["--help"]].concat()).unwrap_err().to_string();
            assert_eq!(help.contains("--bootstrap"), shown, "{help}");
        }
    }
}
