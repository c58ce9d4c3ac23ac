//! The form of a line that the producer reads: headers, key and value.

use bytes::Bytes;
use chronik_cli::Failure;
use chronik_client::{Record, RecordHeader};

use crate::{Result, properties::Properties};

pub(super) struct LineFormat {
    headers: Option<HeaderFormat>,
    key_separator: Option<String>,
    null_marker: Option<String>,
    /// Whether a line without a separator is only a value.
    ignores_errors: bool,
}

struct HeaderFormat {
    /// The text after all headers.
    delimiter: String,
    /// The text between two headers.
    separator: String,
    /// The text between a name and its value.
    name_separator: String,
}

impl LineFormat {
    pub fn new(mut properties: Properties) -> Result<Self> {
        let mut separator = |name: &str, default: &str| {
            let text = Some(properties.text_or(name, default)).filter(|text| !text.is_empty());
            text.ok_or_else(|| Failure::other(format!("{name} is empty")))
        };
        let key_separator = separator("key.separator", "\t")?;
        let headers = HeaderFormat {
            delimiter: separator("headers.delimiter", "\t")?,
            separator: separator("headers.separator", ",")?,
            name_separator: separator("headers.key.separator", ":")?,
        };

        let format = Self {
            headers: properties.take("parse.headers", false)?.then_some(headers),
            key_separator: properties.take("parse.key", false)?.then_some(key_separator),
            null_marker: properties.text("null.marker"),
            ignores_errors: properties.take("ignore.error", false)?,
        };
        properties.reject_others("produce").map(|()| format)
    }

    fn nullable(&self, text: &str) -> Option<Bytes> {
        (self.null_marker.as_deref() != Some(text)).then(|| Bytes::from(text.to_owned()))
    }

    /// Removes the text before a separator from `rest`.
    fn take<'l>(
        &self,
        rest: &mut &'l str,
        separator: &str,
        name: &str,
    ) -> Result<Option<&'l str>, String> {
        match rest.split_once(separator) {
            Some((first, after)) => {
                *rest = after;
                Ok(Some(first))
            }
            None if self.ignores_errors => Ok(None),
            None => Err(format!("no {name} was found")),
        }
    }

    pub fn parse(&self, mut line: &str) -> Result<Record, String> {
        let mut record = Record::default();
        if let Some(HeaderFormat { delimiter, separator, name_separator }) = &self.headers
            && let Some(headers) = self.take(&mut line, delimiter, "headers delimiter")?
            && self.null_marker.as_deref() != Some(headers)
        {
            for mut header in headers.split(separator) {
                let name = self.take(&mut header, name_separator, "header key separator")?;
                let key = name.unwrap_or(header);
                let value = name.and_then(|_| self.nullable(header));
                record.headers.push(RecordHeader { key: key.to_owned().into(), value });
            }
        }

        if let Some(separator) = &self.key_separator {
            record.key = self
                .take(&mut line, separator, "key separator")?
                .and_then(|key| self.nullable(key));
        }
        Ok(Record { value: self.nullable(line), ..record })
    }
}
