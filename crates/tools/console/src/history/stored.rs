//! Stored history: the series of the last day from the minute summaries of all nodes, which every console reads alike.
//!
//! **Invariants**
//! - A node without traffic writes no summary, so a missing rate is 0, unless a summary has left objects out.
//! - A coordinator writes the lag when it changes, so a lag applies until the next one.

use std::{
    collections::{BTreeMap, HashMap},
    ops::RangeInclusive,
    sync::Arc,
};

use chronik_types::Timestamp;
use serde::Deserialize;

use super::{DAY_STEPS, DAY_WIDTH, Key, STEP_MS};

/// The steps that a summary covers.
const WIDTH: i64 = 6;
/// A summary with this number of topics, or of lagging groups, can lack further ones.
const OBJECTS_MAX: usize = 20;
/// After this time, all nodes have written their summaries of a moment.
const DELAY_MS: i64 = 62_000;
/// The time that the series cover.
pub(crate) const DAY_MS: i64 = DAY_STEPS as i64 * DAY_WIDTH * STEP_MS;

/// The fields of a minute summary that have series. Older nodes write only the bytes.
#[derive(Debug, Deserialize)]
pub(crate) struct Summary {
    time_ms: i64,
    node: i32,
    produced_bytes: f32,
    consumed_bytes: f32,
    produced_records: Option<f32>,
    committed_records: Option<f32>,
    topics: Option<BTreeMap<String, TopicSummary>>,
    #[serde(default)]
    groups: BTreeMap<String, GroupSummary>,
}

#[derive(Debug, Deserialize)]
struct TopicSummary {
    produced_records: f32,
}

#[derive(Debug, Deserialize)]
struct GroupSummary {
    lag: f32,
}

/// Values with the last step of their minute, in ascending order. The step fits into 32 bits until the year 2650.
#[derive(Default)]
struct Points(Vec<(i32, f32)>);

impl Points {
    fn add(&mut self, step: i64, value: f32) {
        let index = self.index(step + 1);
        self.0.insert(index, (step as i32, value));
    }

    /// The position of the first point from a step on.
    fn index(&self, step: i64) -> usize {
        self.0.partition_point(|(known, _)| i64::from(*known) < step)
    }

    /// The points whose minute contains a step.
    fn covering(&self, step: i64) -> &[(i32, f32)] {
        self.0.get(self.index(step)..self.index(step + WIDTH)).unwrap_or_default()
    }
}

/// The last summary of a node.
#[derive(Default)]
struct LastSummary {
    time_ms: i64,
    step: i64,
}

/// The last report of a coordinator about a group.
struct LagReport {
    coordinator: i32,
    lag: f32,
}

/// The series of the last day, and what is needed to tell an unknown value from 0.
#[derive(Default)]
pub(crate) struct Stored {
    series: HashMap<Key, Points>,
    /// The summaries that can lack topics.
    truncated: Points,
    /// The summaries of older nodes, which have no numbers of records.
    without_records: Points,
    nodes: HashMap<i32, LastSummary>,
    /// By group ID.
    coordinators: HashMap<Arc<str>, LagReport>,
    /// The first step of the first summary.
    first: Option<i64>,
    /// The last step for which all nodes have written their summaries.
    complete: i64,
}

impl Stored {
    /// Adds a summary that was read at `now`.
    pub fn add(&mut self, summary: &Summary, now: Timestamp) {
        let Summary { time_ms, node, .. } = *summary;
        let last = self.nodes.entry(node).or_default();
        // A node writes a record again if it receives no response.
        if time_ms <= last.time_ms || !(now.0 - DAY_MS..now.0 + DELAY_MS).contains(&time_ms) {
            return;
        }

        // A summary that is a little late follows the previous one without a gap.
        let step = time_ms.div_euclid(STEP_MS);
        let next = last.step + WIDTH;
        let step = if step.abs_diff(next) <= 1 { next } else { step };
        *last = LastSummary { time_ms, step };
        self.first = Some(self.first.unwrap_or(i64::MAX).min(step + 1 - WIDTH));

        match &summary.topics {
            None => self.without_records.add(step, 0.0),
            Some(topics) if topics.len() >= OBJECTS_MAX => self.truncated.add(step, 0.0),
            Some(_) => {}
        }

        let totals = [
            (Key::BytesIn, Some(summary.produced_bytes)),
            (Key::BytesOut, Some(summary.consumed_bytes)),
            (Key::AllRecordsIn, summary.produced_records),
            (Key::AllRecordsOut, summary.committed_records),
        ];
        let topics = summary.topics.iter().flatten().map(|(name, topic)| {
            (Key::RecordsIn(name.as_str().into()), Some(topic.produced_records))
        });
        for (key, total) in totals.into_iter().chain(topics) {
            if let Some(total) = total.filter(|total| *total > 0.0) {
                self.series.entry(key).or_default().add(step, total / 60.0);
            }
        }

        self.add_groups(summary, step);
    }

    fn add_groups(&mut self, Summary { node, groups, .. }: &Summary, step: i64) {
        let is_full = groups.values().filter(|group| group.lag > 0.0).count() >= OBJECTS_MAX;
        // Groups that were deleted, have moved or are no longer among the most lagging ones.
        let unknown = self.coordinators.extract_if(|id, LagReport { coordinator, lag }| {
            coordinator == node && (is_full || *lag > 0.0) && !groups.contains_key(&**id)
        });
        for (id, _) in unknown {
            self.series.entry(Key::Lag(id)).or_default().add(step, f32::NAN);
        }
        for (id, group) in groups {
            let id: Arc<str> = id.as_str().into();
            self.series.entry(Key::Lag(Arc::clone(&id))).or_default().add(step, group.lag);
            self.coordinators.insert(id, LagReport { coordinator: *node, lag: group.lag });
        }
    }

    /// Notes that all summaries up to `now` have been added, and removes those that are older than a day.
    pub fn complete(&mut self, now: Timestamp) {
        self.complete = (now.0 - DELAY_MS).div_euclid(STEP_MS);
        let oldest = (now.0 - DAY_MS).div_euclid(STEP_MS);
        let others = [&mut self.truncated, &mut self.without_records];
        for points in self.series.values_mut().chain(others) {
            points.0.drain(..points.index(oldest));
        }
        self.series.retain(|_, points| !points.0.is_empty());
        self.coordinators.retain(|id, _| self.series.contains_key(&Key::Lag(Arc::clone(id))));
    }

    /// The objects that have a series.
    pub fn keys(&self) -> impl Iterator<Item = &Key> {
        self.series.keys()
    }

    pub fn has(&self, key: &Key) -> bool {
        self.series.contains_key(key)
    }

    /// The mean of the known values in these steps.
    pub fn mean(&self, key: &Key, steps: RangeInclusive<i64>) -> Option<f32> {
        let points = self.series.get(key)?;
        let known = steps.filter_map(|step| self.value(key, points, step));
        let (sum, count) = known.fold((0.0, 0.0), |(sum, count), value| (sum + value, count + 1.0));
        (count > 0.0).then(|| sum / count)
    }

    fn value(&self, key: &Key, points: &Points, step: i64) -> Option<f32> {
        if let Key::Lag(_) = key {
            let (time, lag) = points.0.get(points.index(step + 1).checked_sub(1)?)?;
            let is_known = step <= self.complete || step < i64::from(*time) + WIDTH;
            return Some(*lag).filter(|lag| is_known && !lag.is_nan());
        }

        let is_in = |points: &Points| !points.covering(step).is_empty();
        let is_unknown = match key {
            Key::BytesIn | Key::BytesOut => false,
            Key::RecordsIn(_) if !is_in(points) && is_in(&self.truncated) => true,
            _ => is_in(&self.without_records),
        };
        let is_known = !is_unknown && (self.first?..=self.complete).contains(&step);
        is_known.then(|| points.covering(step).iter().fold(0.0, |sum, (_, rate)| sum + rate))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// A step in 2026.
    const START: i64 = 177_000_000;

    /// Summaries with their node and the last step of their minute.
    fn stored(summaries: Vec<(i32, i64, Value)>) -> Stored {
        let mut stored = Stored::default();
        let now = Timestamp((START + 100) * STEP_MS);
        for (node, step, fields) in summaries {
            let mut summary = json!({
                "time_ms": (START + step) * STEP_MS, "node": node,
                "produced_bytes": 600, "consumed_bytes": 0,
            });
            summary.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
            stored.add(&serde_json::from_value(summary).unwrap(), now);
        }
        stored.complete(now);
        stored
    }

    fn at<const N: usize>(stored: &Stored, key: &Key, steps: [i64; N]) -> [Option<f32>; N] {
        steps.map(|step| stored.mean(key, START + step..=START + step))
    }

    #[test]
    fn rates_are_summed_over_nodes_and_are_0_without_a_summary() {
        let orders = json!({"topics": {"orders": {"produced_records": 120}}});
        let others = (0..OBJECTS_MAX).map(|n| (n.to_string(), json!({"produced_records": 999})));
        let stored = stored(vec![
            (1, 5, orders.clone()),
            (1, 5, orders.clone()),
            (2, 8, orders),
            (1, 20, json!({"topics": Value::Object(others.collect())})),
            // The summary of an older release.
            (3, 30, json!({})),
        ]);
        let values =
            at(&stored, &Key::RecordsIn("orders".into()), [-1, 0, 4, 8, 9, 20, 30, 40, 99]);
        let expected =
            [None, Some(2.0), Some(4.0), Some(2.0), Some(0.0), None, None, Some(0.0), None];
        assert_eq!(values, expected);
        assert_eq!(at(&stored, &Key::BytesIn, [4, 30]), [Some(20.0), Some(10.0)]);
    }

    #[test]
    fn a_lag_applies_until_its_coordinator_reports_another_one() {
        let lag = |lag: i64| json!({"topics": {}, "groups": {"billing": {"lag": lag}}});
        let none = || json!({"topics": {}});
        let stored = stored(vec![
            (1, 0, lag(7)),
            (2, 10, none()),
            (2, 20, lag(9)),
            (1, 21, none()),
            (2, 30, none()),
            (2, 40, lag(0)),
            (2, 50, none()),
        ]);
        let values = at(&stored, &Key::Lag("billing".into()), [-1, 15, 25, 35, 60, 99]);
        assert_eq!(values, [None, Some(7.0), Some(9.0), None, Some(0.0), None]);
    }
}
