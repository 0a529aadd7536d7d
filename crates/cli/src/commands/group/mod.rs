//! `ailurus group`: lists, describes and deletes consumer groups; resets and deletes their offsets.

mod dead_letters;
mod streams;

use std::collections::BTreeMap;

use ailurus_client::TopicPartition;
use ailurus_client::admin::groups::{Committed, GroupDescription, GroupListing, GroupMember};
use ailurus_client::{ClientError, Isolation};
use ailurus_wire::ErrorCode;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use self::dead_letters::DeadLettersCommand;
use self::streams::TaskReport;
use crate::args::names;
use crate::args::position::Position;
use crate::args::resolve::{Bounds, Offsets, bounds, parse_topic_partitions, partitions_of, resolve, tell_replaced};
use crate::args::units::{as_unix_time, counted, is_garbled_time, parse_time, show_time_beside};
use crate::output::activity;
use crate::output::consent::Consent;
use crate::output::error::{CommandError, Missing};
use crate::output::report::{Section, tell};
use crate::output::unknown::{self, UNKNOWN};
use crate::session::Session;

/// Commands for consumer groups.
#[derive(Debug, Subcommand)]
pub(crate) enum GroupCommand {
    /// List groups with their lag.
    #[command(visible_alias = "ls")]
    List(ListGroupsArgs),
    /// Show the members, offsets and lag of groups, and the tasks of streams groups.
    Describe(DescribeGroupArgs),
    /// Delete groups that have no members, with their offsets.
    #[command(visible_alias = "rm")]
    Delete(GroupNamesArgs),
    /// Move the committed offsets of a group that has no members.
    #[command(visible_alias = "seek", visible_alias = "reset-offsets")]
    Reset(Reset),
    /// Delete the committed offsets of a group for some topics.
    #[command(visible_alias = "offset-delete")]
    DeleteOffsets(DeleteOffsets),
    /// Show the dead letters of a share group, and send them back.
    #[command(subcommand, visible_alias = "dlq", arg_required_else_help = true)]
    DeadLetters(DeadLettersCommand),
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus group list\n  ailurus group list --state empty --type streams")]
pub(crate) struct ListGroupsArgs {
    /// Only groups in these states, separated by commas: stable, empty, preparingrebalance,
    /// completingrebalance, assigning, reconciling, notready, dead.
    #[arg(long, value_name = "STATE", value_delimiter = ',', value_parser = parse_state)]
    state: Vec<String>,
    /// Only groups of these types, separated by commas.
    #[arg(long = "type", value_name = "TYPE", value_delimiter = ',', ignore_case = true)]
    #[arg(value_parser = ["classic", "consumer", "share", "streams"])]
    types: Vec<String>,
    /// Leave out the lag, and the requests for it.
    #[arg(long)]
    no_lag: bool,
}

/// The states of Kafka's groups, in lower case.
const STATES: [&str; 8] =
    ["stable", "empty", "preparingrebalance", "completingrebalance", "dead", "assigning", "reconciling", "notready"];

fn parse_state(text: &str) -> Result<String, String> {
    let state = text.to_ascii_lowercase().replace(['-', '_', ' '], "");
    match STATES.contains(&&state[..]) {
        true => Ok(state),
        false => Err(format!("a group is never in the state `{text}`: the usual ones are stable and empty")),
    }
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus group delete billing\n  ailurus group delete billing --yes")]
pub(crate) struct GroupNamesArgs {
    /// Names of the groups.
    #[arg(required = true, value_name = "GROUP")]
    groups: Vec<String>,
    #[command(flatten)]
    consent: Consent,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus group describe billing\n  ailurus group describe billing --members")]
pub(crate) struct DescribeGroupArgs {
    /// Names of the groups.
    #[arg(required = true, value_name = "GROUP")]
    groups: Vec<String>,
    /// Also show the members and the partitions or tasks that they have.
    #[arg(short, long)]
    members: bool,
}

#[derive(Debug, Args)]
#[command(override_usage = "ailurus group reset <GROUP> --to <POSITION> [OPTIONS]")]
#[command(group(clap::ArgGroup::new("goal").required(true).args(["to", "to_earliest", "to_latest", "to_offset", "to_timestamp", "shift_by"])))]
#[command(after_help = "Examples:\n  \
    ailurus group reset billing --to-earliest --dry-run\n  \
    ailurus group reset billing --to-timestamp 2026-01-31T12:00:00Z\n  \
    ailurus group reset billing --to-timestamp -15m     15 minutes ago\n  \
    ailurus group reset billing -t orders:0,2 --shift-by -100 --yes\n\n\
    A time without a zone is in UTC.")]
pub(crate) struct Reset {
    /// Name of the group; it is created if it does not exist.
    group: String,
    /// To a position: earliest, latest, an offset, -N for N records before the end, or a time. A
    /// Unix time that is no offset of the partitions counts as a time.
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    to: Option<String>,
    /// To the first record that still exists.
    #[arg(long)]
    to_earliest: bool,
    /// To the end, so that only new records are read.
    #[arg(long)]
    to_latest: bool,
    /// To this offset.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i64).range(0..))]
    to_offset: Option<i64>,
    /// To the first record from this time on: 2026-01-31T12:00:00Z, Unix time, or -15m for 15
    /// minutes ago.
    #[arg(long, visible_alias = "to-datetime", value_name = "TIME", allow_hyphen_values = true)]
    to_timestamp: Option<String>,
    /// Forward by this number of records; backward if it is negative.
    #[arg(long, value_name = "N", allow_hyphen_values = true)]
    shift_by: Option<i64>,
    /// Only this topic, or some of its partitions: orders:0,2. Can be repeated [default: all topics
    /// with offsets].
    #[arg(short, long = "topic", alias = "topics", value_name = "TOPIC[:N,N]", value_parser = parse_topic_partitions)]
    topics: Vec<(String, Option<Vec<i32>>)>,
    #[command(flatten)]
    consent: Consent,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus group delete-offsets billing -t orders\n  \
    ailurus group delete-offsets billing -t orders:0,2 --yes")]
pub(crate) struct DeleteOffsets {
    /// Name of the group.
    group: String,
    /// A topic, or some of its partitions: orders:0,2. Can be repeated.
    #[arg(short, long = "topic", alias = "topics", value_name = "TOPIC[:N,N]", required = true, value_parser = parse_topic_partitions)]
    topics: Vec<(String, Option<Vec<i32>>)>,
    #[command(flatten)]
    consent: Consent,
}

impl GroupCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        if let GroupCommand::Delete(GroupNamesArgs { consent, .. })
        | GroupCommand::Reset(Reset { consent, .. })
        | GroupCommand::DeleteOffsets(DeleteOffsets { consent, .. }) = &self
            && consent.dry_run
        {
            session.client.create_nothing();
        }
        match self {
            GroupCommand::List(list) => list.run(session).await,
            GroupCommand::Describe(describe) => describe.run(session).await,
            GroupCommand::Delete(names) => names.delete(session).await,
            GroupCommand::Reset(reset) => reset.run(session).await,
            GroupCommand::DeleteOffsets(delete) => delete.run(session).await,
            GroupCommand::DeadLetters(command) => command.run(session).await,
        }
    }
}

impl ListGroupsArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let mut groups = session.client.list_groups().await?;
        let wanted = |state: &str| self.state.contains(&state.to_ascii_lowercase());
        groups.retain(|group| self.state.is_empty() || wanted(&group.state));
        // A broker that reports no types has only classic groups.
        let has_type = |group: &GroupListing, name: &str| {
            name.eq_ignore_ascii_case(if group.group_type.is_empty() { "classic" } else { &group.group_type })
        };
        groups.retain(|group| self.types.is_empty() || self.types.iter().any(|name| has_type(group, name)));
        let lags = if self.no_lag { None } else { Some(session.client.group_lags(&groups).await) };
        let (json, sections) = list_report(&groups, lags.as_deref());
        session.output.show(&json, &sections)?;
        unknown::warn("lag", "group", &lags.unwrap_or_default());
        Ok(())
    }
}

/// Reports groups, with their `lags` in the same order if there are any.
pub(crate) fn list_report(
    groups: &[GroupListing],
    lags: Option<&[Result<Option<i64>, ClientError>]>,
) -> (Value, Vec<Section>) {
    let (mut values, mut rows) = (Vec::new(), Vec::new());
    for (place, group) in groups.iter().enumerate() {
        let mut value = json!({
            "group": group.id, "state": group.state, "type": group.group_type,
            "protocol_type": group.protocol_type, "coordinator": group.coordinator,
        });
        let GroupListing { id, state, group_type, protocol_type, coordinator } = group.clone();
        let mut row = vec![id, state, group_type, protocol_type, coordinator.to_string()];
        if let Some(lag) = lags.map(|lags| &lags[place]) {
            value["lag"] = json!(lag.as_ref().ok());
            value["lag_error"] = json!(unknown::reason(lag));
            row.push(lag.as_ref().map_or(UNKNOWN.to_owned(), |lag| lag.map_or("-".to_owned(), |it| it.to_string())));
        }
        values.push(value);
        rows.push(row);
    }
    let mut headings = vec!["GROUP", "STATE", "TYPE", "PROTOCOL", "#COORDINATOR"];
    headings.extend(lags.map(|_| "#LAG"));
    let section = if rows.is_empty() { Section::line("no groups") } else { Section::Table { headings, rows } };
    (values.into(), vec![section])
}

impl DescribeGroupArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let mut values = Vec::new();
        let mut sections = Vec::new();
        for name in &self.groups {
            let (group, committed, lags) = inspect(session, name).await?;
            let coordinator = session.client.find_coordinator(name).await?;
            if group.state == "Dead" && committed.is_empty() {
                // Older brokers describe a group that does not exist as dead.
                return Err(ClientError::refused(format!("group {name}"), ErrorCode::GroupIdNotFound, None).into());
            }
            let partitions = read_partitions(&group, &committed);
            let bounds = known_bounds(session, &partitions).await?;
            let (value, page) = describe_report(&group, coordinator, &committed, &lags, &bounds, self.members);
            values.push(value);
            sections.extend(page);
        }
        session.output.show(&Value::Array(values), &sections)
    }
}

/// Returns a group with its committed offsets. A share group has start offsets in their place, and
/// also the lag in each partition, because records after its start offset may be finished.
async fn inspect(
    session: &Session,
    name: &str,
) -> Result<(GroupDescription, BTreeMap<TopicPartition, Committed>, Offsets), ClientError> {
    let client = &session.client;
    let missing = match client.describe_group(name).await {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => error,
        group => return Ok((group?, client.committed(name).await?, Offsets::new())),
    };
    let group = match client.describe_share_group(name).await {
        Err(ClientError::Unsupported { .. }) => return Err(missing),
        group => group?,
    };
    let (mut starts, mut lags) = (BTreeMap::new(), Offsets::new());
    for (place, offset) in client.share_offsets(name).await? {
        lags.extend(offset.lag.map(|lag| (place.clone(), lag)));
        starts.insert(place, Committed { offset: offset.start, leader_epoch: -1, metadata: String::new() });
    }
    Ok((group, starts, lags))
}

/// Returns the partitions for which a group has committed offsets or that are assigned to its
/// members.
fn read_partitions(group: &GroupDescription, committed: &BTreeMap<TopicPartition, Committed>) -> Vec<TopicPartition> {
    let mut partitions: Vec<TopicPartition> = committed.keys().cloned().collect();
    for (topic, numbers) in group.members.iter().flat_map(|member| member.assignment.iter().flatten()) {
        partitions.extend(numbers.iter().map(|number| (topic.clone(), *number)));
    }
    partitions.sort();
    partitions.dedup();
    partitions
}

/// Returns the first and last offsets of the partitions that still exist and have a leader.
async fn known_bounds(session: &Session, partitions: &[TopicPartition]) -> Result<Bounds, CommandError> {
    let mut topics: Vec<String> = partitions.iter().map(|(topic, _)| topic.clone()).collect();
    topics.dedup();
    let metadata = session.client.metadata(Some(&topics), false).await?;
    let led = |(topic, partition): &&TopicPartition| {
        let known = metadata.topic(topic).into_iter().flat_map(|topic| &topic.partitions);
        known.into_iter().any(|known| known.partition == *partition && known.leader >= 0)
    };
    let led: Vec<TopicPartition> = partitions.iter().filter(led).cloned().collect();
    Ok(bounds(&session.client, &led, Isolation::ReadUncommitted).await?)
}

fn describe_report(
    group: &GroupDescription,
    coordinator: i32,
    committed: &BTreeMap<TopicPartition, Committed>,
    known_lags: &Offsets,
    bounds: &Bounds,
    members: bool,
) -> (Value, Vec<Section>) {
    let partitions = read_partitions(group, committed);
    let reader = |(topic, partition): &TopicPartition| {
        let reads = |member: &&GroupMember| {
            member.assignment.as_ref().is_some_and(|a| a.get(topic).is_some_and(|numbers| numbers.contains(partition)))
        };
        group.members.iter().find(reads)
    };
    let ends = &bounds.end;
    // Deleted records do not count as lag.
    let lag = |place: &TopicPartition| {
        let behind = || Some((ends.get(place)? - committed.get(place)?.offset.max(bounds.start[place])).max(0));
        known_lags.get(place).copied().or_else(behind)
    };
    // Without a committed offset the lag is unknown, which is not the same as 0.
    let lags: Vec<i64> = partitions.iter().filter_map(lag).collect();
    let total = (!lags.is_empty()).then(|| lags.iter().sum::<i64>());
    let mut json = json!({
        "group": group.id, "state": group.state, "type": group.group_type, "coordinator": coordinator,
        "protocol_type": group.protocol_type, "protocol": group.protocol, "lag": total,
        "members": group.members.iter().map(member_json).collect::<Vec<_>>(),
        "partitions": partitions.iter().map(|place| json!({
            "topic": place.0, "partition": place.1, "committed": committed.get(place).map(|c| c.offset),
            "metadata": committed.get(place).map(|c| c.metadata.clone()),
            "end": ends.get(place), "lag": lag(place), "member": reader(place).map(|member| member.id.clone()),
            "beyond_end": is_beyond_end(place, committed, bounds),
        })).collect::<Vec<_>>(),
    });
    let number = |number: Option<i64>| number.map_or("-".to_owned(), |number| number.to_string());
    let rows = partitions.iter().map(|place| {
        let member = reader(place);
        vec![
            place.0.clone(),
            place.1.to_string(),
            number(committed.get(place).map(|committed| committed.offset)),
            number(ends.get(place).copied()),
            number(lag(place)),
            member.map_or("-".to_owned(), |member| member.id.clone()),
            member.map_or("-".to_owned(), |member| member.client_host.clone()),
        ]
    });
    let rows: Vec<Vec<String>> = rows.collect();
    let mut sections = vec![Section::Facts(vec![
        ("group", group.id.clone()),
        ("state", group.state.clone()),
        ("type", group.group_type.to_owned()),
        ("coordinator", coordinator.to_string()),
        ("assignor", if group.protocol.is_empty() { "-".to_owned() } else { group.protocol.clone() }),
        ("members", group.members.len().to_string()),
        ("lag", number(total)),
    ])];
    if !rows.is_empty() {
        let headings = vec!["TOPIC", "#PARTITION", "#COMMITTED", "#END", "#LAG", "MEMBER", "HOST"];
        sections.push(Section::Table { headings, rows });
    }
    sections.extend(beyond_end_note(committed, bounds));
    if let Some(layout) = &group.streams {
        TaskReport { layout, members: &group.members, lag_in: &lag }.add_to(&mut json, &mut sections, members);
    } else if members && !group.members.is_empty() {
        let headings = vec!["MEMBER", "INSTANCE", "CLIENT", "HOST", "READS"];
        let rows = group.members.iter().map(member_row).collect();
        sections.push(Section::Table { headings, rows });
    }
    (json, sections)
}

fn is_beyond_end(place: &TopicPartition, committed: &BTreeMap<TopicPartition, Committed>, bounds: &Bounds) -> bool {
    committed.get(place).zip(bounds.end.get(place)).is_some_and(|(committed, end)| committed.offset > *end)
}

/// Returns a note on the partitions whose lag is 0 only because the committed offset is too large.
fn beyond_end_note(committed: &BTreeMap<TopicPartition, Committed>, bounds: &Bounds) -> Vec<Section> {
    let beyond = committed.keys().filter(|place| is_beyond_end(place, committed, bounds));
    let names: Vec<String> = beyond.map(|(topic, partition)| format!("{topic}:{partition}")).collect();
    if names.is_empty() {
        return Vec::new();
    }
    let meaning = "Records were lost, or the offset was committed by mistake. A consumer that starts now follows its \
        auto.offset.reset. One that starts after the partition has grown past the offset skips the records before \
        it. `ailurus group reset` moves the offset.";
    let note = format!("note: the committed offset is beyond the end of {}", names.join(", "));
    vec![Section::line(note), Section::Text(meaning.to_owned())]
}

fn member_json(member: &GroupMember) -> Value {
    json!({
        "member": member.id, "instance": member.instance_id, "client": member.client_id,
        "host": member.client_host, "assignment": member.assignment,
    })
}

fn member_row(member: &GroupMember) -> Vec<String> {
    let reads = member.assignment.iter().flatten().map(|(topic, numbers)| {
        let numbers: Vec<String> = numbers.iter().map(ToString::to_string).collect();
        format!("{topic}:{}", numbers.join(","))
    });
    vec![
        member.id.clone(),
        member.instance_id.clone().unwrap_or_default(),
        member.client_id.clone(),
        member.client_host.clone(),
        reads.collect::<Vec<_>>().join(" "),
    ]
}

impl GroupNamesArgs {
    async fn delete(mut self, session: &Session) -> Result<(), CommandError> {
        let mut seen = std::collections::BTreeSet::new();
        self.groups.retain(|name| seen.insert(name.clone()));
        // A group that is missing or active fails by itself, and the other groups are deleted.
        let (mut names, mut rows, mut outcomes) = (Vec::new(), Vec::new(), Vec::new());
        for name in &self.groups {
            activity::set(format!("checking group {} of {}", outcomes.len() + names.len() + 1, self.groups.len()));
            let mut row = deletable(session, name).await?;
            if self.consent.dry_run && row.is_ok() {
                row = crate::commands::dry_run::deletion_of_group(session, name).await.and(row);
            }
            match row {
                Ok(row) => {
                    names.push(name.clone());
                    rows.push(row);
                }
                Err(fault) => outcomes.push((json!({ "group": name }), Err(fault))),
            }
        }
        let mut preview = vec![Section::line(format!("would delete {}", counted(rows.len() as i64, "group")))];
        if !rows.is_empty() {
            preview.push(Section::Table { headings: vec!["GROUP", "STATE", "#OFFSETS"], rows });
        }
        if self.consent.dry_run {
            let values = names.iter().map(|name| json!({ "group": name, "dry_run": true })).collect();
            return session.show_preview(values, &preview, outcomes).await;
        }
        if !names.is_empty() {
            let action = match &names[..] {
                [one] => format!("delete group `{one}` with its offsets"),
                several => format!("delete {} groups with their offsets", several.len()),
            };
            self.consent.for_explicit_names().ask(&action, &preview).await?;
            outcomes.extend(session.client.delete_groups(&names).await?.into_iter().map(|(name, outcome)| {
                let line = format!("deleted group {name}");
                (json!({ "group": name }), outcome.map(|()| line).map_err(CommandError::from))
            }));
        }
        outcomes.sort_by_cached_key(|(value, _)| self.groups.iter().position(|name| value["group"] == *name));
        session.show_outcomes(outcomes).await
    }
}

/// Returns the row of a group in the preview of its deletion. The inner error is the reason why
/// this group cannot be deleted; the outer one concerns all groups.
async fn deletable(session: &Session, name: &str) -> Result<Result<Vec<String>, CommandError>, CommandError> {
    match inspect(session, name).await {
        Ok((group, committed, _)) => {
            let row = vec![name.to_owned(), group.state, committed.len().to_string()];
            Ok(check_inactive(group.members.len(), "deleting the group").map(|()| row))
        }
        Err(error @ ClientError::Refused { .. }) => Ok(Err(error.into())),
        Err(error) => Err(error.into()),
    }
}

/// Returns an error if the group has members, because they would continue from their own positions
/// and overwrite the change.
fn check_inactive(members: usize, what: &str) -> Result<(), CommandError> {
    match members {
        0 => Ok(()),
        members => {
            let members = counted(members as i64, "member");
            let sentence = format!("group is active ({members}); stop them before {what}");
            Err(CommandError::refused(sentence).hint("`ailurus group describe --members` shows them"))
        }
    }
}

impl Reset {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let now = ailurus_rt::unix_ms();
        let typed = if self.shift_by.is_none() { Some(self.position(now)?) } else { None };
        let committed = self.committed(session).await?;
        let partitions = self.partitions(session, &committed).await?;
        let isolation = Isolation::ReadUncommitted;
        let bounds = bounds(&session.client, &partitions, isolation).await?;
        let position = typed.map(|position| self.as_meant(position, &bounds, now)).transpose()?;
        let goals = match position {
            Some(position) => resolve(&session.client, &bounds, position, &committed, isolation).await?,
            None => self.shifted(&bounds, &committed)?,
        };
        if let Some(Position::Time(time)) = position {
            tell(&format!("moving to the first record from {} on", show_time_beside(time, now)));
        }
        position.into_iter().for_each(|position| tell_replaced(position, &bounds, &goals));
        let effect = ResetEffect::of(&committed, &goals, &bounds);
        let report = |dry_run| {
            let (mut json, sections) = reset_report(&self.group, &committed, &goals, dry_run);
            (json["skipped"], json["repeated"]) = (json!(effect.skipped), json!(effect.repeated));
            (json, sections)
        };
        if committed.is_empty() {
            let near = names::instead_of(&session.client, Missing::Group(self.group.clone())).await;
            tell(&format!("warning: group `{}` has no offsets so far, so this reset creates it{near}", self.group));
        }
        let is_surprise = effect.skipped > 0 && position != Some(Position::Latest);
        tell(&format!("{}: this reset {effect}", if is_surprise { "warning" } else { "note" }));
        let (json, preview) = report(true);
        if self.consent.dry_run {
            crate::commands::dry_run::commit(session, &self.group, goals.keys()).await?;
            return session.output.show(&json, &preview);
        }
        self.consent.for_explicit_names().ask(&format!("move the offsets of group `{}`", self.group), &preview).await?;
        session.client.commit(&self.group, &goals).await.map_err(|error| match error.code() {
            Some(ErrorCode::UnknownMemberId) => {
                CommandError::from(error).hint("the group has members, here or on the source of a mirror; stop them")
            }
            _ => error.into(),
        })?;
        let (json, sections) = report(false);
        // If the user was asked for confirmation, the table has already been shown.
        session.output.show(&json, &sections[..if self.consent.asks() { 1 } else { sections.len() }])
    }

    /// Returns the position that a number after the end of all partitions means. A time must not be
    /// taken for an offset, which would be limited to the end and skip all unread records.
    fn as_meant(&self, position: Position, bounds: &Bounds, now: i64) -> Result<Position, CommandError> {
        match if self.to.is_some() { bounds.as_meant(position, now) } else { position } {
            Position::Offset(number)
                if bounds.end_before(number)
                    && (as_unix_time(number, now).is_some() || is_garbled_time(number, now)) =>
            {
                let sentence = format!("no partition has the offset {number}, which looks like a time");
                Err(CommandError::usage(sentence).hint(
                    "nothing was changed; --to-timestamp takes Unix time or 2026-01-31T12:00:00Z, and --to-latest \
                     skips all unread records",
                ))
            }
            position => Ok(position),
        }
    }

    /// Returns the committed offsets. Fails while the group has members, because they would
    /// overwrite the new offsets.
    async fn committed(&self, session: &Session) -> Result<Offsets, CommandError> {
        let (exists, members) = match session.client.describe_group(&self.group).await {
            Ok(group) => (group.state != "Dead", group.members.len()),
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => (false, 0),
            Err(error) => return Err(error.into()),
        };
        check_inactive(members, "resetting offsets")?;
        let committed = consumer_offsets(session, &self.group).await?;
        if exists && committed.is_empty() && self.topics.is_empty() {
            let sentence = format!("group `{}` has no committed offsets", self.group);
            return Err(CommandError::refused(sentence).hint("specify its topics with --topic"));
        }
        Ok(committed.into_iter().map(|(place, committed)| (place, committed.offset)).collect())
    }

    async fn partitions(&self, session: &Session, committed: &Offsets) -> Result<Vec<TopicPartition>, CommandError> {
        if self.topics.is_empty() {
            if committed.is_empty() {
                // A mistyped name is more likely than a new group without topics.
                let missing = ClientError::refused(format!("group {}", self.group), ErrorCode::GroupIdNotFound, None);
                return Err(CommandError::from(missing).hint("to create the group, specify its topics with --topic"));
            }
            return Ok(committed.keys().cloned().collect());
        }
        let mut partitions = Vec::new();
        for (topic, chosen) in each_topic(&self.topics) {
            partitions.extend(partitions_of(&session.client, topic, chosen, false).await?);
        }
        partitions.sort();
        partitions.dedup();
        Ok(partitions)
    }

    /// Returns the committed offsets moved by `--shift-by`, within the bounds of the log.
    fn shifted(&self, bounds: &Bounds, committed: &Offsets) -> Result<Offsets, CommandError> {
        let by = self.shift_by.unwrap_or(0);
        let moved = |(place, start): (&TopicPartition, &i64)| {
            let now = committed.get(place)?;
            Some((place.clone(), now.saturating_add(by).clamp(*start, bounds.end[place].max(*start))))
        };
        let goals: Offsets = bounds.start.iter().filter_map(moved).collect();
        match goals.is_empty() {
            true => {
                Err(CommandError::refused(format!("group `{}` has no offsets there that could be shifted", self.group)))
            }
            false => Ok(goals),
        }
    }

    fn position(&self, now: i64) -> Result<Position, CommandError> {
        Ok(match self {
            Reset { to_earliest: true, .. } => Position::Earliest,
            Reset { to_latest: true, .. } => Position::Latest,
            Reset { to_offset: Some(offset), .. } => Position::Offset(*offset),
            Reset { to_timestamp: Some(time), .. } => {
                Position::Time(parse_time(time, now).map_err(CommandError::usage)?)
            }
            Reset { to, .. } => Position::parse(to.as_deref().unwrap_or_default(), now).map_err(CommandError::usage)?,
        })
    }
}

/// Returns the committed offsets of a group that is no share group.
async fn consumer_offsets(session: &Session, group: &str) -> Result<BTreeMap<TopicPartition, Committed>, ClientError> {
    let committed = session.client.committed(group).await?;
    // Brokers answer for a share group as for a group without offsets.
    match committed.is_empty() && session.client.describe_share_group(group).await.is_ok() {
        true => Err(ClientError::refused(format!("group {group}"), ErrorCode::GroupIdNotFound, None)),
        false => Ok(committed),
    }
}

/// Returns the topics of `--topic`, each with its partitions. No name of a topic has a comma.
fn each_topic(choices: &[(String, Option<Vec<i32>>)]) -> impl Iterator<Item = (&str, Option<&[i32]>)> {
    choices.iter().flat_map(|(topics, numbers)| topics.split(',').map(|topic| (topic, numbers.as_deref())))
}

/// The numbers of records that a group skips, reads again and has left after a reset.
#[derive(Clone, Copy, Debug, Default)]
struct ResetEffect {
    skipped: i64,
    repeated: i64,
    left: i64,
}

impl ResetEffect {
    /// In a partition without a committed offset, all records count as unread.
    fn of(before: &Offsets, after: &Offsets, bounds: &Bounds) -> ResetEffect {
        let mut effect = ResetEffect::default();
        for (place, goal) in after {
            let (start, end) = (bounds.start[place], bounds.end[place]);
            let from = before.get(place).map_or(start, |offset| start.max(end.min(*offset)));
            effect.skipped += (goal - from).max(0);
            effect.repeated += (from - goal).max(0);
            effect.left += (end - goal).max(0);
        }
        effect
    }
}

impl std::fmt::Display for ResetEffect {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (skipped, repeated) = (counted(self.skipped, "unread record"), counted(self.repeated, "record"));
        match (self.skipped, self.repeated) {
            (0, 0) => write!(f, "neither skips nor repeats a record"),
            (_, 0) => write!(f, "skips {skipped}"),
            (0, _) => write!(f, "lets the group read {repeated} again"),
            _ => write!(f, "skips {skipped}, lets the group read {repeated} again"),
        }?;
        write!(f, ", and leaves {} to read", counted(self.left, "record"))
    }
}

fn reset_report(group: &str, before: &Offsets, after: &Offsets, dry_run: bool) -> (Value, Vec<Section>) {
    let json = json!({
        "group": group, "dry_run": dry_run,
        "partitions": after.iter().map(|(place, offset)| json!({
            "topic": place.0, "partition": place.1, "before": before.get(place), "after": offset,
        })).collect::<Vec<_>>(),
    });
    let number = |number: Option<&i64>| number.map_or("-".to_owned(), ToString::to_string);
    let rows = after.iter().map(|(place, offset)| {
        vec![place.0.clone(), place.1.to_string(), number(before.get(place)), offset.to_string()]
    });
    let verb = if dry_run { "would move" } else { "moved" };
    let line = format!("{verb} the offsets of group {group}");
    let headings = vec!["TOPIC", "#PARTITION", "#BEFORE", "#AFTER"];
    (json, vec![Section::line(line), Section::Table { headings, rows: rows.collect() }])
}

impl DeleteOffsets {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let committed = consumer_offsets(session, &self.group).await?;
        let chosen = |(topic, partition): &&TopicPartition| {
            each_topic(&self.topics)
                .any(|(name, numbers)| name == topic && numbers.is_none_or(|numbers| numbers.contains(partition)))
        };
        let partitions: Vec<TopicPartition> = committed.keys().filter(chosen).cloned().collect();
        if partitions.is_empty() {
            return Err(CommandError::refused(format!("group `{}` has no committed offsets there", self.group)));
        }
        for (name, _) in each_topic(&self.topics).filter(|(name, _)| partitions.iter().all(|(topic, _)| topic != name))
        {
            tell(&format!("warning: group `{}` has no such offsets of topic `{name}`", self.group));
        }
        if self.consent.dry_run {
            let mut partitions = partitions;
            let outcome = crate::commands::dry_run::deletion_of_offsets(session, &self.group, &mut partitions).await?;
            let json = partitions
                .iter()
                .map(|(topic, partition)| json!({ "topic": topic, "partition": partition, "dry_run": true }));
            let line = |(topic, partition): &TopicPartition| {
                Section::line(format!("would delete the offset of topic {topic}, partition {partition}"))
            };
            return session.output.show(&json.collect(), &partitions.iter().map(line).collect::<Vec<_>>()).and(outcome);
        }
        let count = counted(partitions.len() as i64, "offset");
        self.consent.for_explicit_names().ask(&format!("delete {count} of group `{}`", self.group), &[]).await?;
        let outcomes = session.client.delete_offsets(&self.group, &partitions).await?;
        let outcomes = outcomes.into_iter().map(|((topic, partition), outcome)| {
            let line = format!("deleted the offset of topic {topic}, partition {partition}");
            (json!({ "topic": topic, "partition": partition }), outcome.map(|()| line).map_err(CommandError::from))
        });
        session.show_outcomes(outcomes.collect()).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::report::render;

    fn committed(offset: i64) -> Committed {
        Committed { offset, leader_epoch: -1, metadata: String::new() }
    }

    #[test]
    fn describe_remarks_on_an_offset_after_the_end() {
        let (id, state, protocol_type, protocol, members, streams) = Default::default();
        let group = GroupDescription { id, group_type: "classic", state, protocol_type, protocol, members, streams };
        let place = ("t".to_owned(), 0);
        let bounds = Bounds { start: [(place.clone(), 0)].into(), end: [(place.clone(), 5)].into() };
        for (offset, has_note) in [(5, false), (6, true)] {
            let offsets = [(place.clone(), committed(offset))].into();
            let text = render(&describe_report(&group, 1, &offsets, &Offsets::new(), &bounds, false).1);
            assert_eq!(text.contains("beyond the end"), has_note, "{text}");
        }
    }

    #[test]
    fn describe_joins_members_offsets_and_ends() {
        let group = GroupDescription {
            id: "g".into(),
            group_type: "classic",
            state: "Stable".into(),
            protocol_type: "consumer".into(),
            protocol: "range".into(),
            members: vec![GroupMember {
                id: "m-1".into(),
                instance_id: None,
                client_id: "c".into(),
                client_host: "/127.0.0.1".into(),
                assignment: Some([("t".to_owned(), vec![0, 1])].into()),
            }],
            streams: None,
        };
        let committed = BTreeMap::from([(("t".to_owned(), 0), committed(40)), (("gone".to_owned(), 0), committed(7))]);
        let end = Offsets::from([(("t".to_owned(), 0), 100), (("t".to_owned(), 1), 5)]);
        let start = Offsets::from([(("t".to_owned(), 0), 50), (("t".to_owned(), 1), 0)]);
        let bounds = Bounds { start, end };
        let expected = "\
group        g
state        Stable
type         classic
coordinator  1
assignor     range
members      1
lag          50

TOPIC  PARTITION  COMMITTED  END  LAG  MEMBER  HOST
gone           0          7    -    -  -       -
t              0         40  100   50  m-1     /127.0.0.1
t              1          -    5    -  m-1     /127.0.0.1

MEMBER  INSTANCE  CLIENT  HOST        READS
m-1               c       /127.0.0.1  t:0,1
";
        let (json, sections) = describe_report(&group, 1, &committed, &Offsets::new(), &bounds, true);
        assert_eq!(render(&sections), expected);
        assert_eq!(json["partitions"][1]["lag"], 50, "records before the start of the log are gone");
        assert_eq!(json["members"][0]["assignment"]["t"], json!([0, 1]));
    }

    #[test]
    fn a_partition_without_a_commit_has_no_lag() {
        let group = GroupDescription {
            id: "g".into(),
            group_type: "classic",
            state: "Empty".into(),
            protocol_type: String::new(),
            protocol: String::new(),
            members: vec![],
            streams: None,
        };
        let (json, sections) = describe_report(&group, 1, &BTreeMap::new(), &Offsets::new(), &Bounds::default(), false);
        assert_eq!(json["lag"], Value::Null);
        assert!(render(&sections).contains("lag          -"), "{}", render(&sections));
    }

    #[test]
    fn an_offset_beyond_the_end_has_a_note() {
        let places = [0, 1].map(|partition| ("t".to_owned(), partition));
        let committed = BTreeMap::from([(places[0].clone(), committed(100)), (places[1].clone(), committed(5))]);
        let [start, end] = [0, 5].map(|offset| places.iter().map(|place| (place.clone(), offset)).collect());
        let group = GroupDescription {
            id: "g".into(),
            group_type: "classic",
            state: "Empty".into(),
            protocol_type: String::new(),
            protocol: String::new(),
            members: vec![],
            streams: None,
        };
        let (json, sections) = describe_report(&group, 1, &committed, &Offsets::new(), &Bounds { start, end }, false);
        assert_eq!([0, 1].map(|at| json["partitions"][at]["beyond_end"].as_bool()), [Some(true), Some(false)]);
        assert!(render(&sections).contains("\nnote: the committed offset is beyond the end of t:0\n"));
    }

    #[test]
    fn the_error_for_an_active_group_counts_its_members() {
        let said = |members| check_inactive(members, "resetting offsets").unwrap_err().sentence().to_owned();
        assert_eq!(said(2), "group is active (2 members); stop them before resetting offsets");
        assert!(check_inactive(0, "").is_ok());
    }

    #[test]
    fn reset_shows_before_and_after() {
        let before = Offsets::from([(("t".to_owned(), 0), 40)]);
        let after = Offsets::from([(("t".to_owned(), 0), 0), (("t".to_owned(), 1), 3)]);
        let expected = "\
would move the offsets of group g

TOPIC  PARTITION  BEFORE  AFTER
t              0      40      0
t              1       -      3
";
        assert_eq!(render(&reset_report("g", &before, &after, true).1), expected);
    }
}
