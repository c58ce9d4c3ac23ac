//! Panics of a node, which end its process in every build.

use std::io::Write;

const ADVICE: &str = "error: the node has stopped at a bug, to protect its data; start it again, and report the message above";

/// Optimized builds abort by themselves. In the others, a failed assertion would end only its task, and the node would
/// go on to acknowledge records from the wrong state.
pub(crate) fn abort_on_panic() {
    let print_message = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        print_message(panic);
        // A closed standard error must not prevent the stop.
        let _ = writeln!(std::io::stderr(), "{ADVICE}");
        std::process::abort();
    }));
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::Command;

    use rustix::process::{Resource, Rlimit, Signal, setrlimit};

    /// Set in the second process of the test.
    const CHILD: &str = "CHRONIK_TEST_PANICS";

    #[test]
    fn a_panic_of_one_thread_ends_the_process() {
        if chronik_env::env_var(CHILD).is_some() {
            setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) }).unwrap();
            super::abort_on_panic();
            std::thread::spawn(|| panic!("a wrong state")).join().unwrap_err();
            return;
        }

        let mut child = Command::new(std::env::current_exe().unwrap());
        let output = child.args(["panics::", "--nocapture"]).env(CHILD, "1").output().unwrap();
        assert_eq!(output.status.signal(), Some(Signal::ABORT.as_raw()));
        assert!(String::from_utf8_lossy(&output.stderr).contains("a wrong state"));
    }
}
