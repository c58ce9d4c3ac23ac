//! APIs for the configuration of topics, brokers and groups.

pub(crate) mod alter_configs;
pub(crate) mod describe_configs;
pub(crate) mod list_config_resources;
mod replica_defaults;
