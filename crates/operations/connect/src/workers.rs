//! The workers that announce themselves in the groups of a Kafka cluster.
//!
//! Any client can join a group and announce any address. So these URLs are only shown to users, and never called.

use std::collections::BTreeSet;

use chronik_client::Client;
use chronik_protocol::messages::DescribeGroupsRequest;

use super::{Cluster, Result};

/// The protocol type of the group of a Connect cluster.
const PROTOCOL_TYPE: &str = "connect";
const GROUPS_MAX: usize = 50;
const URLS_MAX: usize = 10;
const URL_BYTES_MAX: usize = 200;

/// The URLs of the workers in the groups that the client may describe.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn announced_workers(client: &Client) -> chronik_admin::Result<Vec<String>> {
    let urls = BTreeSet::from_iter(urls_by_group(client).await?.into_iter().flatten());
    Ok(urls.into_iter().take(URLS_MAX).collect())
}

impl Cluster {
    /// The IDs of the workers in the group of this cluster; `None` if the client sees no such group, as with a standalone worker.
    pub(super) async fn live_workers(&self, client: &Client) -> Result<Option<BTreeSet<String>>> {
        // The ID of a worker is the host and port of the URL that it announces.
        let id_of = |url: &String| url.split('/').nth(2).unwrap_or_default().to_owned();
        let mut own: BTreeSet<String> = self.urls().iter().map(id_of).collect();
        own.extend(self.list().await?.into_iter().flat_map(|connector| connector.workers));

        let groups = urls_by_group(client).await?;
        let members = groups.iter().map(|urls| BTreeSet::from_iter(urls.iter().map(id_of)));
        let of_cluster =
            BTreeSet::from_iter(members.filter(|ids| !ids.is_disjoint(&own)).flatten());
        Ok((!of_cluster.is_empty()).then_some(of_cluster))
    }
}

/// The URLs of the members of each group of workers. A group has none during its rebalance, or if one is not readable.
async fn urls_by_group(client: &Client) -> chronik_admin::Result<Vec<Vec<String>>> {
    let listed = client.list_groups_once().await?;
    let mut groups = Vec::new();
    for group in listed.iter().filter(|group| group.protocol_type == PROTOCOL_TYPE).take(GROUPS_MAX)
    {
        let request =
            DescribeGroupsRequest { groups: vec![group.id.as_str().into()], ..Default::default() };
        let reply = client.coordinator(&group.id).await?.call(&request).await?;
        let described = reply.decode()?.groups;
        let urls = described
            .iter()
            .flat_map(|group| &group.members)
            .map(|member| url_of(&member.member_metadata));
        groups.extend(urls.collect::<Option<Vec<String>>>());
    }
    Ok(groups)
}

/// Each version of a worker's metadata begins with its number, and with the URL after its length.
fn url_of(metadata: &[u8]) -> Option<String> {
    let ([_, _, high, low], rest) = metadata.split_first_chunk()?;
    let url = str::from_utf8(rest.get(..usize::from(u16::from_be_bytes([*high, *low])))?).ok()?;

    // Users copy it into a shell.
    let is_plain = url.len() <= URL_BYTES_MAX
        && url.bytes().all(|byte| byte.is_ascii_alphanumeric() || b":/.-_[]".contains(&byte));
    let is_http = chronik_env::http::web_url(url).is_some();
    (is_plain && is_http).then(|| url.trim_end_matches('/').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plain_url_is_suggested() {
        assert_eq!(url_of(b"\0\x02\0\x0ehttp://a:8083/\0\0").as_deref(), Some("http://a:8083"));
        for metadata in [&b""[..], b"\0\x02\0\x0ehttp://", b"\0\x02\0\x0dhttp://a/$(b)"] {
            assert_eq!(url_of(metadata), None);
        }
    }
}
