//! A package without code, which gives the program and the tests the same Cargo features.
//!
//! Cargo compiles a crate with the features that the selected packages request. If a test requests one
//! more feature of tokio, Cargo compiles tokio and everything above it a second time. This package
//! requests those features. So `cargo build --workspace`, `cargo test --workspace` and `cargo test-crate`
//! share one build. `cargo xtask tidy` checks that.
//!
//! No crate depends on this package, and it is no default member of the workspace. So `cargo run`, a release
//! build and the packages contain none of these features.
