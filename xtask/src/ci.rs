//! `cargo xtask ci` and `cargo xtask soak`: their stages, and which of them run in parallel.

use std::path::Path;

use crate::runner::{Lane, Runner};
use crate::stage::Stage;

/// The first stage, because it finds the most common faults of a change.
const CHECKS: Stage = Stage::new("checks", 40, "cargo xtask check");

/// One build for the tests and the suites, so that the suites check the assertions of debug builds, too.
const BUILD: Stage = Stage::new("build", 60, "cargo build --workspace --bins --tests");

/// The programs of [`BUILD`] that the suites use, with the variables that name them.
const PROGRAMS: &[(&str, &str)] = &[
    ("CHRONIK_BIN", "target/debug/chronik-server"),
    ("DIFFERENTIAL_BIN", "target/debug/chronik-differential"),
];

/// The steps after the build, one after the other. The lanes of a step run in parallel.
/// `tests` and `chaos` have steps of their own, because they use several cores and have short deadlines.
const STEPS: &[&[Lane]] = &[
    &[&[TESTS]],
    &[
        &[CLIENTS, FIXTURE, IMAGE, EXAMPLES, HISTORIES],
        &[
            DIFFERENTIAL,
            AUTHORIZATION,
            CLUSTER,
            SECURE,
            TRANSACTIONS,
            CONSOLE,
            GROUPS,
            SCHEMAS,
            RELEASES,
        ],
    ],
    &[&[CHAOS, OUTAGES, MIRROR, TIER, TABLES, IN_USE]],
];

/// The stages beside all steps.
const BACKGROUND: Lane = &[
    Stage::new("lint", 30, ".ci/lint").needs(&["lint"]).background(),
    Stage::new("site", 10, "docs/build").needs(&["mdbook"]).background(),
    Stage::new("sim", 80, "cargo xtask sim --quick").background(),
];

/// The command of the README. Property tests have a fixed seed, so that a change fails only because of its own fault.
const TESTS: Stage = Stage::new(
    "tests",
    40,
    "env CHRONIK_ALL_ROUNDS=1 PROPTEST_RNG_SEED=1 cargo test --workspace --no-fail-fast",
)
.isolated();
const DIFFERENTIAL: Stage = suite("differential", "tests/differential/run", &["kafka"]);
const AUTHORIZATION: Stage = suite("authorization", "tests/differential/run --secured", &["kafka"]);
const CLIENTS: Stage = suite("clients", "tests/clients/run --target chronik", &["clients"]);
const HISTORIES: Stage = suite("histories", "tests/histories/run", &["clients"]);
const CLUSTER: Stage = suite("cluster", "tests/cluster/check.sh", &["programs", "clients"]);
const SECURE: Stage = suite("secure", "tests/cluster/secure.sh", &["programs"]);
const TRANSACTIONS: Stage = suite(
    "transactions",
    "tests/transactions/run --test bank --test restarts --test streams",
    &["clients"],
);
const GROUPS: Stage = suite("groups", "tests/groups/run", &["clients"]);
const MIRROR: Stage = suite("mirror", "tests/mirror/run", &["clients"]);
const TIER: Stage = suite("tier", "tests/tier/run", &["clients", "minio"]);
const TABLES: Stage = suite("tables", "tests/tables/run", &["programs", "readers", "minio"]);
const IN_USE: Stage = suite("in-use", "tests/in_use/run", &["clients", "schemas", "minio"]);
const SCHEMAS: Stage = suite("schemas", "tests/schemas/run", &["programs", "schemas"]);
const RELEASES: Stage = suite(
    "releases",
    "tests/upgrade/run --fixtures",
    &["programs", "clients", "readers", "faketime"],
);
const FIXTURE: Stage = suite("fixture", "tests/packages/run fixture", &["clients"]);
const IMAGE: Stage = suite("image", "tests/packages/run image", &["programs", "clients"]);
const EXAMPLES: Stage = suite("examples", "tests/examples/run", &["programs", "examples"]);
const CONSOLE: Stage = suite("console", "tests/console/run", &["console"]);
const CHAOS: Stage = suite("chaos", "tests/chaos/run", &["programs", "clients"]);
const OUTAGES: Stage =
    suite("outages", "tests/chaos/outages.py", &["programs", "clients", "promtool"]);

const RELEASE: Stage = Stage::new("release", 60, "cargo build --release");

/// Long campaigns and repetitions, for a release or a night.
const SOAK: Lane = &[
    RELEASE,
    Stage::new(
        "properties",
        180,
        "env CHRONIK_ALL_ROUNDS=1 PROPTEST_CASES=5000 cargo test --workspace --lib",
    ),
    Stage::new("fuzz", 90, "fuzz/run"),
    Stage::new("sim-hour", 120, "cargo xtask sim --minutes 60"),
    // The mutations that no test of a crate detects.
    Stage::new(
        "mutations",
        120,
        "cargo xtask sim --with faults --detect acknowledge_before_high_watermark,activate_early,resume_term,lead_unregistered",
    ),
    Stage::new(
        "damage-mutations",
        60,
        "cargo xtask sim --with faults,damage --detect retention_trusts_index,ignore_segment_gaps",
    ),
    Stage::new(
        "half-failure-mutations",
        60,
        "cargo xtask sim --with half-failures --groups none --detect elect_without_comparison,ignore_stalled_disks,\
         never_suspect_the_controller,lead_with_outdated_image,wait_for_unreachable_followers,\
         lost_entries_not_resent,stored_address_wins,give_up_slow_responses,forget_missing_replicas,\
         leave_claims_to_unheard,fill_node_with_one_volume",
    ),
    // Few seeds of this scenario detect it, which is too rare among all scenarios.
    Stage::new(
        "vote-mutations",
        60,
        "cargo xtask sim --with half-failures --groups none --scenario journal-skip --detect vote_after_loss",
    ),
    Stage::new(
        "group-mutations",
        60,
        "cargo xtask sim --with faults --groups consumer,streams --nodes 3 --detect free_partitions_during_revocation,\
         show_epoch_before_replicated,reject_epoch_zero,accept_previous_epoch_without_partitions,\
         accept_commit_for_moved_partition,skip_delayed_assignment",
    ),
    Stage::new(
        "load-mutations",
        60,
        "cargo xtask sim --with faults --groups consumer --nodes 1 --detect take_type_from_first_key",
    ),
    Stage::new(
        "share-mutations",
        60,
        "cargo xtask sim --with faults --groups share --nodes 1 --detect complete_gaps,compact_share_state,\
         close_session_of_new_connection",
    ),
    Stage::new(
        "link-mutations",
        60,
        "cargo xtask sim --groups share --with cut-links --detect advance_start_before_write,\
         lose_lock_after_failed_write,archive_before_dead_letter",
    ),
    Stage::new(
        "schema-mutations",
        60,
        "cargo xtask sim --with faults,schemas --groups none --detect append_schemas_without_condition,skip_schema_catch_up,\
         trust_local_schema_leader,apply_aborted_schemas,reuse_id_after_compaction,\
         delete_one_key_spelling,check_last_version_only,sort_messages",
    ),
    Stage::new(
        "tier-mutations",
        60,
        "cargo xtask sim --with faults,tier --groups none --detect commit_pointer_before_upload,upload_above_last_stable,\
         only_aborted_with_marker,report_local_start,delete_local_before_commit,\
         store_error_as_out_of_range,skip_block_crc,skip_tier_comparison,collect_later_generation,\
         collect_new_topic,keep_offsets_above_final",
    ),
    Stage::new(
        "table-mutations",
        60,
        "cargo xtask sim --with faults,tables --groups none --detect commit_table_before_put,add_aborted_rows,skip_table_holds,\
         skip_table_epoch,keep_table_positions,merge_ignores_deletes,date_snapshots_now",
    ),
    Stage::new(
        "mirror-mutations",
        60,
        "cargo xtask sim --with faults,mirror --groups none --detect begin_epoch_while_copying,count_producer_ids_from_zero,\
         retain_while_copying,leave_transactions_open,fetch_after_stopping,remove_acls_after_error",
    ),
    suite("cluster-clients", "tests/clients/run --target cluster --long", &["clients"]),
    suite("histories-long", "tests/histories/run --long", &["clients"]),
    suite("maintenance", "tests/maintenance/run", &["clients"]),
    Stage::new("upgrade", 60, "tests/upgrade/run").needs(&["clients"]),
    Stage::new("chaos-full", 180, "tests/chaos/run --full").needs(&["programs", "clients"]),
    Stage::new("outages-full", 90, "tests/chaos/outages.py --full")
        .needs(&["programs", "clients", "promtool"]),
    Stage::new("half-dead", 30, "tests/chaos/half_dead.py").needs(&["programs", "clients"]),
    Stage::new("false-alarms", 90, "tests/chaos/false_alarms.py").needs(&["programs"]),
    Stage::new("transactions-long", 120, "tests/transactions/run --long").needs(&["clients"]),
    Stage::new("groups-long", 60, "tests/groups/run --long").needs(&["clients"]).isolated(),
    suite("mirror-long", "tests/mirror/run --long", &["clients", "kafka3"]),
    suite(
        "tier-long",
        "tests/tier/run --long",
        &["clients", "minio", "faketime", "azurite", "programs"],
    ),
    suite(
        "tables-long",
        "tests/tables/run --long",
        &["programs", "readers", "minio", "faketime", "debezium", "engines"],
    ),
    Stage::new("in-use-long", 90, "tests/in_use/run --long")
        .needs(&["clients", "schemas", "minio"])
        .isolated(),
    suite("schemas-long", "tests/schemas/run --long", &["programs", "schemas"]),
    suite("examples-long", "tests/examples/run --long", &["programs", "examples", "examples-long"]),
    Stage::new("wheel", 60, "tests/packages/run wheel").needs(&["programs"]),
    Stage::new("cargo-install", 60, "tests/packages/run cargo").needs(&["programs"]),
    Stage::new("deb", 90, "tests/packages/run deb").needs(&["programs", "cargo-deb"]),
    suite(
        "kafka-tools",
        "env TOOLS=kafka PYTEST_ADDOPTS=-kkafka_tools tests/packages/run image",
        &["programs", "clients"],
    ),
    suite("helm", "tests/packages/run helm", &["helm"]),
    suite("kubernetes", "tests/packages/run kubernetes", &["programs", "clients", "kubernetes"]),
    suite("keycloak", "tests/keycloak/run", &["programs", "clients", "console", "keycloak"]),
    Stage::new("macos", 30, "tests/macos"),
    Stage::new("tls", 60, "tests/tls/run"),
    Stage::new(
        "transcripts",
        60,
        "env BROKER=kafka cargo test --workspace --test program transcripts::",
    )
    .needs(&["programs", "kafka"]),
    Stage::new("partitions", 90, "env CHRONIK_BIN=target/release/chronik bench/partitions.py"),
    Stage::new("metrics-scale", 20, "tests/console/run --scrapes").needs(&["console"]),
    Stage::new("console-scale", 90, "tests/console/run --scale").needs(&["console"]),
];

const fn suite(
    name: &'static str,
    command: &'static str,
    tools: &'static [&'static str],
) -> Stage<'static> {
    Stage::new(name, 30, command).needs(tools).isolated()
}

/// Runs the stages of every change, or the named stages. The suites use the debug build.
pub fn ci(root: &Path, names: &[String]) -> Result<bool, String> {
    if !names.is_empty() {
        return Ok(run_in_sequence(Runner::new(root, PROGRAMS, None), &named(names)?));
    }
    let runner = Runner::new(root, PROGRAMS, Some(root.join("target/ci")));
    let is_ready = std::thread::scope(|scope| {
        let installed = scope.spawn(|| runner.install(&ci_stages()));
        runner.run(&CHECKS) && runner.run(&BUILD) && installed.join().unwrap_or(false)
    });
    if is_ready {
        std::thread::scope(|scope| {
            scope.spawn(|| runner.run_lanes(&[BACKGROUND]));
            STEPS.iter().for_each(|lanes| runner.run_lanes(lanes));
        });
    }
    Ok(runner.report())
}

/// Runs the long campaigns, or the named stages. The suites use the release build.
pub fn soak(root: &Path, names: &[String]) -> Result<bool, String> {
    let stages = if names.is_empty() { SOAK.to_vec() } else { named(names)? };
    Ok(run_in_sequence(Runner::new(root, &[], None), &stages))
}

/// Prints the stages that test a finished build, as a JSON array.
pub fn print_names(arguments: &[String]) -> Result<(), String> {
    let stages = match arguments {
        [list] if list == "suites" => STEPS.concat().concat(),
        [list] if list == "soak" => SOAK.to_vec(),
        _ => return Err("usage: cargo xtask stages suites|soak".to_owned()),
    };
    let names = stages.iter().map(|stage| stage.name);
    let names: Vec<_> = names.filter(|name| ![TESTS.name, RELEASE.name].contains(name)).collect();
    println!("{names:?}");
    Ok(())
}

fn run_in_sequence(runner: Runner, stages: &[Stage]) -> bool {
    if runner.install(stages) {
        for stage in stages {
            if !runner.run(stage) && [BUILD.name, RELEASE.name].contains(&stage.name) {
                break;
            }
        }
    }
    runner.report()
}

fn ci_stages() -> Vec<Stage<'static>> {
    [&[CHECKS, BUILD], STEPS.concat().concat().as_slice(), BACKGROUND].concat()
}

fn named(names: &[String]) -> Result<Vec<Stage<'static>>, String> {
    let stages = [&ci_stages(), SOAK].concat();
    let known = stages.iter().map(|stage| stage.name).collect::<Vec<_>>().join(" ");
    let find = |name: &String| {
        let found = stages.iter().find(|stage| stage.name == name).copied();
        found.ok_or_else(|| format!("there is no stage {name:?}; the stages are: {known}"))
    };
    names.iter().map(find).collect()
}
