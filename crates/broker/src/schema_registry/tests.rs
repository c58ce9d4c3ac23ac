//! Tests of the registry between brokers in one process.
