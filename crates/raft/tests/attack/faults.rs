//! The kinds of faults in a world, and their frequencies.

use super::random::Random;

/// The probabilities of the steps of a world, in permille, and of the faults of a message.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Faults {
    /// A message arrives.
    pub(crate) deliver: u64,
    /// A disk performs operations.
    pub(crate) flush: u64,
    /// The clock of a machine advances.
    pub(crate) time: u64,
    /// A client appends an entry.
    pub(crate) propose: u64,
    /// A machine loses power, or a process ends.
    pub(crate) crash: u64,
    /// Other links fail, or other machines become slow.
    pub(crate) cut: u64,
    /// Another voter is to lead.
    pub(crate) transfer: u64,
    /// The members are to change.
    pub(crate) change: u64,
    /// Committed entries are removed from the beginning of a log.
    pub(crate) trim: u64,
    /// A replica is sent a copy that it has not asked for, as if its request was long ago.
    pub(crate) copy: u64,
    /// A host holds entries back or releases them, moves a timer, or changes an option.
    pub(crate) interfere: u64,
    /// A reader asks for a position.
    pub(crate) read: u64,
    /// A message is lost.
    pub(crate) lose: u64,
    /// A message arrives twice.
    pub(crate) repeat: u64,
    /// A message arrives very late.
    pub(crate) park: u64,
}

const USUAL: Faults = Faults {
    deliver: 500,
    flush: 150,
    time: 80,
    propose: 30,
    crash: 2,
    cut: 5,
    transfer: 2,
    change: 2,
    trim: 2,
    copy: 0,
    interfere: 3,
    read: 3,
    lose: 30,
    repeat: 10,
    park: 5,
};

/// Worlds that differ in what happens most. A kind of fault that finds one bug can hide another, so
/// no mixture is enough.
const PROFILES: [Faults; 7] = [
    USUAL,
    // Leaders change all the time, and commit little in between.
    Faults { time: 250, propose: 10, flush: 250, cut: 15, crash: 4, ..USUAL },
    // Disks are slow, and machines lose power.
    Faults { flush: 30, crash: 10, time: 40, ..USUAL },
    // Very old and repeated messages.
    Faults { park: 50, repeat: 50, lose: 0, crash: 1, ..USUAL },
    // Members come and go.
    Faults { change: 10, transfer: 5, trim: 5, flush: 250, ..USUAL },
    // Copies reach replicas that are terms behind, and that crash before they have stored them.
    Faults { copy: 40, time: 150, flush: 100, cut: 10, crash: 10, ..USUAL },
    // Little happens, in few replicas, so that rare orders of the same events occur.
    Faults { propose: 4, time: 150, flush: 250, cut: 10, crash: 4, change: 0, trim: 0, read: 0, ..USUAL },
];

impl Faults {
    /// Draws the faults of a seed: those of a profile, some of them rarer, more frequent or
    /// missing.
    pub(crate) fn draw(random: &mut Random) -> Faults {
        let mut faults = PROFILES[random.below(PROFILES.len() as u64) as usize];
        let Faults { crash, cut, transfer, change, trim, interfere, read, lose, repeat, park, .. } = &mut faults;
        for rate in [crash, cut, transfer, change, trim, interfere, read, lose, repeat, park] {
            *rate = match random.below(8) {
                0 | 1 => 0,
                2 => *rate * 5,
                3 => *rate / 2,
                _ => *rate,
            };
        }
        faults
    }
}
