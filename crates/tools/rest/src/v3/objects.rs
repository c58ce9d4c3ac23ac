//! The JSON objects of a body that can be endless. Only their ends are searched, so each byte is examined once.

use axum::body::Body;
use bytes::{Buf as _, Bytes};

use crate::{
    body,
    error::{ApiError, Result},
    memory::Reservation,
};

pub(super) struct Objects {
    body: Body,
    /// What has arrived after the last object.
    rest: Bytes,
}

/// The place in an object.
#[derive(Default)]
struct Nesting {
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
}

impl Nesting {
    /// Whether this byte ends the object.
    fn closes_with(&mut self, byte: u8) -> bool {
        match byte {
            _ if self.is_escaped => self.is_escaped = false,
            b'\\' if self.is_in_string => self.is_escaped = true,
            b'"' => self.is_in_string = !self.is_in_string,
            b'{' if !self.is_in_string => self.depth += 1,
            b'}' if !self.is_in_string => self.depth -= 1,
            _ => {}
        }
        self.depth == 0
    }
}

impl Objects {
    pub fn new(body: Body) -> Self {
        Self { body, rest: Bytes::new() }
    }

    /// Waits for the first byte of the next object, or for the end of the body.
    pub async fn has_more(&mut self) -> Result<bool> {
        loop {
            self.rest.advance(self.rest.len() - self.rest.trim_ascii_start().len());
            if !self.rest.is_empty() {
                return Ok(true);
            }
            let Some(part) = body::next_part(&mut self.body).await? else { return Ok(false) };
            self.rest = part;
        }
    }

    /// The object that [`Self::has_more`] has found. After an error, the start of the next one is unknown.
    pub async fn take(&mut self, reservation: &mut Reservation) -> Result<Vec<u8>> {
        if !self.rest.starts_with(b"{") {
            return Err(ApiError::bad_request("Invalid body: expected a JSON object"));
        }
        tokio::time::timeout(body::TIMEOUT, self.read_to_its_end(reservation))
            .await
            .map_err(|_| body::timed_out())?
    }

    async fn read_to_its_end(&mut self, reservation: &mut Reservation) -> Result<Vec<u8>> {
        let mut nesting = Nesting::default();
        let mut object = Vec::new();
        loop {
            let end = self.rest.iter().position(|byte| nesting.closes_with(*byte));
            let part = self.rest.split_to(end.map_or(self.rest.len(), |last| last + 1));
            body::check_length(object.len() + part.len(), body::BYTES_MAX)?;
            reservation.grow(part.len() * body::COPIES)?;
            object.extend_from_slice(&part);
            if end.is_some() {
                return Ok(object);
            }

            let next = body::next_part(&mut self.body).await?;
            self.rest = next
                .ok_or_else(|| ApiError::bad_request("Invalid body: it ends inside an object"))?;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use super::*;
    use crate::memory::Memory;

    #[tokio::test]
    async fn objects_are_found_wherever_the_parts_end() {
        let expected = [r#"{"a":"}\"{\\","b":{}}"#, "{}"];
        let text = format!(" {}\r\n{} {{", expected[0], expected[1]);
        let mut reservation = Memory::new(1 << 20, Default::default()).reservation();

        for length in 1..text.len() {
            let parts = Vec::from_iter(
                text.as_bytes().chunks(length).map(|part| Ok::<_, Infallible>(part.to_vec())),
            );
            let mut objects = Objects::new(Body::from_stream(futures_util::stream::iter(parts)));
            for object in expected {
                assert!(objects.has_more().await.unwrap());
                assert_eq!(objects.take(&mut reservation).await.unwrap(), object.as_bytes());
            }
            assert!(
                objects.has_more().await.unwrap() && objects.take(&mut reservation).await.is_err()
            );
        }
    }
}
