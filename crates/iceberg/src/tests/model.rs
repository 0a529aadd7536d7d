//! Tests values, transforms and partitionings.

use super::scratch::schema_of;
use crate::Datum::{Bytes, Decimal, Double, Float, Int, Long};
use crate::model::transform::bucket_hash;
use crate::{ColumnType, Datum, PartitionSpec, Partitioning, PrimitiveType as Type, TableField, Transform};

/// 2017-11-16T22:31:08.
const MICROS: i64 = 1_510_871_468_000_000;

fn text(text: &str) -> Datum {
    Datum::String(text.to_owned())
}

#[test]
fn hashes_are_those_of_the_specification() {
    let cases = [
        (Int(34), 2_017_239_379),
        (Long(34), 2_017_239_379),
        (Decimal(1420), -500_754_589),
        (Int(17_486), -653_330_422),
        (Long(81_068_000_000), -662_762_989),
        (Long(MICROS), -2_047_944_441),
        (text("iceberg"), 1_210_000_089),
        (Bytes(0xf79c3e09_677c_4bbd_a479_3f349cb785e7_u128.to_be_bytes().to_vec()), 1_488_055_340),
        (Bytes(vec![0, 1, 2, 3]), -188_683_207),
    ];
    for (value, hash) in cases {
        assert_eq!(bucket_hash(&value).cast_signed(), hash, "{value:?}");
    }
}

#[test]
fn transforms_round_down() {
    let cases = [
        ("bucket[100]", Int(17_486), Int(26)),
        ("truncate[10]", Int(1), Int(0)),
        ("truncate[10]", Long(-1), Long(-10)),
        ("truncate[10]", Int(i32::MIN), Int(i32::MAX - 1)),
        ("truncate[50]", Decimal(1065), Decimal(1050)),
        ("truncate[2]", text("🐼äb"), text("🐼ä")),
        ("truncate[2]", Bytes(vec![1, 2, 3]), Bytes(vec![1, 2])),
        ("year", Long(MICROS), Int(47)),
        ("month", Long(MICROS), Int(574)),
        ("day", Long(MICROS), Int(17_486)),
        ("hour", Long(MICROS), Int(419_686)),
        ("year", Long(i64::MAX), Int(294_247 - 1970)),
        ("year", Long(-1), Int(-1)),
        ("day", Long(-1), Int(-1)),
        ("hour", Long(-1), Int(-1)),
    ];
    for (name, value, expected) in cases {
        assert_eq!(Transform::from_name(name).apply(&value), Some(expected), "{name} of {value:?}");
    }
    assert_eq!(Transform::Void.apply(&Int(1)), None);
    assert_eq!(Transform::from_name("bucket[0]"), Transform::Unknown("bucket[0]".into()));
}

#[test]
fn months_follow_the_calendar() {
    let mut first_day = -146_097;
    for year in 1570..2570 {
        let february = 28 + i32::from(year % 4 == 0 && (year % 100 != 0 || year % 400 == 0));
        for (month, days) in (0..).zip([31, february, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]) {
            for day in [first_day, first_day + days - 1] {
                assert_eq!(Transform::Month.apply(&Int(day)), Some(Int((year - 1970) * 12 + month)));
            }
            first_day += days;
        }
    }
}

#[test]
fn decimals_take_the_fewest_bytes() {
    for (number, bytes) in [(0, &[0][..]), (-1, &[0xff]), (128, &[0, 0x80]), (-128, &[0x80]), (-129, &[0xff, 0x7f])] {
        assert_eq!(Decimal(number).to_bytes(), bytes);
        assert_eq!(Datum::from_bytes(Type::Decimal { precision: 3, scale: 0 }, bytes), Some(Decimal(number)));
    }
    assert_eq!([1, 2, 3, 7, 9, 10, 18, 19, 38].map(Type::decimal_bytes), [1, 1, 2, 4, 4, 5, 8, 9, 16]);
}

#[test]
fn values_keep_their_order_when_their_column_is_widened() {
    let ascending = [Double(f64::MIN), Float(-1.0), Double(-0.0), Float(0.0), Double(f64::INFINITY), Float(-f32::NAN)];
    assert!(ascending.is_sorted_by(|low, high| low < high));
    assert_eq!([Int(-1), Float(f32::NAN)], [Long(-1), Double(-f64::NAN)]);
    assert!(matches!(Datum::from_bytes(Type::Long, &Int(-2).to_bytes()), Some(Long(-2))));
}

fn bind(partitioning: &str, specs: &[PartitionSpec]) -> Result<PartitionSpec, String> {
    let mut schema = schema_of(&[Type::Timestamptz, Type::Long, Type::Decimal { precision: 2, scale: 0 }]);
    let nested = vec![TableField::optional(5, "a, b", Type::String.into())];
    schema.fields.push(TableField::optional(4, "c1_hour", ColumnType::Struct(nested)));
    Partitioning::parse(partitioning).and_then(|it| it.bind(&schema, specs)).map_err(|error| error.to_string())
}

#[test]
fn a_partitioning_is_read_as_engines_write_it() {
    let cases = [
        (" ", ""),
        ("day(c1), bucket(16, c2)", "c1_day=day(1) c2_bucket_16=bucket[16](2)"),
        ("( DAYS (C1),bucket(c2,16) )", "c1_day=day(1) c2_bucket_16=bucket[16](2)"),
        ("C2, hour(c1)", "c2=identity(2) c1_hour_=hour(1)"),
        ("truncate(3, c1_hour.`a, b`)", "c1_hour_a, b_trunc_3=truncate[3](5)"),
    ];
    for (partitioning, expected) in cases {
        let fields = bind(partitioning, &[]).unwrap().fields;
        let shown: Vec<_> = fields.iter().map(|it| format!("{}={}({})", it.name, it.transform, it.source_id)).collect();
        assert_eq!(shown.join(" "), expected);
    }
}

#[test]
fn a_bad_partitioning_is_explained() {
    let unreadable = ["day(c1", "c1,", "bucket(c2)", "bucket(0, c2)", "week(c1)", "day(day(c1))", "`c1", "c1 c2", ")"];
    let others = [
        ("day(c1), hour(C1)", "redundant"),
        ("c9", "no such column"),
        ("c1_hour", "a struct"),
        ("day(c2)", "day does not take the type long"),
        ("truncate(200, c3)", "too wide"),
        (&"c1,".repeat(16), "at most 16 terms"),
    ];
    for (partitioning, reason) in unreadable.map(|it| (it, "is none of")).into_iter().chain(others) {
        assert!(bind(partitioning, &[]).unwrap_err().contains(reason), "{partitioning}");
    }
}

#[test]
fn a_changed_partitioning_keeps_the_ids_of_known_fields() {
    let mut specs = vec![bind("day(c1)", &[]).unwrap()];
    specs.push(bind("c2, day(c1)", &specs).unwrap());
    assert_eq!((specs[1].id, specs[1].fields[0].field_id, specs[1].fields[1].field_id), (1, 1001, 1000));
    assert_eq!(bind("days(c1)", &specs).unwrap(), specs[0]);
}
