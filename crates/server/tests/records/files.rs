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
fn a_late_row_of_a_pipe_does_not_guess_its_decimal_mark() {
    let shell =
        with_file("late-mark", "c.csv", &format!("id;kg\n{}2;1,500\n", "1;5\n".repeat(1000)));
    shell.expect("chronik produce t --input csv < c.csv", 9, "line 1002: 1,500 in the column kg");
}
