//! The lines, rows or values of standard input, a file or a pipe. A thread reads them, because each can block.

use std::{path::Path, thread};

use chronik_env::stream::RedirectedFile;
use chronik_records::load::{self, Entry, Layout, LoadError, Recipient, Source};
use tokio::sync::mpsc;

use crate::{
    exit::Exit,
    failure::{Failure, Result},
    output::plain,
};

/// Entries that are handed over together, if they are available without waiting.
const CHUNK_ENTRIES: usize = 512;
/// The size from which fewer entries are handed over.
const CHUNK_BYTES: usize = 256 << 10;
/// Chunks that are read ahead.
const CHUNKS_AHEAD: usize = 4;

/// The next part of the input.
#[derive(Debug, Default)]
pub struct Chunk {
    /// Its entries.
    pub entries: Vec<Entry>,
    /// Sentences about the way in which the input is read.
    pub(crate) notes: Vec<String>,
    /// Sentences about results that the user may not expect.
    pub(crate) warnings: Vec<String>,
    /// The number of all entries, as soon as it is known.
    pub(crate) total: Option<u64>,
}

/// Reads the lines of standard input.
#[must_use]
pub fn lines() -> mpsc::Receiver<Result<Chunk>> {
    entries(None, Layout::Lines)
}

/// Reads a file, or standard input without a path.
pub(crate) fn entries(path: Option<&Path>, layout: Layout) -> mpsc::Receiver<Result<Chunk>> {
    let (sender, receiver) = mpsc::channel(CHUNKS_AHEAD);
    let path = path.map(Path::to_owned);
    thread::spawn(move || {
        let redirected = path.is_none().then(RedirectedFile::take).flatten();
        let source = match (&path, &redirected) {
            (Some(path), _) => Source::File(path),
            (None, Some(file)) => Source::Redirected(file),
            (None, None) => Source::StandardInput,
        };
        let mut chunks = Chunks { sender, chunk: Chunk::default(), bytes: 0 };
        let result = load::read(source, &layout, &mut chunks);

        chunks.send();
        if let Err(error) = result {
            let _ = chunks.sender.blocking_send(Err(failure_of(error)));
        }
    });
    receiver
}

fn failure_of(LoadError { message, help, is_missing, .. }: LoadError) -> Failure {
    let exit = if is_missing { Exit::NotFound } else { Exit::Failed };
    Failure { exit, message: plain(&message), help: help.as_deref().map(plain) }
}

struct Chunks {
    sender: mpsc::Sender<Result<Chunk>>,
    chunk: Chunk,
    bytes: usize,
}

impl Chunks {
    /// Returns false if the command has ended.
    fn send(&mut self) -> bool {
        self.bytes = 0;
        self.sender.blocking_send(Ok(std::mem::take(&mut self.chunk))).is_ok()
    }
}

impl Recipient for Chunks {
    fn take(&mut self, entry: Entry, is_last_available: bool) -> bool {
        self.bytes += entry.bytes.len();
        self.chunk.entries.push(entry);

        let is_full = self.chunk.entries.len() >= CHUNK_ENTRIES || self.bytes >= CHUNK_BYTES;
        if is_full || is_last_available { self.send() } else { true }
    }

    fn note(&mut self, text: String) {
        self.chunk.notes.push(plain(&text));
    }

    fn warn(&mut self, text: String) {
        self.chunk.warnings.push(text);
    }

    fn expect(&mut self, entries: u64) {
        self.chunk.total = Some(entries);
    }
}
