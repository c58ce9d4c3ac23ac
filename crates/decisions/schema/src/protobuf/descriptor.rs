//! `FileDescriptorProto` in base64: the form in which the serializers for Python, JavaScript and .NET send and request
//! schemas. [`numbers`] has the field numbers of `google/protobuf/descriptor.proto`.

mod numbers;
mod options;
mod read;
mod write;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

pub(super) use self::read::{Names, read};
use super::syntax::File;
use super::types::Types;
use crate::Error;

/// Codes of `FieldDescriptorProto.Type` beside the scalars.
const TYPE_GROUP: i32 = 10;
const TYPE_MESSAGE: i32 = 11;
const TYPE_ENUM: i32 = 14;

/// Codes of `FieldDescriptorProto.Label`.
const LABEL_OPTIONAL: u8 = 1;
const LABEL_REQUIRED: u8 = 2;
const LABEL_REPEATED: u8 = 3;

/// The bytes of a text that is base64, on one line or several. A `.proto` file has semicolons or braces.
pub(super) fn bytes_of(text: &str) -> Option<Vec<u8>> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=\r\n".contains(&byte);
    let text = text.trim();
    if text.is_empty() || !text.bytes().all(is_allowed) {
        return None;
    }
    super::encode::base64(&text.replace(['\r', '\n'], ""))
}

/// The descriptor of a linked file.
pub(super) fn write(file: &File, types: &Types) -> Result<String, Error> {
    write::file(file, types).map(|bytes| BASE64_STANDARD.encode(bytes))
}
