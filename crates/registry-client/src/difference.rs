//! Compares two schemas: line by line, and by whether each can read the data of the other.

use ailurus_rt as rt;

use crate::documents::SchemaSource;
use crate::failure::RegistryFailure;
use crate::registry::RegistryClient;

/// The size of the table with which the changed part of two texts is aligned: 2,000 lines of each.
/// A larger part is shown as replaced, which is longer but still true.
const TABLE_CELLS_MAX: usize = 4 << 20;
const _: () = assert!(TABLE_CELLS_MAX.isqrt() <= u16::MAX as usize);

/// The differences between an old and a new schema.
#[derive(Clone, Debug)]
pub struct SchemaDifference {
    /// All lines of both schemas in their usual layout, followed by their references.
    pub lines: Vec<DifferenceLine>,
    /// Why the new schema cannot read data that was written with the old one.
    pub backward_problems: Vec<String>,
    /// Why the old schema cannot read data that was written with the new one.
    pub forward_problems: Vec<String>,
}

/// A line of one or both of two texts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DifferenceLine {
    /// Whether the line is in the old text, in the new text, or in both.
    pub change: LineChange,
    /// The line, without its end.
    pub text: String,
}

/// The change of a line between two versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LineChange {
    /// Both texts have it.
    Same,
    /// Only the old text has it.
    Removed,
    /// Only the new text has it.
    Added,
}

impl LineChange {
    /// Returns the word for the change in JSON.
    pub fn name(self) -> &'static str {
        match self {
            LineChange::Same => "same",
            LineChange::Removed => "removed",
            LineChange::Added => "added",
        }
    }
}

impl RegistryClient {
    /// Compares two schemas of a subject in `context`. They need not be registered.
    pub async fn difference(
        &self,
        context: &str,
        old: &SchemaSource,
        new: &SchemaSource,
    ) -> Result<SchemaDifference, RegistryFailure> {
        let (old_schema, new_schema) = (self.parse(context, old).await?, self.parse(context, new).await?);
        let (old_references, new_references) = (reference_lines(old), reference_lines(new));
        let compare = move || {
            let mut lines = compare_lines(&old_schema.pretty_text(), &new_schema.pretty_text());
            lines.extend(compare_lines(&old_references, &new_references));
            SchemaDifference {
                lines,
                backward_problems: new_schema.problems_reading(&old_schema),
                forward_problems: old_schema.problems_reading(&new_schema),
            }
        };
        Ok(rt::run_blocking(compare).await)
    }
}

fn reference_lines(source: &SchemaSource) -> String {
    let lines = source.references.iter();
    lines.map(|it| format!("// reference {}: subject {}, version {}\n", it.name, it.subject, it.version)).collect()
}

fn compare_lines(old: &str, new: &str) -> Vec<DifferenceLine> {
    let (old, new): (Vec<&str>, Vec<&str>) = (old.lines().collect(), new.lines().collect());
    let head = old.iter().zip(&new).take_while(|(a, b)| a == b).count();
    let tail = old[head..].iter().rev().zip(new[head..].iter().rev()).take_while(|(a, b)| a == b).count();
    let mut changes = vec![LineChange::Same; head];
    changes.extend(align(&old[head..old.len() - tail], &new[head..new.len() - tail]));
    changes.extend(vec![LineChange::Same; tail]);
    let (mut old, mut new) = (old.into_iter(), new.into_iter());
    let line = |change| {
        let text = match change {
            LineChange::Same => old.next().and(new.next()),
            LineChange::Removed => old.next(),
            LineChange::Added => new.next(),
        };
        DifferenceLine { change, text: text.expect("each change has a line").to_owned() }
    };
    changes.into_iter().map(line).collect()
}

/// Returns the changes that keep a longest common subsequence of the lines.
fn align(old: &[&str], new: &[&str]) -> Vec<LineChange> {
    let (width, mut changes) = (new.len() + 1, Vec::new());
    let (mut row, mut column) = (0, 0);
    if (old.len() + 1).saturating_mul(width) <= TABLE_CELLS_MAX {
        let common = common_lengths(old, new);
        while row < old.len() && column < new.len() {
            let change = match old[row] == new[column] {
                true => LineChange::Same,
                false if common[(row + 1) * width + column] >= common[row * width + column + 1] => LineChange::Removed,
                false => LineChange::Added,
            };
            row += usize::from(change != LineChange::Added);
            column += usize::from(change != LineChange::Removed);
            changes.push(change);
        }
    }
    changes.extend(vec![LineChange::Removed; old.len() - row]);
    changes.extend(vec![LineChange::Added; new.len() - column]);
    changes
}

/// Returns, row by row, the length of the longest common subsequence of each pair of suffixes.
fn common_lengths(old: &[&str], new: &[&str]) -> Vec<u16> {
    let width = new.len() + 1;
    let mut common = vec![0; (old.len() + 1) * width];
    for row in (0..old.len()).rev() {
        for column in (0..new.len()).rev() {
            let at = row * width + column;
            common[at] = match old[row] == new[column] {
                true => common[at + width + 1] + 1,
                false => common[at + width].max(common[at + 1]),
            };
        }
    }
    common
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Compares texts with one letter on each line.
    fn compared(old: &str, new: &str) -> String {
        let lines = |letters: &str| letters.chars().map(|letter| format!("{letter}\n")).collect::<String>();
        let marked = |line: &DifferenceLine| ["", "-", "+"][line.change as usize].to_owned() + &line.text;
        compare_lines(&lines(old), &lines(new)).iter().map(marked).collect()
    }

    #[test]
    fn few_lines_are_changed() {
        for (old, new, expected) in
            [("", "", ""), ("a", "", "-a"), ("aa", "aaa", "aa+a"), ("abcde", "axcey", "a-b+xc-de+y")]
        {
            assert_eq!(compared(old, new), expected);
        }
    }

    #[test]
    fn a_large_change_is_a_replacement() {
        let (old, new) = ("a".repeat(3000), "b".repeat(3000));
        assert_eq!(
            compared(&format!("x{old}"), &format!("x{new}")),
            format!("x{}{}", "-a".repeat(3000), "+b".repeat(3000))
        );
    }
}
