//! The CSV file of `--export` and `--from-file`. A line is `GROUP,TOPIC,PARTITION,OFFSET`; a command with one `--group`
//! needs no first column.

use std::{collections::BTreeMap, path::Path};

use chronik_admin::groups::Move;
use chronik_cli::Failure;
use chronik_client::PartitionName;

use crate::{Result, properties::read_file};

pub(super) type Offsets = BTreeMap<PartitionName, i64>;
pub(super) type OffsetsByGroup = BTreeMap<String, Offsets>;

struct Line {
    group: String,
    partition: PartitionName,
    offset: i64,
}

pub(super) fn read(path: &Path, only_group: Option<&str>) -> Result<OffsetsByGroup> {
    const EXPECTED: &str = "expected GROUP,TOPIC,PARTITION,OFFSET, \
                            or TOPIC,PARTITION,OFFSET with one --group";

    let text = read_file(path)?;
    let mut groups = OffsetsByGroup::new();
    for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty()) {
        let invalid = || Failure::other(format!("{}, line {number}: {EXPECTED}", path.display()));
        let line = parse_line(line, only_group).ok_or_else(invalid)?;
        groups.entry(line.group).or_default().insert(line.partition, line.offset);
    }
    Ok(groups)
}

fn parse_line(line: &str, only_group: Option<&str>) -> Option<Line> {
    // From the end, because only the name of a group can contain a comma.
    let mut fields = line.rsplitn(4, ',').map(unquote);
    let offset = fields.next()?.parse().ok()?;
    let index = fields.next()?.parse().ok()?;
    let topic = fields.next()?;
    let group = fields.next().or(only_group.map(str::to_owned))?;
    Some(Line { group, partition: PartitionName::new(topic, index), offset })
}

fn unquote(field: &str) -> String {
    match field.trim().strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(quoted) => quoted.replace("\"\"", "\""),
        None => field.trim().to_owned(),
    }
}

pub(super) fn format_line(
    group: Option<&str>,
    Move { topic, partition, new, .. }: &Move,
) -> String {
    let rest = format!("{topic},{partition},{new}");
    match group {
        Some(group) if group.contains([',', '"', ' ']) => {
            format!("\"{}\",{rest}", group.replace('"', "\"\""))
        }
        Some(group) => format!("{group},{rest}"),
        None => rest,
    }
}
