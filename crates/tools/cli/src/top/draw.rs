//! Drawing of the screen.

use ratatui::{
    Frame,
    layout::{Constraint, Layout},
    style::{Color, Modifier, Style},
    text::{Line, Span},
    widgets::{Cell, Row, Table, TableState},
};
use unicode_width::UnicodeWidthStr as _;

use super::{
    screen::{HELP, Screen},
    snapshot::View,
};

/// The widest name that is not shortened.
const NAME_WIDTH_MAX: usize = 60;

pub(super) fn draw(frame: &mut Frame<'_>, screen: &Screen) {
    let areas = Layout::vertical([
        Constraint::Length(1),
        Constraint::Length(1),
        Constraint::Min(1),
        Constraint::Length(1),
    ]);
    let [head, _, body, foot] = areas.areas(frame.area());
    frame.render_widget(title(screen), head);
    let (titles, lines) = screen.lines();
    let name = lines.iter().map(|line| line.name.width()).max().unwrap_or(0);
    let name = name.clamp(12, NAME_WIDTH_MAX) as u16;
    let width = |index: usize| {
        let cells = lines.iter().filter_map(|line| line.cells.get(index));
        let title = titles.get(index).map_or(0, |title| title.len());
        cells.map(|cell| cell.width()).max().unwrap_or(0).max(title) as u16
    };
    let widths: Vec<u16> = std::iter::once(name).chain((0..titles.len()).map(width)).collect();
    let first = match (&screen.opened, screen.view) {
        (Some(_), _) => "PARTITION",
        (None, View::Nodes) => "NODE",
        (None, View::Topics) => "TOPIC",
        (None, View::Groups) => "GROUP",
    };
    let bold = Style::new().add_modifier(Modifier::BOLD);
    let header = Row::new(std::iter::once(&first).chain(titles).map(|title| Cell::from(*title)));
    let rows = lines.iter().map(|line| {
        Row::new(
            std::iter::once(&line.name).chain(&line.cells).map(|cell| Cell::from(cell.as_str())),
        )
    });
    let table = Table::new(rows, widths.into_iter().map(Constraint::Length))
        .header(header.style(bold))
        .column_spacing(2)
        .row_highlight_style(Style::new().add_modifier(Modifier::REVERSED));
    let mut state = TableState::new().with_selected(Some(screen.selected));
    frame.render_stateful_widget(table, body, &mut state);
    let foot_text = match screen.is_typing || !screen.filter.is_empty() {
        true => format!("/{}", screen.filter),
        false => HELP.to_owned(),
    };
    frame.render_widget(Line::styled(foot_text, Style::new().add_modifier(Modifier::DIM)), foot);
}

fn title(screen: &Screen) -> Line<'_> {
    let snapshot = &screen.snapshot;
    let is_healthy = snapshot.health == "healthy";
    let color = if is_healthy { Color::Green } else { Color::Red };
    let mut spans = vec![
        Span::raw(format!("cluster {}: ", snapshot.cluster)),
        Span::styled(snapshot.health.as_str(), Style::new().fg(color)),
    ];
    if let Some(name) = &screen.opened {
        spans.push(Span::raw(format!("  >  {name}")));
    }
    if let Some(problem) = &screen.problem {
        spans.push(Span::styled(format!("  (old state: {problem})"), Style::new().fg(Color::Red)));
    }
    Line::from(spans)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use ratatui::{Terminal, backend::TestBackend};

    use super::*;

    #[test]
    fn an_empty_cluster_shows_titles_and_keys() {
        let mut terminal = Terminal::new(TestBackend::new(80, 6)).unwrap();
        let screen = Screen::new(Arc::default());
        terminal.draw(|frame| draw(frame, &screen)).unwrap();
        let text: String =
            terminal.backend().buffer().content().iter().map(|cell| cell.symbol()).collect();
        assert!(text.contains("GROUP") && text.contains("CHANGE/S"), "{text}");
        assert!(text.contains("q quit"), "{text}");
    }
}
