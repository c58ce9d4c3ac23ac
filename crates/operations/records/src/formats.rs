//! The formats of Kafka's own serializers, such as `LongSerializer`. Their bytes do not say what they are, so the user does.

use std::{fmt, str::FromStr};

use chronik_client::Record;
use chronik_registry_client::Part;
use chronik_schema::framing::Guid;

/// The format of a key or a value. Numbers are big-endian.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Text in UTF-8.
    String,
    /// An integer of two bytes.
    Short,
    /// An integer of four bytes.
    Int,
    /// An integer of eight bytes.
    Long,
    /// A floating-point number of four bytes.
    Float,
    /// A floating-point number of eight bytes.
    Double,
    /// The byte 0 or 1.
    Boolean,
    /// The text of a UUID in lower case.
    Uuid,
    /// Any bytes, shown as hexadecimal digits.
    Hex,
}

/// The formats that the user has named.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Formats {
    /// That of the keys.
    pub key: Option<Format>,
    /// That of the values.
    pub value: Option<Format>,
}

impl Formats {
    /// The format of one part.
    #[must_use]
    pub fn of(self, part: Part) -> Option<Format> {
        match part {
            Part::Key => self.key,
            Part::Value => self.value,
        }
    }

    /// Replaces the text of each part that has a format by its bytes. Null remains null.
    ///
    /// # Errors
    /// A text does not have its format.
    pub fn encode(self, record: &mut Record) -> Result<(), String> {
        for part in [Part::Key, Part::Value] {
            let (Some(format), Some(text)) = (self.of(part), part.of(record)) else { continue };
            let misfit =
                |cause| format!("the {} does not have the format {format}: {cause}", part.name());
            *part.of_mut(record) = Some(format.encode(text).map_err(misfit)?.into());

            // The header of a copied record would name a schema for these bytes.
            record.headers.retain(|header| header.key != part.header().as_bytes());
        }
        Ok(())
    }
}

impl Format {
    /// All formats.
    pub const ALL: [Self; 9] = [
        Self::String,
        Self::Short,
        Self::Int,
        Self::Long,
        Self::Float,
        Self::Double,
        Self::Boolean,
        Self::Uuid,
        Self::Hex,
    ];

    /// Its name in options and requests.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::String => "string",
            Self::Short => "short",
            Self::Int => "int",
            Self::Long => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::Boolean => "boolean",
            Self::Uuid => "uuid",
            Self::Hex => "hex",
        }
    }

    /// The format that bytes which are no text probably have, for a hint.
    #[must_use]
    pub fn guess(bytes: &[u8]) -> Option<Self> {
        match bytes.len() {
            _ if is_text(bytes) => None,
            4 => Some(Self::Int),
            8 => Some(Self::Long),
            _ => None,
        }
    }

    /// The text of stored bytes. [`Self::encode`] returns the same bytes for it, except for the payload of a NaN.
    ///
    /// # Errors
    /// The bytes do not have this format.
    pub fn decode(self, bytes: &[u8]) -> Result<String, String> {
        let text = || str::from_utf8(bytes).map_err(|_| "it is not UTF-8".to_owned());
        Ok(match self {
            Self::String => text()?.to_owned(),
            Self::Short => i16::from_be_bytes(self.sized(bytes)?).to_string(),
            Self::Int => i32::from_be_bytes(self.sized(bytes)?).to_string(),
            Self::Long => i64::from_be_bytes(self.sized(bytes)?).to_string(),
            Self::Float => float_text(f32::from_be_bytes(self.sized(bytes)?)),
            Self::Double => float_text(f64::from_be_bytes(self.sized(bytes)?)),
            Self::Boolean => match self.sized(bytes)? {
                [byte @ (0 | 1)] => (byte == 1).to_string(),
                [byte] => return Err(format!("a boolean is {byte}, and not 0 or 1")),
            },
            Self::Uuid => match text()? {
                text if uuid(text).is_some_and(|lower| lower == text) => text.to_owned(),
                _ => return Err("it is no UUID in lower case".to_owned()),
            },
            Self::Hex => hex::encode(bytes),
        })
    }

    /// The bytes that Kafka's serializer writes for this text.
    ///
    /// # Errors
    /// What the text should be.
    pub fn encode(self, text: &[u8]) -> Result<Vec<u8>, String> {
        let whole = str::from_utf8(text).map_err(|_| "it is binary, and not text".to_owned())?;
        let word = whole.trim();
        let encoded = match self {
            Self::String => Some(text.to_vec()),
            Self::Short => word.parse().ok().map(|number| i16::to_be_bytes(number).into()),
            Self::Int => word.parse().ok().map(|number| i32::to_be_bytes(number).into()),
            Self::Long => word.parse().ok().map(|number| i64::to_be_bytes(number).into()),
            Self::Float => float(word).map(|number| f32::to_be_bytes(number).into()),
            Self::Double => float(word).map(|number| f64::to_be_bytes(number).into()),
            Self::Boolean => word.parse::<bool>().ok().map(|flag| vec![u8::from(flag)]),
            Self::Uuid => uuid(word).map(String::into_bytes),
            Self::Hex => hex::decode(word.replace(' ', "")).ok(),
        };
        encoded.ok_or_else(|| {
            format!("expected {}, found `{}`", self.expectation(), crate::select::shortened(whole))
        })
    }

    fn expectation(self) -> &'static str {
        match self {
            Self::String => "text",
            Self::Short => "an integer from -32768 to 32767",
            Self::Int => "an integer from -2147483648 to 2147483647",
            Self::Long => "an integer of 64 bits",
            Self::Float => "a number in the range of a float",
            Self::Double => "a number in the range of a double",
            Self::Boolean => "true or false",
            Self::Uuid => "a UUID such as 123e4567-e89b-12d3-a456-426614174000",
            Self::Hex => "pairs of hexadecimal digits",
        }
    }

    fn sized<const BYTES: usize>(self, bytes: &[u8]) -> Result<[u8; BYTES], String> {
        let misfit = |_| format!("the format {self} has {BYTES} bytes, but it has {}", bytes.len());
        bytes.try_into().map_err(misfit)
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Format {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        // Java's class is `IntegerSerializer`.
        let name = if name == "integer" { "int" } else { name };
        let found = Self::ALL.into_iter().find(|format| format.name() == name);
        found.ok_or_else(|| format!("expected one of {}", Self::ALL.map(Self::name).join(", ")))
    }
}

/// Whether a person could have typed these bytes.
pub(crate) fn is_text(bytes: &[u8]) -> bool {
    let is_typed = |character: char| !character.is_control() || character.is_whitespace();
    str::from_utf8(bytes).is_ok_and(|text| text.chars().all(is_typed))
}

fn uuid(text: &str) -> Option<String> {
    Some(Guid::parse(text)?.to_string()).filter(|lower| lower.eq_ignore_ascii_case(text))
}

/// The shortest text that gives the same number, with Java's name for infinity.
fn float_text(number: impl fmt::Debug) -> String {
    format!("{number:?}").replace("inf", "Infinity")
}

/// `None` also for a number that is too large, which the parser rounds to infinity.
fn float<F: FromStr + Into<f64> + Copy>(word: &str) -> Option<F> {
    let number: F = word.parse().ok()?;
    let has_digits = word.contains(|character: char| character.is_ascii_digit());
    (number.into().is_finite() || !has_digits).then_some(number)
}

#[cfg(test)]
mod tests {
    use chronik_env::Rng;

    use super::*;

    #[test]
    fn the_bytes_are_those_of_kafkas_serializers() {
        for (format, text, hex) in [
            (Format::Short, "-2", "fffe"),
            (Format::Int, "42", "0000002a"),
            (Format::Long, "9007199254740993", "0020000000000001"),
            (Format::Float, "0.1", "3dcccccd"),
            (Format::Float, "NaN", "7fc00000"),
            (Format::Double, "-Infinity", "fff0000000000000"),
            (Format::Double, "1.0", "3ff0000000000000"),
            (Format::Boolean, "true", "01"),
            (Format::String, " é", "20c3a9"),
            (Format::Hex, "00ff", "00ff"),
        ] {
            let bytes = hex::decode(hex).unwrap();
            assert_eq!(format.encode(text.as_bytes()).unwrap(), bytes, "{text}");
            assert_eq!(format.decode(&bytes).unwrap(), text);
        }
    }

    #[test]
    fn other_text_is_refused() {
        for (format, text) in [
            (Format::Short, "32768"),
            (Format::Int, "1.5"),
            (Format::Long, ""),
            (Format::Float, "1e39"),
            (Format::Boolean, "1"),
            (Format::Uuid, "123e4567e89b12d3a456426614174000"),
            (Format::Hex, "0f0"),
            (Format::Hex, "+f"),
        ] {
            assert!(format.encode(text.as_bytes()).unwrap_err().starts_with("expected"), "{text}");
        }
    }

    #[test]
    fn what_is_read_is_written_again() {
        let rng = Rng::from_seed(1);
        for _ in 0..5_000 {
            let bytes = Vec::from_iter((0..rng.below(9)).map(|_| rng.below(256) as u8));
            for format in Format::ALL {
                let Ok(text) = format.decode(&bytes) else { continue };
                assert!(
                    text == "NaN" || format.encode(text.as_bytes()).unwrap() == bytes,
                    "{text}"
                );
            }
        }
    }
}
