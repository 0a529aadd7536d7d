//! Tips for command lines that follow the habits of rpk, kcat or Kafka's scripts.
//!
//! `commands.txt` and `flags.txt` list these habits, each with its equivalent. The module
//! translates a line with them, and says what it has replaced.
//!
//! Invariants: only a line that clap has refused is looked at, and a translation is shown but never
//! run. So a row cannot change the meaning of a command. No tip repeats a secret.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;

use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, Command};

const COMMANDS: &str = include_str!("commands.txt");
const FLAGS: &str = include_str!("flags.txt");

/// The equivalent of a habit that has none.
const UNTRANSLATABLE: &str = "?";

/// The name in `flags.txt` of a word for which a command has no place.
const SURPLUS: &str = "ARGUMENT";

/// The most rows of `commands.txt` that apply to one line, as in `security role assign`.
const RENAMINGS_MAX: usize = 3;

/// A row of one of the tables.
#[derive(Clone, Copy)]
struct Habit {
    theirs: &'static str,
    ours: &'static str,
    remark: &'static str,
}

/// A command line on its way from another tool's syntax to ours.
struct HabitTranslation<'a> {
    root: &'a Command,
    words: Vec<String>,
    tips: Vec<String>,
    /// Whether `words` still mean what the user has typed.
    is_faithful: bool,
}

/// Returns the tips for the arguments `words`, which `root` has refused with `error`. There are
/// none if the line shows no known habit.
pub(crate) fn tips(root: &Command, words: &[String], error: &clap::Error) -> Vec<String> {
    let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
    let mut line =
        HabitTranslation { root, words: words[..end].to_vec(), tips: Vec::new(), is_faithful: end == words.len() };
    line.put_global_flags_last();
    line.rename_tool();
    for _ in 0..RENAMINGS_MAX {
        if !line.is_faithful || !line.rename_command() {
            break;
        }
    }
    line.rename_flags();
    if line.tips.is_empty() && has_misplaced_word(error) {
        line.explain_surplus();
    }
    line.finish(words)
}

fn has_misplaced_word(error: &clap::Error) -> bool {
    let argument = error.get(ContextKind::InvalidArg).map(ToString::to_string).unwrap_or_default();
    matches!(error.kind(), ErrorKind::UnknownArgument | ErrorKind::InvalidValue) && !argument.starts_with('-')
}

/// Returns the rows of a table, each with its first `N` cells. The last one may contain `|`.
fn rows<const N: usize>(table: &'static str) -> impl Iterator<Item = [&'static str; N]> {
    table.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(|line| {
        let mut cells = line.splitn(N, '|').map(str::trim);
        std::array::from_fn(|_| cells.next().expect("a row has all cells"))
    })
}

/// Returns the habits with flags that concern the command `path`, such as `topic create`.
fn flag_habits(path: &str) -> impl Iterator<Item = Habit> {
    let covers = move |scope: &str| scope == "*" || scope == path || path.starts_with(&format!("{scope} "));
    let fitting = rows(FLAGS).filter(move |[scopes, ..]: &[&str; 4]| scopes.split('/').any(covers));
    fitting.map(|[_, theirs, ours, remark]| Habit { theirs, ours, remark })
}

fn is_one_of(alternatives: &str, word: &str) -> bool {
    alternatives.split('/').any(|alternative| alternative == word)
}

/// Splits `--name=value` and `-nvalue`. Returns `None` for a word that is no flag.
fn split_flag(word: &str) -> Option<(&str, Option<&str>)> {
    if word.starts_with("--") || word == "-daemon" {
        return Some(word.split_once('=').map_or((word, None), |(name, value)| (name, Some(value))));
    }
    word.strip_prefix('-')?.chars().next().filter(char::is_ascii_alphabetic)?;
    let (name, rest) = word.split_at(2);
    Some((name, (!rest.is_empty()).then(|| rest.strip_prefix('=').filter(|it| !it.is_empty()).unwrap_or(rest))))
}

fn find_flag<'a>(command: &'a Command, name: &str) -> Option<&'a Arg> {
    command.get_arguments().find(|flag| match name.strip_prefix("--") {
        Some(long) => flag.get_long() == Some(long) || flag.get_all_aliases().unwrap_or_default().contains(&long),
        None => flag.get_short().is_some_and(|short| name == format!("-{short}")),
    })
}

fn takes_next_word(flag: &Arg) -> bool {
    flag.get_action().takes_values() && !flag.is_require_equals_set()
}

/// Returns the part of `value` for which the `V` at the end of `pattern` stands, if they match.
fn match_value<'a>(pattern: &str, value: &'a str) -> Option<&'a str> {
    match pattern.strip_suffix('V') {
        Some(":") => value.contains(':').then_some(value),
        Some(prefix) => value.strip_prefix(prefix),
        None => pattern.eq_ignore_ascii_case(value).then_some(""),
    }
}

impl Habit {
    /// Returns our words for this habit, with `value` in the place of `V`.
    fn words(self, value: &str) -> Vec<String> {
        self.ours.split_whitespace().map(|word| word.replace('V', value)).collect()
    }

    /// Returns the tip for a user who has typed `typed`, in which `V` stands for a value.
    fn tip(self, typed: &str) -> String {
        let [typed, ours] = [typed, self.ours].map(|words| words.replace('V', "VALUE"));
        match self.ours {
            _ if !self.remark.is_empty() => self.remark.to_owned(),
            "" => format!("`{typed}` is not needed"),
            "V" => format!("`{typed}` is an argument here, without the flag"),
            _ => format!("`{typed}` is `{ours}` here"),
        }
    }
}

impl<'a> HabitTranslation<'a> {
    /// Moves the flags that may stand anywhere to the end, so that the line begins with its
    /// command.
    fn put_global_flags_last(&mut self) {
        let (mut rest, mut last) = (VecDeque::from(std::mem::take(&mut self.words)), Vec::new());
        while let Some(word) = rest.pop_front() {
            let needs_value = split_flag(&word).and_then(|(name, attached)| {
                let has_value = if name == "-X" { true } else { takes_next_word(find_flag(self.root, name)?) };
                Some(has_value && attached.is_none())
            });
            match needs_value {
                Some(true) => last.extend([word].into_iter().chain(rest.pop_front())),
                Some(false) => last.push(word),
                None => self.words.push(word),
            }
        }
        self.words.append(&mut last);
    }

    /// Removes the name of another program, or what distinguishes Kafka's script from our command.
    fn rename_tool(&mut self) {
        let Some(first) = self.words.first().cloned() else { return };
        if is_one_of("rpk/kcat/kafkacat/ailurus", &first) {
            self.words.remove(0);
            self.tips.push(format!("`{first}` is not needed"));
        } else if let Some(script) = first.strip_prefix("kafka-") {
            self.words[0] = script.trim_end_matches(".sh").to_owned();
        }
        // kcat's mode may share its word with another flag: `-Ct orders`.
        let is_joined = |word: &String| word.len() > 2 && ["-C", "-P", "-L"].iter().any(|mode| word.starts_with(mode));
        if let Some(at) = self.words.iter().position(is_joined).filter(|_| self.command().1 == 0) {
            let rest = self.words[at].split_off(2);
            self.words.insert(at + 1, format!("-{rest}"));
        }
    }

    /// Returns the command with which the line begins, and the number of its words.
    fn command(&self) -> (&'a Command, usize) {
        let (mut command, mut length) = (self.root, 0);
        while let Some(below) = self.words.get(length).and_then(|word| command.find_subcommand(word)) {
            (command, length) = (below, length + 1);
        }
        (command, length)
    }

    /// Returns the name of the line's command without aliases, such as `group reset`.
    fn path(&self) -> String {
        let commands = self.words.iter().scan(self.root, |command, word| {
            *command = command.find_subcommand(word)?;
            Some(command.get_name())
        });
        commands.collect::<Vec<_>>().join(" ")
    }

    /// Applies the first row of `commands.txt` that fits. Returns whether there was one.
    fn rename_command(&mut self) -> bool {
        if !self.command().0.has_subcommands() {
            return false;
        }
        for [theirs, ours, remark] in rows(COMMANDS) {
            if let Some((rest, typed, value)) = self.without(theirs) {
                let habit = Habit { theirs, ours, remark };
                self.note(habit, &typed);
                self.words = [habit.words(&value), rest].concat();
                return true;
            }
        }
        false
    }

    /// Returns the line without the words of `pattern`, these words, and the value of their flag.
    fn without(&self, pattern: &str) -> Option<(Vec<String>, String, String)> {
        let (mut rest, mut typed, mut value) = (self.words.clone(), Vec::new(), String::new());
        // A line of kcat has no command.
        if pattern.starts_with('-') && !rest.first()?.starts_with('-') {
            return None;
        }
        for part in pattern.split(' ') {
            if !part.starts_with('-') {
                rest.first().filter(|word| is_one_of(part, word))?;
                typed.push(rest.remove(0));
                continue;
            }
            let name = part.trim_end_matches("=V");
            let at = rest.iter().position(|word| split_flag(word).is_some_and(|(found, _)| found == name))?;
            let flag = rest.remove(at);
            if name != part {
                let attached = split_flag(&flag)?.1.map(str::to_owned);
                value = attached.or_else(|| (at < rest.len()).then(|| rest.remove(at)))?;
            }
            typed.push(part.replace('=', " "));
        }
        Some((rest, typed.join(" "), value))
    }

    /// Applies the rows of `flags.txt`.
    fn rename_flags(&mut self) {
        let ((command, length), path) = (self.command(), self.path());
        let mut rest = VecDeque::from(self.words.split_off(length));
        while let Some(word) = rest.pop_front() {
            let Some((name, attached)) = split_flag(&word) else {
                if word.contains('=') && is_one_of("topic alter/config alter", &path) {
                    self.note(Habit { theirs: "", ours: "--set NAME=V", remark: "" }, "NAME=V");
                    self.words.push("--set".to_owned());
                }
                self.words.push(word);
                continue;
            };
            let own = find_flag(command, name).or(find_flag(self.root, name));
            let value = attached.or(rest.front().map(String::as_str)).unwrap_or_default().to_owned();
            let fit = |habit: Habit| {
                let (names, pattern) = habit.theirs.split_once(' ').unwrap_or((habit.theirs, ""));
                let applies = is_one_of(names, name) && (own.is_none() || !["", "V"].contains(&pattern));
                let variable = if pattern.is_empty() { Some("") } else { match_value(pattern, &value) };
                Some((habit, pattern, variable.filter(|_| applies)?))
            };
            // The advice for a flag that stands for `--yes` would be wrong where that is missing
            // too.
            let is_usable = |habit: &Habit| habit.ours != "--yes" || find_flag(command, "--yes").is_some();
            match flag_habits(&path).filter(is_usable).find_map(fit) {
                Some((habit, pattern, variable)) => {
                    self.note(habit, format!("{name} {}", pattern.trim_start_matches(':')).trim_end());
                    self.words.extend(habit.words(variable));
                    match attached {
                        None if !pattern.is_empty() => _ = rest.pop_front(),
                        Some(_) if pattern.is_empty() => self.is_faithful = false,
                        _ => {}
                    }
                }
                None => {
                    let needs_value = attached.is_none() && own.is_some_and(takes_next_word);
                    self.words.push(word.clone());
                    self.words.extend(needs_value.then(|| rest.pop_front()).flatten());
                }
            }
        }
    }

    fn explain_surplus(&mut self) {
        let is_about_it = |habit: &Habit| habit.theirs.split(['/', ' ']).any(|name| name == SURPLUS);
        if let Some(habit) = flag_habits(&self.path()).find(is_about_it) {
            self.note(habit, SURPLUS);
        }
    }

    fn note(&mut self, habit: Habit, typed: &str) {
        self.is_faithful &= habit.ours != UNTRANSLATABLE;
        let tip = habit.tip(typed);
        if !self.tips.contains(&tip) {
            self.tips.push(tip);
        }
    }

    /// Returns the tips, and as the last one the translated line, if it is a valid command.
    fn finish(mut self, typed: &[String]) -> Vec<String> {
        let is_renamed = typed.first().is_some_and(|first| first.starts_with("kafka-"));
        if (self.tips.is_empty() && !is_renamed) || !self.is_faithful || self.words.iter().any(|it| is_secret(it)) {
            return self.tips;
        }
        let line = || ["ailurus"].into_iter().chain(self.words.iter().map(String::as_str));
        if !self.root.clone().try_get_matches_from(line()).is_err_and(|error| error.use_stderr()) {
            self.tips.push(format!("try: {}", line().map(quoted).collect::<Vec<_>>().join(" ")));
        }
        self.tips
    }
}

/// Returns whether a word may hold a password: as the value of a setting, or in an address.
fn is_secret(word: &str) -> bool {
    let name = word.rsplit_once('=').map_or(String::new(), |(name, _)| name.to_ascii_lowercase());
    ["pass", "secret", "jaas", "token", ".key"].iter().any(|part| name.contains(part))
        || word.split_once('@').is_some_and(|(login, _)| login.contains("://"))
}

/// Returns a word as it is typed in a shell.
fn quoted(word: &str) -> String {
    match !word.is_empty() && word.chars().all(|c| c.is_ascii_alphanumeric() || "-_=:/.,@+".contains(c)) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', "'\\''")),
    }
}
