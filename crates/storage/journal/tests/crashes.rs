//! Long run of the model test. `CHRONIK_SEED` replays one seed.

#[path = "../src/model.rs"]
#[allow(dead_code, reason = "the unit tests use the rest")]
mod model;

use chronik_env::test_rounds;

#[test]
fn long_run_agrees_with_model() {
    let operations = test_rounds(600_000);
    let counts = model::run_many(1_000_000, operations, 4_000);
    let replays_one_seed = counts.operations < operations;
    assert!(counts.durable > operations / 3 || replays_one_seed, "{counts:?}");
}
