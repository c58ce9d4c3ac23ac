//! Standard output: results as tables, JSON, YAML or by a template.

use std::{
    io::{self, IsTerminal, Write},
    time::Duration,
};

use chronik_admin::lookup::Unchecked;
pub(crate) use chronik_admin::text::plain;
use serde::Serialize;
use serde_json::Value;

use crate::{
    columns::{Column, table},
    failure::{Failure, Result},
    format::Format,
    options::Global,
    template::{Part, Template},
};

/// Interval in which a closed pipe is detected while there is no output.
const PIPE_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Standard output.
#[derive(Clone, Debug)]
pub struct Output {
    /// The format of results.
    pub format: Format,
    /// Whether progress and confirmations are suppressed.
    pub is_quiet: bool,
}

impl Output {
    /// The output that the user has selected.
    #[must_use]
    pub fn new(global: &Global) -> Self {
        Self { format: global.format.clone(), is_quiet: global.quiet }
    }

    /// Whether results are printed as text, and not in a format for programs.
    pub(crate) fn is_for_people(&self) -> bool {
        matches!(self.format, Format::Table | Format::Wide)
    }

    /// Whether results are printed as JSON or YAML.
    pub(crate) fn is_structured(&self) -> bool {
        matches!(self.format, Format::Json | Format::Yaml)
    }

    /// Whether standard output is a terminal.
    #[must_use]
    pub fn is_terminal(&self) -> bool {
        io::stdout().is_terminal()
    }

    /// The width of the terminal; `None` in a pipe.
    #[must_use]
    pub fn width(&self) -> Option<usize> {
        let size = rustix::termios::tcgetwinsize(io::stdout()).ok()?;
        Some(usize::from(size.ws_col)).filter(|width| *width > 0)
    }

    /// Whether the output contains any of these fields, which take more time. Tables contain them only with
    /// `-f wide`.
    pub(crate) fn needs(&self, fields: &[&str]) -> bool {
        match &self.format {
            Format::Table => false,
            Format::Wide | Format::Json | Format::Yaml | Format::Parquet | Format::Csv => true,
            Format::Template(template) => template.0.parts.iter().any(|part| match part {
                Part::Field(name) => fields.contains(&name.as_str()),
                Part::Text(_) => false,
            }),
        }
    }

    /// Prints rows. `columns` are those of a table.
    ///
    /// # Errors
    /// The output cannot be written, or the template contains an unknown field.
    pub fn rows<R: Serialize>(&self, columns: &[Column<R>], rows: &[R]) -> Result<()> {
        match &self.format {
            Format::Table | Format::Wide if rows.is_empty() => Ok(()),
            Format::Table | Format::Wide => self.text(&table(columns, rows, self.width())),
            _ => self.value(&rows),
        }
    }

    /// Prints an object. `text` creates the form for people.
    ///
    /// # Errors
    /// The output cannot be written, or the template contains an unknown field.
    pub(crate) fn object(
        &self,
        object: &impl Serialize,
        text: impl FnOnce() -> String,
    ) -> Result<()> {
        match &self.format {
            Format::Table | Format::Wide => self.text(&text()),
            _ => self.value(object),
        }
    }

    fn value(&self, value: &impl Serialize) -> Result<()> {
        let failed = |error: &dyn std::fmt::Display| Failure::other(format!("output: {error}"));
        let text = match &self.format {
            Format::Yaml => serde_saphyr::to_string(value).map_err(|error| failed(&error))?,
            Format::Template(template) => {
                let value = serde_json::to_value(value).map_err(|error| failed(&error))?;
                return self.bytes(&expand(&template.0, &value)?);
            }
            _ => serde_json::to_string_pretty(value).map_err(|error| failed(&error))? + "\n",
        };
        self.bytes(text.as_bytes())
    }

    /// Prints the result of a change, which consists of sentences. In JSON and YAML, they are the field `message`.
    pub(crate) fn message(&self, text: &str) -> Result<()> {
        match self.is_structured() {
            true if text.is_empty() => Ok(()),
            true => self.value(&serde_json::json!({ "message": text.trim_end() })),
            false => self.text(text),
        }
    }

    /// Prints text, without its colours unless the terminal supports them.
    ///
    /// # Errors
    /// The output cannot be written.
    pub fn text(&self, text: &str) -> Result<()> {
        write(anstream::stdout().lock(), text.as_bytes())
    }

    /// Prints bytes unchanged.
    ///
    /// # Errors
    /// The output cannot be written.
    pub(crate) fn bytes(&self, bytes: &[u8]) -> Result<()> {
        write(io::stdout().lock(), bytes)
    }

    /// Prints a message for people to standard error, unless the output is quiet.
    pub fn note(&self, text: &str) {
        if !self.is_quiet {
            write_error(&format!("{text}\n"));
        }
    }

    /// Notes what a result lacks. Before a change, that is a warning instead.
    pub fn unchecked(&self, unchecked: &Unchecked) {
        for sentence in unchecked.sentences() {
            self.note(&plain(&sentence));
        }
    }
}

/// A closed pipe is no error, so that it neither interrupts a change nor hides a failure. Commands without end wait for
/// [`closed_pipe`].
fn write(mut out: impl Write, bytes: &[u8]) -> Result<()> {
    match out.write_all(bytes).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
        _ => Ok(()),
    }
}

/// Writes to standard error. Unlike `eprint!`, it does not panic if that is closed.
pub(crate) fn write_error(text: &str) {
    let _ = anstream::stderr().write_all(text.as_bytes());
}

/// Prints warnings, also with `--quiet`: they say that a change does not do what the user expects.
pub(crate) fn warn(warnings: &[String]) {
    for warning in warnings {
        write_error(&format!("Warning: {}\n", plain(warning)));
    }
}

/// Completes when the reader of standard output has ended.
pub(crate) async fn closed_pipe() {
    use rustix::event::{PollFd, PollFlags, Timespec, poll};
    loop {
        tokio::time::sleep(PIPE_CHECK_INTERVAL).await;
        let stdout = io::stdout();
        let mut descriptors = [PollFd::new(&stdout, PollFlags::empty())];
        let polled = poll(&mut descriptors, Some(&Timespec { tv_sec: 0, tv_nsec: 0 }));
        let events = descriptors.first().map(PollFd::revents).unwrap_or_else(PollFlags::empty);
        if polled.is_ok() && events.intersects(PollFlags::ERR | PollFlags::HUP) {
            return;
        }
    }
}

/// Expands a template for an object, or for each object of an array.
fn expand(template: &Template, value: &Value) -> Result<Vec<u8>> {
    let rows = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    let mut text = Vec::new();
    for row in rows {
        for part in &template.parts {
            match part {
                Part::Text(literal) => text.extend_from_slice(literal),
                Part::Field(name) => match row.get(name) {
                    Some(Value::String(value)) => text.extend_from_slice(value.as_bytes()),
                    Some(Value::Null) => text.push(b'-'),
                    Some(value) => text.extend_from_slice(value.to_string().as_bytes()),
                    None => return Err(unknown_field(name, row)),
                },
            }
        }
    }
    Ok(text)
}

fn unknown_field(name: &str, row: &Value) -> Failure {
    let known: Vec<&str> =
        row.as_object().into_iter().flat_map(|row| row.keys()).map(|key| &**key).collect();
    Failure::usage(format!("the template contains the unknown field `{name}`"))
        .help(format!("The fields are {}.", known.join(", ")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn templates_are_expanded_for_each_row() {
        let rows = json!([{"name": "a", "size": 5}, {"name": "b", "size": null}]);
        let template = "%{name}=%{size};".parse().unwrap();
        assert_eq!(expand(&template, &rows).unwrap(), b"a=5;b=-;");
        let failure = expand(&"%{nam}".parse().unwrap(), &rows).unwrap_err();
        assert!(failure.to_string().contains("The fields are name, size."), "{failure}");
    }
}
