//! Stage tables of `ci` and `soak`.

use super::stage::{Build, Stage};

/// The first stage, because it finds the most common faults of a change.
pub const CHECKS: Stage = Stage::new("checks", 40, "cargo xtask check");

/// One build for the tests and the suites, so that the suites check the assertions of debug builds, too.
pub const BUILD: Stage = Stage::new("build", 60, "cargo build --workspace --bins --tests");

/// The programs of [`BUILD`] that the suites use, with the variables that name them.
pub const PROGRAMS: &[(&str, &str)] = &[
    ("CHRONIK_BIN", "target/debug/chronik-server"),
    ("DIFFERENTIAL_BIN", "target/debug/chronik-differential"),
];

/// The stages that run one after the other, beside the tests and the suites.
pub const BACKGROUND: &[Stage] = &[
    Stage::new("lint", 30, ".ci/lint").needs(&["lint"]).background(),
    Stage::new("site", 10, "docs/build").needs(&["mdbook"]).background(),
    Stage::new("build-cache", 30, "xtask/tests/build_cache.py")
        .needs(&["python", "git"])
        .background(),
    Stage::new("sim", 80, "cargo xtask sim --quick").background(),
];

/// The command of the README. Property tests have a fixed seed, so that a change fails only because of its own fault.
pub const TESTS: Stage =
    Stage::new("tests", 40, "env PROPTEST_RNG_SEED=1 cargo test --workspace --no-fail-fast")
        .after(Build::Debug)
        .isolated();

/// The queue of the suites. The long ones come first, so that no suite runs alone for long at the end.
pub const SUITES: &[Stage] = &[
    suite("clients", "tests/clients/run --target chronik --quick", &["clients"]),
    suite("console", "tests/console/run --quick", &["console"]),
    suite(
        "transactions",
        "tests/transactions/run --target cluster --test bank --test restarts --test streams --test manual",
        &["clients"],
    ),
    suite("in-use", "tests/in_use/run --quick", &["clients", "schemas", "minio"]).privileged(),
    suite("examples", "tests/examples/run", &["programs", "pytest", "examples"]).privileged(),
    suite(
        "tables",
        "tests/tables/run --test example --test faults --test rights",
        &["programs", "readers", "minio"],
    )
    .privileged(),
    suite("image", "tests/packages/run image", &["programs", "clients"]).privileged(),
    suite("chaos", "tests/chaos/run --quick", &["programs", "clients"]).privileged(),
    suite("slow-disk", "tests/chaos/half_dead.py --test slow-disk", &["programs", "clients"])
        .privileged(),
    suite(
        "releases",
        "tests/upgrade/run --fixtures --quick",
        &["programs", "clients", "readers", "faketime"],
    ),
    suite("languages", "tests/packages/run languages", &["languages"]),
    suite("connect", "tests/connect/run", &["connect"]),
    suite("http", "tests/http/run", &["programs", "http"]),
    suite("differential", "tests/differential/run --test open", &["kafka", "pytest"]),
    suite("histories", "tests/histories/run", &["clients"]),
    suite("schemas", "tests/schemas/run", &["programs", "schemas"]),
    suite("tier", "tests/tier/run", &["clients", "minio"]).privileged(),
    suite("outages", "tests/chaos/outages.py", &["programs", "clients", "promtool"]).privileged(),
    suite("authorization", "tests/differential/run --test secured", &["kafka", "pytest"]),
    suite("mirror", "tests/mirror/run", &["clients"]),
    suite("groups", "tests/groups/run", &["clients"]),
    suite("cluster", "tests/cluster/run --test check --test production", &["programs", "clients"]),
    suite("monitoring", "tests/monitoring/run", &["programs", "monitoring", "promtool"]),
    suite("fixture", "tests/packages/run fixture", &["clients"]),
    suite(
        "secure",
        "tests/cluster/run --test secure --test three_machines",
        &["programs", "pytest", "promtool"],
    )
    .privileged(),
];

pub const RELEASE: Stage = Stage::new("release", 60, "cargo build --release");

/// Long campaigns and repetitions, for a release or a night.
pub const SOAK: &[Stage] = &[
    RELEASE,
    Stage::new("all-rounds", 90, "env CHRONIK_ALL_ROUNDS=1 cargo test --workspace --no-fail-fast"),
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
        "cargo xtask sim --with faults --detect acknowledge_before_high_watermark,activate_early,lead_unregistered",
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
        "slow-disk-mutations",
        60,
        "cargo xtask sim --groups none --scenario slow-disk-crash --detect ignore_slow_disks,\
         acknowledge_alone_during_exclusion",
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
        "rack-mutations",
        60,
        "cargo xtask sim --with faults,cross-rack --groups none --detect skip_object_checksum",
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
    suite("clients-full", "tests/clients/run --target chronik", &["clients"]),
    suite("console-full", "tests/console/run", &["console"]),
    suite("in-use-full", "tests/in_use/run", &["clients", "schemas", "minio"]).privileged(),
    suite("cluster-clients", "tests/clients/run --target cluster --long", &["clients"]),
    suite("histories-long", "tests/histories/run --long", &["clients"]),
    suite("maintenance", "tests/maintenance/run", &["clients"]),
    suite(
        "releases-full",
        "tests/upgrade/run --fixtures",
        &["programs", "clients", "readers", "faketime"],
    ),
    campaign("upgrade", 60, "tests/upgrade/run").needs(&["clients"]),
    campaign("chaos-full", 180, "tests/chaos/run --long")
        .needs(&["programs", "clients", "xfs"])
        .privileged(),
    campaign("outages-full", 90, "tests/chaos/outages.py --long")
        .needs(&["programs", "clients", "promtool"])
        .privileged(),
    campaign("half-dead", 30, "tests/chaos/half_dead.py")
        .needs(&["programs", "clients"])
        .privileged(),
    campaign("false-alarms", 90, "tests/chaos/false_alarms.py").needs(&["programs", "python"]),
    campaign("transactions-long", 120, "tests/transactions/run --long").needs(&["clients"]),
    campaign("groups-long", 60, "tests/groups/run --long").needs(&["clients"]).isolated(),
    suite("mirror-long", "tests/mirror/run --long", &["clients", "kafka3"]),
    suite(
        "tier-long",
        "tests/tier/run --long",
        &["clients", "minio", "faketime", "azurite", "programs"],
    )
    .privileged(),
    suite(
        "tables-long",
        "tests/tables/run --long",
        &["programs", "readers", "minio", "faketime", "debezium", "engines"],
    )
    .privileged(),
    campaign("in-use-long", 150, "tests/in_use/run --long")
        .needs(&["clients", "schemas", "minio"])
        .isolated()
        .privileged(),
    suite("schemas-long", "tests/schemas/run --long", &["programs", "schemas"]),
    suite(
        "examples-long",
        "tests/examples/run --long",
        &["programs", "pytest", "examples", "examples-long"],
    )
    .privileged(),
    Stage::new("wheel", 60, "tests/packages/run wheel").needs(&["programs", "python"]).privileged(),
    Stage::new("cargo-install", 60, "tests/packages/run cargo").needs(&["programs"]).privileged(),
    Stage::new("deb", 90, "tests/packages/run deb").needs(&["programs", "cargo-deb"]).privileged(),
    suite(
        "kafka-tools",
        "env TOOLS=kafka tests/packages/run image --test kafka_tools",
        &["programs", "clients"],
    )
    .privileged(),
    suite("helm", "tests/packages/run helm", &["helm"]),
    suite("kubernetes", "tests/kubernetes/run", &["programs", "clients", "kubernetes"])
        .privileged(),
    suite("keycloak", "tests/keycloak/run", &["programs", "clients", "console", "keycloak"])
        .privileged(),
    Stage::new("macos", 30, "tests/macos"),
    campaign("kafka-tests", 120, "tests/kafka/run").needs(&["kafka-tests"]).privileged(),
    campaign("tls", 60, "tests/tls/run").needs(&["testssl"]),
    Stage::new(
        "transcripts",
        60,
        "env BROKER=kafka cargo test --workspace --test program transcripts::",
    )
    .needs(&["programs", "kafka"]),
    Stage::new("partitions", 90, "env CHRONIK_BIN=target/release/chronik bench/partitions.py")
        .needs(&["python"])
        .after(Build::Release),
    campaign("metrics-scale", 20, "tests/console/run --scrapes").needs(&["console"]),
    campaign("console-scale", 90, "tests/console/run --scale").needs(&["console"]),
];

/// A test of the whole program.
const fn campaign(name: &'static str, limit_minutes: u64, command: &'static str) -> Stage<'static> {
    Stage::new(name, limit_minutes, command).after(Build::OfMode)
}

/// A short test of the whole program that needs no network.
const fn suite(
    name: &'static str,
    command: &'static str,
    tools: &'static [&'static str],
) -> Stage<'static> {
    campaign(name, 30, command).needs(tools).isolated()
}

pub fn of_ci() -> Vec<Stage<'static>> {
    [&[CHECKS, BUILD, TESTS], SUITES, BACKGROUND].concat()
}

pub fn is_build(stage: &Stage) -> bool {
    [BUILD.name, RELEASE.name].contains(&stage.name)
}

/// The stage of either table with this name.
pub fn find(name: &str) -> Result<Stage<'static>, String> {
    let stages = [&of_ci(), SOAK].concat();
    stages.iter().find(|stage| stage.name == name).copied().ok_or_else(|| {
        let known: Vec<_> = stages.iter().map(|stage| stage.name).collect();
        format!("there is no stage {name:?}; the stages are: {}", known.join(" "))
    })
}

/// Prints the stages that test a finished build, as a JSON array.
pub fn print_names(arguments: &[String]) -> Result<(), String> {
    let stages = match arguments {
        [list] if list == "suites" => SUITES,
        [list] if list == "soak" => SOAK,
        _ => return Err("usage: cargo xtask stages suites|soak".to_owned()),
    };

    let names = stages.iter().filter(|stage| !is_build(stage)).map(|stage| stage.name);
    println!("{:?}", Vec::from_iter(names));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn soak_has_the_whole_of_each_shortened_stage() {
        let is_in_soak = |command: &str| SOAK.iter().any(|stage| stage.command == command);
        for whole in SUITES.iter().filter_map(|stage| stage.command.strip_suffix(" --quick")) {
            assert!(is_in_soak(whole) || is_in_soak(&format!("{whole} --long")), "{whole}");
        }
        assert!(is_in_soak(&TESTS.command.replace("PROPTEST_RNG_SEED", "CHRONIK_ALL_ROUNDS")));
    }
}
