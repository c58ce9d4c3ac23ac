//! Check of the object store from each broker, if the cluster has one.

use chronik_admin::tier::{self, LifecycleFault, Probe};
use chronik_admin::{
    lookup::{Lookup, Unchecked},
    mirrors::check::listed,
};
use chronik_client::{Client, Topics};
use chronik_types::ErrorCode;
use futures_util::future::join_all;

use super::Report;
use crate::{
    failure::{Failure, Result},
    records::highlight::printable,
    tier::BACK_UP_AGAIN,
};

/// The permission that each operation of a probe needs.
const PERMISSIONS: [(&str, &str); 4] = [
    ("put", "s3:PutObject"),
    ("get", "s3:GetObject"),
    ("list", "s3:ListBucket"),
    ("delete", "s3:DeleteObject"),
];

pub(super) async fn check(
    client: &Client,
    down: &[i32],
    report: &mut Report<'_>,
    unchecked: &mut Unchecked,
) -> Result<()> {
    if !tier::may_describe(client, unchecked).await? {
        return Ok(());
    }

    let brokers = client.metadata(Topics::None).await?.brokers;
    let ids: Vec<_> =
        brokers.iter().map(|broker| broker.id).filter(|id| !down.contains(id)).collect();
    let results = join_all(ids.iter().map(|id| tier::probe(client, *id))).await;
    let has_store = results.iter().flatten().any(|probe| !probe.url.is_empty());
    let lifecycle = results.iter().flatten().find_map(lifecycle_finding);
    for (id, result) in ids.into_iter().zip(results) {
        match result {
            Ok(probe) if !probe.url.is_empty() => match fault(id, &probe) {
                Some((finding, help)) => report.failed(printable(finding.as_bytes()), help)?,
                None => report
                    .ok(format!("broker {id} can write, read, list and delete in {}", probe.url))?,
            },
            Ok(_) if has_store => report.failed(
                format!("broker {id} has no object store, but other brokers have one"),
                "Set the same remote.log.storage.url on all nodes.",
            )?,
            Err(error) if has_store || is_unexpected(&error) => report.warning(
                format!("broker {id} has not probed the store: {}", Failure::from(error).message),
                "`chronik tier status` shows its faults.",
            )?,
            Ok(_) | Err(_) => {}
        }
    }

    if let Some(finding) = lifecycle {
        let help = "docs/cloud-cost.md#prepare-the-bucket has the rule for this prefix, and the permission.";
        report.warning(printable(finding.as_bytes()), help)?;
    }

    if has_store
        && let Some(status) =
            Lookup::from(tier::status(client, None).await).or_note("the backup", unchecked)
        && !status.not_backed_up.is_empty()
    {
        report.warning(
            format!("topics are not backed up: {}", listed(&status.not_backed_up)),
            BACK_UP_AGAIN,
        )?;
    }
    Ok(())
}

/// The finding if old versions can keep, and bill, all records that were replicated through the store.
fn lifecycle_finding(probe: &Probe) -> Option<String> {
    let LifecycleFault { folder, text } = probe.lifecycle_fault.as_ref()?;
    let url = probe.url.trim_end_matches('/');
    Some(format!("a bucket with versioning needs a lifecycle rule for {url}/{folder}/. {text}"))
}

/// Kafka has no such store, and other checks report unreachable brokers.
fn is_unexpected(error: &chronik_client::Error) -> bool {
    match error.code() {
        Some(ErrorCode::UnsupportedVersion) => false,
        Some(_) => true,
        None => matches!(error, chronik_client::Error::TimedOut { api: "DescribeTier", .. }),
    }
}

/// What has failed, and the next step.
fn fault(broker: i32, Probe { url, failures, .. }: &Probe) -> Option<(String, &'static str)> {
    let is_directory = url.starts_with("file:");
    let denied = failures.iter().filter(|failure| failure.is_denied);
    let permissions: Vec<_> = denied
        .clone()
        .filter_map(|failure| PERMISSIONS.iter().find(|(name, _)| *name == failure.operation))
        .map(|(_, permission)| *permission)
        .collect();
    let first = denied.chain(failures).next()?;

    if first.lacks_credentials {
        let help = "The store was not asked yet. Check remote.log.storage.credentials, and the \
                    identity of the node at that service.";
        return Some((format!("broker {broker} cannot log in for {url}: {}", first.error), help));
    }

    if url.starts_with("s3:") && !permissions.is_empty() {
        let finding = format!("broker {broker} lacks {} for {url}", permissions.join(", "));
        let help = match permissions.len() == failures.len() && first.operation != "put" {
            true => {
                "Add this to the policy of its key; s3:ListBucket applies to the bucket, the \
                 others to its objects."
            }
            false => {
                "Check remote.log.storage.access.key and .secret.key, or add this to the policy \
                 of the key."
            }
        };
        return Some((format!("{finding}: {}", first.error), help));
    }

    let operations: Vec<_> = failures.iter().map(|failure| failure.operation.as_str()).collect();
    let help = match (is_directory, first.is_denied) {
        (true, _) => {
            "Check that the directory is mounted, and that the node may read and write it."
        }
        (false, true) => {
            "Check the credentials. Azure needs the role Storage Blob Data Contributor, and \
             Google Storage Object User."
        }
        (false, false) => {
            "Check that the bucket exists, and remote.log.storage.url, .endpoint and .region."
        }
    };
    Some((
        format!("broker {broker} cannot {} in {url}: {}", operations.join(", "), first.error),
        help,
    ))
}

#[cfg(test)]
mod tests {
    use chronik_admin::tier::ProbeFailure;

    use super::*;

    #[test]
    fn a_failed_login_is_not_taken_for_a_missing_permission() {
        let failure = ProbeFailure {
            operation: "put".to_owned(),
            error: "any text".to_owned(),
            is_denied: true,
            lacks_credentials: true,
        };
        let probe =
            Probe { url: "s3://b".to_owned(), failures: vec![failure], lifecycle_fault: None };
        assert_eq!(fault(1, &probe).unwrap().0, "broker 1 cannot log in for s3://b: any text");
    }

    #[test]
    fn each_denied_operation_names_its_permission() {
        let finding = |url: &str, failures: &[(&str, bool)]| {
            let failures = failures.iter().map(|&(operation, is_denied)| ProbeFailure {
                operation: operation.to_owned(),
                error: format!("error of {operation}"),
                is_denied,
                lacks_credentials: false,
            });
            let probe =
                Probe { url: url.to_owned(), failures: failures.collect(), lifecycle_fault: None };
            fault(1, &probe).map(|(finding, _)| finding).unwrap_or_default()
        };
        assert_eq!(finding("s3://b", &[]), "");
        assert_eq!(
            finding("s3://b", &[("put", true), ("get", true)]),
            "broker 1 lacks s3:PutObject, s3:GetObject for s3://b: error of put"
        );
        assert_eq!(
            finding("s3://b", &[("get", false), ("list", true), ("delete", true)]),
            "broker 1 lacks s3:ListBucket, s3:DeleteObject for s3://b: error of list"
        );
        assert_eq!(
            finding("s3://b", &[("put", false)]),
            "broker 1 cannot put in s3://b: error of put"
        );
        assert_eq!(
            finding("file:///d", &[("put", true)]),
            "broker 1 cannot put in file:///d: error of put"
        );
    }
}
