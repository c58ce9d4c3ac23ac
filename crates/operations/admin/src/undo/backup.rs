//! The offsets that the backup of a topic lacks now, for the plan of a deletion or a trim. Its leaders try the upload to find them.

use std::ops::Range;

use chronik_client::{Client, Rejection};
use chronik_protocol::messages::{RestoreTopicRequest, RestoreTopicResponse, UnsavedOffsets};
use chronik_security::acl::Operation;
use chronik_types::{ErrorCode, PartitionId};
use futures_util::future::try_join_all;

use super::{before_trim, call, leaders_of};
use crate::{Result, lookup::Lookup, losses::LOOKUP_TIMEOUT, rights::Right, units::plural};

/// The result of an attempt to upload a topic.
#[derive(Debug, Default)]
pub struct BackupState {
    unsaved: Vec<UnsavedOffsets>,
    /// The failure of the store, if a leader knows one.
    obstacle: Option<String>,
}

/// Lets the leaders upload a topic for a few seconds.
pub async fn check(client: &Client, topic: &str) -> Lookup<BackupState> {
    let right = Right::topic(Operation::Delete, topic);
    Lookup::within(LOOKUP_TIMEOUT, right.look_up(client, ask_leaders(client, topic))).await
}

async fn ask_leaders(client: &Client, topic: &str) -> Result<BackupState> {
    let about = &format!("topic {topic}");
    let request = &before_trim(RestoreTopicRequest::CHECK_BACKUP, topic);
    let read = |response: &RestoreTopicResponse<'_>| BackupState {
        unsaved: response.unsaved.clone(),
        obstacle: Some(response.obstacle.to_string()).filter(|text| !text.is_empty()),
    };
    let ask = |leader: Option<i32>| async move {
        let leader =
            leader.ok_or_else(|| Rejection::from(ErrorCode::LeaderNotAvailable).about(about))?;
        call(&client.broker(leader).await?, request, about, read).await
    };
    let parts = try_join_all(leaders_of(client, topic).await?.into_iter().map(ask)).await?;

    let mut state = BackupState::default();
    for part in parts.into_iter().flatten() {
        state.unsaved.extend(part.unsaved);
        state.obstacle = state.obstacle.or(part.obstacle);
    }
    Ok(state)
}

impl BackupState {
    /// The failure of the store, as a sentence.
    #[must_use]
    pub fn obstacle(&self) -> Option<&str> {
        self.obstacle.as_deref()
    }

    /// Sentences about the `deleted` offsets of each partition that could not return; `None` if all could.
    #[must_use]
    pub fn risk(&self, deleted: impl Fn(PartitionId) -> Range<i64>) -> Option<String> {
        let at_risk = |unsaved: &UnsavedOffsets| {
            let deleted = deleted(unsaved.partition);
            usize::try_from(unsaved.end.min(deleted.end) - unsaved.first.max(deleted.start))
                .unwrap_or(0)
        };
        let offsets: usize = self.unsaved.iter().map(at_risk).sum();

        let cause =
            self.obstacle().unwrap_or("The upload is slow, or waits for an open transaction.");
        (offsets > 0).then(|| {
            format!("The backup lacks {}, which CAN BE LOST. {cause}", plural(offsets, "offset"))
        })
    }
}
