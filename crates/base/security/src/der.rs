//! DER: the little that is needed to take certificates and keys apart and to put them together.

use x509_parser::{asn1_rs::Any, prelude::FromDer};

pub(crate) const OCTET_STRING: u8 = 0x04;
pub(crate) const SEQUENCE: u8 = 0x30;

/// The tag `[number]` of an element that contains another one.
pub(crate) const fn explicit(number: u8) -> u8 {
    0xA0 | number
}

/// The first element of `bytes`, with its tag and length.
pub(crate) fn first(bytes: &[u8]) -> Option<&[u8]> {
    let (rest, _) = Any::from_der(bytes).ok()?;
    bytes.get(..bytes.len() - rest.len())
}

/// The elements inside an element, each with its tag and length.
pub(crate) fn children(element: &[u8]) -> Option<Vec<&[u8]>> {
    let (_, parent) = Any::from_der(element).ok()?;
    let mut rest = parent.data;
    let mut children = Vec::new();
    while !rest.is_empty() {
        let child = first(rest)?;
        rest = rest.get(child.len()..)?;
        children.push(child);
    }
    Some(children)
}

/// An element with this content.
pub(crate) fn element(tag: u8, content: &[&[u8]]) -> Vec<u8> {
    let content = content.concat();
    let length = content.len().to_be_bytes().into_iter().skip_while(|byte| *byte == 0);
    let length: Vec<u8> = length.collect();
    let header = match content.len() {
        short @ 0..0x80 => vec![tag, short as u8],
        _ => [vec![tag, 0x80 | length.len() as u8], length].concat(),
    };
    [header, content].concat()
}
