//! The ways to read a topic, each compared with the records that the topic must have.

use std::{
    io::{Read, Write},
    net::TcpStream,
    os::unix::process::CommandExt,
};

use chronik_env::Rng;
use parquet::file::reader::{FileReader, SerializedFileReader};
use serde_json::Value;

use super::writer::Written;
use crate::program::Cluster;

/// A topic, and its records in the order of their timestamps.
pub struct Topic<'t> {
    pub cluster: &'t Cluster,
    pub admin_port: u16,
    pub name: &'t str,
    pub records: &'t [Written],
}

/// The body of a successful response of the admin listener.
pub fn http(port: u16, request: &str) -> String {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    let request = format!("{request} HTTP/1.0\r\nHost: 127.0.0.1:{port}\r\n\r\n");
    stream.write_all(request.as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    assert_eq!(response.split(' ').nth(1), Some("200"), "{request}{response}");
    response.split_once("\r\n\r\n").unwrap().1.to_owned()
}

#[track_caller]
fn compare(way: &str, found: &[String], expected: &[String]) {
    let difference = found.iter().zip(expected).find(|(found, expected)| found != expected);
    assert!(
        found == expected,
        "{way}: {} records of {}; first difference: {difference:?}",
        found.len(),
        expected.len()
    );
}

/// For reads that keep only the order within each partition.
fn by_partition(mut lines: Vec<String>) -> Vec<String> {
    lines.sort_by_key(|line| line.split(' ').next().map(str::to_owned));
    lines
}

fn line_of(row: &Value, key: &Value, value: &Value) -> String {
    let key = key.as_str().unwrap();
    let value = value.as_str().unwrap();
    format!("{} {} {key} {value}", row["partition"], row["offset"])
}

impl Topic<'_> {
    pub fn check_all_ways(&self, rng: &Rng) {
        self.check_ranges(rng);
        self.check_selections(rng);
        self.check_formats();
        self.check_group(rng);
        self.check_kafka_tool();
        self.check_console(rng);
    }

    pub fn expected(&self, is_selected: impl Fn(&Written) -> bool) -> Vec<String> {
        self.records.iter().filter(|record| is_selected(record)).map(Written::line).collect()
    }

    pub fn consume(&self, options: &str) -> Vec<String> {
        let output = self.output(options, "%p %o %k %s\n");
        String::from_utf8(output).unwrap().lines().map(str::to_owned).collect()
    }

    #[track_caller]
    pub fn check(&self, options: &str, expected: &[String]) {
        compare(&format!("consume {} {options}", self.name), &self.consume(options), expected);
    }

    fn output(&self, options: &str, format: &str) -> Vec<u8> {
        let mut command = self.cluster.command(&format!("consume {} {options}", self.name));
        let output = command.args(["--timeout", "60s", "-f", format]).output().unwrap();
        assert!(output.status.success(), "{options}: {}", String::from_utf8_lossy(&output.stderr));
        output.stdout
    }

    fn any_record(&self, rng: &Rng) -> &Written {
        &self.records[rng.below(self.records.len() as u64) as usize]
    }

    fn check_ranges(&self, rng: &Rng) {
        let all = self.expected(|_| true);
        self.check("--all", &all);
        self.check("--all --committed", &self.expected(|record| !record.is_aborted));
        self.check(
            "--all -p 0,3,4",
            &self.expected(|record| [0, 3, 4].contains(&record.partition)),
        );

        let first = self.any_record(rng);
        let offsets = first.offset..first.offset + 60;
        let options = format!("--from {} --to {}", offsets.start, offsets.end);
        self.check(&options, &self.expected(|record| offsets.contains(&record.offset)));

        let times =
            first.timestamp..first.timestamp.midpoint(self.records.last().unwrap().timestamp);
        let options = format!("--from @{} --to @{}", times.start, times.end);
        self.check(&options, &self.expected(|record| times.contains(&record.timestamp)));

        for count in [1, 1 + rng.below(all.len() as u64) as usize] {
            self.check(&format!("--from start -n {count}"), &all[..count]);
            self.check(&format!("-n {count}"), &all[all.len() - count..]);
        }
    }

    fn check_selections(&self, rng: &Rng) {
        let key = &self.any_record(rng).key;
        self.check(&format!("--all --key {key}"), &self.expected(|record| record.key == *key));
        self.check("--all --grep 7,", &self.expected(|record| record.value.contains("7,")));

        let large = self.expected(|record| record.amount > 600);
        self.check("--all --filter .value.amount>600", &large);
        self.check("-n 9 --filter .value.amount>600", &large[large.len().saturating_sub(9)..]);
    }

    fn check_formats(&self) {
        let json = self.output("--all", "json");
        let rows = serde_json::Deserializer::from_slice(&json).into_iter::<Value>();
        let lines = rows.map(Result::unwrap).map(|row| line_of(&row, &row["key"], &row["value"]));
        compare("json", &lines.collect::<Vec<_>>(), &self.expected(|_| true));

        let file = bytes::Bytes::from(self.output("--all", "parquet"));
        let file = SerializedFileReader::new(file).unwrap();
        let rows = file.get_row_iter(None).unwrap().map(Result::unwrap).map(|row| {
            let column = |name| row.get_column_iter().find(|column| column.0 == name).unwrap().1;
            ["_kafka_partition", "_kafka_offset", "amount"]
                .map(|name| column(name).to_string())
                .join(" ")
        });
        let row = |one: &Written| format!("{} {} {}.0", one.partition, one.offset, one.amount);
        let expected = self.records.iter().map(row).collect();
        compare("parquet", &by_partition(rows.collect()), &by_partition(expected));
    }

    /// The second member continues at the offsets that the first has committed.
    fn check_group(&self, rng: &Rng) {
        let expected = self.expected(|record| !record.is_aborted);
        let first_count = rng.below(expected.len() as u64) as usize;
        let found = [first_count, expected.len() - first_count].map(|count| {
            self.consume(&format!("--group {} --committed --from start -n {count}", self.name))
        });
        compare("group", &by_partition(found.concat()), &by_partition(expected));
    }

    fn check_kafka_tool(&self) {
        let arguments = format!(
            "--bootstrap-server 127.0.0.1:{} --topic {} --from-beginning --max-messages {} --timeout-ms 60000 \
             --property print.partition=true --property print.offset=true --property print.key=true",
            self.cluster.ports[0].0,
            self.name,
            self.records.len()
        );
        let output = self.cluster.command(&arguments).arg0("kafka-console-consumer").output();
        let text = String::from_utf8(output.unwrap().stdout).unwrap();
        let text = text.replace("Partition:", "").replace("Offset:", "").replace('\t', " ");

        let found = by_partition(text.lines().map(str::to_owned).collect());
        compare("kafka-console-consumer", &found, &by_partition(self.expected(|_| true)));
    }

    fn check_console(&self, rng: &Rng) {
        let record = self.any_record(rng);
        let searches = [
            ("limit=500".to_owned(), self.expected(|_| true)),
            (format!("key={}", record.key), self.expected(|other| other.key == record.key)),
            ("filter=.value.amount%3E900".to_owned(), self.expected(|other| other.amount > 900)),
        ];
        for (query, expected) in searches {
            let expected = by_partition(expected);
            let oldest_first = self.search(&format!("{query}&order=oldest"));
            compare(&query, &by_partition(oldest_first), &expected);

            let mut newest_first = self.search(&query);
            newest_first.reverse();
            compare(&query, &by_partition(newest_first), &expected);
        }

        let place = format!("/{}/{}", record.partition, record.offset);
        assert_eq!(self.get(&format!("{place}?download=value")), record.value);
    }

    /// The rows of all pages. The console's download of a list contains the same rows.
    fn search(&self, query: &str) -> Vec<String> {
        let mut lines = Vec::new();
        let mut cursor = Some(String::new());
        while let Some(position) = cursor {
            let page = self.get(&format!("?{query}&cursor={position}"));
            let page: Value = serde_json::from_str(&page).unwrap();
            let rows = page["rows"].as_array().unwrap().iter();
            lines.extend(rows.map(|row| line_of(row, &row["key"]["text"], &row["value"]["text"])));
            cursor = page["cursor"].as_str().map(str::to_owned);
        }
        lines
    }

    fn get(&self, rest: &str) -> String {
        http(self.admin_port, &format!("GET /api/v1/topics/{}/records{rest}", self.name))
    }
}
