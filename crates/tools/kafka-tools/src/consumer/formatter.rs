//! The line that the consumer prints for a record.

use bytes::Bytes;
use chronik_cli::Failure;
use chronik_client::{ConsumedRecord, RecordHeader};

use crate::{Result, output::java_number, properties::Properties};

pub(super) struct Formatter {
    fields: Vec<Field>,
    key: Deserializer,
    value: Deserializer,
    header: Deserializer,
    separator: String,
    header_separator: String,
    line_end: String,
    null: String,
}

/// The classes of `--formatter` that need no Java code.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FormatterClass {
    Default,
    NoOp,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Field {
    Timestamp,
    Partition,
    Offset,
    Headers,
    Key,
    Value,
}

/// The property that selects each field, in the order of a line.
const FIELDS: [(&str, Field); 6] = [
    ("print.timestamp", Field::Timestamp),
    ("print.partition", Field::Partition),
    ("print.offset", Field::Offset),
    ("print.headers", Field::Headers),
    ("print.key", Field::Key),
    ("print.value", Field::Value),
];

#[derive(Clone, Copy)]
enum Deserializer {
    Text,
    Short,
    Integer,
    Long,
    Float,
    Double,
}

impl FormatterClass {
    pub fn parse(class: &str) -> Result<Self, &'static str> {
        let package = ["org.apache.kafka.tools.consumer.", "kafka.tools."];
        match package.iter().find_map(|package| class.strip_prefix(package)) {
            Some("DefaultMessageFormatter") => Ok(Self::Default),
            Some("NoOpMessageFormatter") => Ok(Self::NoOp),
            _ => Err("Java classes cannot be loaded; use --formatter-property, \
                      or `chronik consume` with --format or --decode"),
        }
    }
}

impl Formatter {
    pub fn new(class: FormatterClass, mut properties: Properties) -> Result<Self> {
        let mut fields = Vec::new();
        for (name, field) in FIELDS {
            if properties.take(name, field == Field::Value)? && class == FormatterClass::Default {
                fields.push(field);
            }
        }
        for name in ["print.epoch", "print.delivery"] {
            if properties.take(name, false)? {
                return Err(Failure::other(format!(
                    "{name}: this consumer does not have that field; remove the property"
                )));
            }
        }

        let formatter = Self {
            fields,
            key: Deserializer::take(&mut properties, "key.deserializer")?,
            value: Deserializer::take(&mut properties, "value.deserializer")?,
            header: Deserializer::take(&mut properties, "headers.deserializer")?,
            separator: properties.text_or("key.separator", "\t"),
            header_separator: properties.text_or("headers.separator", ","),
            line_end: properties.text_or("line.separator", "\n"),
            null: properties.text_or("null.literal", "null"),
        };
        properties.reject_others("consume")?;
        Ok(formatter)
    }

    /// Fails if a deserializer cannot read its field.
    pub fn line(&self, consumed: &ConsumedRecord) -> Result<Vec<u8>, String> {
        let ConsumedRecord { partition, offset, record, .. } = consumed;
        let mut texts = Vec::new();
        for field in &self.fields {
            texts.push(match field {
                Field::Timestamp => format!("CreateTime:{}", record.timestamp.0).into_bytes(),
                Field::Partition => format!("Partition:{}", partition.partition).into_bytes(),
                Field::Offset => format!("Offset:{offset}").into_bytes(),
                Field::Headers => self.headers(&record.headers)?,
                Field::Key => self.nullable(self.key, record.key.as_ref())?,
                Field::Value => self.nullable(self.value, record.value.as_ref())?,
            });
        }

        let mut line = texts.join(self.separator.as_bytes());
        if !texts.is_empty() {
            line.extend(self.line_end.as_bytes());
        }
        Ok(line)
    }

    fn headers(&self, headers: &[RecordHeader]) -> Result<Vec<u8>, String> {
        if headers.is_empty() {
            return Ok(b"NO_HEADERS".to_vec());
        }

        let mut texts = Vec::new();
        for RecordHeader { key, value } in headers {
            texts.push([&key[..], b":", &self.nullable(self.header, value.as_ref())?].concat());
        }
        Ok(texts.join(self.header_separator.as_bytes()))
    }

    fn nullable(
        &self,
        deserializer: Deserializer,
        bytes: Option<&Bytes>,
    ) -> Result<Vec<u8>, String> {
        match bytes {
            Some(bytes) => deserializer.text(bytes),
            None => Ok(self.null.clone().into_bytes()),
        }
    }
}

impl Deserializer {
    fn take(properties: &mut Properties, name: &str) -> Result<Self> {
        let Some(class) = properties.text(name) else { return Ok(Self::Text) };
        match class.trim().rsplit('.').next() {
            Some("StringDeserializer" | "UUIDDeserializer") => Ok(Self::Text),
            Some("ShortDeserializer") => Ok(Self::Short),
            Some("IntegerDeserializer") => Ok(Self::Integer),
            Some("LongDeserializer") => Ok(Self::Long),
            Some("FloatDeserializer") => Ok(Self::Float),
            Some("DoubleDeserializer") => Ok(Self::Double),
            _ => Err(Failure::other(format!(
                "{name}: only Kafka's classes for text and numbers are supported; omit it for \
                 the stored bytes, or use `chronik consume --decode` for records with a schema"
            ))),
        }
    }

    fn text(self, bytes: &[u8]) -> Result<Vec<u8>, String> {
        let number = match self {
            Self::Text => return Ok(bytes.to_vec()),
            Self::Short => i16::from_be_bytes(exactly(bytes)?).to_string(),
            Self::Integer => i32::from_be_bytes(exactly(bytes)?).to_string(),
            Self::Long => i64::from_be_bytes(exactly(bytes)?).to_string(),
            Self::Float => java_number(f32::from_be_bytes(exactly(bytes)?)),
            Self::Double => java_number(f64::from_be_bytes(exactly(bytes)?)),
        };
        Ok(number.into_bytes())
    }
}

fn exactly<const N: usize>(bytes: &[u8]) -> Result<[u8; N], String> {
    bytes.try_into().map_err(|_| format!("the deserializer needs {N} bytes, not {}", bytes.len()))
}
