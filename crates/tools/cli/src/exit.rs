//! Exit codes of the process.

/// Exit codes. A supervisor can restart a node after 1, 4 and 5; 2 and 3 require a change of the command line
/// or configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// Success; for `start`, an orderly stop after a signal.
    Done = 0,
    /// The command failed, or the node could not be started.
    Failed = 1,
    /// Invalid command line.
    Usage = 2,
    /// Invalid configuration or profile.
    Configuration = 3,
    /// The storage of the node failed, for example a sync. Acknowledged records are on disk.
    Storage = 4,
    /// A second signal stopped the node immediately. Acknowledged records are on disk.
    Interrupted = 5,
    /// No broker of the cluster is reachable, or not its schema registry or Connect cluster.
    Unreachable = 6,
    /// The user is not authorized.
    NotAuthorized = 7,
    /// The topic, group or other object does not exist.
    NotFound = 8,
    /// A part of the command failed.
    Partial = 9,
    /// The requested condition is not met, for example by `cluster health`.
    ConditionNotMet = 10,
}

/// The exit codes in the help text.
pub(crate) const HELP: &str = "\
Exit codes:
   0  success                              6  no broker or registry is reachable
   1  failure                              7  not authorized
   2  invalid command line                 8  not found
   3  invalid configuration or profile     9  partly completed
   4  the storage of the node failed      10  condition not met
   5  node stopped by a second signal";
