//! Tests that the commands, flags, settings and variables that the program declares are those of
//! `docs/reference/interface.txt`. The crate `broker` checks the metrics, and
//! `crates/ailurus/tests/commands/interface.rs` the other entries.

#[path = "../../ailurus/tests/support/interface.rs"]
#[allow(dead_code, reason = "JSON is checked with a running broker")]
mod list;

use std::collections::BTreeSet;

use ailurus_settings::{Setting, registry};
use clap::{Arg, Command, CommandFactory};

use crate::args::client_options;
use crate::cli::Cli;
use crate::commands::start;

/// Returns what a command line can contain for one argument.
fn argument_entries(path: &str, argument: &Arg) -> Vec<String> {
    let name = match (argument.get_long(), argument.get_index()) {
        (Some(long), _) => format!("--{long}"),
        (None, index) => format!("argument {}", index.expect("every flag has a long name")),
    };
    let has_value = argument.get_action().takes_values();
    let mut facts = vec![if has_value { "takes a value" } else { "takes no value" }.to_owned()];
    facts.extend((!argument.is_required_set()).then(|| "is optional".to_owned()));
    facts.extend(matches!(argument.get_action(), clap::ArgAction::Append).then(|| "can be repeated".to_owned()));
    facts.extend(argument.get_value_delimiter().map(|delimiter| format!("is split at {delimiter}")));
    let shorts = argument.get_short().into_iter().chain(argument.get_all_short_aliases().unwrap_or_default());
    facts.extend(shorts.map(|short| format!("is also -{short}")));
    facts.extend(argument.get_all_aliases().unwrap_or_default().iter().map(|alias| format!("is also --{alias}")));
    facts.extend(argument.get_env().map(|variable| format!("is also ${}", variable.display())));
    if has_value {
        facts
            .extend(argument.get_default_values().iter().map(|value| format!("has the default `{}`", value.display())));
        let values = argument.get_possible_values();
        facts
            .extend(values.iter().flat_map(|value| value.get_name_and_aliases()).map(|name| format!("accepts {name}")));
    }
    facts.into_iter().map(|fact| format!("flag {path} {name} {fact}")).collect()
}

/// Adds a command with its arguments and subcommands. Global flags are listed only at the top.
fn add_command(path: &str, command: &Command, global: &[&Arg], entries: &mut BTreeSet<String>) {
    entries.insert(format!("command {path}"));
    entries.extend(command.get_all_aliases().map(|alias| format!("command {path} is also {alias}")));
    for argument in command.get_arguments() {
        let is_inherited = global.iter().any(|flag| argument_entries("", flag) == argument_entries("", argument));
        if path == "ailurus" || !is_inherited {
            entries.extend(argument_entries(path, argument));
        }
    }
    for below in command.get_subcommands().filter(|below| below.get_name() != "help") {
        add_command(&format!("{path} {}", below.get_name()), below, global, entries);
    }
}

#[test]
fn commands_and_flags_are_listed() {
    let (mut command, mut entries) = (Cli::command(), BTreeSet::new());
    command.build();
    add_command("ailurus", &command, &command.get_arguments().collect::<Vec<_>>(), &mut entries);
    list::check(&["command ", "flag "], &entries);
}

#[test]
fn settings_and_variables_are_listed() {
    let kinds: [(&str, Vec<&Setting>); 4] = [
        ("broker", registry::broker_settings().collect()),
        ("topic", registry::topic_settings().collect()),
        ("group", registry::group_settings().collect()),
        ("subscription", registry::subscription_settings().collect()),
    ];
    let mut entries = BTreeSet::new();
    for (of, settings) in kinds {
        for Setting { name, kind, default, .. } in settings {
            entries.insert(format!("setting {of} {name} is {kind:?}"));
            entries.extend(default.map(|default| format!("setting {of} {name} has the default `{default}`")));
        }
    }
    let variables = client_options::VARIABLES.iter().map(|(name, _)| name).chain(start::sources::NOT_SETTINGS);
    entries.extend(variables.map(|name| format!("variable {name}")));
    list::check(&["setting ", "variable "], &entries);
}

#[test]
fn an_entry_that_changes_is_lacking_unless_its_field_was_null() {
    let set = |entries: &[&str]| entries.iter().map(|entry| (*entry).to_owned()).collect();
    let listed = set(&["json a: $.b number", "json a: $.c number", "json a: $.d ?", "json a: $.e ?", "metric m {a}"]);
    let observed = set(&["json a: $.b string", "json a: $.c ?", "json a: $.d string", "metric m {a,b}"]);
    assert_eq!(list::lacking(&listed, &observed), ["json a: $.b number", "json a: $.e ?", "metric m {a}"]);
    assert_eq!(list::lacking(&observed, &listed), ["json a: $.b string", "metric m {a,b}"]);
}
