//! Converts the messages that stand for decimals, money, dates and times between Protobuf's JSON
//! mapping and the readable notation.

use std::cell::RefCell;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};

use super::layout::MessageLayouts;
use crate::budget::InputBudget;
use crate::error::{Checked, InputFault, excerpt, refuse};
use crate::logical::{Decimal, DecimalType, TimeType, TimeUnit, WrittenTime, parse_duration};
use crate::text::JsonTree;

/// The key that names the content of an `Any`.
pub(super) const TYPE_KEY: &str = "@type";

const DATE_FIELDS: [&str; 3] = ["year", "month", "day"];
const TIME_FIELDS: [&str; 4] = ["hours", "minutes", "seconds", "nanos"];
const NANOS: DecimalType = DecimalType { precision: None, scale: 9 };

/// A message with a logical type.
#[derive(Clone, Copy)]
enum LogicalMessage {
    ConfluentDecimal,
    Decimal,
    Money,
    Date,
    TimeOfDay,
    DateTime,
    Timestamp,
    Duration,
}

/// The full name of each such message, and its first fields. A schema can declare another message
/// with the same name.
const MESSAGES: [(&str, &[&str], LogicalMessage); 8] = [
    ("confluent.type.Decimal", &["value", "precision", "scale"], LogicalMessage::ConfluentDecimal),
    ("google.type.Decimal", &["value"], LogicalMessage::Decimal),
    ("google.type.Money", &["currency_code", "units", "nanos"], LogicalMessage::Money),
    ("google.type.Date", &DATE_FIELDS, LogicalMessage::Date),
    ("google.type.TimeOfDay", &TIME_FIELDS, LogicalMessage::TimeOfDay),
    ("google.type.DateTime", &DATE_FIELDS, LogicalMessage::DateTime),
    ("google.protobuf.Timestamp", &["seconds", "nanos"], LogicalMessage::Timestamp),
    ("google.protobuf.Duration", &["seconds", "nanos"], LogicalMessage::Duration),
];

/// Returns whether a schema or one of its imports declares a message with a logical type.
pub(super) fn has_logical_types(layouts: &MessageLayouts) -> bool {
    MESSAGES.iter().any(|(name, ..)| layouts.named(name).is_some())
}

/// Rewrites the JSON of the message `id` in the readable notation.
pub(super) fn make_readable(layouts: &MessageLayouts, id: usize, json: &mut JsonTree) {
    let convert = |kind: LogicalMessage, value: &JsonTree, _: Option<DecimalType>| Ok(kind.readable(value));
    MessageWalk { layouts, convert: &convert }
        .message(&layouts.all[id].descriptor, json, None)
        .expect("nothing is refused");
}

/// Checks the logical types in the JSON of the message `id`. If it `takes_readable` values, it
/// rewrites them in Protobuf's mapping.
pub(super) fn make_standard(
    layouts: &MessageLayouts,
    id: usize,
    json: &mut JsonTree,
    takes_readable: bool,
    bytes: InputBudget,
) -> Checked<()> {
    let bytes = RefCell::new(bytes);
    let convert = |kind: LogicalMessage, value: &JsonTree, declared: Option<DecimalType>| {
        let standard = if takes_readable { kind.standard(value, declared)? } else { None };
        kind.check(standard.as_ref().unwrap_or(value), declared)?;
        bytes.borrow_mut().spend(standard.as_ref().map_or(0, |it| it.compact().len())).map(|()| standard)
    };
    MessageWalk { layouts, convert: &convert }.message(&layouts.all[id].descriptor, json, None)
}

/// Returns the replacement of a value, or `None` if it stays. It gets the type that the options of
/// its field declare.
type MessageConversion<'a> = dyn Fn(LogicalMessage, &JsonTree, Option<DecimalType>) -> Checked<Option<JsonTree>> + 'a;

struct MessageWalk<'a> {
    layouts: &'a MessageLayouts,
    convert: &'a MessageConversion<'a>,
}

impl MessageWalk<'_> {
    fn message(&self, message: &MessageDescriptor, json: &mut JsonTree, declared: Option<DecimalType>) -> Checked<()> {
        let has_fields = |names: &[&str]| names.iter().all(|name| message.get_field_by_name(name).is_some());
        if let Some((.., kind)) = MESSAGES.iter().find(|it| it.0 == message.full_name() && has_fields(it.1)) {
            let converted = if *json == JsonTree::Null { None } else { (self.convert)(*kind, json, declared)? };
            converted.into_iter().for_each(|converted| *json = converted);
            return Ok(());
        }
        let content = json.get(TYPE_KEY).and_then(JsonTree::as_str).and_then(|url| self.layouts.of_type_url(url));
        let message = match content {
            Some(id) if message.full_name() == "google.protobuf.Any" => &self.layouts.all[id].descriptor,
            // These have any JSON as their mapping.
            _ if message.package_name() == "google.protobuf" => return Ok(()),
            _ => message,
        };
        let JsonTree::Object(members) = json else { return Ok(()) };
        for (key, value) in members {
            let field = message.get_field_by_json_name(key).or_else(|| message.get_field_by_name(key));
            field.map_or(Ok(()), |field| self.field(&field, value)).map_err(|fault| fault.inside(key))?;
        }
        Ok(())
    }

    fn field(&self, field: &FieldDescriptor, json: &mut JsonTree) -> Checked<()> {
        let Kind::Message(message) = field.kind() else { return Ok(()) };
        let declared = self.layouts.decimals.get(field.full_name()).copied();
        match json {
            JsonTree::Object(members) if field.is_map() => {
                let values = message.map_entry_value_field();
                members.iter_mut().try_for_each(|(key, value)| self.field(&values, value).map_err(|it| it.inside(key)))
            }
            JsonTree::Array(items) if field.is_list() => items.iter_mut().enumerate().try_for_each(|(index, item)| {
                self.message(&message, item, declared).map_err(|fault| fault.at_index(index))
            }),
            _ => self.message(&message, json, declared),
        }
    }
}

impl LogicalMessage {
    fn readable(self, json: &JsonTree) -> Option<JsonTree> {
        let (date, time) =
            (|| WrittenTime::date(integers(json, DATE_FIELDS)?), || WrittenTime::time(integers(json, TIME_FIELDS)?));
        Some(match self {
            LogicalMessage::ConfluentDecimal => confluent_decimal(json)?.to_json(),
            LogicalMessage::Decimal => Decimal::of_json(json.get("value")?).ok()?.to_json(),
            LogicalMessage::Money => {
                let [units, nanos] = integers(json, ["units", "nanos"])?.map(i128::from);
                let amount =
                    Decimal::from_bytes(&(units * 1_000_000_000 + nanos).to_be_bytes(), NANOS.scale)?.to_string();
                let amount = JsonTree::Digits(amount.trim_end_matches('0').trim_end_matches('.').to_owned());
                JsonTree::object([("currencyCode", json.get("currencyCode")?.clone()), ("amount", amount)])
            }
            // The year 0 means that the date has no year.
            LogicalMessage::Date => JsonTree::Text(date().filter(|date| date.year() > 0)?.to_string()),
            LogicalMessage::TimeOfDay => JsonTree::Text(time()?.to_string()),
            LogicalMessage::DateTime if json.get("timeZone").is_none() => {
                let offset = json.get("utcOffset").map_or(Some(String::new()), offset_text)?;
                JsonTree::Text(format!("{}{offset}", date().filter(|date| date.year() > 0)?.to_datetime(time()?)))
            }
            LogicalMessage::DateTime | LogicalMessage::Timestamp | LogicalMessage::Duration => return None,
        })
    }

    /// Returns the mapping of a readable value, or `None` if `json` is not in that notation.
    fn standard(self, json: &JsonTree, declared: Option<DecimalType>) -> Checked<Option<JsonTree>> {
        let written = |kind: TimeType| {
            let text = json.as_str().unwrap_or_default();
            WrittenTime::parse(text).filter(|it| it.is_date || kind != TimeType::Date).ok_or_else(|| {
                match kind.parse(text) {
                    Err(fault) => fault,
                    Ok(_) => InputFault::new(format!("{} is not a time", json.describe())),
                }
            })
        };
        Ok(Some(match (self, json) {
            (LogicalMessage::Money, _) => return json.get("amount").map(|amount| money(json, amount)).transpose(),
            (_, JsonTree::Object(_)) => return Ok(None),
            (LogicalMessage::ConfluentDecimal, _) => {
                let decimal = Decimal::of_json(json)?;
                let decimal = if let Some(declared) = declared { decimal.fitted(declared)? } else { decimal };
                let [precision, scale] = [decimal.precision() as i64, decimal.scale().into()].map(JsonTree::from);
                let value = JsonTree::Text(STANDARD.encode(decimal.to_bytes()));
                JsonTree::object([("value", value), ("precision", precision), ("scale", scale)])
            }
            (LogicalMessage::Decimal, _) => {
                JsonTree::object([("value", JsonTree::Text(Decimal::of_json(json)?.to_string()))])
            }
            (_, JsonTree::Number(_) | JsonTree::Digits(_)) => return Ok(None),
            (LogicalMessage::Date, _) => JsonTree::Object(civil_fields(&written(TimeType::Date)?)[..3].to_vec()),
            (LogicalMessage::TimeOfDay, _) => {
                let nanos = TimeType::OfDay(TimeUnit::Nanos).parse(json.as_str().unwrap_or_default())?;
                let seconds = nanos / 1_000_000_000;
                let parts = [seconds / 3600, seconds / 60 % 60, seconds % 60, nanos % 1_000_000_000];
                JsonTree::object(std::array::from_fn::<_, 4, _>(|at| (TIME_FIELDS[at], parts[at].into())))
            }
            (LogicalMessage::DateTime, _) => {
                let time = written(TimeType::Instant(TimeUnit::Nanos))?;
                let offset = time.offset_seconds.map(|it| ("utcOffset".to_owned(), JsonTree::Text(format!("{it}s"))));
                JsonTree::Object(civil_fields(&time).into_iter().chain(offset).collect())
            }
            (LogicalMessage::Timestamp, _) => {
                let time = written(TimeType::Instant(TimeUnit::Nanos))?;
                let offset = time
                    .offset_seconds
                    .map_or(Some("Z".to_owned()), |it| offset_text(&JsonTree::Text(format!("{it}s"))));
                JsonTree::Text(format!("{}{}", time.civil, offset.unwrap_or_default()))
            }
            (LogicalMessage::Duration, _) => {
                let Some(duration) = json.as_str().and_then(parse_duration) else { return Ok(None) };
                let seconds = Decimal::from_bytes(&duration.as_nanos().to_be_bytes(), NANOS.scale);
                JsonTree::Text(format!("{}s", seconds.expect("the number has 16 bytes")))
            }
        }))
    }

    /// Checks a value in Protobuf's mapping. The library refuses values of the wrong JSON type.
    fn check(self, json: &JsonTree, declared: Option<DecimalType>) -> Checked<()> {
        // Each part of a date may be 0, which leaves it open. The time 24:00:00 ends a day.
        let date = |[year, month, day]: [i64; 3]| {
            (month > 0 || day == 0)
                && year >= 0
                && WrittenTime::date([year, month + i64::from(month == 0), day.max(1)]).is_some()
                && day >= 0
        };
        let time = |parts: [i64; 4]| {
            parts == [24, 0, 0, 0]
                || WrittenTime::time([parts[0], parts[1], parts[2] - i64::from(parts[2] == 60), parts[3]]).is_some()
        };
        let (has_date, has_time) =
            (integers(json, DATE_FIELDS).is_none_or(date), integers(json, TIME_FIELDS).is_none_or(time));
        match self {
            LogicalMessage::Date | LogicalMessage::DateTime if !has_date => refuse!("the date does not exist"),
            LogicalMessage::TimeOfDay | LogicalMessage::DateTime if !has_time => {
                refuse!("the time of day does not exist")
            }
            LogicalMessage::Money => match integers(json, ["units", "nanos"]) {
                Some([units, nanos])
                    if nanos.unsigned_abs() >= 1_000_000_000 || units.signum() * nanos.signum() < 0 =>
                {
                    refuse!("the nanos of money must be less than a unit, and have the sign of the units")
                }
                _ => Ok(()),
            },
            LogicalMessage::Decimal => match json.get("value").and_then(JsonTree::as_str) {
                Some(text) if !text.is_empty() && Decimal::parse(text).is_none() => {
                    refuse!("\"{}\" is not a decimal", excerpt(text))
                }
                _ => Ok(()),
            },
            LogicalMessage::ConfluentDecimal => match confluent_decimal(json).zip(declared) {
                Some((decimal, declared)) => decimal.fitted(declared).map(drop),
                None => Ok(()),
            },
            _ => Ok(()),
        }
    }
}

/// Returns the values of integer fields. A missing one is 0.
fn integers<const N: usize>(json: &JsonTree, names: [&str; N]) -> Option<[i64; N]> {
    let integer = |value: &JsonTree| value.as_i64().or_else(|| value.as_str()?.parse().ok());
    let values = names.map(|name| json.get(name).map_or(Some(0), integer));
    values.iter().all(Option::is_some).then(|| values.map(Option::unwrap_or_default))
}

fn civil_fields(time: &WrittenTime) -> Vec<(String, JsonTree)> {
    let it = time.civil;
    let small = [it.month(), it.day(), it.hour(), it.minute(), it.second()].map(i64::from);
    let values = [it.year().into()].into_iter().chain(small).chain([it.subsec_nanosecond().into()]);
    DATE_FIELDS.iter().chain(&TIME_FIELDS).zip(values).map(|(name, value)| ((*name).to_owned(), value.into())).collect()
}

/// Returns a duration of whole minutes as an offset such as `+01:00`.
fn offset_text(duration: &JsonTree) -> Option<String> {
    let seconds = duration.as_str()?.strip_suffix('s')?.parse::<i32>().ok().filter(|seconds| seconds % 60 == 0)?;
    let minutes = seconds.unsigned_abs() / 60;
    Some(format!("{}{:02}:{:02}", if seconds < 0 { '-' } else { '+' }, minutes / 60, minutes % 60))
}

fn money(json: &JsonTree, amount: &JsonTree) -> Checked<JsonTree> {
    let nanos = Decimal::of_json(amount)?.fitted(NANOS)?.unscaled();
    let Some((units, nanos)) = nanos.and_then(|it| Some((i64::try_from(it / 1_000_000_000).ok()?, it % 1_000_000_000)))
    else {
        refuse!("the amount {} is out of range", amount.describe());
    };
    if json.get("units").or(json.get("nanos")).is_some() {
        refuse!("money has either an `amount`, or `units` and `nanos`");
    }
    let others = json.members().iter().filter(|(key, _)| key != "amount").cloned();
    Ok(JsonTree::Object(
        others.chain([("units".to_owned(), units.into()), ("nanos".to_owned(), (nanos as i64).into())]).collect(),
    ))
}

fn confluent_decimal(json: &JsonTree) -> Option<Decimal> {
    let [scale] = integers(json, ["scale"])?;
    Decimal::from_bytes(&STANDARD.decode(json.get("value")?.as_str()?).ok()?, scale.try_into().ok()?)
}
