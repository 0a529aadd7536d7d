//! A cluster with tiered topics, and an operator who makes mistakes.
//!
//! Between phases in which clients write records and tombstones and the store has faults, the
//! operator puts old disks back, rescues the cluster, loses disks, deletes topics and the store's
//! owner, starts second clusters on the store, and damages manifests and other objects. After
//! each mistake the operator does what health says.
//!
//! The properties:
//! - A record that was uploaded, and that no trim, compaction or deletion has removed, is served
//!   after each mistake, and by a cluster that is restored from the store at the end.
//! - A cluster that is older than its store, or foreign to it, deletes no records there, and names
//!   the way out.
//!
//! `site` has the machines, `ledger` the records, `procedures` the ways out, and `damage` the
//! properties of damaged objects.

mod damage;
mod ledger;
mod procedures;
mod site;

use std::collections::BTreeSet;
use std::time::Duration;

use ailurus_client::Client;
use ailurus_rt::sim::{StoreFaults, World};
use ailurus_tier::ObjectName;

use self::ledger::{Ledger, failed};
use self::site::{Backup, Site};
use crate::draw::Draw;
use crate::run::{Report, run_stage};
use crate::scenario::{Scenario, store_faults};
use crate::timeline;

/// Mistakes in one run.
const MISTAKES: usize = 3;
/// Time in which several sweeps delete what they consider garbage.
const SWEEPS_TIME: Duration = Duration::from_secs(8);

/// Something that goes wrong.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mistake {
    /// All brokers start from an old backup.
    OldDisks,
    /// The cluster continues with one broker, whose disk may be from an old backup.
    Rescue,
    /// One broker of three starts with an empty disk.
    LostDisk,
    /// A second cluster uses the store, whose owner may have been deleted.
    SecondCluster,
    /// A topic is deleted, and may be restored.
    DeletedTopic,
    /// All disks are lost, and a manifest is damaged or missing.
    DamagedManifest,
    /// An object with records is damaged or missing, and is put back or skipped.
    DamagedObject,
}

impl Mistake {
    /// All kinds.
    pub const ALL: [Mistake; 7] = [
        Mistake::OldDisks,
        Mistake::Rescue,
        Mistake::LostDisk,
        Mistake::SecondCluster,
        Mistake::DeletedTopic,
        Mistake::DamagedManifest,
        Mistake::DamagedObject,
    ];
}

/// Performs the run of a seed, with a planted bug if one is named.
pub fn run(seed: u64, bug: Option<&'static str>) -> Report {
    run_with(seed, bug, if Draw::new(seed, "brokers").chance(2) { 1 } else { 3 }, &Mistake::ALL)
}

/// Like [`run`], with so many brokers, and only these kinds of mistakes.
pub fn run_with(seed: u64, bug: Option<&'static str>, brokers: u8, kinds: &[Mistake]) -> Report {
    let scenario = Scenario { clusters: Vec::new(), ..Scenario::with_brokers(seed, 1) };
    run_stage(scenario, bug, |stage, _| {
        let draw = Draw::new(seed, "mistakes");
        let site = Site::new(&mut stage.world, 0, brokers, 1 + draw.below(2) as u16);
        let (world, ledger, backups) = (&mut stage.world, Ledger::default(), Vec::new());
        stage.faults = MISTAKES;
        Operator { world, draw, site, ledger, backups, spoiled: Vec::new(), clusters: 1 }
            .perform(kinds)
            .err()
            .into_iter()
            .collect()
    })
}

struct Operator<'a> {
    world: &'a mut World,
    draw: Draw,
    site: Site,
    ledger: Ledger,
    /// Each is older than the store's manifests.
    backups: Vec<Backup>,
    /// The names of the objects with records that are left damaged.
    spoiled: Vec<String>,
    /// Number of clusters so far.
    clusters: u8,
}

impl Operator<'_> {
    fn perform(&mut self, kinds: &[Mistake]) -> Result<(), String> {
        self.site.start(self.world)?;
        for _ in 0..MISTAKES {
            self.work()?;
            let mistake = kinds[self.draw.below(kinds.len() as u64) as usize];
            timeline::set_time(self.world.now());
            tracing::info!(?mistake, "the operator makes a mistake");
            self.make(mistake).and_then(|()| self.mend()).map_err(|why| format!("{why} (after {mistake:?})"))?;
        }
        self.work()?;
        self.restore_on_empty_disks()?;
        self.mend()
    }

    /// Runs a task that reads or changes the ledger.
    fn with_ledger(
        &mut self,
        task: impl AsyncFnOnce(&Client, &mut Ledger) -> Result<(), String> + 'static,
    ) -> Result<(), String> {
        let mut ledger = self.ledger.clone();
        self.ledger =
            self.site.operate(self.world, async move |client| task(&client, &mut ledger).await.map(|()| ledger))?;
        Ok(())
    }

    /// Writes records, with a backup in between. The last records may not be uploaded.
    fn work(&mut self) -> Result<(), String> {
        let is_stopped = self.draw.chance(3);
        for has_backup in [false, true] {
            if has_backup {
                if is_stopped {
                    self.site.stop(self.world, true);
                }
                self.backups.push(self.site.back_up(self.world));
                self.site.start(self.world)?;
            }
            let replicas = if self.draw.chance(3) { 1 } else { self.site.size() as i16 };
            let creates = self.ledger.topics(false).len() < 2 || self.draw.chance(4);
            self.with_ledger(async move |client, ledger| {
                if creates {
                    ledger.create_topic(client, replicas).await?;
                }
                ledger.write(client).await?;
                while !ledger.note_uploads(client).await? {
                    ailurus_rt::sleep(procedures::POLL).await;
                }
                Ok(())
            })?;
            self.world.run_for(Duration::from_secs(2));
        }
        self.world.store().set_faults(store_faults(&self.draw));
        self.with_ledger(async |client, ledger| {
            ledger.write(client).await?;
            ledger.note_uploads(client).await.map(drop)
        })?;
        self.world.store().set_faults(StoreFaults { latency: Duration::from_millis(20), ..StoreFaults::default() });
        Ok(())
    }

    fn make(&mut self, mistake: Mistake) -> Result<(), String> {
        let broker = self.draw.below(self.site.size() as u64) as usize;
        match mistake {
            Mistake::Rescue | Mistake::LostDisk if self.site.size() == 1 => self.restore_on_empty_disks(),
            Mistake::OldDisks => self.start_old_disks(),
            Mistake::Rescue => {
                self.site.stop(self.world, false);
                if self.draw.chance(2) {
                    self.put_back_any();
                }
                self.site.rescue(self.world, broker)?;
                self.delete_forgotten()
            }
            Mistake::LostDisk => {
                self.site.lose_disk(self.world, broker);
                self.site.start(self.world)
            }
            Mistake::SecondCluster => self.start_second_cluster(),
            Mistake::DeletedTopic => self.delete_topic(),
            Mistake::DamagedManifest => {
                self.site.stop(self.world, false);
                self.damage_manifest();
                self.restore_on_empty_disks()
            }
            Mistake::DamagedObject => self.damage_object(),
        }
    }

    /// Follows the advice of health, and compares the topics with the ledger.
    fn mend(&mut self) -> Result<(), String> {
        let spoiled = self.spoiled.clone();
        self.with_ledger(async move |client, ledger| {
            procedures::mend(client, &spoiled).await?;
            ledger.check(client).await
        })
    }

    fn restore_on_empty_disks(&mut self) -> Result<(), String> {
        (0..self.site.size()).for_each(|number| self.site.lose_disk(self.world, number));
        self.site.start(self.world)?;
        self.site.operate(self.world, async |client| procedures::restore(&client, None).await)?;
        self.delete_forgotten()
    }

    fn put_back_any(&mut self) {
        self.site.put_back(self.world, &self.backups[self.draw.below(self.backups.len() as u64) as usize]);
    }

    /// Deletes again the topics that an old state has brought back.
    fn delete_forgotten(&mut self) -> Result<(), String> {
        self.with_ledger(async |client, ledger| {
            let (known, all) = (ledger.topics(false), client.metadata(None, false).await.map_err(failed)?.topics);
            let others =
                all.into_iter().map(|topic| topic.name).filter(|it| it.starts_with("topic-") && !known.contains(it));
            client.delete_topics(&Vec::from_iter(others)).await.map(drop).map_err(failed)
        })
    }

    fn start_old_disks(&mut self) -> Result<(), String> {
        self.site.stop(self.world, self.draw.chance(2));
        // Late requests of the cluster that has ended take effect.
        self.world.run_for(SWEEPS_TIME);
        let (newest, before) = (self.site.back_up(self.world), self.objects());
        self.put_back_any();
        self.site.start(self.world)?;
        self.site.operate(self.world, async |client| procedures::until_refused(&client).await)?;
        if self.draw.chance(2) {
            self.site.stop(self.world, false);
            self.site.start(self.world)?;
        }
        self.check_stranger(None, &before)?;
        match self.draw.below(3) {
            0 => self.delete_forgotten(),
            1 => self.restore_on_empty_disks(),
            _ => {
                self.site.stop(self.world, true);
                self.site.put_back(self.world, &newest);
                self.site.start(self.world)
            }
        }
    }

    fn start_second_cluster(&mut self) -> Result<(), String> {
        self.site.stop(self.world, false);
        self.world.run_for(SWEEPS_TIME);
        if self.draw.chance(2) {
            self.world.store().objects().retain(|name, _| !name.starts_with("owner/"));
        }
        let (mut second, before) = (Site::new(self.world, self.clusters, 1, 1), self.objects());
        self.clusters += 1;
        let count = self.world.store().objects().len();
        second.start(self.world)?;
        self.check_stranger(Some(&second), &before)?;
        if self.world.store().objects().len() != count {
            return Err("violated: a foreign cluster writes nothing".to_owned());
        }
        second.stop(self.world, false);
        self.site.start(self.world)
    }

    /// Uses a cluster that must leave the store alone, by default the operator's own.
    fn check_stranger(&mut self, site: Option<&Site>, before: &BTreeSet<String>) -> Result<(), String> {
        site.unwrap_or(&self.site).operate(self.world, async |client| {
            ledger::create(&client, "stranger", 1, false).await?;
            ledger::append(&client, &("stranger".to_owned(), 0)).await?;
            procedures::until_refused(&client).await?;
            ailurus_rt::sleep(SWEEPS_TIME).await;
            client.delete_topics(&["stranger".to_owned()]).await.map(drop).map_err(failed)
        })?;
        let after = self.objects();
        let deleted = before.difference(&after).next();
        deleted
            .map_or(Ok(()), |name| Err(format!("violated: an old or foreign cluster deletes nothing: {name} is gone")))
    }

    /// Returns the names of the objects with records.
    fn objects(&mut self) -> BTreeSet<String> {
        self.world.store().objects().keys().filter(|name| ObjectName::parse(name).is_some()).cloned().collect()
    }

    fn delete_topic(&mut self) -> Result<(), String> {
        let (is_final, pause) = (self.draw.chance(3), Duration::from_millis(self.draw.below(20_000)));
        self.with_ledger(async move |client, ledger| {
            let Some(topic) = ledger.topics(true).pop() else { return Ok(()) };
            client.delete_topics(std::slice::from_ref(&topic)).await.map_err(failed)?;
            ailurus_rt::sleep(pause).await;
            if is_final {
                ledger.forget(&topic);
                return Ok(());
            }
            procedures::restore(client, Some(&topic)).await
        })
    }

    fn damage_manifest(&mut self) {
        let is_manifest = |name: &&String| name.starts_with("manifests/");
        let names = Vec::from_iter(self.world.store().objects().keys().filter(is_manifest).cloned());
        damage::spoil(self.world, &self.draw, &names[self.draw.below(names.len() as u64) as usize]);
    }

    fn damage_object(&mut self) -> Result<(), String> {
        let names = Vec::from_iter(self.objects().into_iter().filter(|name| !self.spoiled.contains(name)));
        let name = &names[self.draw.below(names.len() as u64) as usize];
        let parsed = ObjectName::parse(name).expect("only objects with records were listed");
        let offsets = self.site.operate(self.world, async move |client| damage::offsets_in(&client, parsed).await)?;
        let Some(sound) = damage::spoil(self.world, &self.draw, name) else { return Ok(()) };
        self.spoiled.push(name.clone());
        let (checked, spoiled) = (offsets.clone(), self.spoiled.clone());
        let is_lost = self.site.operate(self.world, async move |client| {
            damage::verify(&client, &checked).await?;
            damage::until_repaired_or_lost(&client, &spoiled).await
        })?;
        if is_lost && self.draw.chance(2) {
            self.world.run_for(SWEEPS_TIME);
            self.site.stop(self.world, self.draw.chance(2));
            self.site.start(self.world)?;
            self.site.operate(self.world, async |client| damage::until_lost(&client).await)?;
        }
        // After a skip, a key of a compacted topic may have any of its values.
        let plain = self.ledger.topics(true);
        if is_lost && offsets.keys().all(|(topic, _)| plain.contains(topic)) && self.draw.chance(2) {
            return self.with_ledger(async move |client, ledger| damage::skip(client, ledger, &offsets).await);
        }
        // An object that a repair has replaced stays damaged.
        if is_lost {
            self.world.store().objects().insert(name.clone(), sound);
            self.spoiled.pop();
        }
        self.site.operate(self.world, async move |client| damage::verify(&client, &offsets).await)
    }
}
