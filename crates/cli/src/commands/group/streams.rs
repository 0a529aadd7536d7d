//! The parts of `ailurus group describe` that only a streams group has: its tasks and processes.

use ailurus_client::TopicPartition;
use ailurus_client::admin::groups::GroupMember;
use ailurus_client::admin::groups::streams::{PlacedTask, StreamThread, StreamsLayout};
use serde_json::{Value, json};

use crate::output::report::Section;

/// The facts from which the report is made.
pub(super) struct TaskReport<'a> {
    pub(super) layout: &'a StreamsLayout,
    pub(super) members: &'a [GroupMember],
    pub(super) lag_in: &'a dyn Fn(&TopicPartition) -> Option<i64>,
}

impl TaskReport<'_> {
    /// Adds the fields and sections to the report that every group has.
    pub(super) fn add_to(&self, json: &mut Value, sections: &mut Vec<Section>, shows_members: bool) {
        let StreamsLayout { topology_epoch, missing_topics, members: threads, tasks, .. } = self.layout;
        json["topology_epoch"] = json!(topology_epoch);
        json["missing_topics"] = json!(missing_topics);
        json["tasks"] = tasks.iter().map(|task| self.task_json(task)).collect();
        for (index, thread) in threads.iter().enumerate() {
            let member = &mut json["members"][index];
            member["process"] = json!(thread.process_id);
            member["endpoint"] = json!(thread.endpoint);
            member["active_tasks"] = json!(thread.active_tasks);
            member["standby_tasks"] = json!(thread.standby_tasks);
        }
        if let Some(Section::Facts(facts)) = sections.first_mut() {
            facts.extend([("processes", self.layout.process_count().to_string()), ("tasks", tasks.len().to_string())]);
        }
        if !tasks.is_empty() {
            let headings = vec!["TASK", "STATE", "#LAG", "READS", "ACTIVE", "STANDBY"];
            sections.push(Section::Table { headings, rows: tasks.iter().map(|task| self.task_row(task)).collect() });
        }
        if shows_members && !threads.is_empty() {
            let headings = vec!["PROCESS", "MEMBER", "INSTANCE", "CLIENT", "HOST", "ENDPOINT", "ACTIVE", "STANDBY"];
            let mut rows = Vec::from_iter(self.members.iter().zip(threads).map(member_row));
            rows.sort();
            sections.push(Section::Table { headings, rows });
        }
        if !missing_topics.is_empty() {
            sections
                .push(Section::line(format!("note: these source topics are missing: {}", missing_topics.join(", "))));
        }
    }

    fn id_of(&self, member: Option<usize>) -> Option<&str> {
        member.map(|index| &*self.members[index].id)
    }

    fn task_json(&self, task: &PlacedTask) -> Value {
        let inputs = task.inputs.iter().map(|(topic, partition)| json!({ "topic": topic, "partition": partition }));
        let standbys =
            task.standbys.iter().map(|(index, lag)| json!({ "member": self.members[*index].id, "lag": lag }));
        json!({
            "task": task.id, "state": task.state(), "lag": task.lag(self.lag_in),
            "partitions": Vec::from_iter(inputs), "standbys": Vec::from_iter(standbys),
            "active": self.id_of(task.active), "target": self.id_of(task.target),
        })
    }

    fn task_row(&self, task: &PlacedTask) -> Vec<String> {
        vec![
            task.id.clone(),
            task.state().to_owned(),
            cell(task.lag(self.lag_in)),
            cell(task.inputs.iter().map(|(topic, partition)| format!("{topic}:{partition}"))),
            cell(self.id_of(task.active)),
            cell(task.standbys.iter().map(|(index, _)| &self.members[*index].id)),
        ]
    }
}

fn member_row((member, thread): (&GroupMember, &StreamThread)) -> Vec<String> {
    vec![
        thread.process_id.clone(),
        member.id.clone(),
        cell(&member.instance_id),
        member.client_id.clone(),
        member.client_host.clone(),
        cell(&thread.endpoint),
        cell(&thread.active_tasks),
        cell(&thread.standby_tasks),
    ]
}

/// Joins values with commas. A dash stands for none.
fn cell(values: impl IntoIterator<Item: ToString>) -> String {
    let texts = Vec::from_iter(values.into_iter().map(|value| value.to_string()));
    if texts.is_empty() { "-".to_owned() } else { texts.join(",") }
}
