//! Avro container files with one block and no compression, and the primitives of their records.

use chronik_types::varint;

use crate::{Error, Result};

const MAGIC: &[u8] = b"Obj\x01";
/// Readers only compare it with the one after the block.
const SYNC: &[u8; 16] = b"chronik-stream-1";

#[derive(Default)]
pub(super) struct Output(Vec<u8>);

impl Output {
    pub fn long(&mut self, number: impl TryInto<i64>) -> &mut Self {
        let number = number.try_into().unwrap_or(i64::MAX);
        let mut rest = ((number << 1) ^ (number >> 63)).cast_unsigned();
        while rest >= 0x80 {
            self.0.push(rest as u8 | 0x80);
            rest >>= 7;
        }
        self.0.push(rest as u8);
        self
    }

    pub fn bytes(&mut self, bytes: impl AsRef<[u8]>) -> &mut Self {
        let bytes = bytes.as_ref();
        self.long(bytes.len());
        self.0.extend_from_slice(bytes);
        self
    }

    pub fn boolean(&mut self, flag: bool) -> &mut Self {
        self.0.push(flag.into());
        self
    }

    /// The branch of a union of null and a type, for a value that is not null.
    pub fn some(&mut self) -> &mut Self {
        self.long(1)
    }

    pub fn array<T>(
        &mut self,
        items: impl Iterator<Item = T>,
        write: impl Fn(&mut Self, T) -> &mut Self,
    ) -> &mut Self {
        let items: Vec<_> = items.collect();
        if !items.is_empty() {
            self.long(items.len());
        }
        for item in items {
            write(self, item);
        }
        // An empty block ends the array.
        self.long(0)
    }

    /// The file with these records.
    pub fn into_file(self, count: usize, header: &[(&str, String)]) -> Vec<u8> {
        let mut file = Self(MAGIC.to_vec());
        let pairs = header
            .iter()
            .map(|(key, value)| (*key, value.as_str()))
            .chain([("avro.codec", "null")]);
        file.array(pairs, |out, (key, value)| out.bytes(key).bytes(value));
        file.0.extend(SYNC);

        if count > 0 {
            file.long(count).bytes(self.0);
            file.0.extend(SYNC);
        }
        file.0
    }
}

pub(super) struct Input<'b>(&'b [u8]);

impl<'b> Input<'b> {
    /// A value in the header of a file.
    pub fn header(file: &'b [u8], key: &str) -> Result<Option<&'b str>> {
        let mut input = Self(file.strip_prefix(MAGIC).ok_or(Error::Malformed)?);
        let pairs = input.array(|pair| Ok((pair.text()?, pair.text()?)))?;
        Ok(pairs.into_iter().find(|(name, _)| *name == key).map(|(_, value)| value))
    }

    /// The records of a file.
    pub fn read_file<T>(file: &'b [u8], read: impl Fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut input = Self(file.strip_prefix(MAGIC).ok_or(Error::Malformed)?);
        let _header = input.array(|pair| pair.bytes().and(pair.bytes()))?;
        input.0 = input.0.strip_prefix(SYNC).ok_or(Error::Malformed)?;
        if input.0.is_empty() {
            return Ok(Vec::new());
        }

        let count = input.long::<usize>()?;
        let mut block = Self(input.bytes()?);
        (0..count).map(|_| read(&mut block)).collect()
    }

    pub fn long<T: TryFrom<i64>>(&mut self) -> Result<T> {
        let encoded = varint::read_u64_wrapping(&mut self.0).map_err(|_| Error::Malformed)?;
        T::try_from(varint::zigzag_to_i64(encoded)).map_err(|_| Error::Malformed)
    }

    pub fn bytes(&mut self) -> Result<&'b [u8]> {
        let length: usize = self.long()?;
        self.0.split_off(..length).ok_or(Error::Malformed)
    }

    pub fn boolean(&mut self) -> Result<bool> {
        Ok(*self.0.split_off_first().ok_or(Error::Malformed)? != 0)
    }

    pub fn text(&mut self) -> Result<&'b str> {
        str::from_utf8(self.bytes()?).map_err(|_| Error::Malformed)
    }

    /// A value that [`Output::some`] precedes.
    pub fn some(&mut self) -> Result<&mut Self> {
        if self.long::<i64>()? == 1 { Ok(self) } else { Err(Error::Malformed) }
    }

    pub fn array<T>(&mut self, read: impl Fn(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let count: usize = self.long()?;
        let items = (0..count).map(|_| read(self)).collect::<Result<_>>()?;
        if count == 0 || self.long::<i64>()? == 0 { Ok(items) } else { Err(Error::Malformed) }
    }
}
