//! Topic of a benchmark: an existing one, or a temporary one.

use chronik_client::Client;

use crate::{
    context::Context,
    failure::Result,
    topic::{NewTopic, create_topic, delete_temporary_topic, find_one},
};

const PARTITIONS: i32 = 6;

pub(super) struct Topic {
    pub name: String,
    pub partitions: usize,
    is_temporary: bool,
}

impl Topic {
    /// Finds the topic, or creates a temporary one.
    pub async fn prepare(context: &Context, client: &Client, name: Option<&str>) -> Result<Self> {
        if let Some(name) = name {
            let partitions = find_one(client, name).await?.partitions.len();
            return Ok(Self { name: name.to_owned(), partitions, is_temporary: false });
        }
        let name = format!("chronik-bench-{:x}", context.env.rng.u64());
        let topic =
            NewTopic { name: name.clone(), partitions: Some(PARTITIONS), ..NewTopic::default() };
        create_topic(client, topic).await?;
        Ok(Self { name, partitions: PARTITIONS.unsigned_abs() as usize, is_temporary: true })
    }

    /// Deletes a temporary topic.
    pub async fn remove(self, client: &Client) -> Result<()> {
        if self.is_temporary {
            delete_temporary_topic(client, &self.name).await?;
        }
        Ok(())
    }
}
