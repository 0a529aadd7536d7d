//! Runs the conversations in `testdata/share/window.txt`, whose head describes the commands.

use std::ops::Range;

use ailurus_model::Offset;
use ailurus_stm::Tick;

use crate::share::delivery::{AcknowledgeType, Acknowledgement, AcquireMode, FetchDemand, LockHolder};
use crate::share::progress::{DeliveryMark, ShareProgress};
use crate::share::window::{ShareWindow, WindowConfig};

struct Stage {
    window: ShareWindow,
    rules: WindowConfig,
    now: Tick,
}

fn holder(name: &str) -> LockHolder {
    LockHolder(name.as_bytes()[0].into())
}

fn range(text: &str) -> Range<Offset> {
    let (first, last) = text.split_once('-').unwrap();
    Offset(first.parse().unwrap())..Offset(last.parse().unwrap()).next()
}

fn acknowledgement(words: &[&str]) -> Acknowledgement {
    let ack_types = [
        AcknowledgeType::Gap,
        AcknowledgeType::Accept,
        AcknowledgeType::Release,
        AcknowledgeType::Reject,
        AcknowledgeType::Renew,
    ];
    let ack_type = ack_types.into_iter().find(|ack_type| format!("{ack_type:?}").eq_ignore_ascii_case(words[1]));
    let offsets = range(words[0]);
    Acknowledgement::new(offsets.start.0, offsets.end.0 - 1, vec![ack_type.unwrap()]).unwrap()
}

fn show(progress: &ShareProgress) -> String {
    let runs = progress.runs.iter().map(|run| match run.mark {
        DeliveryMark::COMPLETE => format!(" {}*done", run.length),
        mark => match mark.held() {
            Some((cause, deliveries)) => format!(" {}*{cause:?}#{deliveries}", run.length).to_lowercase(),
            None => format!(" {}*{}", run.length, mark.0),
        },
    });
    format!("{}{}", progress.start, runs.collect::<String>())
}

impl Stage {
    fn new(deliveries_max: u8, in_flight_max: i64) -> Self {
        let rules = WindowConfig {
            lock_ms: 100,
            deliveries_max,
            in_flight_max,
            delay_ms: 0,
            delay_ms_max: 0,
            has_queue: false,
            may_have_queue: false,
        };
        let window = ShareWindow::new(Tick(0), rules, &ShareProgress::at(Offset::ZERO), Offset::ZERO);
        Stage { window, rules, now: Tick(0) }
    }

    fn fetch(&mut self, mode: AcquireMode, member: &str, records: &str, batches: &[&str]) -> String {
        let mut demand =
            FetchDemand { holder: holder(member), mode, records: records.parse().unwrap(), range_length: 500 };
        let mut acquired = Vec::new();
        batches.iter().all(|batch| match batch.strip_prefix('!') {
            Some(void) => self.window.skip(self.rules, range(void)),
            None => self.window.acquire(self.now, self.rules, range(batch), &mut demand, &mut acquired),
        });
        let ranges =
            acquired.iter().map(|it| format!("{}-{}#{}", it.offsets.start, it.offsets.end.0 - 1, it.deliveries));
        ranges.reduce(|all, next| all + " " + &next).unwrap_or("nothing".into())
    }

    fn run(&mut self, words: &[&str]) -> String {
        match words {
            ["batch", member, records, batches @ ..] => {
                return self.fetch(AcquireMode::BatchOptimized, member, records, batches);
            }
            ["record", member, records, batches @ ..] => {
                return self.fetch(AcquireMode::RecordLimit, member, records, batches);
            }
            ["ack", member, ranges @ ..] => {
                let all: Vec<_> = ranges.chunks(2).map(acknowledgement).collect();
                if self.window.acknowledge(self.now, self.rules, holder(member), &all).is_err() {
                    return "refused".into();
                }
            }
            ["close", member] => self.window.release(self.now, self.rules, holder(member)),
            ["unsent", member, offsets] => self.window.take_back(holder(member), range(offsets)),
            ["wait", ms] => {
                self.now = self.now.plus_ms(ms.parse().unwrap());
                self.window.expire(self.now, self.rules);
            }
            ["start", offset] => self.window.follow_log_start(self.rules, Offset(offset.parse().unwrap())),
            ["reload", end] => {
                self.window =
                    ShareWindow::new(self.now, self.rules, &self.window.progress(), Offset(end.parse().unwrap()))
            }
            ["queue", state] => self.rules.has_queue = *state == "on",
            ["delay", first, max] => {
                (self.rules.delay_ms, self.rules.delay_ms_max) = (first.parse().unwrap(), max.parse().unwrap())
            }
            ["archive", count] => {
                let held: Vec<_> = self.window.held().take(count.parse().unwrap()).collect();
                self.window.archive(&held);
            }
            _ => panic!("unknown command {words:?}"),
        }
        "ok".into()
    }
}

#[test]
fn the_window_answers_as_written() {
    let mut stage = Stage::new(0, 0);
    let lines = (1..).zip(include_str!("../../../testdata/share/window.txt").lines());
    for (number, line) in lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
        let (command, expected) = line.split_once(" => ").unwrap_or((line, ""));
        match command.split(' ').collect::<Vec<_>>()[..] {
            ["new", limit, in_flight] => stage = Stage::new(limit.parse().unwrap(), in_flight.parse().unwrap()),
            ref words => {
                let answer = stage.run(words);
                assert_eq!(format!("{answer} | {}", show(&stage.window.progress())), expected, "line {number}");
            }
        }
    }
}
