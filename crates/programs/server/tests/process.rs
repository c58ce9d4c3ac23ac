//! Child processes that end with their test, also if the test fails.

use std::io;
use std::ops::{Deref, DerefMut};
use std::process::{Child, Command, Output};

use rustix::process::{Pid, test_kill_process};

/// A [`Child`] that is killed when it is dropped. Only [`Self::wait_with_output`] takes it out.
pub struct Process(Option<Child>);

/// The replacement of [`Command::spawn`] for tests.
pub trait SpawnGuarded {
    fn spawn_guarded(&mut self) -> Process;
}

impl SpawnGuarded for Command {
    fn spawn_guarded(&mut self) -> Process {
        Process(Some(self.spawn().unwrap()))
    }
}

impl Process {
    pub fn wait_with_output(mut self) -> io::Result<Output> {
        self.0.take().unwrap().wait_with_output()
    }
}

impl Deref for Process {
    type Target = Child;

    fn deref(&self) -> &Child {
        self.0.as_ref().unwrap()
    }
}

impl DerefMut for Process {
    fn deref_mut(&mut self) -> &mut Child {
        self.0.as_mut().unwrap()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Some(child) = &mut self.0 {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

#[test]
fn a_dropped_process_ends() {
    let process = Command::new("sleep").arg("60").spawn_guarded();
    let id = Pid::from_child(&process);

    drop(process);
    assert!(test_kill_process(id).is_err());
}
