//! Mutations: bugs that a test or simulation enables, to show that it detects them.
//!
//! A crate lists its mutations with [`define_mutations!`](crate::define_mutations) in a module
//! `mutations`. Without debug assertions each mutation is the constant `false`, and no program enables one.

use std::cell::Cell;

thread_local! {
    /// Per thread, because tests run in parallel.
    static ENABLED: Cell<Option<&'static str>> = const { Cell::new(None) };
}

/// Enables this mutation, or none, for the code that runs on this thread.
pub fn enable(mutation: Option<&'static str>) {
    ENABLED.set(mutation);
}

/// Whether this mutation is enabled on this thread.
#[must_use]
pub fn is_enabled(mutation: &str) -> bool {
    ENABLED.get() == Some(mutation)
}

/// Whether `test` fails with this mutation enabled.
#[must_use]
pub fn is_detected_by(
    mutation: &'static str,
    test: impl FnOnce() + std::panic::UnwindSafe,
) -> bool {
    enable(Some(mutation));
    let outcome = std::panic::catch_unwind(test);
    enable(None);
    outcome.is_err()
}

/// Defines a function for each mutation that returns whether it is enabled.
#[macro_export]
macro_rules! define_mutations {
    ($($(#[$doc:meta])* $name:ident;)+) => {
        $($(#[$doc])*
        #[inline]
        pub(crate) fn $name() -> bool {
            #[cfg(any(test, debug_assertions))]
            return $crate::mutations::is_enabled(stringify!($name));
            #[cfg(not(any(test, debug_assertions)))]
            return false;
        })+

        /// All mutations of this crate.
        #[cfg(test)]
        #[allow(dead_code, reason = "some crates name each mutation with the test that detects it")]
        pub(crate) const ALL: &[&str] = &[$(stringify!($name)),+];
    };
}
