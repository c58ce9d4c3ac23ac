//! Tests of the whole program. They are one test program, because each program links every crate.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::string_slice,
    clippy::disallowed_methods,
    reason = "a test fails where a value is unexpected"
)]

mod apply;
mod apply_twice;
mod audit;
mod best_copy;
mod client;
mod cluster;
mod cluster_init;
mod command_line;
mod compatibility;
mod connect_worker;
mod connector_remedies;
mod console;
mod console_changes;
mod containers;
mod data_loss;
mod default_replicas;
mod detours;
mod dev;
mod diagnosis;
mod directories;
mod disks;
mod failures;
mod few_rights;
mod file_limit;
mod former_leader;
mod group_tools;
mod health;
mod http_proxy;
mod identity_provider;
mod inputs;
mod interfaces;
mod journal;
mod large_records;
mod lockouts;
mod logins;
mod machine_faults;
mod maintenance;
mod membership;
mod mirror;
mod monitoring;
mod node_authentication;
mod overridden_settings;
mod private_files;
mod process;
mod producer_ids;
mod program;
mod queues;
mod quorum;
mod races;
mod reading;
mod rebalance;
mod records;
mod repair;
mod retention;
mod schema_tools;
mod separate_controllers;
mod setup_slips;
mod single_requests;
mod startup;
mod support;
mod teams;
mod terminal;
mod tier;
mod token_groups;
mod topic_case;
mod transactions;
mod transcripts;
mod unknown_figures;
mod upgrade;
mod wait;
mod zookeeper;
