//! Explanation of errors: what failed, why, and which command or setting helps.

use chronik_client::{ConnectError, ConnectFailure, Error, Rejection};
use chronik_types::ErrorCode;

use crate::tier;

/// An error in the words of a user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// The kind of the error.
    pub cause: Cause,
    /// What failed and why.
    pub message: String,
    /// The next step. Commands are in backticks.
    pub help: Option<String>,
}

/// The kind of an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// A broker does not respond, or a partition has no leader.
    Unreachable,
    /// The login failed.
    WrongLogin,
    /// The user has no right.
    NotAuthorized,
    /// The topic or group does not exist.
    NotFound,
    /// Any other error.
    Other,
}

impl Explanation {
    fn new(cause: Cause, message: impl Into<String>) -> Self {
        Self { cause, message: message.into(), help: None }
    }

    fn help(self, help: impl Into<String>) -> Self {
        Self { help: Some(help.into()), ..self }
    }
}

impl From<Error> for Explanation {
    fn from(error: Error) -> Self {
        explain(error)
    }
}

/// Explains an error of the client.
#[must_use]
pub fn explain(error: Error) -> Explanation {
    match error {
        Error::Unreachable(ref errors) => {
            Explanation::new(Cause::Unreachable, error.to_string()).help(help_to_connect(errors))
        }
        Error::Login(error)
        | Error::Advertised {
            error: error @ ConnectError { reason: ConnectFailure::Login(_) | ConnectFailure::Mechanism(_), .. },
            ..
        } => Explanation::new(Cause::WrongLogin, error.to_string()).help(
            "Check sasl.mechanism, sasl.username and sasl.password, or the source of the tokens.",
        ),
        Error::Advertised { via, broker, error } => advertised(&via.to_string(), broker, &error),
        Error::Rejected { about, rejection } => rejected(&about, &rejection),
        Error::EndedEarly { .. } => Explanation::new(Cause::Other, error.to_string()).help(
            "During the read, the topic was created again or an election removed records. Read it again.",
        ),
        Error::Unsupported { .. } => Explanation::new(Cause::Other, error.to_string())
            .help("The cluster is older than this feature, or restricts it."),
        Error::TimedOut { api, .. } | Error::Closed { api, .. } if is_change(api) => {
            unknown_outcome(Cause::Unreachable, &error.to_string())
        }
        Error::TimedOut { api: "Fetch", .. } => {
            Explanation::new(Cause::Unreachable, error.to_string()).help(
                "A response can have 16 MiB; on a slow link, add `--timeout 2m`. \
                 `chronik cluster health` shows whether brokers are missing.",
            )
        }
        // A listener with SASL closes the connection at the first request that needs a login.
        Error::Closed { api: "Metadata", .. } => {
            Explanation::new(Cause::Unreachable, error.to_string()).help(
                "If the listener requires a login, set security.protocol to SASL_SSL or \
                 SASL_PLAINTEXT. `chronik cluster health` shows whether brokers are missing.",
            )
        }
        Error::TimedOut { .. } | Error::Closed { .. } => {
            Explanation::new(Cause::Unreachable, error.to_string())
                .help("`chronik cluster health` shows whether brokers are missing.")
        }
        error => Explanation::new(Cause::Other, error.to_string()),
    }
}

/// Whether requests of this API can change the cluster.
fn is_change(api: &str) -> bool {
    const VERBS: [&str; 13] = [
        "Add",
        "Alter",
        "Create",
        "Delete",
        "Elect",
        "Incremental",
        "OffsetCommit",
        "OffsetDelete",
        "Produce",
        "Remove",
        "Unregister",
        "Update",
        "Write",
    ];
    VERBS.iter().any(|verb| api.starts_with(verb))
}

fn unknown_outcome(cause: Cause, message: &str) -> Explanation {
    Explanation::new(cause, format!("{message}; the outcome is unknown")).help(
        "A change can have taken effect, or still do so. Check the result before you repeat it. \
         `chronik cluster health` shows whether nodes are missing.",
    )
}

fn help_to_connect(errors: &[ConnectError]) -> &'static str {
    let is_local = |error: &ConnectError| matches!(&*error.address.host, "127.0.0.1" | "localhost");
    if errors.iter().any(|error| matches!(error.reason, ConnectFailure::Tls(_))) {
        "security.protocol and the ssl.* keys are set with -X or `chronik profile set`."
    } else if errors.iter().any(|error| matches!(error.reason, ConnectFailure::NotKafka(_))) {
        "Use the port of a Kafka listener, 9092 by default."
    } else if errors.iter().all(is_local) {
        "Start a node with `chronik`, or select a cluster with `-b HOST:PORT`."
    } else {
        "`chronik doctor` checks names, ports and every advertised address."
    }
}

fn advertised(via: &str, broker: i32, error: &ConnectError) -> Explanation {
    let address = &error.address;
    let reason = match &error.reason {
        ConnectFailure::Unresolved => "this machine cannot resolve that name".to_owned(),
        reason => reason.to_string(),
    };
    let message = format!(
        "{via} responds, but directs clients to \"{address}\" for broker {broker}: {reason}"
    );
    Explanation::new(Cause::Unreachable, message).help(
        "Set advertised.listeners on the broker to an address that clients can reach. \
         `chronik doctor` checks every address.",
    )
}

fn rejected(about: &str, rejection: &Rejection) -> Explanation {
    let (exit, reason, help) = match rejection.code {
        ErrorCode::ResourceNotFound if about.starts_with("mirror ") => {
            (Cause::NotFound, "does not exist", Some("`chronik mirror list` shows all mirrors."))
        }
        ErrorCode::ResourceNotFound if about.starts_with("role ") => {
            let help = "`chronik role list` shows all roles with their members.";
            // The message says whether the role or a member is missing.
            if let Some(message) = &rejection.message {
                return Explanation::new(Cause::NotFound, format!("{about}: {message}")).help(help);
            }
            (Cause::NotFound, "does not exist", Some(help))
        }
        ErrorCode::DuplicateResource if about.starts_with("role ") => {
            (Cause::Other, "exists already", Some("`chronik role add` adds members to it."))
        }
        ErrorCode::DuplicateResource if about.starts_with("mirror ") => {
            (Cause::Other, "exists already", Some("`chronik mirror alter` changes it."))
        }
        ErrorCode::ResourceNotFound | ErrorCode::UnknownTopicOrPartition
            if about == tier::ABOUT || about == crate::tables::ABOUT =>
        {
            return Explanation::new(Cause::NotFound, format!("{about}: {rejection}"));
        }
        ErrorCode::ResourceNotFound if about == crate::undo::ABOUT => {
            return Explanation::new(Cause::NotFound, format!("{about}: {rejection}"));
        }
        ErrorCode::TopicAlreadyExists if about == crate::undo::ABOUT => {
            return Explanation::new(Cause::Other, format!("{about}: {rejection}"));
        }
        ErrorCode::TopicAuthorizationFailed if about == crate::undo::ABOUT => {
            return Explanation::new(Cause::NotAuthorized, format!("{about}: {rejection}"));
        }
        ErrorCode::KafkaStorageError if rejection.message.is_none() => {
            return Explanation::new(Cause::Other, format!("{about}: {rejection}")).help(
                "A disk or the object store has failed. `chronik cluster health` shows the cause.",
            );
        }
        ErrorCode::UnknownTopicOrPartition if about.starts_with("mirror ") => {
            return Explanation::new(Cause::NotFound, format!("{about}: {rejection}"));
        }
        ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId => {
            (Cause::NotFound, "does not exist", Some("`chronik topic list` shows all topics."))
        }
        ErrorCode::GroupIdNotFound => {
            (Cause::NotFound, "does not exist", Some("`chronik group list` shows all groups."))
        }
        ErrorCode::TransactionalIdNotFound => (
            Cause::NotFound,
            "does not exist",
            Some("`chronik transaction list --all` shows all transactional IDs."),
        ),
        ErrorCode::TopicAlreadyExists => {
            (Cause::Other, "exists already", Some("`--if-missing` accepts existing topics."))
        }
        ErrorCode::ResourceNotFound => {
            (Cause::NotFound, "does not exist", Some("`chronik user list` shows all users."))
        }
        ErrorCode::DuplicateResource => {
            (Cause::Other, "exists already", Some("`chronik user password` changes its password."))
        }
        ErrorCode::SecurityDisabled => (
            Cause::Other,
            "disabled, because the cluster has no authorizer",
            Some("Set authorizer.class.name in the configuration of all nodes."),
        ),
        ErrorCode::TopicAuthorizationFailed
            if about.starts_with("group ") && rejection.message.is_some() =>
        {
            return Explanation::new(Cause::NotAuthorized, format!("{about}: {rejection}"));
        }
        ErrorCode::TopicAuthorizationFailed
        | ErrorCode::GroupAuthorizationFailed
        | ErrorCode::ClusterAuthorizationFailed
        | ErrorCode::TransactionalIdAuthorizationFailed
        | ErrorCode::SaslAuthenticationFailed => (Cause::NotAuthorized, "not authorized", None),
        ErrorCode::LeaderNotAvailable => (
            Cause::Unreachable,
            "no replica can become leader",
            Some("`chronik cluster health` shows which brokers are missing."),
        ),
        ErrorCode::NotEnoughReplicas | ErrorCode::NotEnoughReplicasAfterAppend => (
            Cause::Other,
            "fewer in-sync replicas than min.insync.replicas",
            Some("`chronik partition list --under-replicated` shows the missing replicas."),
        ),
        ErrorCode::NonEmptyGroup => (
            Cause::Other,
            "the group has members",
            Some("Stop its consumers first. `chronik group describe` shows them."),
        ),
        ErrorCode::InconsistentGroupProtocol => (
            Cause::Other,
            "the group has another type, or its members use another protocol",
            Some("`chronik group list` shows the type. A share group needs a name of its own."),
        ),
        ErrorCode::GroupSubscribedToTopic => (
            Cause::Other,
            "members of the group read the topic",
            Some("Stop them first. `chronik group describe` shows them."),
        ),
        ErrorCode::UnsupportedVersion => {
            return Explanation::new(Cause::Other, format!("{about}: {rejection}")).help(
                "The cluster is older than this feature, or has not enabled it. \
                 `chronik cluster versions` shows the levels of its features.",
            );
        }
        ErrorCode::RequestTimedOut => {
            return unknown_outcome(Cause::Other, &format!("{about}: {rejection}"));
        }
        _ => {
            return Explanation::new(Cause::Other, format!("{about}: {rejection}"));
        }
    };
    let separator = if reason.starts_with(['d', 'e']) { " " } else { ": " };
    let mut explanation = Explanation::new(exit, format!("{about}{separator}{reason}"));
    explanation.help = help.map(str::to_owned);
    explanation
}

#[cfg(test)]
mod tests {
    use chronik_types::HostPort;

    use super::*;

    #[test]
    fn a_change_without_a_response_has_an_unknown_outcome() {
        let is_unknown = |error| explain(error).message.ends_with("; the outcome is unknown");
        let (address, after) = (HostPort::parse("a:1").unwrap(), std::time::Duration::from_secs(1));
        let timed_out = |api| Error::TimedOut { address: address.clone(), api, after };
        assert!(is_unknown(timed_out("RemoveRaftVoter")) && !is_unknown(timed_out("Metadata")));
        assert!(is_unknown(Error::Closed { address: address.clone(), api: "DeleteTopics" }));
        assert!(is_unknown(Rejection::from(ErrorCode::RequestTimedOut).about("topic orders")));
    }

    #[test]
    fn an_unresolvable_advertised_name_is_explained() {
        let address = |text| HostPort::parse(text).unwrap();
        let error = Error::Advertised {
            via: address("kafka.example:9092"),
            broker: 1,
            error: ConnectError {
                address: address("broker-1:9092"),
                reason: ConnectFailure::Unresolved,
            },
        };
        let explanation = explain(error);
        assert_eq!(explanation.cause, Cause::Unreachable);
        assert_eq!(
            format!("{}\n  {}", explanation.message, explanation.help.unwrap()),
            "kafka.example:9092 responds, but directs clients to \"broker-1:9092\" for broker 1: this \
             machine cannot resolve that name\n  Set advertised.listeners on the broker to an address \
             that clients can reach. `chronik doctor` checks every address."
        );
    }
}
