//! `ailurus acl`: adds, lists and removes ACLs, and explains which rule decides about a right.

use std::net::IpAddr;

use ailurus_security::acl::{
    Acl, AclFilter, AddressRange, CLUSTER_NAME, Caller, Operation, PatternFilter, ResourceType, WILDCARD,
};
use clap::{ArgGroup, Args, Subcommand};
use serde_json::{Value, json};

use crate::args::names::remarks;
use crate::output::consent::Consent;
use crate::output::error::CommandError;
use crate::output::report::{Section, tell};
use crate::session::Session;

/// Commands for ACLs.
#[derive(Debug, Subcommand)]
pub(crate) enum AclCommand {
    /// Allow or deny operations on resources.
    #[command(visible_alias = "create")]
    Add(Add),
    /// List ACLs.
    #[command(visible_alias = "ls")]
    List(ListAclsArgs),
    /// Remove ACLs.
    #[command(visible_alias = "delete")]
    Remove(Remove),
    /// Show whether a principal has a right, and which rule decides.
    Check(Check),
}

/// The flags that name resources.
#[derive(Debug, Args)]
struct Resources {
    /// A topic, or '*' for all topics. May be repeated.
    #[arg(long, value_name = "NAME")]
    topic: Vec<String>,
    /// A group, or '*' for all groups. May be repeated.
    #[arg(long, value_name = "NAME")]
    group: Vec<String>,
    /// A transactional id, or '*' for all of them. May be repeated.
    #[arg(long, value_name = "ID")]
    transactional_id: Vec<String>,
    /// A subject of the schema registry, or '*' for all subjects. May be repeated.
    #[arg(long, value_name = "NAME")]
    subject: Vec<String>,
    /// The id of a delegation token, or '*' for all tokens. May be repeated.
    #[arg(long, value_name = "ID")]
    delegation_token: Vec<String>,
    /// An owner of delegation tokens, as User:NAME, or '*' for all users. May be repeated.
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_token_owner)]
    user_principal: Vec<String>,
    /// The cluster itself.
    #[arg(long)]
    cluster: bool,
}

/// The flags that describe ACLs. They stand for all combinations of their values.
#[derive(Debug, Args)]
struct AclArgs {
    /// A principal whose operations are allowed: User:NAME, Role:NAME or 'User:*'. May be repeated.
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal)]
    allow: Vec<String>,
    /// A principal whose operations are denied. May be repeated.
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal)]
    deny: Vec<String>,
    /// Operations, separated by commas: read, write, create, delete, alter, describe,
    /// describe-configs, alter-configs, cluster-action, idempotent-write, create-tokens,
    /// describe-tokens, all.
    #[arg(long, value_name = "OPERATION", value_delimiter = ',', value_parser = parse_operation)]
    operation: Vec<Operation>,
    /// The address of the client, or a range like 10.0.0.0/8. May be repeated.
    #[arg(long, value_name = "ADDRESS")]
    host: Vec<String>,
    #[command(flatten)]
    resources: Resources,
    /// The names of the resources are prefixes.
    #[arg(long)]
    prefixed: bool,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus acl add --allow User:shop --producer --topic orders\n  \
    ailurus acl add --allow Role:billing --consumer --topic orders --group bills\n  \
    ailurus acl add --allow User:shop --operation write --subject orders-value\n  \
    ailurus acl add --deny 'User:*' --operation delete --topic prod- --prefixed")]
#[command(group(ArgGroup::new("principals").args(["allow", "deny"]).multiple(true).required(true)))]
#[command(group(ArgGroup::new("rights").args(["operation", "producer", "consumer"]).multiple(true).required(true)))]
pub(crate) struct Add {
    #[command(flatten)]
    rules: AclArgs,
    /// The operations of a producer: write and create on the topics, write on the transactional
    /// ids, and read and write on the subjects.
    #[arg(long, requires = "topic")]
    producer: bool,
    /// The operations of a consumer: read on the topics, groups and subjects.
    #[arg(long, requires = "topic")]
    consumer: bool,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus acl list\n  \
    ailurus acl list --principal User:shop\n  \
    ailurus acl list --topic orders")]
pub(crate) struct ListAclsArgs {
    /// Only the ACLs that name this principal.
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal)]
    principal: Option<String>,
    #[command(flatten)]
    resources: Resources,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus acl remove --allow User:shop --operation write --topic orders\n  \
    ailurus acl remove --allow User:shop --dry-run\n\n\
    A flag that is not given selects all of its values.")]
pub(crate) struct Remove {
    #[command(flatten)]
    rules: AclArgs,
    #[command(flatten)]
    consent: Consent,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus acl check User:shop --operation write --topic orders\n\n\
    The exit code is 1 if the principal lacks one of the rights.")]
pub(crate) struct Check {
    /// The principal, like User:alice.
    #[arg(value_parser = parse_principal)]
    principal: String,
    /// Operations, separated by commas.
    #[arg(long, required = true, value_name = "OPERATION", value_delimiter = ',', value_parser = parse_operation)]
    operation: Vec<Operation>,
    /// The address from which the client connects.
    #[arg(long, value_name = "ADDRESS", default_value = "0.0.0.0")]
    host: IpAddr,
    #[command(flatten)]
    resources: Resources,
}

/// Accepts a principal that has a type.
pub(crate) fn parse_principal(text: &str) -> Result<String, String> {
    match text.split_once(':') {
        None => Err(format!("a principal begins with its type: write User:{text}")),
        Some((kind @ ("user" | "role"), _)) => Err(format!("the type `{kind}` must begin with a capital letter")),
        Some(_) => Ok(text.to_owned()),
    }
}

fn parse_token_owner(text: &str) -> Result<String, String> {
    if text == WILDCARD { Ok(text.to_owned()) } else { parse_principal(text) }
}

fn parse_operation(text: &str) -> Result<Operation, String> {
    let name = text.replace(['-', '_'], "");
    let found = Operation::EACH.into_iter().find(|operation| operation.to_string().eq_ignore_ascii_case(&name));
    found.ok_or_else(|| format!("there is no operation `{text}`; --help lists them"))
}

impl AclCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        match self {
            AclCommand::Add(add) => add.run(session).await,
            AclCommand::List(list) => list.run(session).await,
            AclCommand::Remove(remove) => remove.run(session).await,
            AclCommand::Check(check) => check.run(session).await,
        }
    }
}

impl Resources {
    fn all(&self) -> Vec<(ResourceType, &str)> {
        let named = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::Subject, &self.subject),
            (ResourceType::DelegationToken, &self.delegation_token),
            (ResourceType::User, &self.user_principal),
        ];
        let named = named.into_iter().flat_map(|(kind, names)| names.iter().map(move |name| (kind, name.as_str())));
        named.chain(self.cluster.then_some((ResourceType::Cluster, CLUSTER_NAME))).collect()
    }

    fn at_least_one(&self) -> Result<Vec<(ResourceType, &str)>, CommandError> {
        let missing =
            || CommandError::usage("name a resource with --topic, --group, --transactional-id, --subject or --cluster");
        Some(self.all()).filter(|all| !all.is_empty()).ok_or_else(missing)
    }
}

impl AclArgs {
    /// Returns each principal, with whether its ACLs allow.
    fn principals(&self) -> Vec<(&str, bool)> {
        // Denials come first, so that they are never stored later than the permissions they limit.
        let denied = self.deny.iter().map(|principal| (principal.as_str(), false));
        denied.chain(self.allow.iter().map(|principal| (principal.as_str(), true))).collect()
    }

    fn is_prefix(&self, resource_type: ResourceType) -> bool {
        self.prefixed && resource_type != ResourceType::Cluster
    }

    /// Returns whether `acl` has one of the values of each flag that is given.
    fn selects(&self, acl: &Acl) -> bool {
        fn admits<T: PartialEq>(values: &[T], value: &T) -> bool {
            values.is_empty() || values.contains(value)
        }
        let resources = self.resources.all();
        let has_pattern = match resources.is_empty() {
            true => acl.is_prefix || !self.prefixed,
            false => acl.is_prefix == self.is_prefix(acl.resource_type),
        };
        has_pattern
            && admits(&resources, &(acl.resource_type, &acl.name))
            && admits(&self.principals(), &(&acl.principal, acl.allows))
            && admits(&self.operation, &acl.operation)
            && admits(&self.host, &acl.host)
    }
}

impl Add {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let acls = self.acls()?;
        remarks::warn(
            self.rules.principals().into_iter().filter_map(|(principal, _)| remarks::on_principal(principal)),
        );
        remarks::warn(
            self.rules.resources.all().into_iter().filter_map(|(kind, name)| remarks::on_resource(kind, name)),
        );
        session.client.create_acls(&acls).await?;
        if self.consumer && self.rules.resources.group.is_empty() && !self.rules.allow.is_empty() {
            tell(&"note: a member of a consumer group also needs the right to read that group; --group gives it");
        }
        for operation in self.rules.operation.iter().filter(|it| acls.iter().all(|acl| acl.operation != **it)) {
            tell(&format!("warning: {operation} is left out, because none of the resources has this operation"));
        }
        session.output.show(&to_json(&acls), &[table(&acls)])
    }

    fn acls(&self) -> Result<Vec<Acl>, CommandError> {
        let (resources, hosts) = (self.rules.resources.at_least_one()?, self.hosts()?);
        let mut acls = Vec::new();
        for (principal, allows) in self.rules.principals() {
            for &(resource_type, name) in &resources {
                let is_prefix = self.rules.is_prefix(resource_type);
                if is_prefix && name.ends_with(WILDCARD) {
                    return Err(CommandError::usage(format!(
                        "the prefix `{name}` ends with *, which is an ordinary character"
                    )));
                }
                for operation in self.operations(resource_type)? {
                    acls.extend(hosts.iter().map(|host| {
                        let (name, principal, host) = (name.to_owned(), principal.to_owned(), host.clone());
                        Acl { resource_type, name, is_prefix, principal, host, operation, allows }
                    }));
                }
            }
        }
        // Only the broker knows its limit for names.
        acls.iter()
            .try_for_each(|acl| acl.validate(ailurus_security::NameLimit(usize::MAX)))
            .map_err(CommandError::usage)?;
        Ok(acls)
    }

    /// Returns the hosts. Brokers store any text, but an ACL with a host name has no effect.
    fn hosts(&self) -> Result<Vec<String>, CommandError> {
        let hosts = &self.rules.host;
        match hosts.iter().find(|host| *host != WILDCARD && AddressRange::parse(host).is_none()) {
            Some(host) => Err(CommandError::usage(format!("`{host}` is not an IP address or a range like 10.0.0.0/8"))),
            None if hosts.is_empty() => Ok(vec![WILDCARD.to_owned()]),
            None => Ok(hosts.clone()),
        }
    }

    /// Returns those of the requested operations that exist for resources of this type.
    fn operations(&self, resource_type: ResourceType) -> Result<Vec<Operation>, CommandError> {
        use ResourceType::{Group, Subject, Topic, TransactionalId};
        let mut operations = self.rules.operation.clone();
        operations.retain(|operation| *operation == Operation::All || resource_type.operations().contains(*operation));
        operations.extend(
            (self.producer && matches!(resource_type, Topic | TransactionalId | Subject)).then_some(Operation::Write),
        );
        // As in Kafka's tool, so that a producer can have its topic created automatically.
        operations.extend((self.producer && resource_type == Topic).then_some(Operation::Create));
        operations.extend((self.consumer && matches!(resource_type, Topic | Group)).then_some(Operation::Read));
        // Serializers look schemas up, too.
        operations.extend(((self.producer || self.consumer) && resource_type == Subject).then_some(Operation::Read));
        operations.sort();
        operations.dedup();
        match operations.is_empty() {
            true => {
                Err(CommandError::usage(format!("none of the operations exists for the resource type {resource_type}")))
            }
            false => Ok(operations),
        }
    }
}

impl ListAclsArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let filter = AclFilter { principal: self.principal.as_deref(), ..AclFilter::default() };
        let mut acls = session.client.describe_acls(filter).await?;
        let resources = self.resources.all();
        let covering = |&(resource_type, name)| AclFilter {
            resource_type: Some(resource_type),
            name: Some(name),
            pattern: PatternFilter::Match,
            ..filter
        };
        acls.retain(|acl| resources.is_empty() || resources.iter().map(covering).any(|filter| filter.selects(acl)));
        session.output.show(&to_json(&acls), &[table(&acls)])
    }
}

impl Remove {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        if self.rules.principals().is_empty() && self.rules.resources.all().is_empty() {
            return Err(CommandError::usage("name a principal or a resource whose ACLs are removed"));
        }
        let mut acls = session.client.describe_acls(AclFilter::default()).await?;
        acls.retain(|acl| self.rules.selects(acl));
        if acls.is_empty() {
            return Err(CommandError::refused("there is no such ACL").hint("`ailurus acl list` shows all ACLs"));
        }
        // Denials come last, so that they outlast the permissions that they limit.
        acls.sort_by_key(|acl| !acl.allows);
        if self.consent.dry_run {
            crate::commands::dry_run::change_of_cluster(session).await?;
        } else {
            self.consent.ask("remove the ACLs", &[table(&acls)]).await?;
            session.client.delete_acls(&acls).await?;
        }
        let verb = if self.consent.dry_run { "would be removed" } else { "removed" };
        session.output.show(&to_json(&acls), &[table(&acls), Section::line(format!("{} {verb}", acls.len()))])
    }
}

impl Check {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let caller = Caller { principal: &self.principal, host: self.host };
        let (mut values, mut rows, mut answers) = (Vec::new(), Vec::new(), Vec::new());
        for (resource_type, name) in self.resources.at_least_one()? {
            for operation in &self.operation {
                let answer = session.client.explain_access(caller, *operation, resource_type, name).await?;
                values.push(json!({
                    "resource_type": resource_type.to_string(), "name": name, "operation": operation.to_string(),
                    "allowed": answer.is_allowed, "enforced": answer.is_enforced, "reason": &*answer.reason,
                    "roles": answer.roles.iter().map(|role| &**role).collect::<Vec<&str>>(),
                }));
                let verdict = if answer.is_allowed { "allowed" } else { "denied" };
                let resource = format!("{resource_type}:{name}");
                rows.push(vec![resource, operation.to_string(), verdict.to_owned(), answer.reason.to_string()]);
                answers.push(answer);
            }
        }
        let mut sections = vec![Section::Table { headings: vec!["RESOURCE", "OPERATION", "RESULT", "REASON"], rows }];
        let roles: Vec<&str> = answers[0].roles.iter().map(|role| &**role).collect();
        if !roles.is_empty() {
            sections.push(Section::line(format!("roles of {}: {}", self.principal, roles.join(", "))));
        }
        if !answers[0].is_enforced {
            sections.push(Section::line("authorizer.mode is observe, so denied operations are carried out"));
        }
        session.output.show(&Value::Array(values), &sections)?;
        if answers.iter().all(|answer| answer.is_allowed) { Ok(()) } else { Err(CommandError::reported()) }
    }
}

fn permission(acl: &Acl) -> &'static str {
    if acl.allows { "allow" } else { "deny" }
}

fn pattern(acl: &Acl) -> &'static str {
    if acl.is_prefix { "prefixed" } else { "literal" }
}

fn to_json(acls: &[Acl]) -> Value {
    let value = |acl: &Acl| {
        json!({
            "resource_type": acl.resource_type.to_string(), "name": acl.name, "pattern": pattern(acl),
            "permission": permission(acl), "principal": acl.principal, "operation": acl.operation.to_string(),
            "host": acl.host,
        })
    };
    acls.iter().map(value).collect()
}

fn table(acls: &[Acl]) -> Section {
    if acls.is_empty() {
        return Section::line("no ACLs");
    }
    let row = |acl: &Acl| {
        let (resource_type, operation) = (acl.resource_type.to_string(), acl.operation.to_string());
        let cells = [&*resource_type, &acl.name, pattern(acl), permission(acl), &acl.principal, &operation, &acl.host];
        cells.map(str::to_owned).into()
    };
    let headings = vec!["TYPE", "NAME", "PATTERN", "PERMISSION", "PRINCIPAL", "OPERATION", "HOST"];
    Section::Table { headings, rows: acls.iter().map(row).collect() }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    enum Line {
        #[command(flatten)]
        Acl(AclCommand),
    }

    fn parsed(line: &str) -> AclCommand {
        let Line::Acl(command) = Line::try_parse_from(format!("acl {line}").split(' ')).unwrap();
        command
    }

    fn added(flags: &str) -> Result<Vec<Acl>, CommandError> {
        let AclCommand::Add(add) = parsed(&format!("add {flags}")) else { unreachable!() };
        add.acls()
    }

    #[test]
    fn producers_and_consumers_get_the_operations_of_each_resource() {
        let acls = added("--allow User:a --producer --consumer --topic t --group g --transactional-id x --prefixed");
        let expected = [
            "allow User:a from * to Read on Topic:PREFIXED:t",
            "allow User:a from * to Write on Topic:PREFIXED:t",
            "allow User:a from * to Create on Topic:PREFIXED:t",
            "allow User:a from * to Read on Group:PREFIXED:g",
            "allow User:a from * to Write on TransactionalId:PREFIXED:x",
        ];
        assert_eq!(acls.unwrap().iter().map(Acl::to_string).collect::<Vec<_>>(), expected);
    }

    #[test]
    fn acls_without_an_effect_are_not_added() {
        for (flags, part) in [
            ("--operation read", "name a resource"),
            ("--operation write --group g", "none of the operations"),
            ("--operation read --topic t --host example.net", "not an IP address"),
            ("--operation read --topic t* --prefixed", "ordinary character"),
        ] {
            let fault = added(&format!("--deny User:a {flags}")).unwrap_err();
            assert!(fault.sentence().contains(part), "{flags}: {fault}");
        }
    }

    #[test]
    fn a_removal_selects_all_values_of_the_flags_that_are_not_given() {
        let acls = [
            added("--deny User:b --allow User:a --operation read --topic t").unwrap(),
            added("--allow User:a --operation write --topic t --prefixed").unwrap(),
        ];
        for (flags, expected) in [
            ("--allow User:a", [false, true, true]),
            ("--allow User:b", [false, false, false]),
            ("--topic t", [true, true, false]),
            ("--topic t --prefixed", [false, false, true]),
            ("--allow User:a --operation write", [false, false, true]),
            ("--allow User:a --host ::1", [false, false, false]),
        ] {
            let AclCommand::Remove(remove) = parsed(&format!("remove {flags}")) else { unreachable!() };
            assert_eq!(
                acls.concat().iter().map(|acl| remove.rules.selects(acl)).collect::<Vec<_>>(),
                expected,
                "{flags}"
            );
        }
    }
}
