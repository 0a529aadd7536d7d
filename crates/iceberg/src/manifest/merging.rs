//! Decides which manifests a commit merges.
//!
//! A manifest's size class is the logarithm of its number of files to the base [`FAN_IN`]. A class
//! is merged when it has that many manifests. So an entry is rewritten about once for each class,
//! and the number of small manifests grows with the logarithm of the number of files.

use std::collections::BTreeMap;

use super::list::ManifestFile;

const FAN_IN: usize = 8;

/// The maximum size of the inputs of one merge, for which a commit waits.
const INPUT_BYTES_MAX: u64 = 4 << 20;

/// The maximum number of inputs of one merge. Each one takes a request to the store.
const INPUTS_MAX: usize = 32;

/// Returns the groups that become one manifest each, and the manifests that stay.
pub(crate) fn plan_merges(
    manifests: Vec<ManifestFile>,
    default_spec_id: i32,
) -> (Vec<Vec<ManifestFile>>, Vec<ManifestFile>) {
    let (mut kept, small): (Vec<_>, Vec<_>) = manifests.into_iter().partition(|it| it.length > INPUT_BYTES_MAX / 2);
    let mut classes = BTreeMap::<_, Vec<ManifestFile>>::new();
    for manifest in small {
        // An old spec gets few new files, so one class suffices.
        let size = (manifest.spec_id == default_spec_id).then(|| manifest.live_files().max(1).ilog(FAN_IN as u64));
        classes.entry((manifest.spec_id, manifest.has_deletes, size)).or_default().push(manifest);
    }
    let mut groups = Vec::new();
    for mut class in classes.into_values() {
        if class.len() >= FAN_IN {
            groups.push(class.split_off(class.len() - count_of_inputs(&class)));
        }
        kept.append(&mut class);
    }
    (groups, kept)
}

/// Returns how many of the last manifests, which are the oldest, fit one merge: at least two.
fn count_of_inputs(class: &[ManifestFile]) -> usize {
    let mut bytes = 0;
    let inputs = class.iter().rev().take(INPUTS_MAX).take_while(|manifest| {
        bytes += manifest.length;
        bytes <= INPUT_BYTES_MAX
    });
    inputs.count()
}
