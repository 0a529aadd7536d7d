//! Remarks on valid parts of the files that probably miss their goal. The commands for single
//! objects make the same ones.

use std::collections::BTreeSet;

use ailurus_content::{ClusterContent, ContentKind, ContentPlan, Declared, FilePlace};
use ailurus_settings::{NoEffect, Setting};

use crate::args::amounts;
use crate::args::names::remarks::{on_principal, on_quota_name, on_resource};
use crate::commands::user;

/// A line of a file, with the remark on it if there is one.
type LineRemark<'a> = (&'a FilePlace, Option<String>);

/// Returns remarks on names that match nothing, and on numbers that were meant in another unit.
pub(super) fn on_slips(content: &ClusterContent, numbers: &[Declared<(&'static Setting, String)>]) -> Vec<String> {
    let settings = numbers.iter().map(|it| (&it.place, amounts::on_setting(it.value.0, &it.value.1)));
    let quotas = content.quotas.values().flat_map(|quota| {
        let rates = quota.value.iter().filter(|(key, _)| key.ends_with("byte_rate"));
        rates.map(|(key, rate)| (&quota.place, amounts::on_rate(key, &rate.to_string())))
    });
    let mirrors =
        content.mirrors.values().map(|it| (&it.place, amounts::on_rate("limit", &it.value.limit.to_string())));
    first_of_each(on_names(content).chain(settings).chain(quotas).chain(mirrors))
}

fn on_names(content: &ClusterContent) -> impl Iterator<Item = LineRemark<'_>> {
    let users = content.users.iter().map(|(name, it)| (&it.place, user::doubt(name)));
    let members = content.roles.iter().map(|(it, place)| (place, on_principal(&it.member)));
    let principals = content.acls.iter().map(|(acl, place)| (place, on_principal(&acl.principal)));
    // The reader has a note for names that end in `*`.
    let resources = content.acls.iter().filter(|(acl, _)| !acl.name.ends_with('*'));
    let resources =
        resources.map(|(acl, place)| (place, on_resource(acl.resource_type, &acl.name).map(without_advice)));
    let clients = content.quotas.iter().flat_map(|(clients, quota)| {
        let names = clients.iter().filter_map(|(kind, name)| Some((kind, name.as_ref()?)));
        names.map(move |(kind, name)| (&quota.place, on_quota_name(kind, name).map(without_advice)))
    });
    users.chain(members).chain(principals).chain(resources).chain(clients)
}

/// Removes the advice after the colon of a remark, because it names flags.
fn without_advice(mut remark: String) -> String {
    remark.truncate(remark.rfind(": ").unwrap_or(remark.len()));
    remark
}

/// Returns remarks on the settings that a plan sets, and that have no effect in Ailurus.
pub(super) fn on_ignored_settings(plan: &ContentPlan) -> Vec<String> {
    first_of_each(plan.changes.iter().flat_map(|change| {
        change.fields.iter().filter(|field| field.after.is_some()).filter_map(move |field| {
            let warning = match change.kind {
                ContentKind::Topics => NoEffect::of_topic(&field.name),
                ContentKind::Groups => NoEffect::of_group(&field.name),
                ContentKind::Settings => NoEffect::of_broker(&field.name),
                _ => None,
            };
            Some((change.place.as_ref()?, warning.as_ref().map(ToString::to_string)))
        })
    }))
}

/// Returns the remarks with their lines. A repeated remark is only made once.
fn first_of_each<'a>(remarks: impl Iterator<Item = LineRemark<'a>>) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let remarks = remarks.filter_map(|(place, remark)| Some((place, remark?)));
    let first = remarks.filter(|(_, remark)| seen.insert(remark.clone()));
    first.map(|(place, remark)| format!("{place}: {remark}")).collect()
}
