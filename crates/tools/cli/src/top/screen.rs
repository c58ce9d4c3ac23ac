//! State of the screen: list, selection and filter, changed by keys as in k9s.

use std::sync::Arc;

use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

use super::snapshot::{Line, Snapshot, View};

/// What the last line shows.
pub(super) const HELP: &str =
    "1 nodes  2 topics  3 groups  / filter  enter partitions  esc back  q quit";

pub(super) struct Screen {
    pub snapshot: Arc<Snapshot>,
    pub view: View,
    /// The topic or group whose partitions are shown.
    pub opened: Option<String>,
    pub selected: usize,
    pub filter: String,
    /// Whether keys change the filter.
    pub is_typing: bool,
    /// Why the shown state is old.
    pub problem: Option<String>,
}

impl Screen {
    pub fn new(snapshot: Arc<Snapshot>) -> Self {
        Self {
            snapshot,
            view: View::Groups,
            opened: None,
            selected: 0,
            filter: String::new(),
            is_typing: false,
            problem: None,
        }
    }

    pub fn update(&mut self, snapshot: Arc<Snapshot>) {
        self.snapshot = snapshot;
        self.problem = None;
    }

    /// The titles and the lines that match the filter.
    pub fn lines(&self) -> (&'static [&'static str], Vec<Line>) {
        let (titles, mut lines) = match &self.opened {
            Some(name) => self.snapshot.partitions(self.view, name),
            None => (Snapshot::titles(self.view), self.snapshot.lines(self.view)),
        };
        lines.retain(|line| line.name.contains(&self.filter));
        (titles, lines)
    }

    /// Handles a key. Returns false to quit.
    pub fn press(&mut self, key: KeyEvent) -> bool {
        if key.modifiers.contains(KeyModifiers::CONTROL) {
            return key.code != KeyCode::Char('c');
        }
        if self.is_typing {
            match key.code {
                KeyCode::Char(c) => self.filter.push(c),
                KeyCode::Backspace => drop(self.filter.pop()),
                KeyCode::Esc => {
                    self.filter.clear();
                    self.is_typing = false;
                }
                _ => self.is_typing = false,
            }
            self.selected = 0;
            return true;
        }
        let last = self.lines().1.len().saturating_sub(1);
        match key.code {
            KeyCode::Char('q') => return false,
            KeyCode::Char('1') => self.show(View::Nodes),
            KeyCode::Char('2') => self.show(View::Topics),
            KeyCode::Char('3') => self.show(View::Groups),
            KeyCode::Tab => self.show(match self.view {
                View::Nodes => View::Topics,
                View::Topics => View::Groups,
                View::Groups => View::Nodes,
            }),
            KeyCode::Char('/') => self.is_typing = true,
            KeyCode::Char('j') | KeyCode::Down => self.selected += 1,
            KeyCode::Char('k') | KeyCode::Up => self.selected = self.selected.saturating_sub(1),
            KeyCode::Char('g') | KeyCode::Home => self.selected = 0,
            KeyCode::Char('G') | KeyCode::End => self.selected = last,
            KeyCode::Enter if self.opened.is_none() && self.view != View::Nodes => self.open(),
            KeyCode::Esc => {
                if self.opened.take().is_none() {
                    self.filter.clear();
                }
                self.selected = 0;
            }
            _ => {}
        }
        self.selected = self.selected.min(last);
        true
    }

    fn show(&mut self, view: View) {
        self.view = view;
        self.opened = None;
        self.selected = 0;
        self.filter.clear();
    }

    fn open(&mut self) {
        self.opened = self.lines().1.into_iter().nth(self.selected).map(|line| line.name);
        self.selected = 0;
        self.filter.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn press(screen: &mut Screen, keys: &[KeyCode]) -> bool {
        keys.iter().all(|key| screen.press(KeyEvent::new(*key, KeyModifiers::NONE)))
    }

    #[test]
    fn keys_change_list_and_filter() {
        let mut screen = Screen::new(Arc::default());
        assert!(press(&mut screen, &[KeyCode::Char('2'), KeyCode::Char('/'), KeyCode::Char('q')]));
        assert_eq!((screen.view, screen.filter.as_str()), (View::Topics, "q"));
        assert!(press(&mut screen, &[KeyCode::Enter, KeyCode::Char('j'), KeyCode::Esc]));
        assert_eq!((screen.filter.as_str(), screen.selected), ("", 0));
        assert!(!press(&mut screen, &[KeyCode::Char('q')]));
        let interrupt = KeyEvent::new(KeyCode::Char('c'), KeyModifiers::CONTROL);
        assert!(!screen.press(interrupt));
    }
}
