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

/// Returns the type with this name. `parameters` are those of Connect's schema.
pub(crate) fn logical_type(name: &str, parameters: Option<&JsonTree>) -> Option<LogicalType> {
    let parameter = |name: &str| parameters?.get(name)?.as_str();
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

/// The logical types in the documents of one schema. It has only the parts that lead to one.
#[derive(Default)]
pub(crate) struct LogicalPlaces {
    own: Option<LogicalType>,
    /// Whether a decimal is stored as a number, and not in base64.
    is_numeric: bool,
    members: BTreeMap<String, LogicalPlaces>,
    /// The items of an array, or the values of a map.
    others: Option<Box<LogicalPlaces>>,
    /// The key and the value of a map's entry that is written as an array. Otherwise it is empty.
    pair: Vec<LogicalPlaces>,
}

impl LogicalPlaces {
    /// Reads a JSON Schema of Confluent's `JsonSchemaConverter`, which names types in `title`.
    pub(crate) fn of_json_schema(schema: &JsonTree) -> Option<LogicalPlaces> {
        let optional_any_of = schema.get("anyOf").filter(|_| schema.get("type").or(schema.get("properties")).is_none());
        // An optional value is one of null and its type.
        if let Some(JsonTree::Array(branches)) = schema.get("oneOf").or(optional_any_of) {
            let mut others = branches.iter().filter(|it| it.get("type").and_then(JsonTree::as_str) != Some("null"));
            return others.next().filter(|_| others.next().is_none()).and_then(Self::of_json_schema);
        }
        let properties = schema.get("properties").map_or(&[][..], JsonTree::members);
        let is_map = properties.is_empty() && schema.get("patternProperties").is_none();
        let others = schema.get("items").or(schema.get("additionalProperties").filter(|_| is_map));
        let is_numeric = match schema.get("type") {
            Some(JsonTree::Array(types)) => types.iter().any(|it| it.as_str() == Some("number")),
            only => only.and_then(JsonTree::as_str) == Some("number"),
        };
        let places = LogicalPlaces {
            own: named(schema, ["title", "connect.parameters"]),
            is_numeric,
            members: properties.iter().filter_map(|(key, it)| Some((key.clone(), Self::of_json_schema(it)?))).collect(),
            others: others.and_then(Self::of_json_schema).map(Box::new),
            pair: Vec::new(),
        };
        places.unless_empty()
    }

    /// Reads the schema that Connect's `JsonConverter` writes beside each payload.
    pub(crate) fn of_envelope(schema: &JsonTree) -> Option<LogicalPlaces> {
        let fields = if let Some(JsonTree::Array(fields)) = schema.get("fields") { &fields[..] } else { &[] };
        let member = |field: &JsonTree| Some((field.get("field")?.as_str()?.to_owned(), Self::of_envelope(field)?));
        let has_text_keys = schema.get("keys").and_then(|keys| keys.get("type")?.as_str()) == Some("string");
        let others = match schema.get("keys").zip(schema.get("values")) {
            None => schema.get("items").and_then(Self::of_envelope),
            Some((_, values)) if has_text_keys => Self::of_envelope(values),
            Some((keys, values)) => {
                let pair = [keys, values].map(|it| Self::of_envelope(it).unwrap_or_default()).into();
                Some(LogicalPlaces { pair, ..LogicalPlaces::default() })
            }
        };
        let places = LogicalPlaces {
            own: named(schema, ["name", "parameters"]),
            is_numeric: false,
            members: fields.iter().filter_map(member).collect(),
            others: others.map(Box::new),
            pair: Vec::new(),
        };
        places.unless_empty()
    }

    fn unless_empty(self) -> Option<Self> {
        (self.own.is_some() || !self.members.is_empty() || self.others.is_some()).then_some(self)
    }

    /// Rewrites `json` in the readable notation. Values that have none stay as they are.
    pub(crate) fn make_readable(&self, json: &mut JsonTree) {
        let mut convert = |place: &LogicalPlaces, value: &JsonTree| Ok(place.own.and_then(|own| readable(own, value)));
        self.rewrite(json, &mut convert).expect("no value is refused");
    }

    /// Rewrites `json` in the standard notation, and checks its logical types.
    pub(crate) fn make_standard(
        &self,
        json: &mut JsonTree,
        notation: Option<ValueNotation>,
        mut bytes: InputBudget,
    ) -> Checked<()> {
        self.rewrite(json, &mut |place, value| {
            let standard = place.standard(value, notation)?;
            bytes.spend(standard.as_ref().map_or(0, |it| it.compact().len())).map(|()| standard)
        })
    }

    fn rewrite(&self, json: &mut JsonTree, convert: &mut Conversion<'_>) -> Checked<()> {
        match json {
            JsonTree::Null => {}
            _ if self.own.is_some() => *json = convert(self, json)?.unwrap_or_else(|| json.clone()),
            JsonTree::Array(items) => {
                let places = self.pair.iter().chain(self.others.as_deref().into_iter().cycle());
                for ((index, item), place) in items.iter_mut().enumerate().zip(places) {
                    place.rewrite(item, convert).map_err(|fault| fault.at_index(index))?;
                }
            }
            JsonTree::Object(members) => {
                for (key, value) in members {
                    let place = self.members.get(key).or(self.others.as_deref());
                    place.map_or(Ok(()), |place| place.rewrite(value, convert)).map_err(|fault| fault.inside(key))?;
                }
            }
            _ => {}
        }
        Ok(())
    }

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
type Conversion<'a> = dyn FnMut(&LogicalPlaces, &JsonTree) -> Checked<Option<JsonTree>> + 'a;

fn named(schema: &JsonTree, [name, parameters]: [&str; 2]) -> Option<LogicalType> {
    logical_type(schema.get(name)?.as_str()?, schema.get(parameters))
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

fn from_base64(value: &JsonTree) -> Option<Vec<u8>> {
    STANDARD.decode(value.as_str()?).ok()
}
