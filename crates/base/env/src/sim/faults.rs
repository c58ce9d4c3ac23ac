//! Fault injection: determines which disk calls fail, and how.

use std::path::PathBuf;

use crate::Rng;

/// Kind of a disk call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs, reason = "named as the method of the disk interface")]
pub enum DiskCallKind {
    Open,
    Read,
    Write,
    SetLen,
    /// Both `sync_data` and `sync_all`.
    Sync,
    SyncDir,
    Rename,
    Remove,
    CreateDir,
    ReadDir,
    FreeBytes,
}

impl DiskCallKind {
    /// Whether the call changes the disk or makes data durable.
    pub(crate) fn is_change(self) -> bool {
        !matches!(self, Self::Open | Self::Read | Self::ReadDir | Self::FreeBytes)
    }
}

const KINDS: usize = DiskCallKind::FreeBytes as usize + 1;

/// A disk call that is about to start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskCall {
    /// The kind of the call.
    pub kind: DiskCallKind,
    /// The file or directory.
    pub path: PathBuf,
    /// The position of a read or write.
    pub position: u64,
    /// The length of a read or write.
    pub bytes: u64,
    /// The number of calls of this kind so far, with this one.
    pub index: u64,
}

/// Injected result of a call to the simulated disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskFault {
    /// The call succeeds.
    None,
    /// The call fails with this error number. A failed sync also loses data, which later syncs do
    /// not report; all other failed calls have no effect.
    Fail(i32),
    /// A write fails after a part of its bytes; all other calls fail without effect.
    Short {
        /// Bytes written before the failure.
        bytes: u64,
        /// The error number.
        errno: i32,
    },
}

type Hook = Box<dyn FnMut(&DiskCall) -> DiskFault + Send>;

pub struct FaultInjector {
    rng: Rng,
    calls: [u64; KINDS],
    nth: Vec<(DiskCallKind, u64, DiskFault)>,
    chances: Vec<(DiskCallKind, f64, DiskFault)>,
    hook: Option<Hook>,
}

impl FaultInjector {
    pub fn new(rng: Rng) -> Self {
        Self { rng, calls: [0; KINDS], nth: Vec::new(), chances: Vec::new(), hook: None }
    }

    pub fn set_hook(&mut self, hook: Hook) {
        self.hook = Some(hook);
    }

    pub fn nth(&mut self, kind: DiskCallKind, nth: u64, fault: DiskFault) {
        self.nth.push((kind, self.calls(kind).saturating_add(nth), fault));
    }

    pub fn chance(&mut self, kind: DiskCallKind, probability: f64, fault: DiskFault) {
        self.chances.push((kind, probability, fault));
    }

    pub fn clear(&mut self) {
        self.nth.clear();
        self.chances.clear();
        self.hook = None;
    }

    pub fn calls(&self, kind: DiskCallKind) -> u64 {
        self.calls.get(kind as usize).copied().unwrap_or(0)
    }

    pub fn next_fault(&mut self, mut call: DiskCall) -> DiskFault {
        if let Some(count) = self.calls.get_mut(call.kind as usize) {
            *count += 1;
            call.index = *count;
        }
        if let Some(hook) = &mut self.hook {
            let fault = hook(&call);
            if fault != DiskFault::None {
                return fault;
            }
        }
        let matches = |(kind, at, _): &(DiskCallKind, u64, DiskFault)| {
            *kind == call.kind && *at == call.index
        };
        if let Some(index) = self.nth.iter().position(matches) {
            return self.nth.swap_remove(index).2;
        }
        for (kind, probability, fault) in &self.chances {
            if *kind == call.kind && self.rng.chance(*probability) {
                return *fault;
            }
        }
        DiskFault::None
    }
}
