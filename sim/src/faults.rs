//! The faults of a run: their times, targets and durations.

use std::time::Duration;

use crate::draw::Draw;
use crate::scenario::FaultPlan;

/// The most bytes that are free on a disk that becomes full: the size of a few journal files.
const FREE_BYTES_MAX: u64 = 128 << 10;

/// The time in microseconds within which finalizing usually ends.
const FINALIZING_MICROS: u64 = 50_000;

/// A kind of fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// A broker's machine loses power and starts again after a while.
    Power,
    /// A broker's process is killed and starts again after a while.
    Kill,
    /// A broker's machine stands still for a while.
    Pause,
    /// The network between a broker and an actor is cut for a while, in one or both directions.
    Cut,
    /// All connections between a broker and an actor are reset.
    Reset,
    /// The wall clock of a machine jumps.
    Clock,
    /// The wall clock of a machine begins to run too fast or too slowly.
    Skew,
    /// A broker is shut down in an orderly way and starts again.
    Restart,
    /// The disk of a broker becomes full, or has space again.
    Full,
    /// The network between brokers is cut for a while, or their connections are reset.
    Split,
    /// All brokers lose power at the same moment.
    Blackout,
    /// A broker returns with an empty disk.
    DiskLoss,
    /// A broker returns with the new release, or with the previous one.
    Release,
    /// The operator tries to finalize the upgrade, and a broker may lose power meanwhile.
    Finalize,
}

/// One fault with all values that were drawn for it. [`Kind`] describes the faults.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Fault {
    Power { pause: Duration, shards: u16 },
    Kill { pause: Duration },
    Restart { pause: Duration, shards: u16 },
    Pause(Duration),
    EndOfCuts,
    Network(Others, Break),
    Blackout,
    DiskLoss { pause: Duration },
    Clock { shift_ms: i64 },
    Skew { ppm: i32 },
    Space { free_bytes: Option<u64> },
    Release { is_previous: bool, is_killed: bool, pause: Duration },
    Finalize { power_fails_after: Option<Duration>, pause: Duration },
}

/// The machines from which a fault of the network separates a broker.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Others {
    Actor,
    OneBroker,
    AllBrokers,
}

/// The way in which the network of a broker fails.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Break {
    Outgoing,
    Incoming,
    BothWays,
    Reset,
}

impl Fault {
    /// Draws a fault of this kind, which ends `pace` times as fast as usual.
    pub(crate) fn draw(kind: Kind, draw: &Draw, pace: u32) -> Fault {
        let pause = Duration::from_millis(draw.below(3000)) / pace;
        let shards = || 1 + draw.below(4) as u16;
        match kind {
            Kind::Power => Fault::Power { pause, shards: shards() },
            Kind::Kill => Fault::Kill { pause },
            Kind::Restart => Fault::Restart { pause, shards: shards() },
            Kind::Pause => Fault::Pause(pause),
            Kind::Cut => match draw.below(4) {
                0 => Fault::EndOfCuts,
                1 => Fault::Network(Others::Actor, Break::Outgoing),
                2 => Fault::Network(Others::Actor, Break::Incoming),
                _ => Fault::Network(Others::Actor, Break::BothWays),
            },
            Kind::Reset => Fault::Network(Others::Actor, Break::Reset),
            Kind::Split if draw.below(5) < 2 => Fault::EndOfCuts,
            Kind::Split => Fault::Network(
                if draw.chance(2) { Others::OneBroker } else { Others::AllBrokers },
                [Break::Outgoing, Break::Incoming, Break::BothWays, Break::Reset][draw.below(4) as usize],
            ),
            Kind::Blackout => Fault::Blackout,
            Kind::DiskLoss => Fault::DiskLoss { pause },
            Kind::Release => {
                Fault::Release { is_previous: draw.chance(5), is_killed: draw.chance(3), pause: pause / 4 }
            }
            Kind::Finalize => {
                let power_fails_after = draw.chance(2).then(|| Duration::from_micros(draw.below(FINALIZING_MICROS)));
                Fault::Finalize { power_fails_after, pause }
            }
            Kind::Clock => Fault::Clock { shift_ms: draw.below(20_000) as i64 - 10_000 },
            Kind::Skew => Fault::Skew { ppm: draw.below(200_000) as i32 - 100_000 },
            Kind::Full => Fault::Space { free_bytes: draw.chance(2).then(|| draw.below(FREE_BYTES_MAX)) },
        }
    }
}

/// The faults of one kind.
struct Source {
    kind: Kind,
    mean: Duration,
    next: Duration,
    draw: Draw,
}

/// All faults of a run, in the order of their times.
pub struct Faults {
    sources: Vec<Source>,
}

impl Faults {
    /// Returns the faults of a plan. Each kind has its own random stream.
    pub fn new(seed: u64, plan: &FaultPlan) -> Faults {
        let kinds = [
            (Kind::Power, plan.power),
            (Kind::Kill, plan.kill),
            (Kind::Pause, plan.pause),
            (Kind::Cut, plan.cut),
            (Kind::Reset, plan.reset),
            (Kind::Clock, plan.clock),
            (Kind::Skew, plan.skew),
            (Kind::Restart, plan.restart),
            (Kind::Full, plan.full),
            (Kind::Split, plan.split),
            (Kind::Blackout, plan.blackout),
            (Kind::DiskLoss, plan.disk_loss),
            (Kind::Release, plan.release),
            (Kind::Finalize, plan.finalize),
        ];
        let sources = kinds.into_iter().filter_map(|(kind, mean)| {
            let draw = Draw::new(seed, &format!("faults of kind {kind:?}"));
            let mut source = Source { kind, mean: mean?, next: Duration::ZERO, draw };
            source.advance();
            Some(source)
        });
        Faults { sources: sources.collect() }
    }

    /// Returns the time of the next fault since the start of the phase.
    pub fn next(&self) -> Option<Duration> {
        self.sources.iter().map(|source| source.next).min()
    }

    /// Takes the next fault, with the random stream of its kind.
    pub fn take(&mut self) -> Option<(Kind, &Draw)> {
        let source = self.sources.iter_mut().min_by_key(|source| source.next)?;
        source.advance();
        Some((source.kind, &source.draw))
    }
}

impl Source {
    /// Chooses the time of the next fault: between nothing and twice the mean after the last one.
    fn advance(&mut self) {
        self.next += Duration::from_nanos(self.draw.below(2 * self.mean.as_nanos() as u64));
    }
}
