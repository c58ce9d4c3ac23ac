//! The primitives of Avro's binary encoding, for the decoder and the validator.

use chronik_types::varint;

use super::types::{Enum, Id};
use crate::Error;

/// The unread bytes of a payload.
pub(super) struct Input<'b>(pub &'b [u8]);

/// The position in the blocks of an array or map.
#[derive(Default)]
pub(super) struct Blocks {
    /// The number of unread bytes at the end of the current block, if the block states its size.
    end: Option<usize>,
}

impl<'b> Input<'b> {
    pub fn finish(&self) -> Result<(), Error> {
        match self.0.len() {
            0 => Ok(()),
            1 => Err(Error::invalid("1 byte follows the end of the value")),
            left => Err(Error::invalid(format!("{left} bytes follow the end of the value"))),
        }
    }

    #[inline]
    pub fn long(&mut self) -> Result<i64, Error> {
        varint::read_i64(&mut self.0).map_err(|_| {
            if self.0.is_empty() {
                ended()
            } else {
                Error::invalid("a number has more than 64 bits")
            }
        })
    }

    #[inline]
    pub fn int(&mut self) -> Result<i32, Error> {
        let number = self.long()?;
        i32::try_from(number)
            .map_err(|_| Error::invalid(format!("{number} is too large for an int")))
    }

    #[inline]
    pub fn boolean(&mut self) -> Result<bool, Error> {
        match self.array::<1>()? {
            [byte @ (0 | 1)] => Ok(byte == 1),
            [byte] => Err(Error::invalid(format!("a boolean is {byte}, not 0 or 1"))),
        }
    }

    #[inline]
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], Error> {
        let (bytes, rest) = self.0.split_first_chunk::<N>().ok_or_else(ended)?;
        self.0 = rest;
        Ok(*bytes)
    }

    #[inline]
    pub fn fixed(&mut self, size: usize) -> Result<&'b [u8], Error> {
        let (bytes, rest) = self.0.split_at_checked(size).ok_or_else(ended)?;
        self.0 = rest;
        Ok(bytes)
    }

    #[inline]
    pub fn bytes(&mut self) -> Result<&'b [u8], Error> {
        let length = self.length()?;
        self.fixed(length)
    }

    #[inline]
    pub fn string(&mut self) -> Result<&'b str, Error> {
        utf8(self.bytes()?)
    }

    /// Checks a string. For short ones, the test for ASCII is much faster than that for UTF-8.
    #[inline]
    pub fn text_length(&mut self) -> Result<usize, Error> {
        let bytes = self.bytes()?;
        if bytes.is_ascii() { Ok(bytes.len()) } else { utf8(bytes).map(str::len) }
    }

    #[inline]
    pub fn symbol<'t>(&mut self, values: &'t Enum) -> Result<&'t str, Error> {
        self.choice(&values.symbols, "the enum has no symbol").map(String::as_str)
    }

    #[inline]
    pub fn branch(&mut self, branches: &[Id]) -> Result<Id, Error> {
        self.choice(branches, "the union has no type").copied()
    }

    /// The number of entries of the next block; `None` after the last. The entries of the previous block must be read.
    #[inline]
    pub fn block(&mut self, blocks: &mut Blocks) -> Result<Option<usize>, Error> {
        if blocks.end.take().is_some_and(|end| end != self.0.len()) {
            return Err(Error::invalid("a block of an array or map does not have its stated size"));
        }
        let count = self.long()?;
        if count < 0 {
            let size = self.length()?;
            blocks.end = Some(self.0.len().checked_sub(size).ok_or_else(ended)?);
        }
        Ok((count != 0).then(|| usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX)))
    }

    #[inline]
    fn length(&mut self) -> Result<usize, Error> {
        let length = self.long()?;
        usize::try_from(length).map_err(|_| Error::invalid(format!("a length is {length}")))
    }

    #[inline]
    fn choice<'t, T>(&mut self, choices: &'t [T], lacks: &str) -> Result<&'t T, Error> {
        let index = self.long()?;
        let choice = usize::try_from(index).ok().and_then(|index| choices.get(index));
        choice.ok_or_else(|| Error::invalid(format!("{lacks} with the index {index}")))
    }
}

fn ended() -> Error {
    Error::invalid("the bytes end inside the value")
}

#[inline]
fn utf8(bytes: &[u8]) -> Result<&str, Error> {
    std::str::from_utf8(bytes).map_err(|_| Error::invalid("a string is not UTF-8"))
}
