//! Debezium's events in several partitions: keys by value, the order of the source, truncations and documents.

use std::collections::VecDeque;

use super::formats::envelope;
use super::*;
use crate::survey::ErrorCause;

/// A record. Its offset is its place among all records of a test.
#[derive(Clone, Default)]
struct Sent {
    partition: i32,
    offset: i64,
    timestamp: i64,
    key: Option<String>,
    value: Option<String>,
}

fn event(partition: i32, key: &str, operation: &str, source: &str, n: i64) -> Sent {
    let value = format!(r#"{{"op":"{operation}","after":{{"n":{n}}},"source":{{{source}}}}}"#);
    Sent {
        partition,
        offset: n,
        timestamp: 0,
        key: (operation != "t").then(|| key.to_owned()),
        value: Some(value),
    }
}

fn send(table: &mut Table, all: &[Sent]) {
    let records = all.iter().map(|sent| Record {
        partition: sent.partition,
        offset: sent.offset,
        timestamp: sent.timestamp,
        key: sent.key.as_ref().map(String::as_bytes),
        value: sent.value.as_ref().map(String::as_bytes),
        headers: &[],
    });
    table.round(&records.collect::<Vec<_>>(), None);
}

/// The rows after a round for each record.
fn rows_after(all: &[Sent]) -> Vec<String> {
    let mut table = Table::new(TableMode::Debezium);
    all.chunks(1).for_each(|one| send(&mut table, one));
    table.sorted_texts()
}

#[test]
fn a_table_equals_its_database_in_any_order_of_the_partitions() {
    for seed in 0..12 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut database = BTreeMap::new();
        let mut partitions = [const { VecDeque::new() }; 3];
        for lsn in 1..60 {
            let id = random.random_range(0..12);
            let partition = random.random_range(0..3);
            let of = ["int16", "int32", "int64"][partition];
            let key = envelope(
                &format!(r#"{{"field":"id","type":"{of}"}}"#),
                &format!(r#"{{"id":{id}}}"#),
            );
            let operation = match random.random_range(0..40) {
                0 => {
                    database.clear();
                    "t"
                }
                1..12 => {
                    database.remove(&id);
                    "d"
                }
                _ => {
                    database.insert(id, format!("n={lsn}.0"));
                    "u"
                }
            };

            let sent = Sent {
                timestamp: lsn / 20,
                ..event(partition as i32, &key, operation, &format!(r#""lsn":{lsn}"#), lsn)
            };
            let tombstone = (operation == "d").then(|| Sent { value: None, ..sent.clone() });
            partitions[partition].extend([sent].into_iter().chain(tombstone));
        }

        let mut table = Table::new(TableMode::Debezium);
        while partitions.iter().any(|records| !records.is_empty()) {
            let mut round = Vec::new();
            for _ in 0..random.random_range(1..4) {
                let records = &mut partitions[random.random_range(0..3)];
                round.extend(records.drain(..random.random_range(0..12).min(records.len())));
            }
            send(&mut table, &round);
            table.maintain(-1, false);
        }

        let mut expected: Vec<_> = database.into_values().collect();
        expected.sort();
        assert_eq!(table.sorted_texts(), expected, "seed {seed}");
        table.now_ms += DAY_MS;
        table.maintain(-1, false);
        assert_eq!(table.state().removals.files, []);
    }
}

#[test]
fn each_database_has_its_own_position() {
    for [earlier, later] in [
        [r#""lsn":9,"ts_ms":2"#, r#""lsn":10,"ts_ms":1"#],
        [r#""file":"bin.000009","pos":900,"row":0"#, r#""file":"bin.000010","pos":4,"row":0"#],
        [r#""change_lsn":"00000027:00000758:0003""#, r#""change_lsn":"00000027:00000ac0:0002""#],
        [r#""scn":"99""#, r#""scn":"100""#],
        [r#""ts_ms":1000,"ord":9"#, r#""ts_ms":1000,"ord":10"#],
        [r#""ts_ms":1,"lsn":7"#, r#""ts_ms":2,"lsn":null"#],
    ] {
        assert_eq!(
            rows_after(&[event(0, "k", "u", later, 2), event(1, "k", "u", earlier, 1)]),
            ["n=2.0"],
            "{later}"
        );
    }
}

#[test]
fn the_clocks_decide_after_positions_have_begun_again() {
    let after_failover =
        Sent { timestamp: DAY_MS, ..event(1, "k", "u", r#""lsn":1,"ts_ms":86400000"#, 2) };
    for operation in ["u", "d", "t"] {
        assert_eq!(
            rows_after(&[
                event(0, "k", operation, r#""lsn":99,"ts_ms":1"#, 1),
                after_failover.clone()
            ]),
            ["n=2.0"]
        );
    }
}

#[test]
fn a_truncation_spares_the_rows_of_another_shard() {
    let all = [
        event(0, "a", "c", r#""table":"a""#, 1),
        event(0, "b", "c", r#""table":"b""#, 2),
        event(0, "", "t", r#""table":"a""#, 3),
    ];
    assert_eq!(rows_after(&all), ["n=2.0"]);
}

#[test]
fn keys_are_compared_by_value() {
    let logical = |name: &str, value: &str| {
        envelope(&format!(r#"{{"field":"id","name":{name}}}"#), &format!(r#"{{"id":{value}}}"#))
    };
    let decimal = logical(
        r#""org.apache.kafka.connect.data.Decimal","parameters":{"scale":"1"}"#,
        r#""BOI=""#,
    );
    let millis = logical(r#""io.debezium.time.Timestamp""#, "1");
    let [nanos, next_nano] =
        ["1000000", "1000001"].map(|value| logical(r#""io.debezium.time.NanoTimestamp""#, value));

    for (one, other, rows) in [
        (r#"{"id":125}"#, &*decimal, 1),
        (r#"{"id":7}"#, r#"{ "renamed": 7.0 }"#, 1),
        (r#"{"id":7}"#, r#"{"id":"7"}"#, 1),
        (r#"{"a":1,"b":2}"#, r#"{"b":2,"a":1}"#, 1),
        (r#"{"a":1,"b":2}"#, r#"{"z":1,"b":2}"#, 1),
        (&millis, &nanos, 1),
        (&nanos, &next_nano, 2),
        (r#"{"id":"7"}"#, r#"{"id":"07"}"#, 2),
        (r#"{"a":1,"b":23}"#, r#"{"a":12,"b":3}"#, 2),
        (r#"{"id":null}"#, r#"{"id":""}"#, 2),
        (r#"{"id":9007199254740993}"#, r#"{"id":9007199254740992}"#, 2),
        ("1.1", "1.10", 2),
    ] {
        assert_eq!(
            rows_after(&[event(0, one, "u", "", 1), event(1, other, "u", "", 2)]).len(),
            rows,
            "{one} {other}"
        );
    }
}

#[test]
fn a_document_of_mongodb_is_a_row() {
    let document = r#"{"_id": {"$oid": "596e"},"n": {"$numberLong": "7"},"at": {"$date": 0},"d": {"$numberDecimal": "1.5"},"o": {"a": 1}}"#;
    let payload = serde_json::json!({"op": "c", "after": document}).to_string();
    for value in [envelope(r#"{"field":"after","type":"string"}"#, &payload), payload] {
        let mut table = Table::new(TableMode::Debezium);
        table.add(&[value]);
        assert_eq!(
            table.columns(),
            "_id string, n long, at timestamptz, d decimal(38, 9), o string"
        );
        assert!(table.texts()[0].starts_with(r#"_id="596e" n=7 at=1970-01-01"#));
    }
}

#[test]
fn a_placeholder_is_an_error() {
    let text = "__debezium_unavailable_value";
    for (of, value) in [
        (r#""type":"string""#, format!("{text:?}")),
        (r#""type":"array","items":{"type":"int32"}"#, format!("{:?}", text.as_bytes())),
        (r#""type":"map","values":{"type":"string"}"#, format!("{{{text:?}:{text:?}}}")),
    ] {
        let mut table = Table::new(TableMode::Debezium);
        table.add(&[update(&format!(r#"{{"field":"f",{of}}}"#), &format!(r#""f":{value}"#))]);
        assert_eq!(table.findings(&[]).errors.unwrap().cause, ErrorCause::Placeholder);
    }
}

fn update(fields: &str, row: &str) -> String {
    envelope(
        &format!(r#"{{"field":"after","type":"struct","fields":[{fields}]}}"#),
        &format!(r#"{{"op":"u","after":{{{row}}}}}"#),
    )
}

#[test]
fn a_renamed_column_is_a_finding_until_all_rows_have_its_new_name() {
    let row = |key: &str, column: &str| {
        let value = update(
            &format!(r#"{{"field":"{column}","type":"int32"}}"#),
            &format!(r#""{column}":1"#),
        );
        Sent { key: Some(key.to_owned()), value: Some(value), ..Sent::default() }
    };
    let mut table = Table::new(TableMode::Debezium);
    send(&mut table, &[row("a", "amt"), row("b", "amount")]);
    assert_eq!(table.fallbacks(), ["amt 1", "amount 1"]);
    send(&mut table, &[row("a", "amount")]);
    assert_eq!(table.findings(&[]), Findings::default());
}

#[test]
fn other_columns_make_another_key_which_is_a_finding_within_one_source_table() {
    for (key, source, findings) in [
        (r#"{"refund":1}"#, r#""table":"b""#, 0),
        (r#"{"n":1,"tenant":1}"#, "", 1),
        (r#"{"id":1}"#, "", 1),
        (r#"{"n":{"scale":0}}"#, "", 1),
    ] {
        let mut table = Table::new(TableMode::Debezium);
        send(&mut table, &[event(0, r#"{"n":1}"#, "c", "", 1), event(0, key, "c", source, 2)]);
        assert_eq!((table.rows().len(), table.fallbacks().len()), (2, findings), "{key}");
    }
}

#[test]
fn a_key_that_moves_to_an_existing_column_deletes_no_other_row() {
    let value = Some(r#"{"op":"c","after":{"id":1,"code":2},"source":{}}"#.to_owned());
    let mut table = Table::new(TableMode::Debezium);
    send(
        &mut table,
        &[
            Sent { value, ..event(0, r#"{"id":1}"#, "c", "", 1) },
            event(0, r#"{"code":1}"#, "d", "", 2),
        ],
    );
    assert_eq!(table.fallbacks(), ["_kafka_key 1"]);
}

/// The samples have the keys 1 and 2, the deletion of 3, and a truncation. Their index fixes the hash of keys.
#[test]
fn the_files_of_format_2_stay_readable() {
    const FILE: &str = "tables/format-2";
    let at = |partition, id: i32, operation, lsn| {
        event(partition, &format!(r#"{{"id":{id}}}"#), operation, &format!(r#""lsn":{lsn}"#), lsn)
    };
    let mut table = Table::new(TableMode::Debezium);
    let names = String::from_utf8(chronik_golden::read(FILE, "names")).unwrap();
    table.store = names
        .split(' ')
        .map(|name| (name.to_owned(), chronik_golden::read(FILE, name).into()))
        .collect();
    table.pointer.generation = 2;
    table.pointer.metadata_file =
        names.split(' ').find(|name| name.ends_with(".json")).unwrap().to_owned();

    send(&mut table, &[at(1, 4, "u", 4), at(1, 1, "u", 11), at(1, 2, "u", 19), at(1, 3, "u", 29)]);
    assert_eq!(table.sorted_texts(), ["n=11.0", "n=20.0"]);
}
