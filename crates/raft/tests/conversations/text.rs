//! The words of the conversations. An entry is written as its term and its last index, `2/7`.

use ailurus_model::{Index, ReplicaId};
use ailurus_raft::{
    AppendEntries, AppendResponse, EntryId, LogMatch, MemberIds, MessageBody, ProtocolEntry, RaftAction, RaftHardState,
    RaftMessage, TermSpan,
};

fn list<T>(items: impl IntoIterator<Item = T>, text: impl Fn(T) -> String) -> String {
    items.into_iter().map(text).collect::<Vec<_>>().join(" ")
}

pub(crate) fn entry(entry: EntryId) -> String {
    format!("{}/{}", entry.term, entry.index)
}

pub(crate) fn members(members: &MemberIds) -> String {
    let learners = match members.learners.is_empty() {
        true => String::new(),
        false => format!(" learners {}", list(&members.learners, ReplicaId::to_string)),
    };
    format!("voters {}{learners}", list(&members.voters, ReplicaId::to_string))
}

fn hard_state(state: RaftHardState) -> String {
    let vote = state.vote.map_or(String::new(), |vote| format!(", vote for {vote}"));
    format!("term {}{vote}", state.term)
}

fn append(append: &AppendEntries) -> String {
    let span = |span: &TermSpan| entry(EntryId { term: span.term, index: span.last });
    let entries = match append.entries.is_empty() {
        true => "no entries".to_owned(),
        false => format!("entries up to {}", list(&append.entries, span)),
    };
    let changes = list(&append.members, |(index, next)| format!(", {} at {index}", members(next)));
    let AppendEntries { committed, attempt, round, .. } = append;
    format!("after {} {entries}{changes}, committed {committed} [{attempt}, {round}]", entry(append.previous))
}

fn appended(answer: &AppendResponse) -> String {
    let position = match answer.position {
        LogMatch::Agrees { appended, flushed } if appended == flushed => format!("has {appended}"),
        LogMatch::Agrees { appended, flushed } => format!("has {appended}, flushed {flushed}"),
        LogMatch::Differs { candidate } => format!("differs, may agree up to {}", entry(candidate)),
    };
    format!("{position} [{}, {}]", answer.attempt, answer.round)
}

pub(crate) fn message(message: &RaftMessage) -> String {
    let body = match &message.body {
        MessageBody::RequestPreVote { last } => format!("would you vote for a log that ends with {}?", entry(*last)),
        MessageBody::PreVoteResponse { granted: true } => "would vote".to_owned(),
        MessageBody::PreVoteResponse { granted: false } => "would not vote".to_owned(),
        MessageBody::RequestVote { last, transfer } => {
            let asked = if *transfer { ", the leader wants it" } else { "" };
            format!("vote for a log that ends with {}{asked}", entry(*last))
        }
        MessageBody::VoteResponse { granted: true } => "votes".to_owned(),
        MessageBody::VoteResponse { granted: false } => "does not vote".to_owned(),
        MessageBody::AppendEntries(message) => append(message),
        MessageBody::AppendResponse(answer) => appended(answer),
        MessageBody::Heartbeat => "heartbeat".to_owned(),
        MessageBody::HeartbeatResponse { complete: true } => "alive".to_owned(),
        MessageBody::HeartbeatResponse { complete: false } => "alive, what is committed?".to_owned(),
        MessageBody::Outdated => "your term is over".to_owned(),
        MessageBody::TimeoutNow => "take over".to_owned(),
    };
    format!("term {}: {body}", message.term)
}

/// Returns what a replica wants from its host.
pub(crate) fn action(id: ReplicaId, action: &RaftAction) -> String {
    match action {
        RaftAction::Save(state) => format!("save {}", hard_state(*state)),
        RaftAction::Send { to, message: sent } => format!("to {to}, {}", message(sent)),
        RaftAction::Truncate { last } => format!("truncate to {last}"),
        RaftAction::Append { after } => format!("append entries after {after}"),
        RaftAction::AppendControl { index, control: ProtocolEntry::TermStart } => {
            format!("append {index}: start of the term")
        }
        RaftAction::AppendControl { index, control: ProtocolEntry::Members(next) } => {
            format!("append {index}: {}", members(next))
        }
        RaftAction::Replace => "replace the log by the copy".to_owned(),
        RaftAction::Committed(Index(last)) => format!("committed {last}"),
        RaftAction::Visible(Index(last)) => format!("visible {last}"),
        RaftAction::Changed { term, leader: Some(leader) } if *leader == id => format!("leads in term {term}"),
        RaftAction::Changed { term, leader: Some(leader) } => format!("follows {leader} in term {term}"),
        RaftAction::Changed { term, leader: None } => format!("knows no leader in term {term}"),
        RaftAction::ReadAt { token, index } => format!("read {token} at {index}"),
        RaftAction::Copy { to } => format!("copy the log to {to}"),
        RaftAction::Refused(event) => format!("refused: {}", event_name(event)),
    }
}

fn event_name(event: &ailurus_raft::RaftEvent) -> String {
    use ailurus_raft::RaftEvent;
    match event {
        RaftEvent::Transfer { to } => format!("transfer to {to}"),
        RaftEvent::ChangeMembers(next) => members(next),
        RaftEvent::Read { token } => format!("read {token}"),
        RaftEvent::Copied { .. } => "copy".to_owned(),
        other => panic!("{other:?} is never refused"),
    }
}
