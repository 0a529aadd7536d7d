//! The logical types of Kafka Connect and Debezium, and their places in JSON documents.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::TimeUnit::{Micros, Millis, Nanos};
use super::{Decimal, DecimalType, LogicalType, TimeType, parse_uuid};
use crate::budget::InputBudget;
use crate::error::{Checked, refuse};
use crate::format::ValueNotation;
use crate::text::JsonTree;

/// The name of Debezium's strings that have a time with an offset.
pub(crate) const ZONED_TIMESTAMP: &str = "io.debezium.time.ZonedTimestamp";

/// Returns the type with this name. `parameters` are those of Connect's schema.
pub(crate) fn logical_type(name: &str, parameters: Option<&JsonTree>) -> Option<LogicalType> {
    logical_type_with(name, |key| parameters?.get(key)?.as_str())
}

/// Like [`logical_type`], with a function that looks up a parameter.
pub(crate) fn logical_type_with<'a>(name: &str, parameter: impl Fn(&str) -> Option<&'a str>) -> Option<LogicalType> {
    let time = match name.strip_prefix("org.apache.kafka.connect.data.").or(name.strip_prefix("io.debezium."))? {
        "Decimal" => {
            let precision = parameter("connect.decimal.precision").and_then(|text| text.parse().ok());
            return Some(LogicalType::Decimal(DecimalType { precision, scale: parameter("scale")?.parse().ok()? }));
        }
        "data.VariableScaleDecimal" => return Some(LogicalType::ScaledRecord),
        "data.Uuid" => return Some(LogicalType::Uuid),
        "Date" | "time.Date" => TimeType::Date,
        "Time" => TimeType::OfDay(Millis),
        "Timestamp" => TimeType::Instant(Millis),
        "time.Time" => TimeType::Unbounded(Millis),
        "time.MicroTime" => TimeType::Unbounded(Micros),
        "time.NanoTime" => TimeType::Unbounded(Nanos),
        "time.Timestamp" => TimeType::Local(Millis),
        "time.MicroTimestamp" => TimeType::Local(Micros),
        "time.NanoTimestamp" => TimeType::Local(Nanos),
        "time.MicroDuration" => TimeType::Elapsed(Micros),
        "time.NanoDuration" => TimeType::Elapsed(Nanos),
        _ => return None,
    };
    Some(LogicalType::Time(time))
}

/// The logical types in the documents of one schema. The first place is the whole document. Places
/// name each other by their positions, because a schema can be recursive.
pub(crate) struct LogicalPlaces(Vec<LogicalPlace>);

/// The logical type of one value, or the places of its parts.
#[derive(Default)]
pub(crate) struct LogicalPlace {
    pub(crate) own: Option<LogicalType>,
    /// Whether a decimal is stored as a number, and not in base64.
    pub(crate) is_numeric: bool,
    /// Another place that describes the same value. These links form no cycle.
    pub(crate) base: Option<usize>,
    pub(crate) members: BTreeMap<String, usize>,
    /// The first items of an array, such as the key and the value of a map's entry.
    pub(crate) tuple: Vec<usize>,
    /// The other items of an array, or the values of a map.
    pub(crate) others: Option<usize>,
}

impl LogicalPlaces {
    /// Returns `None` if no place has a logical type.
    pub(crate) fn new(places: Vec<LogicalPlace>) -> Option<Self> {
        places.iter().any(|place| place.own.is_some()).then_some(Self(places))
    }

    /// Reads the schema that Connect's `JsonConverter` writes beside each payload.
    pub(crate) fn of_envelope(schema: &JsonTree) -> Option<Self> {
        let mut places = Vec::new();
        add_envelope(schema, &mut places);
        Self::new(places)
    }

    /// Rewrites `json` in the readable notation. Values that have none stay as they are.
    pub(crate) fn make_readable(&self, json: &mut JsonTree) {
        let mut convert = |place: &LogicalPlace, value: &JsonTree| Ok(place.own.and_then(|own| readable(own, value)));
        self.rewrite(0, json, &mut convert).expect("no value is refused");
    }

    /// Rewrites `json` in the standard notation, and checks its logical types.
    pub(crate) fn make_standard(
        &self,
        json: &mut JsonTree,
        notation: Option<ValueNotation>,
        mut bytes: InputBudget,
    ) -> Checked<()> {
        self.rewrite(0, json, &mut |place, value| {
            let standard = place.standard(value, notation)?;
            bytes.spend(standard.as_ref().map_or(0, |it| it.compact().len())).map(|()| standard)
        })
    }

    fn rewrite(&self, id: usize, json: &mut JsonTree, convert: &mut Conversion<'_>) -> Checked<()> {
        let places = || std::iter::successors(Some(&self.0[id]), |place| place.base.map(|base| &self.0[base]));
        match (places().find(|place| place.own.is_some()), &mut *json) {
            (_, JsonTree::Null) => {}
            (Some(place), _) => *json = convert(place, json)?.unwrap_or_else(|| json.clone()),
            (None, JsonTree::Array(items)) => {
                for (index, item) in items.iter_mut().enumerate() {
                    let id = places().find_map(|place| place.tuple.get(index).copied().or(place.others));
                    id.map_or(Ok(()), |id| self.rewrite(id, item, convert)).map_err(|fault| fault.at_index(index))?;
                }
            }
            (None, JsonTree::Object(members)) => {
                for (key, value) in members {
                    let id = places().find_map(|place| place.members.get(key).copied());
                    let id = id.or_else(|| places().find_map(|place| place.others));
                    id.map_or(Ok(()), |id| self.rewrite(id, value, convert)).map_err(|fault| fault.inside(key))?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

impl LogicalPlace {
    fn standard(&self, value: &JsonTree, notation: Option<ValueNotation>) -> Checked<Option<JsonTree>> {
        let base64 = |decimal: &Decimal| JsonTree::Text(STANDARD.encode(decimal.to_bytes()));
        let is_amount = self.is_numeric || notation == Some(ValueNotation::Readable);
        Ok(match (self.own, value) {
            (Some(LogicalType::Time(time)), JsonTree::Text(text)) => Some(time.parse(text)?.into()),
            (Some(LogicalType::Time(time)), _) => {
                value.as_i64().map_or(Ok(()), |count| time.check(count)).map(|()| None)?
            }
            (Some(LogicalType::Uuid), JsonTree::Text(text)) => parse_uuid(text).map(|_| None)?,
            (Some(LogicalType::Decimal(wanted)), _) => match from_base64(value).filter(|_| !is_amount) {
                Some(_) if notation.is_none() && Decimal::of_json(value).is_ok() => refuse!(
                    "{} could be an amount, or base64: write an amount without quotes, or say whether the values are \
                     readable or standard",
                    value.describe()
                ),
                Some(bytes) => wanted.check(&bytes).map(|()| None)?,
                None if notation == Some(ValueNotation::Standard) && !self.is_numeric => {
                    refuse!("expected a decimal in base64, but found {}", value.describe())
                }
                None => {
                    let decimal = Decimal::of_json(value)?.fitted(wanted)?;
                    Some(if self.is_numeric { decimal.to_json() } else { base64(&decimal) })
                }
            },
            (Some(LogicalType::ScaledRecord), JsonTree::Object(_)) => None,
            (Some(LogicalType::ScaledRecord), _) => {
                let decimal = Decimal::of_json(value)?;
                Some(JsonTree::object([("scale", i64::from(decimal.scale()).into()), ("value", base64(&decimal))]))
            }
            _ => None,
        })
    }
}

/// Returns the replacement of a value, or `None` if it stays.
type Conversion<'a> = dyn FnMut(&LogicalPlace, &JsonTree) -> Checked<Option<JsonTree>> + 'a;

/// Adds the places of a schema of `JsonConverter`, and returns the position of the first one.
fn add_envelope(schema: &JsonTree, places: &mut Vec<LogicalPlace>) -> usize {
    let id = places.len();
    let own = schema.get("name").and_then(|name| logical_type(name.as_str()?, schema.get("parameters")));
    places.push(LogicalPlace { own, ..LogicalPlace::default() });
    let fields = if let Some(JsonTree::Array(fields)) = schema.get("fields") { &fields[..] } else { &[] };
    let member = |field: &JsonTree| Some((field.get("field")?.as_str()?.to_owned(), add_envelope(field, places)));
    places[id].members = fields.iter().filter_map(member).collect();
    let has_text_keys = schema.get("keys").and_then(|keys| keys.get("type")?.as_str()) == Some("string");
    places[id].others = match schema.get("keys").zip(schema.get("values")) {
        None => schema.get("items").map(|items| add_envelope(items, places)),
        Some((_, values)) if has_text_keys => Some(add_envelope(values, places)),
        Some((keys, values)) => {
            let tuple = [keys, values].map(|it| add_envelope(it, places)).into();
            places.push(LogicalPlace { tuple, ..LogicalPlace::default() });
            Some(places.len() - 1)
        }
    };
    id
}

fn readable(logical: LogicalType, value: &JsonTree) -> Option<JsonTree> {
    let decimal = |value: &JsonTree, scale: i32| Some(Decimal::from_bytes(&from_base64(value)?, scale)?.to_json());
    match logical {
        LogicalType::Time(time) => time.text(value.as_i64()?).map(JsonTree::Text),
        LogicalType::Decimal(stored) => decimal(value, stored.scale),
        LogicalType::ScaledRecord => decimal(value.get("value")?, value.get("scale")?.as_i64()?.try_into().ok()?),
        LogicalType::BigDecimal | LogicalType::Uuid | LogicalType::Duration => None,
    }
}

pub(crate) fn from_base64(value: &JsonTree) -> Option<Vec<u8>> {
    STANDARD.decode(value.as_str()?).ok()
}
