//! The place of a stream in its topic, which is the ID of an event.

use std::{fmt, str::FromStr};

use chronik_admin::extent;
use chronik_client::{Client, Isolation, Position, Topic};
use chronik_types::{Timestamp, Uuid};

use crate::error::{ApiError, Result, code};

/// Each event has an offset of each partition, and so does a header of the next request.
pub(super) const PARTITIONS_MAX: usize = 256;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Positions {
    pub topic_id: Uuid,
    /// The next offset of each partition.
    pub offsets: Vec<i64>,
}

impl Positions {
    /// `from` is `start`, `end` or `@TIME`.
    pub async fn find(client: &Client, topic: &Topic, from: &str) -> Result<Self> {
        let wanted = match (from, from.strip_prefix('@').map(str::parse)) {
            ("start", _) => Position::Start,
            ("end", _) => Position::End,
            (_, Some(Ok(time @ 0..))) => Position::Time(Timestamp(time)),
            _ => {
                return Err(ApiError::bad_request(
                    "`from` must be start, end, or @ with Unix time in milliseconds.",
                ));
            }
        };

        // The end comes first, so that a record which arrives in between is not skipped.
        let mut positions = Self { topic_id: topic.id, offsets: vec![0; topic.partitions.len()] };
        positions.move_to(client, topic, Position::End).await?;
        if !matches!(wanted, Position::End) {
            positions.move_to(client, topic, wanted).await?;
        }
        Ok(positions)
    }

    /// A partition without a record at or after a time keeps its offset.
    async fn move_to(&mut self, client: &Client, topic: &Topic, position: Position) -> Result<()> {
        let request =
            extent::partitions(topic).into_iter().map(|partition| (partition, position)).collect();
        for (partition, found) in client.list_offsets(request, Isolation::ReadCommitted).await? {
            match found.map_err(|rejection| rejection.about(partition.to_string()))? {
                Some(found) => self.set(partition.partition, found.offset),
                None if matches!(position, Position::Time(_)) => {}
                None => {
                    return Err(ApiError::new(
                        code::UNAVAILABLE,
                        format!("The offsets of {partition} are unknown."),
                    ));
                }
            }
        }
        Ok(())
    }

    pub fn set(&mut self, partition: i32, offset: i64) {
        if let Some(next) =
            usize::try_from(partition).ok().and_then(|index| self.offsets.get_mut(index))
        {
            *next = offset;
        }
    }
}

impl fmt::Display for Positions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.topic_id)?;
        self.offsets.iter().try_for_each(|offset| write!(f, ".{offset}"))
    }
}

impl FromStr for Positions {
    type Err = ApiError;

    fn from_str(text: &str) -> Result<Self> {
        let mut parts = text.split('.');
        let topic_id = parts.next().and_then(|id| id.parse().ok());
        let offsets: Option<Vec<i64>> =
            parts.map(|part| part.parse().ok().filter(|offset| *offset >= 0)).collect();

        match (topic_id, offsets) {
            (Some(topic_id), Some(offsets)) if !offsets.is_empty() => {
                Ok(Self { topic_id, offsets })
            }
            _ => Err(ApiError::bad_request("Last-Event-ID is not the ID of an event.")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_read_exactly_or_refused() {
        let id = "OhJd1sQXTluo-c98ZXHNwg.0.17";
        assert_eq!(id.parse::<Positions>().unwrap().to_string(), id);
        for invalid in [
            "17",
            "OhJd1sQXTluo-c98ZXHNwg",
            "OhJd1sQXTluo-c98ZXHNwg.-1",
            "OhJd1sQXTluo-c98ZXHNwg.1.",
        ] {
            assert!(invalid.parse::<Positions>().is_err(), "{invalid}");
        }
    }
}
