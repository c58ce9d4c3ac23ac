//! Seeded replacement of the random numbers of the operating system.
//!
//! Hash maps, `select!` and openraft's election timeouts use `getrandom`. The crate `mad-turmoil` replaces it, so that
//! these values follow from the seed, too.

use rand::SeedableRng as _;
use rand::rngs::StdRng;

/// Seeds all further random numbers of `getrandom` in this process.
pub fn seed(seed: u64) {
    mad_turmoil::rand::set_rng(StdRng::seed_from_u64(seed));
}
