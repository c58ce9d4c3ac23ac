//! Range assignment of partitions to the members of a classic group, as Kafka's `RangeAssignor`.

use std::collections::BTreeMap;

/// The name of the strategy in JoinGroup, which all members must support.
pub(crate) const NAME: &str = "range";

/// Assigns consecutive partitions of each topic to each member that subscribes to it. `subscriptions`
/// contains the topics of each member; `partitions` the number of partitions of each topic.
pub(crate) fn assign<'a>(
    subscriptions: &BTreeMap<&'a str, Vec<&'a str>>,
    partitions: &BTreeMap<&'a str, i32>,
) -> BTreeMap<&'a str, BTreeMap<&'a str, Vec<i32>>> {
    let mut assignments: BTreeMap<_, BTreeMap<_, _>> =
        subscriptions.keys().map(|member| (*member, BTreeMap::new())).collect();
    for (topic, count) in partitions {
        let members: Vec<&str> = subscriptions
            .iter()
            .filter(|(_, topics)| topics.contains(topic))
            .map(|(member, _)| *member)
            .collect();
        let Ok(total) = i32::try_from(members.len()) else { continue };
        let mut next = 0;
        for (index, member) in (0..).zip(&members) {
            // The first members receive one partition more if the division has a remainder.
            let share = count / total + i32::from(index < count % total);
            if share > 0
                && let Some(assignment) = assignments.get_mut(member)
            {
                assignment.insert(*topic, (next..next + share).collect());
            }
            next += share;
        }
    }
    assignments
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_of_each_topic_are_divided_between_its_subscribers() {
        let subscriptions =
            BTreeMap::from([("a", vec!["t", "u"]), ("b", vec!["t"]), ("c", vec!["t", "missing"])]);
        let assigned = assign(&subscriptions, &BTreeMap::from([("t", 4), ("u", 1)]));
        let expected = BTreeMap::from([
            ("a", BTreeMap::from([("t", vec![0, 1]), ("u", vec![0])])),
            ("b", BTreeMap::from([("t", vec![2])])),
            ("c", BTreeMap::from([("t", vec![3])])),
        ]);
        assert_eq!(assigned, expected);
        let alone = assign(
            &BTreeMap::from([("a", vec!["t"]), ("b", vec!["t"])]),
            &BTreeMap::from([("t", 1)]),
        );
        assert_eq!(alone["b"], BTreeMap::new());
    }
}
