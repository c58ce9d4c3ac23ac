//! Files that become records, and records that become CSV.

use crate::{inputs::Shell, program::free_port};

fn with_file(name: &str, file: &str, content: &str) -> Shell {
    let registry = format!("schema.registry.listener=127.0.0.1:{}", free_port());
    let shell = Shell::start(name, &[&registry]);
    std::fs::write(shell.directory.0.join(file), content).unwrap();
    shell
}

#[test]
fn a_spreadsheet_is_previewed_and_loaded() {
    let content =
        "\u{feff}Customers\r\n\r\nid;zip;total\r\n1;007;1.234,50\r\n;;\r\n2;12345;3,00\r\n";
    let shell = with_file("csv", "c.csv", content);
    shell.run("chronik topic create t");
    let load = "chronik produce t --file c.csv --input csv --key-from .id";

    shell.expect(
        &format!("{load} --dry-run"),
        0,
        r#"line 4: key 1, value {"id":1,"zip":"007","total":1234.50}"#,
    );
    shell.expect("chronik produce t --file c.csv --dry-run", 0, "`--input csv` converts");
    shell.expect("chronik produce t --file c.csv --delimiter ';'", 2, "need `--input csv`");
    shell.expect(load, 0, "Produced 2 records");
    let expected = "1 {\"id\":1,\"zip\":\"007\",\"total\":1234.50}\n2 {\"id\":2,\"zip\":\"12345\",\"total\":3.00}\n";
    assert_eq!(shell.run(r"chronik consume t --all -f '%k %s\n'"), expected);

    shell.run("echo '3;1' >> c.csv");
    shell.expect("chronik produce new --file c.csv --input csv", 1, "line 7: the row has 2 cells");
    shell.expect("chronik topic describe new", 8, "");
}

#[test]
fn the_schema_decides_the_types_of_columns() {
    let shell = with_file("csv-schema", "c.csv", "id,zip\n1,12345\n");
    let schema = r#"{"type":"record","name":"C","fields":[{"name":"id","type":"long"},{"name":"zip","type":"string"}]}"#;
    shell.run(&format!("echo '{schema}' > c.avsc && chronik schema register t-value c.avsc"));

    shell.run("chronik produce t --file c.csv --input csv --schema latest");
    assert_eq!(shell.run("chronik consume t --all"), "{\"id\":1,\"zip\":\"12345\"}\n");
    shell.expect("chronik consume t --all -f csv", 0, ",1,12345\r\n");
}

#[test]
fn indented_json_is_not_split_into_lines() {
    let shell = with_file("json", "order.json", "{\n  \"id\": 1,\n  \"total\": 1.10\n}\n");
    shell.run("chronik produce t --file order.json && chronik produce t < order.json");
    shell.run(r"printf '[\n 1,\n {}\n]' > array.json");
    shell.expect("chronik produce t --file array.json", 1, "`--input json`");
    shell.run("chronik produce t --file array.json --input json");
    assert_eq!(
        shell.run("chronik consume t --all"),
        "{\"id\":1,\"total\":1.10}\n".repeat(2) + "1\n{}\n"
    );

    shell.expect("chronik produce lines --file order.json --input lines", 0, "Produced 4 records");
    shell.expect(
        "chronik produce lines --file order.json --input jsonl",
        1,
        "line 1: invalid JSON",
    );
    shell.run("chronik produce whole --file order.json --input whole && chronik consume whole --all -f %s | cmp - order.json");
}

#[test]
fn exported_text_is_no_formula() {
    let shell = with_file("export", "lines", "{\"a\":-1}\n{\"a\":\"=1+1\",\"b\":\"x,y\"}\n@text\n");
    shell.run("chronik produce t --file lines");
    let export =
        |range: &str| shell.run(&format!("chronik consume t {range} -f csv | cut -d, -f2,5-"));

    let expected = "_kafka_offset,a,b,_kafka_value\r\n0,-1,,\r\n1,'=1+1,\"x,y\",\r\n2,,,'@text\r\n";
    assert_eq!(export("--all"), expected);
    assert_eq!(export("-n 1"), "_kafka_offset,_kafka_value\r\n2,'@text\r\n");
    assert_eq!(export("--from start --to end -n 1"), "_kafka_offset,a\r\n0,-1\r\n");
    shell.expect("chronik consume t -f csv", 2, "needs an end");
    shell.expect("chronik topic list -f csv", 2, "only `chronik consume`");
}

#[test]
fn a_redirected_file_is_a_file_and_a_pipe_stops_at_the_same_row() {
    let rows = format!("id;kg\n{}", "1;5\n".repeat(1500));
    let shell = with_file("late-row", "c.csv", &rows);

    for (last, error) in
        [("2;1,500", "line 1502: 1,500 in the column kg"), ("Total;9", "line 1502: the last row")]
    {
        shell.run(&format!("(cat c.csv; echo '{last}') > late.csv"));
        shell.expect("chronik produce new --input csv --file late.csv", 1, error);
        shell.expect("chronik produce new --input csv < late.csv", 1, error);
        let piped = shell.expect("cat late.csv | chronik produce piped --input csv", 9, error);
        assert!(piped.contains("Produced 1,500 records"), "{piped}");
    }
    shell.expect("chronik topic describe new", 8, "");

    shell.run("(echo title; cat c.csv; echo '007;1') > late.csv");
    shell.expect(
        "cat late.csv | chronik produce piped --input csv",
        0,
        "Warning: line 1503: 007 in the column id stays text",
    );
    let rest = shell.run("(read title; chronik produce t --input csv -q; cat) < late.csv");
    assert!(!rest.contains("007"), "{rest}");
    assert_eq!(shell.run("chronik consume t --from start -n 1"), "{\"id\":\"1\",\"kg\":5}\n");
}

#[test]
fn the_printed_options_load_a_spreadsheet_and_its_export_loads_again() {
    let shell = with_file("csv-options", "c.csv", "id;name;day\n7;Ann;2026-01-30\n8;=Bob;46053\n");
    let schema = r#"{"type":"record","name":"C","fields":[{"name":"name","type":"string"},{"name":"day","type":{"type":"int","logicalType":"date"}}]}"#;
    shell.run(&format!("echo '{schema}' > c.avsc && chronik schema register t-value c.avsc"));

    let load = "chronik produce t --file c.csv --input csv --schema latest --key-from .id";
    shell.expect(load, 1, "`--skip id`");
    shell.expect(
        &format!("{load} --skip id"),
        1,
        "With `--time-format day=excel`, it is 2026-01-31.",
    );
    shell.expect(
        &format!("{load} --skip id --time-format day=excel"),
        0,
        "Produced 2 records: t-0 offsets 0 to 1",
    );

    shell.run("chronik consume t --all -f csv > export.csv");
    shell.run("chronik produce u --input csv --schema latest --subject t-value --key-from ._kafka_key < export.csv");
    let expected = "7 {\"name\":\"Ann\",\"day\":\"2026-01-30\"}\n8 {\"name\":\"=Bob\",\"day\":\"2026-01-31\"}\n";
    for topic in ["t", "u"] {
        assert_eq!(shell.run(&format!(r"chronik consume {topic} --all -f '%k %s\n'")), expected);
    }
}

#[test]
fn a_dry_run_plans_the_topic_that_the_real_run_creates() {
    let shell = Shell::start("dry-creation", &["num.partitions=3"]);
    shell.expect(
        "chronik produce t -p 2 x --dry-run",
        0,
        "Would create topic t with 3 partitions.",
    );
    shell.expect("chronik produce t -p 3 x --dry-run", 8, "partition 3 does not exist");
    shell.expect("chronik produce t -k a --tombstone --dry-run", 0, "Would produce 1 record to t.");
    shell.expect("chronik produce 'a b' x --dry-run", 1, "topic a b");
    shell.expect("chronik topic describe t", 8, "");

    let strict = Shell::start("dry-no-creation", &["auto.create.topics.enable=false"]);
    strict.expect("chronik produce t x --dry-run", 8, "does not exist");
}
