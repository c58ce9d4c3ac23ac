//! `chronik top`: nodes, topics and groups in the terminal, updated all the time.

mod draw;
mod screen;
mod snapshot;

use std::{io::IsTerminal, sync::Arc, thread, time::Duration};

use chronik_client::Client;
use ratatui::{
    DefaultTerminal,
    crossterm::event::{self, Event, KeyEvent, KeyEventKind},
};
use tokio::sync::mpsc;

use self::{screen::Screen, snapshot::Snapshot};
use crate::{
    context::Context,
    failure::{Failure, Result},
};

/// Pause between two updates.
const PAUSE_MIN: Duration = Duration::from_secs(2);
/// Requests for an update take at most this part of the time, so that large clusters are not loaded.
const LOAD_DIVISOR: u32 = 10;
const KEYS_MAX: usize = 64;

pub(crate) async fn run(context: &Context) -> Result<()> {
    if !std::io::stdout().is_terminal() {
        return Err(Failure::usage("`chronik top` needs a terminal")
            .help("`chronik group list --watch` and `chronik cluster status --watch` do not."));
    }
    let client = context.client().await?;
    let first = Arc::new(Snapshot::read(context, &client, None).await?);
    let (sender, snapshots) = mpsc::channel(1);
    let mut terminal = ratatui::init();
    let result = tokio::select! {
        result = show(&mut terminal, Arc::clone(&first), snapshots) => result,
        () = read_snapshots(context, &client, first, sender) => Ok(()),
    };
    ratatui::restore();
    result
}

/// Requests the state again and again.
async fn read_snapshots(
    context: &Context,
    client: &Client,
    mut previous: Arc<Snapshot>,
    sender: mpsc::Sender<Result<Arc<Snapshot>>>,
) {
    let clock = &context.env.clock;
    let mut pause = PAUSE_MIN;
    loop {
        tokio::time::sleep(pause).await;
        let begin = clock.monotonic();
        let snapshot = Snapshot::read(context, client, Some(&previous)).await.map(Arc::new);
        pause = PAUSE_MIN.max(clock.monotonic().since(begin) * LOAD_DIVISOR);
        if let Ok(snapshot) = &snapshot {
            previous = Arc::clone(snapshot);
        }
        if sender.send(snapshot).await.is_err() {
            return;
        }
    }
}

/// Shows snapshots and handles keys until the user quits.
async fn show(
    terminal: &mut DefaultTerminal,
    first: Arc<Snapshot>,
    mut snapshots: mpsc::Receiver<Result<Arc<Snapshot>>>,
) -> Result<()> {
    let mut screen = Screen::new(first);
    let mut keys = read_keys();
    loop {
        terminal.draw(|frame| draw::draw(frame, &screen))?;
        tokio::select! {
            key = keys.recv() => match key {
                Some(key) if screen.press(key) => {}
                _ => return Ok(()),
            },
            Some(snapshot) = snapshots.recv() => match snapshot {
                Ok(snapshot) => screen.update(snapshot),
                Err(failure) => screen.problem = Some(failure.message),
            },
        }
    }
}

/// Pressed keys. A thread reads them, because the terminal blocks.
fn read_keys() -> mpsc::Receiver<KeyEvent> {
    let (sender, receiver) = mpsc::channel(KEYS_MAX);
    thread::spawn(move || {
        while let Ok(event) = event::read() {
            let Event::Key(key) = event else { continue };
            if key.kind == KeyEventKind::Press && sender.blocking_send(key).is_err() {
                return;
            }
        }
    });
    receiver
}
