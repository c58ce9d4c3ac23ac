//! The `chronik-server` binary: the program `chronik` under the name that operators' scripts use.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    chronik_server::main()
}
