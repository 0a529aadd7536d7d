//! Remarks on plain numbers that are valid, but were probably meant in another unit.
//!
//! Such numbers are used as they were typed, because scripts set tiny values on purpose. A value
//! with its own unit gets no remark.

use ailurus_settings::{Setting, Unit};

use crate::args::units::{counted, show_span};

const HOUR_MS: i64 = 3_600_000;
const DAY_SECONDS: i64 = 86_400;

/// Rates below this many bytes per second let less than one usual batch pass in a second.
const USUAL_RATE_MIN: i64 = 16 << 10;

/// Returns a remark on the value of a setting.
pub(crate) fn on_setting(setting: &Setting, value: &str) -> Option<String> {
    let (name, number) = (setting.name, value.trim().parse::<i64>().ok().filter(|number| *number >= 0)?);
    let is_retention = is_retention(name);
    let advice = match setting.unit {
        _ if number == 0 && is_retention && !name.contains("local.") => "keeps nothing; -1 means no limit".to_owned(),
        _ if number == 0 => return None,
        Unit::Milliseconds if is_too_short(setting, number) => {
            let meant = if number < 1000 && is_retention { format!("{number}d") } else { format!("{number}s") };
            format!("is {}, because a plain number is in milliseconds; a unit is allowed: {meant}", show_span(number))
        }
        Unit::Minutes | Unit::Hours if number >= 1_000_000 => {
            format!("is in {}, not in milliseconds; a unit is allowed: 7d", setting.unit.name())
        }
        Unit::Bytes if name.contains("per.second") || name.ends_with(".rate") => return on_rate(name, value),
        Unit::Bytes if number < if is_retention { 1 << 20 } else { 1 << 10 } => {
            format!("is {}; a unit is allowed: {number}MiB, {number}GiB", counted(number, "byte"))
        }
        _ => return None,
    };
    Some(format!("{name}={number} {advice}"))
}

/// Returns whether a setting says how long or how much of a topic's records is kept.
pub(crate) fn is_retention(name: &str) -> bool {
    let limit = name.trim_start_matches("log.").trim_start_matches("local.").strip_prefix("retention.");
    matches!(limit, Some("ms" | "minutes" | "hours" | "bytes"))
}

/// Returns whether a time in milliseconds looks like one in seconds or days.
fn is_too_short(setting: &Setting, ms: i64) -> bool {
    if is_retention(setting.name) {
        return ms < HOUR_MS || (ms % DAY_SECONDS == 0 && ms % HOUR_MS != 0);
    }
    let default = setting.default.and_then(|default| default.parse::<i64>().ok()).unwrap_or(0);
    let usual = if setting.name.contains("compaction.lag") { 7 * 24 * HOUR_MS } else { default };
    usual < i64::MAX && ms <= usual / 1000
}

/// Returns a remark on a rate in bytes per second.
pub(crate) fn on_rate(name: &str, value: &str) -> Option<String> {
    // Callers have already applied a unit, so whole KiB count as meant.
    let is_doubtful = |number: &f64| *number > 0.0 && *number < USUAL_RATE_MIN as f64 && number % 1024.0 != 0.0;
    let number = value.trim().parse::<f64>().ok().filter(is_doubtful)?;
    Some(format!("{name}={number} is in bytes per second, which lets almost nothing pass; a unit is allowed: 10MiB"))
}

#[cfg(test)]
mod tests {
    use ailurus_settings::registry;

    use super::*;

    #[test]
    fn numbers_in_a_doubtful_unit_get_a_remark() {
        for (pair, expected) in [
            ("retention.ms=7", "is 7 ms, because a plain number is in milliseconds; a unit is allowed: 7d"),
            ("retention.ms=86400", "is 86 seconds"),
            ("retention.ms=31536000", "is 8 hours"),
            ("retention.ms=0", "-1 means no limit"),
            ("retention.ms=3600000", ""),
            ("retention.ms=604800000", ""),
            ("retention.ms=7ms", ""),
            ("retention.ms=-1", ""),
            ("retention.bytes=10", "is 10 bytes"),
            ("retention.bytes=1073741824", ""),
            ("local.retention.ms=24", "is 24 ms"),
            ("segment.ms=3600", "3600s"),
            ("delete.retention.ms=86400", "86400s"),
            ("max.compaction.lag.ms=7", "is 7 ms"),
            ("min.compaction.lag.ms=0", ""),
            ("max.message.bytes=10", "10MiB"),
            ("flush.ms=100", ""),
            ("min.insync.replicas=2", ""),
            ("log.retention.hours=604800000", "is in hours"),
            ("log.retention.hours=168", ""),
            ("quota.broker.in.bytes.per.second=100", "bytes per second"),
        ] {
            let (name, value) = pair.split_once('=').unwrap();
            let remark = on_setting(registry::topic(name).or(registry::broker(name)).unwrap(), value);
            assert_eq!(remark.is_none(), expected.is_empty(), "{pair}: {remark:?}");
            assert!(remark.clone().unwrap_or_default().contains(expected), "{pair}: {remark:?}");
        }
    }
}
