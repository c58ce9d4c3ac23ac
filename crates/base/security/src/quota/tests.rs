use std::{collections::BTreeMap, sync::Arc, time::Duration};

use chronik_types::Monotonic;
use proptest::prelude::*;

use super::{
    Bucket, BucketKey, Buckets, EntityName, Quota, QuotaEntity, QuotaIndex, Rate, TokenBucket,
    Windows,
};

const QUOTA: Quota = Quota::ProducerByteRate;

fn entity(parts: &[(&str, Option<&str>)]) -> QuotaEntity {
    QuotaEntity::from_parts(parts.iter().copied()).unwrap()
}

fn at(seconds: f64) -> Monotonic {
    Monotonic(Duration::from_secs_f64(1000.0 + seconds))
}

fn seconds(duration: Duration) -> f64 {
    duration.as_secs_f64()
}

/// Names of users and client IDs; `None` is the default.
fn name() -> impl Strategy<Value = Option<&'static str>> {
    prop_oneof![Just(None), Just(Some("a")), Just(Some("b"))]
}

proptest! {
    #[test]
    fn the_most_specific_entity_determines_the_limit(
        quotas in prop::collection::vec((prop::option::of(name()), prop::option::of(name()), 1..9), 0..12),
        user in prop_oneof![Just("a"), Just("b"), Just("c")],
        client in prop_oneof![Just("a"), Just("b"), Just("c"), Just("")],
    ) {
        let mut index = QuotaIndex::default();
        let mut model = BTreeMap::new();
        for (user, client, rate) in quotas {
            let parts = user.map(|name| ("user", name)).into_iter();
            let parts = parts.chain(client.map(|name| ("client-id", name)));
            let Ok(entity) = QuotaEntity::from_parts(parts) else { continue };
            index.set(&entity, QUOTA, Some(f64::from(rate)));
            model.insert((user, client), f64::from(rate));
        }
        let order = [
            (Some(Some(user)), Some(Some(client))),
            (Some(Some(user)), Some(None)),
            (Some(Some(user)), None),
            (Some(None), Some(Some(client))),
            (Some(None), Some(None)),
            (Some(None), None),
            (None, Some(Some(client))),
            (None, Some(None)),
        ];
        let applicable = order.iter().filter(|(_, id)| id.is_none() || !client.is_empty());
        let expected = applicable.clone().find_map(|entity| Some((entity, model.get(entity)?)));
        let limit = index.limit(QUOTA, user, client);
        prop_assert_eq!(limit.map(|limit| limit.rate), expected.map(|(_, rate)| *rate));
        if let (Some(limit), Some(((of_user, of_client), _))) = (limit, expected) {
            let bucket = limit.bucket(&user.into(), Some(&client.into()));
            prop_assert_eq!(bucket.user.is_some(), of_user.is_some());
            prop_assert_eq!(bucket.client_id.is_some(), of_client.is_some());
        }
        prop_assert_eq!(index.limit(Quota::ConsumerByteRate, user, client), None);
        // The listed quotas create an equal index, and removing all leaves an empty one.
        let mut copy = QuotaIndex::default();
        index.iter().for_each(|(entity, quota, rate)| copy.set(&entity, quota, Some(rate)));
        prop_assert_eq!(&copy, &index);
        prop_assert_eq!(index.iter().count(), model.len());
        for (entity, quota, rate) in copy.clone().iter() {
            prop_assert_eq!(copy.get(&entity, quota), Some(rate));
            copy.set(&entity, quota, None);
        }
        prop_assert_eq!(copy, QuotaIndex::default());
    }

    /// After the wait, the rest is at most the time that all samples can cover: the length of all windows and of one more,
    /// which overlaps with the oldest. Kafka's formula counts unused windows as well. Much use in the last windows always
    /// causes a wait.
    #[test]
    fn a_client_waits_until_its_rate_is_within_the_limit(
        requests in prop::collection::vec((0.0..50.0f64, 0.0..2.0f64, any::<bool>()), 1..200),
        count in 2..20u32,
        window in 1..4u64,
    ) {
        let windows = Windows { count, length: Duration::from_secs(window) };
        let (limit, mut now, mut used) = (10.0, 0.0, Vec::new());
        let mut rate = Rate::default();
        for (amount, pause, waits) in requests {
            rate.record(&windows, amount, at(now));
            used.push((now, amount));
            let wait = seconds(rate.excess(&windows, limit, at(now)));
            let rest = rate.clone().excess(&windows, limit, at(now + wait));
            let (length, all) = (window as f64, f64::from(count));
            prop_assert!(seconds(rest) <= length * (all + 1.0) + 0.001, "{rest:?} after {wait} s");
            let is_recent = |(time, _): &&(f64, f64)| now - time < length * (all - 1.0);
            let recent: f64 = used.iter().filter(is_recent).map(|(_, amount)| amount).sum();
            prop_assert!(wait > 0.0 || recent <= limit * length * (all + 1.0), "{recent}");
            now += if waits { wait + pause } else { pause };
        }
    }
}

#[test]
fn addresses_have_connection_rates() {
    let mut index = QuotaIndex::default();
    let quota = Quota::ConnectionCreationRate;
    index.set(&entity(&[("ip", None)]), quota, Some(5.0));
    index.set(&entity(&[("ip", Some("::ffff:10.0.0.1"))]), quota, Some(9.0));
    for (address, rate) in [("10.0.0.1", 9.0), ("::ffff:10.0.0.1", 9.0), ("10.0.0.2", 5.0)] {
        assert_eq!(index.connection_rate(address.parse().unwrap()), Some(rate));
    }
}

#[test]
fn invalid_entities_and_values_are_rejected() {
    let error = |parts: &[(&str, Option<&str>)]| {
        QuotaEntity::from_parts(parts.iter().copied()).unwrap_err().to_string()
    };
    assert_eq!(error(&[]), "Invalid empty client quota entity");
    assert_eq!(error(&[("group", None)]), "Unhandled client quota entity type: group");
    assert_eq!(error(&[("user", Some(""))]), "Empty user not supported");
    assert!(error(&[("ip", None), ("user", None)]).starts_with("Invalid quota entity combination"));
    assert!(error(&[("ip", Some("localhost"))]).starts_with("localhost is not a valid IP"));

    let user = entity(&[("user", Some("a"))]);
    let address = entity(&[("ip", None)]);
    assert!(Quota::of_entity(&user, "connection_creation_rate").is_err());
    assert!(Quota::of_entity(&address, "producer_byte_rate").is_err());
    assert_eq!(Quota::of_entity(&user, "producer_byte_rate"), Ok(QUOTA));
    for (quota, value, valid) in [
        (QUOTA, 0.0, false),
        (QUOTA, f64::NAN, false),
        (QUOTA, 1.5, false),
        (QUOTA, 1e300, false),
        (QUOTA, 1e6, true),
        (Quota::RequestPercentage, 0.5, true),
        (Quota::ConnectionCreationRate, 3e9, false),
    ] {
        assert_eq!(quota.check(value).is_ok(), valid, "{quota:?} {value}");
    }
}

#[test]
fn rate_counts_a_burst_over_all_windows() {
    let (windows, mut rate) = (Windows::default(), Rate::default());
    assert_eq!(windows.burst(10.0), 100.0);
    rate.record(&windows, 100.0, at(0.0));
    assert_eq!(rate.excess(&windows, 10.0, at(0.0)), Duration::ZERO);
    rate.record(&windows, 20.0, at(0.0));
    assert!((seconds(rate.excess(&windows, 10.0, at(0.0))) - 2.0).abs() < 0.001);
    rate.record(&windows, -20.0, at(0.0));
    assert_eq!(rate.excess(&windows, 10.0, at(0.0)), Duration::ZERO);
    assert!(!rate.is_idle(&windows, at(10.9)) && rate.is_idle(&windows, at(11.0)));
    // The burst has left the windows.
    rate.record(&windows, 100.0, at(11.0));
    assert_eq!(rate.excess(&windows, 10.0, at(11.0)), Duration::ZERO);
}

#[test]
fn token_bucket_is_refilled_with_the_rate() {
    let (windows, mut bucket) = (Windows::default(), TokenBucket::default());
    bucket.take(5.0, 55.0, at(0.0));
    assert_eq!(bucket.excess(&windows, 5.0, at(0.0)), Duration::ZERO);
    bucket.take(5.0, 10.0, at(0.0));
    assert!((seconds(bucket.excess(&windows, 5.0, at(0.0))) - 2.0).abs() < 0.001);
    assert!((seconds(bucket.excess(&windows, 5.0, at(1.5))) - 0.5).abs() < 0.001);
    assert_eq!(bucket.excess(&windows, 5.0, at(2.1)), Duration::ZERO);
    assert!(!bucket.is_idle(&windows, at(12.9)) && bucket.is_idle(&windows, at(13.1)));
}

#[test]
fn number_of_buckets_is_limited_and_idle_ones_are_removed() {
    let (windows, mut buckets) = (Windows::default(), Buckets::<BucketKey, Rate>::default());
    let key = |n: usize| BucketKey { user: None, client_id: Some(Arc::from(n.to_string())) };
    for n in 0..20_000 {
        buckets.get(&windows, key(n), at(0.0)).record(&windows, 1.0, at(0.0));
    }
    assert_eq!(buckets.len(), 10_001);
    // The clients without a bucket of their own share one.
    let shared = buckets.get(&windows, key(30_000), at(0.0));
    assert!(shared.excess(&windows, 999.0, at(0.0)) > Duration::ZERO);
    buckets.get(&windows, key(0), at(20.0)).record(&windows, 1.0, at(20.0));
    buckets.get(&windows, key(40_000), at(20.0));
    assert_eq!(buckets.len(), 2);
    assert!(!buckets.is_empty());
}

#[test]
fn parts_of_an_entity_are_those_it_was_made_of() {
    for parts in [
        vec![("user", Some("a"))],
        vec![("user", None), ("client-id", Some("b"))],
        vec![("client-id", None)],
        vec![("ip", Some("::1"))],
    ] {
        let entity = entity(&parts);
        let expected: Vec<_> =
            parts.iter().map(|(t, name)| ((*t).to_owned(), name.map(str::to_owned))).collect();
        assert_eq!(entity.to_parts(), expected);
    }
    assert_eq!(entity(&[("ip", None)]), QuotaEntity::Address(EntityName::Default));
}
