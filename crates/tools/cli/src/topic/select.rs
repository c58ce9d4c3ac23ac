//! Selection of topics by name or pattern.

use chronik_client::{Client, Metadata, Rejection, Topic, Topics};
use chronik_types::ErrorCode;
use clap::Args;
use regex::Regex;

use crate::{
    exit::Exit,
    failure::{Failure, Result},
    similarity::nearest,
};

/// The topics that a command changes.
#[derive(Args, Debug)]
#[group(required = true, multiple = true)]
pub struct Selection {
    /// Topics
    #[arg(value_name = "NAME", add = clap_complete::ArgValueCandidates::new(crate::completion::topics))]
    pub names: Vec<String>,
    /// All topics whose full name matches this regular expression, except internal ones
    #[arg(long = "match", value_name = "REGEX", value_parser = full_match)]
    pub pattern: Option<Regex>,
}

/// A pattern that must match the full name, so that `orders` does not select `orders-archive`.
fn full_match(pattern: &str) -> Result<Regex, regex::Error> {
    Regex::new(&format!("^(?:{pattern})$"))
}

impl Selection {
    /// The selected topics.
    pub async fn find(&self, client: &Client) -> Result<Vec<Topic>> {
        let names: Vec<&str> = self.names.iter().map(String::as_str).collect();
        let mut metadata = require(client, &names).await?;
        if self.pattern.is_some() {
            metadata = client.metadata(Topics::All).await?;
        }
        let is_selected = |topic: &Topic| {
            let matches = |pattern: &Regex| !topic.is_internal && pattern.is_match(&topic.name);
            self.names.iter().any(|name| **name == *topic.name)
                || self.pattern.as_ref().is_some_and(matches)
        };
        let topics: Vec<Topic> = metadata.topics.into_iter().filter(is_selected).collect();
        match (topics.is_empty(), &self.pattern) {
            (true, Some(_)) => Err(Failure::new(Exit::NotFound, "no topic matches the pattern")),
            _ => Ok(topics),
        }
    }
}

/// Requests topics, which must exist. The error suggests a similar name.
pub(crate) async fn require(client: &Client, names: &[&str]) -> Result<Metadata> {
    let metadata = client.metadata(Topics::Named(names)).await?;
    for name in names {
        let Err(failure) = existing(&metadata, name) else { continue };
        if failure.exit != Exit::NotFound {
            return Err(failure);
        }
        let all = client.metadata(Topics::All).await?;
        return Err(match nearest(name, all.topics.iter().map(|topic| &*topic.name)) {
            Some(similar) => failure.help(format!("Did you mean {similar}?")),
            None => failure,
        });
    }
    Ok(metadata)
}

/// The topic with this name.
pub(crate) fn existing<'m>(metadata: &'m Metadata, name: &str) -> Result<&'m Topic> {
    let topic = metadata.topic(name).ok_or(ErrorCode::UnknownTopicOrPartition);
    let topic =
        topic.and_then(|topic| if topic.error.is_error() { Err(topic.error) } else { Ok(topic) });
    Ok(topic.map_err(|code| Rejection::from(code).about(format!("topic {name}")))?)
}

/// Requests one topic.
pub(crate) async fn find_one(client: &Client, name: &str) -> Result<Topic> {
    Ok(existing(&require(client, &[name]).await?, name)?.clone())
}
