//! Upgrades of a cluster: brokers change between the previous release and the new one, and an
//! operator finalizes. The previous release is this code with a lower format level as its
//! highest, which the seed chooses.
//!
//! The properties:
//!
//! - The way back is open: no broker is refused for its release before the operator has asked to
//!   finalize.
//! - No broker of the previous release is a member of a cluster at the new level.
//! - A data directory that was in use at the new level is refused before it is opened.
//! - The level of a broker never decreases, and finalizing succeeds once all brokers are new.

use std::cell::Cell;
use std::rc::Rc;

use ailurus_broker::StartError;
use ailurus_model::{DirectoryId, FormatLevel};
use ailurus_rt::Fatal;

use crate::actor::Context;

/// The state of the upgrade of one cluster, which the run shares with the actor that finalizes.
#[derive(Default, Debug)]
pub struct Finalizing {
    /// Set by the run: the actor is to finalize. The actor clears it when it has an answer.
    pub is_wanted: Cell<bool>,
    /// Whether the cluster may have left the level of the previous release.
    pub may_have_begun: Cell<bool>,
    /// Whether a broker has confirmed the new level.
    pub is_confirmed: Cell<bool>,
}

/// The program on one machine, and the highest level at which its disk was in use.
#[derive(Clone, Copy, Debug)]
pub struct Installation {
    /// The highest level of the program that the next process runs.
    pub installed: FormatLevel,
    /// The highest level of the latest process.
    pub running: FormatLevel,
    /// The highest level at which a process has served clients from this disk.
    pub served: FormatLevel,
}

impl Installation {
    /// Returns a machine with an empty disk, and a program that supports the levels up to `level`.
    pub fn new(level: FormatLevel) -> Installation {
        Installation { installed: level, running: level, served: FormatLevel::FIRST }
    }

    /// Judges a start that has failed. Returns whether it was refused for its release, and installs
    /// the new release in that case.
    ///
    /// # Errors
    /// A sentence about a refusal that must not happen, or that has come too late.
    pub fn on_failed_start(&mut self, error: &StartError, finalizing: &Finalizing) -> Result<bool, String> {
        let by_directory = error.reason() == Fatal::DataDirVersion;
        if !by_directory && !error.message().contains("format level") {
            return Ok(false);
        }
        if self.running == FormatLevel::NEWEST || !finalizing.may_have_begun.get() {
            return Err(format!("violated: the way back is open: {}", error.message()));
        }
        if !by_directory && self.served > self.running {
            return Err(format!("violated: a finalized directory is refused before it is opened: {}", error.message()));
        }
        self.installed = FormatLevel::NEWEST;
        Ok(true)
    }
}

/// What one broker that serves clients knows.
pub struct Sighting {
    /// The highest level of its program.
    pub running: FormatLevel,
    /// Its data directory, unless it has left the cluster.
    pub directory: Option<DirectoryId>,
    /// The level of the cluster.
    pub level: FormatLevel,
    /// The data directories of all brokers.
    pub members: Vec<DirectoryId>,
    /// The highest level that all brokers have announced, except those that have never started.
    pub announced: FormatLevel,
}

/// Checks that no broker is a member of a cluster whose level it does not support.
///
/// # Errors
/// A sentence about such a broker.
pub fn check_members(sightings: &[Sighting]) -> Result<(), String> {
    for view in sightings {
        if view.announced < view.level {
            return Err(format!("violated: all brokers support the level: one has not announced {}", view.level));
        }
        let is_too_old =
            |it: &&Sighting| it.running < view.level && it.directory.is_some_and(|id| view.members.contains(&id));
        if let Some(old) = sightings.iter().find(is_too_old) {
            return Err(format!(
                "violated: all brokers support the level: {:?} serves at {}",
                old.directory, view.level
            ));
        }
    }
    Ok(())
}

/// Finalizes whenever the run asks for it, until the run stops the actor.
pub async fn finalize(context: Context, finalizing: Rc<Finalizing>) {
    let client = context.client();
    while !context.stop.get() {
        if finalizing.is_wanted.get() {
            finalizing.may_have_begun.set(true);
            let outcome = client.finalize_upgrade(FormatLevel::NEWEST.0 as i16, false).await;
            tracing::info!(?outcome, "the operator has tried to finalize");
            finalizing.is_confirmed.update(|is| is || outcome.is_ok());
            finalizing.is_wanted.set(false);
        }
        ailurus_rt::sleep(std::time::Duration::from_millis(10)).await;
    }
}
