//! Environment: disk, network, object store, clock and random numbers, each with a real and a
//! simulated implementation.
//!
//! All other crates use files, time and random numbers through an [`Env`], so that the same code
//! runs on a real machine and on a simulated disk that loses unsynced data, reproducibly from a
//! seed.
//!
//! # Invariants
//!
//! - No other crate reads a clock, opens a file, draws entropy from the operating system or reads
//!   environment variables.
//! - Calls that only Linux has are in `platform`, each with a portable fallback.
//! - [`RealDisk`] and [`SimDisk`] both pass the [`conformance`] suite. Only [`SimDisk`] can crash
//!   and inject faults.
//!
//! # Not here
//!
//! Configuration keys (`config`), framing and limits of connections (`net`), file formats
//! (`journal` and `log`).

mod blocking;
mod child;
mod clock;
pub mod conformance;
mod decompression;
mod disk;
pub mod http;
mod io_wake;
mod log_limit;
pub mod net;
mod platform;
mod process_env;
mod real;
mod rng;
mod sim;
pub mod store;
pub mod stream;
mod timer;

use std::sync::Arc;

pub use blocking::{background, blocking, try_concurrently};
pub use child::{Child, ChildKind};
pub use clock::{Clock, ManualClock, RealClock, SimClock};
pub use decompression::DecompressionBudget;
pub use disk::{
    DIRECT_ALIGNMENT, DirEntry, Disk, DiskFile, DiskLock, FileAccess, Inodes, NAME_BYTES_MAX,
    OpenMode,
};
pub use io_wake::wake_through_io;
pub use log_limit::LogLimit;
pub use platform::{ProcessUsage, memory_bytes, process_usage};
pub use process_env::{arguments, env_var, env_vars, program, test_rounds};
pub use real::RealDisk;
pub use rng::Rng;
pub use sim::{
    CrashKind, DiskCall, DiskCallKind, DiskFault, DiskLatency, SimDisk, wait_for_disk_time,
};
pub use timer::Timer;

/// The environment of one process. Clones are cheap and share everything.
#[derive(Clone)]
pub struct Env {
    /// Files and directories.
    pub disk: Arc<dyn Disk>,
    /// Monotonic and wall-clock time.
    pub clock: Arc<dyn Clock>,
    /// Random numbers. Each consumer uses its own stream; see [`Rng::fork`].
    pub rng: Rng,
}

impl Env {
    /// The environment of the real machine.
    #[must_use]
    pub fn real() -> Self {
        Self { disk: Arc::new(RealDisk), clock: Arc::new(RealClock::new()), rng: Rng::from_os() }
    }
}
