//! Conversion of MsgPack to JSON text, with exact integers and the original order of keys.
//!
//! Lengths in the input reserve no memory: each byte that is read adds at most 10 bytes to the text.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Buf as _;
use rmp::Marker;

use crate::limits::DEPTH_MAX;

/// The JSON text of exactly one value. `None` if the value is invalid, too deep, or has keys that are not scalars.
#[must_use]
pub fn to_json(bytes: &[u8]) -> Option<String> {
    let mut decoder = Decoder { rest: bytes, json: String::new() };
    decoder.value(DEPTH_MAX)?;
    decoder.rest.is_empty().then_some(decoder.json)
}

/// The JSON text of bytes of unknown format, if they are a map or array. Other bytes are too often valid by chance.
#[must_use]
pub fn detect(bytes: &[u8]) -> Option<String> {
    let is_container = matches!(
        Marker::from_u8(*bytes.first()?),
        Marker::FixMap(_)
            | Marker::Map16
            | Marker::Map32
            | Marker::FixArray(_)
            | Marker::Array16
            | Marker::Array32
    );
    if is_container && std::str::from_utf8(bytes).is_err() { to_json(bytes) } else { None }
}

struct Decoder<'b> {
    rest: &'b [u8],
    json: String,
}

impl<'b> Decoder<'b> {
    /// Converts a value with at most `levels` nested maps and arrays.
    fn value(&mut self, levels: usize) -> Option<()> {
        let marker = Marker::from_u8(self.rest.try_get_u8().ok()?);
        let length = self.length(marker)?;
        let text = match marker {
            Marker::Null => "null".to_owned(),
            Marker::True => "true".to_owned(),
            Marker::False => "false".to_owned(),
            Marker::FixPos(number) => number.to_string(),
            Marker::FixNeg(number) => number.to_string(),
            Marker::U8 => self.rest.try_get_u8().ok()?.to_string(),
            Marker::U16 => self.rest.try_get_u16().ok()?.to_string(),
            Marker::U32 => self.rest.try_get_u32().ok()?.to_string(),
            Marker::U64 => self.rest.try_get_u64().ok()?.to_string(),
            Marker::I8 => self.rest.try_get_i8().ok()?.to_string(),
            Marker::I16 => self.rest.try_get_i16().ok()?.to_string(),
            Marker::I32 => self.rest.try_get_i32().ok()?.to_string(),
            Marker::I64 => self.rest.try_get_i64().ok()?.to_string(),
            Marker::F32 => float(self.rest.try_get_f32().ok()?),
            Marker::F64 => float(self.rest.try_get_f64().ok()?),
            Marker::FixStr(_) | Marker::Str8 | Marker::Str16 | Marker::Str32 => {
                serde_json::to_string(std::str::from_utf8(self.bytes(length)?).ok()?).ok()?
            }
            Marker::Bin8 | Marker::Bin16 | Marker::Bin32 => {
                format!(r#"{{"base64":"{}"}}"#, STANDARD.encode(self.bytes(length)?))
            }
            Marker::FixExt1
            | Marker::FixExt2
            | Marker::FixExt4
            | Marker::FixExt8
            | Marker::FixExt16
            | Marker::Ext8
            | Marker::Ext16
            | Marker::Ext32 => {
                let kind = self.rest.try_get_i8().ok()?;
                format!(r#"{{"ext":{kind},"base64":"{}"}}"#, STANDARD.encode(self.bytes(length)?))
            }
            Marker::FixArray(_) | Marker::Array16 | Marker::Array32 => {
                return self.entries(false, length, levels.checked_sub(1)?);
            }
            Marker::FixMap(_) | Marker::Map16 | Marker::Map32 => {
                return self.entries(true, length, levels.checked_sub(1)?);
            }
            Marker::Reserved => return None,
        };
        self.json.push_str(&text);
        Some(())
    }

    /// Reads the number of bytes or entries; 0 for types without a length.
    fn length(&mut self, marker: Marker) -> Option<usize> {
        Some(match marker {
            Marker::FixStr(length) | Marker::FixArray(length) | Marker::FixMap(length) => {
                usize::from(length)
            }
            Marker::Str8 | Marker::Bin8 | Marker::Ext8 => usize::from(self.rest.try_get_u8().ok()?),
            Marker::Str16 | Marker::Bin16 | Marker::Ext16 | Marker::Array16 | Marker::Map16 => {
                usize::from(self.rest.try_get_u16().ok()?)
            }
            Marker::Str32 | Marker::Bin32 | Marker::Ext32 | Marker::Array32 | Marker::Map32 => {
                usize::try_from(self.rest.try_get_u32().ok()?).ok()?
            }
            Marker::FixExt1 => 1,
            Marker::FixExt2 => 2,
            Marker::FixExt4 => 4,
            Marker::FixExt8 => 8,
            Marker::FixExt16 => 16,
            _ => 0,
        })
    }

    fn bytes(&mut self, length: usize) -> Option<&'b [u8]> {
        let (bytes, rest) = self.rest.split_at_checked(length)?;
        self.rest = rest;
        Some(bytes)
    }

    fn entries(&mut self, has_keys: bool, length: usize, levels: usize) -> Option<()> {
        self.json.push(if has_keys { '{' } else { '[' });
        for index in 0..length {
            if index > 0 {
                self.json.push(',');
            }
            if has_keys {
                self.key()?;
            }
            self.value(levels)?;
        }
        self.json.push(if has_keys { '}' } else { ']' });
        Some(())
    }

    /// Keys of JSON are strings.
    fn key(&mut self) -> Option<()> {
        let start = self.json.len();
        self.value(0)?;
        match *self.json.as_bytes().get(start)? {
            b'"' => {}
            b'{' => return None,
            _ => {
                self.json.insert(start, '"');
                self.json.push('"');
            }
        }
        self.json.push(':');
        Some(())
    }
}

/// NaN and infinity become strings, because JSON has no such numbers.
fn float(number: impl Into<f64> + std::fmt::Debug + Copy) -> String {
    if f64::is_finite(number.into()) { format!("{number:?}") } else { format!("\"{number:?}\"") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_values_are_converted_exactly() {
        let cases: [(&[u8], &str); 9] = [
            (b"\xcf\xff\xff\xff\xff\xff\xff\xff\xff", "18446744073709551615"),
            (b"\xd3\x80\0\0\0\0\0\0\x01", "-9223372036854775807"),
            (b"\x95\xc0\xc2\xff\xd0\x80\xcd\x03\xb6", "[null,false,-1,-128,950]"),
            (b"\x92\xca\x3d\xcc\xcc\xcd\xca\x7f\xc0\0\0", r#"[0.1,"NaN"]"#),
            (b"\xcb\x3f\xf8\0\0\0\0\0\0", "1.5"),
            (b"\xde\0\x02\xa1z\x90\x07\x80", r#"{"z":[],"7":{}}"#),
            (b"\xd9\x02\"\n", r#""\"\n""#),
            (b"\xc4\x01\xff", r#"{"base64":"/w=="}"#),
            (b"\xd6\xff\0\0\0\x01", r#"{"ext":-1,"base64":"AAAAAQ=="}"#),
        ];
        for (bytes, json) in cases {
            assert_eq!(to_json(bytes).as_deref(), Some(json));
            assert!((0..bytes.len()).all(|end| to_json(&bytes[..end]).is_none()), "{json}");
            assert_eq!(to_json(&[bytes, bytes].concat()), None, "{json}");
        }
    }

    #[test]
    fn false_lengths_deep_values_and_compound_keys_are_rejected() {
        for marker in [0xc6, 0xc9, 0xdb, 0xdd, 0xdf] {
            assert_eq!(to_json(&[marker, 0xff, 0xff, 0xff, 0xff, 1, 1]), None);
        }
        let nested = |levels: usize| to_json(&[vec![0x91_u8; levels], vec![1]].concat());
        assert!(nested(DEPTH_MAX).is_some() && nested(DEPTH_MAX + 1).is_none());
        assert_eq!(to_json(b"\x81\x90\x01"), None);
        assert_eq!(to_json(b"\x81\xc4\0\x01"), None);
    }

    #[test]
    fn only_maps_and_arrays_are_detected() {
        assert_eq!(detect(b"\x91\x01").as_deref(), Some("[1]"));
        assert_eq!((detect(b"7"), detect(b"\xff"), detect(b"")), (None, None, None));
    }
}
