//! The division of the maximum rate of a mirror among the brokers.

/// The part of `total` for a broker with lag. `loads` has the rate of each broker without lag, and `None` for the others,
/// which divide what remains. Each broker can always use an equal part.
#[must_use]
pub fn rate_share(total: u64, loads: &[Option<u64>]) -> f64 {
    let used = loads.iter().flatten().fold(0, |sum: u64, rate| sum.saturating_add(*rate));
    let lagging = loads.iter().filter(|load| load.is_none()).count().max(1);
    let unused = total.saturating_sub(used) as f64 / total.max(1) as f64;
    (unused / lagging as f64).max(1.0 / loads.len().max(1) as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brokers_with_lag_divide_what_the_others_leave() {
        let percent = |loads: &[Option<u64>]| (100.0 * rate_share(1_000, loads)).round() as u32;
        assert_eq!(percent(&[None, Some(0), Some(0)]), 100);
        assert_eq!(percent(&[None, None, Some(200)]), 40);
        assert_eq!(percent(&[None, None, None]), 33);
        assert_eq!(percent(&[None, Some(5_000)]), 50);
    }
}
