//! `ailurus role`: lists and changes the members of roles. A role exists as long as it has members.

use clap::{Args, Subcommand};
use serde_json::json;

use crate::args::names::{nearest, remarks};
use crate::commands::acl::parse_principal;
use crate::output::consent::Consent;
use crate::output::error::CommandError;
use crate::output::report::{Section, tell};
use crate::session::Session;

/// Commands for roles.
#[derive(Debug, Subcommand)]
pub(crate) enum RoleCommand {
    /// Add members to a new or an existing role.
    #[command(after_help = "Examples:\n  ailurus role add billing User:alice User:bob\n\n\
        The members have the rights of all ACLs for the principal Role:billing.")]
    Add(Members),
    /// Remove members from a role.
    #[command(after_help = "Examples:\n  ailurus role remove billing User:bob")]
    Remove(Members),
    /// List roles with their members.
    #[command(visible_alias = "ls", after_help = "Examples:\n  ailurus role list\n  ailurus role list billing")]
    List {
        /// Only this role.
        role: Option<String>,
    },
    /// Remove all members from a role.
    #[command(after_help = "Examples:\n  ailurus role delete billing\n\nThe ACLs that name the role remain.")]
    Delete {
        /// The name of the role.
        role: String,
        #[command(flatten)]
        consent: Consent,
    },
}

#[derive(Debug, Args)]
pub(crate) struct Members {
    /// The name of the role.
    role: String,
    /// Principals, like User:alice.
    #[arg(required = true, value_name = "PRINCIPAL", value_parser = parse_principal)]
    members: Vec<String>,
}

impl RoleCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        match self {
            RoleCommand::Add(Members { role, members }) => {
                remarks::warn(members.iter().filter_map(|member| remarks::on_principal(member)));
                let before = session.client.describe_roles(None).await?;
                session.client.alter_role(&role, &members, true).await?;
                if let Some(near) = nearest(&role, before.iter().map(|known| &*known.name))
                    && before.iter().all(|known| *known.name != *role)
                {
                    tell(&format!("warning: role `{role}` is new; did you mean `{near}`?"));
                }
                list(session, Some(&role)).await
            }
            RoleCommand::Remove(Members { role, members }) => remove(session, &role, &members).await,
            RoleCommand::List { role } => list(session, role.as_deref()).await,
            RoleCommand::Delete { role, consent } => delete(session, &role, consent).await,
        }
    }
}

async fn list(session: &Session, role: Option<&str>) -> Result<(), CommandError> {
    let (mut values, mut rows) = (Vec::new(), Vec::new());
    for role in session.client.describe_roles(role).await? {
        let members: Vec<&str> = role.members.iter().map(|member| &**member).collect();
        rows.extend(members.iter().map(|member| vec![role.name.to_string(), member.to_string()]));
        values.push(json!({ "role": &*role.name, "members": members }));
    }
    let section = match role {
        _ if !rows.is_empty() => Section::Table { headings: vec!["ROLE", "MEMBER"], rows },
        Some(role) => Section::line(format!("role `{role}` has no members")),
        None => Section::line("no roles"),
    };
    session.output.show(&values.into(), &[section])
}

async fn members_of(session: &Session, role: &str) -> Result<Vec<String>, CommandError> {
    let missing =
        || CommandError::refused(format!("role `{role}` does not exist")).hint("`ailurus role list` shows all roles");
    let described = session.client.describe_roles(Some(role)).await?.pop().ok_or_else(missing)?;
    Ok(described.members.iter().map(ToString::to_string).collect())
}

async fn remove(session: &Session, role: &str, members: &[String]) -> Result<(), CommandError> {
    // Without this check, a misspelled name would leave the member its rights unnoticed.
    let present = members_of(session, role).await?;
    if let Some(stranger) = members.iter().find(|member| !present.contains(member)) {
        return Err(CommandError::refused(format!(
            "{stranger} is not a member of role `{role}`, so nothing was changed"
        )));
    }
    session.client.alter_role(role, members, false).await?;
    list(session, Some(role)).await
}

async fn delete(session: &Session, role: &str, consent: Consent) -> Result<(), CommandError> {
    let members = members_of(session, role).await?;
    let rows = members.iter().map(|member| vec![member.clone()]).collect();
    let mut sections = vec![Section::Table { headings: vec!["MEMBER"], rows }];
    if consent.dry_run {
        crate::commands::dry_run::change_of_cluster(session).await?;
    } else {
        consent.ask(&format!("delete role `{role}`"), &sections).await?;
        session.client.alter_role(role, &members, false).await?;
    }
    let verb = if consent.dry_run { "would delete" } else { "deleted" };
    sections.push(Section::line(format!("{verb} role `{role}`")));
    session.output.show(&json!({ "role": role, "members": members }), &sections)
}
