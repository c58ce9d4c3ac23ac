//! The column with the name of a field has all its numbers, through each change of their type.

use chronik_schema::typed::exact::Exact;

use super::formats::envelope;
use super::*;
use crate::columns::numbers::{Extent, Number};

#[derive(Clone, Copy, Debug)]
enum Numeric {
    Int,
    Long,
    Float,
    Double,
    Decimal(u32),
    Variable,
}

impl Numeric {
    /// At most 18 digits before the point and 20 after it, so one type holds all values.
    fn random_value(self, random: &mut StdRng) -> Exact {
        let mut up_to = |digits: u32| {
            let limit = 10_i128.pow(random.random_range(0..=digits));
            random.random_range(1 - limit..limit)
        };
        match self {
            Self::Int => Exact::new(up_to(9), 0),
            Self::Long => Exact::new(up_to(18), 0),
            Self::Float => Exact::new(up_to(4) * 125, 3),
            Self::Double => Exact::of_double(up_to(6) as f64 / 7.0).unwrap(),
            Self::Decimal(scale) => Exact::new(up_to(12), scale),
            Self::Variable => Exact::new(up_to(18), random.random_range(0..=20)),
        }
    }

    /// Its name in Avro, Protobuf, JSON Schema and Kafka Connect.
    fn names(self) -> [String; 4] {
        let simple = |avro, protobuf: &str, json, connect| {
            [
                format!(r#""{avro}""#),
                protobuf.to_owned(),
                format!(r#"{{"type":"{json}"}}"#),
                format!(r#""type":"{connect}""#),
            ]
        };
        let decimal = |avro: String, scale| {
            [
                format!(r#"{{"type":"bytes","logicalType":{avro}}}"#),
                "confluent.type.Decimal".to_owned(),
                format!(
                    r#"{{"type":"number","title":"org.apache.kafka.connect.data.Decimal","connect.parameters":{{"scale":"{scale}"}}}}"#
                ),
                format!(
                    r#""type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{{"scale":"{scale}"}}"#
                ),
            ]
        };
        match self {
            Self::Int => simple("int", "int32", "integer", "int32"),
            Self::Long => simple("long", "int64", "integer", "int64"),
            Self::Float => simple("float", "float", "number", "float"),
            Self::Double => simple("double", "double", "number", "double"),
            Self::Decimal(scale) => {
                decimal(format!(r#""decimal","precision":12,"scale":{scale}"#), scale)
            }
            Self::Variable => decimal(r#""big-decimal""#.to_owned(), 20),
        }
    }

    /// A value with this type at the top, in a list, and in a map inside a struct. `None` is the format of Kafka Connect.
    fn encode(self, format: Option<Format>, value: &str, registry: &mut Registry) -> Vec<u8> {
        let [avro, protobuf, json, connect] = self.names();
        let Some(format) = format else {
            let fields = format!(
                r#"{{"field":"n",{connect}}},{{"field":"l","type":"array","items":{{{connect}}}}},
            {{"field":"s","type":"struct","fields":[{{"field":"m","type":"map","values":{{{connect}}}}}]}}"#
            );
            return envelope(&fields, value).into_bytes();
        };
        let schema = match format {
            Format::Avro => format!(r#"{{"type":"record","name":"R","fields":[{{"name":"n","type":{avro}}},{{"name":"l","type":{{"type":"array","items":{avro}}}}},
            {{"name":"s","type":{{"type":"record","name":"S","fields":[{{"name":"m","type":{{"type":"map","values":{avro}}}}}]}}}}]}}"#),
            Format::Protobuf => format!("syntax = 'proto3'; import 'confluent/type/decimal.proto';
            message R {{ {protobuf} n = 1; repeated {protobuf} l = 2; S s = 3; }} message S {{ map<string, {protobuf}> m = 1; }}"),
            Format::Json => format!(r#"{{"properties":{{"n":{json},"l":{{"type":"array","items":{json}}},"s":{{"properties":{{"m":{{"type":"object","additionalProperties":{json}}}}}}}}}}}"#),
        };
        registry.encode(format, &schema, value)
    }
}

fn numbers_in(field: &Field) -> Vec<String> {
    let number = match field {
        Field::Group(row) => return numbers_of(row),
        Field::ListInternal(list) => return list.elements().iter().flat_map(numbers_in).collect(),
        Field::MapInternal(map) => {
            return map.entries().iter().flat_map(|(_, value)| numbers_in(value)).collect();
        }
        Field::Float(number) => Exact::of_double((*number).into()),
        Field::Double(number) => Exact::of_double(*number),
        other => Exact::parse(&other.to_string()),
    };
    vec![number.unwrap().to_string()]
}

fn numbers_of(row: &Row) -> Vec<String> {
    row.get_column_iter()
        .filter(|(name, _)| !name.starts_with("_kafka"))
        .flat_map(|(_, field)| numbers_in(field))
        .collect()
}

/// Removes what release 0.11.0 does not store about columns.
fn forget_extents(table: &mut Table) {
    let mut state = table.state();
    let text = serde_json::to_string(&state.columns).unwrap();
    state.columns = serde_json::from_str(&text.replace("extent", "unknown")).unwrap();
    table.commit(state, Changes::default(), table.namer());
}

#[test]
fn all_numbers_stay_exact_through_random_changes_of_each_format() {
    use Numeric::{Decimal, Double, Float, Int, Long, Variable};

    for seed in 0..32 {
        let random = &mut StdRng::seed_from_u64(seed);
        let format = [Some(Format::Avro), Some(Format::Protobuf), Some(Format::Json), None]
            [seed as usize % 4];
        let mut table =
            Table { value_format: TableValueFormat::Json, ..Table::new(TableMode::Latest) };
        let mut model = BTreeMap::new();
        let mut history = Vec::new();

        for round in 0..6 {
            let first = history.len();
            for _ in 0..random.random_range(1..4) {
                let numeric = [Int, Long, Float, Double, Decimal(2), Decimal(4), Variable]
                    [random.random_range(0..7)];
                let numbers = [(); 4].map(|()| numeric.random_value(random).to_string());
                let [n, first, second, inner] = &numbers;
                let value =
                    format!(r#"{{"n":{n},"l":[{first},{second}],"s":{{"m":{{"k":{inner}}}}}}}"#);
                let key = [random.random_range(2..10_u8)];
                history.push((key, numeric.encode(format, &value, &mut table.registry)));
                model.insert(key, numbers.to_vec());
            }
            let records = history[first..].iter().map(|(key, value)| Record {
                key: Some(key),
                value: Some(value),
                ..Record::default()
            });
            table.round(&records.collect::<Vec<_>>(), None);
            match random.random_range(0..4) {
                0 => forget_extents(&mut table),
                1 => table.maintain(-1, true),
                _ => {}
            }

            assert!(!table.columns().contains("__"), "seed {seed}: {}", table.columns());
            let mut rows: Vec<_> = table.rows().iter().map(numbers_of).collect();
            let mut expected: Vec<_> = model.values().cloned().collect();
            rows.sort();
            expected.sort();
            assert_eq!(rows, expected, "seed {seed}, round {round}");
        }
        check_export(history.iter().map(|(_, value)| &value[..]), &mut table.registry);
    }
}

/// The second pass of an export needs no other type.
fn check_export<'v>(values: impl Iterator<Item = &'v [u8]> + Clone, registry: &mut Registry) {
    let mut export =
        Export::new(Decoder::new(Columns::default(), RowSettings::default(), None).unwrap());
    let records = values.map(|value| Record { value: Some(value), ..Record::default() });
    records.clone().for_each(|record| assert!(!export.add(&record, registry).unwrap()));
    export.write_to(Vec::new()).unwrap();
    records.for_each(|record| assert!(!export.add(&record, registry).unwrap()));
    export.finish().unwrap();
}

#[test]
fn numbers_that_no_type_holds_together_are_a_finding() {
    for is_of_earlier_release in [false, true] {
        let mut table = Table::new(TableMode::Append);
        table.add(&["1e300"]);
        if is_of_earlier_release {
            forget_extents(&mut table);
        }
        table.add(&["9007199254740993", "2"]);
        assert_eq!(table.texts(), ["value=1E300", "value__long=9007199254740993", "value=2.0"]);
        assert_eq!(table.fallbacks(), ["value__long 1"]);
    }
}

#[test]
fn widened_files_can_still_be_merged() {
    let mut table = Table::new(TableMode::Append);
    (0..8).for_each(|_| table.add(&["0.5"]));
    table.add(&["18446744073709551615"]);
    table.maintain(-1, false);
    assert_eq!(
        (table.columns(), table.pointer.files, table.rows().len()),
        ("value decimal(38, 4)".to_owned(), 2, 9)
    );
}

#[test]
fn the_shortcut_for_doubles_gives_the_same_extent() {
    let mut random = StdRng::seed_from_u64(0);
    for _ in 0..2_000 {
        let mut added = Extent::default();
        let mut joined = Extent::default();
        for _ in 0..6 {
            let digits = random.random_range(1..18);
            let double = random.random_range(0..10_i64.pow(digits)) as f64
                / 10_f64.powi(random.random_range(0..4 + digits as i32));
            let mut alone = Extent::default();
            alone.add(Number::Double(double));
            joined.join(alone);
            added.add(Number::Double(double));
            assert_eq!(added, joined, "{double}");
        }
    }
}
