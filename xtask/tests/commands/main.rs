//! Tests of the program `xtask`, in small trees whose stages are stand-in scripts.

#![cfg(target_os = "linux")]
#![allow(clippy::disallowed_methods, reason = "a development tool that runs on the real machine")]

mod processes;
mod project;
mod resume;
mod stages;
mod tidy;
