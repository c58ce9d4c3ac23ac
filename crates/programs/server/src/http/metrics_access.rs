//! The series of `/metrics` that a client may read.
//!
//! A scrape without a login keeps the series on which the alerts about the cluster depend, and says how many it lacks.

use std::{fmt::Write as _, net::IpAddr};

use axum::{
    http::{
        HeaderMap, StatusCode,
        header::{AUTHORIZATION, WWW_AUTHENTICATE},
    },
    response::{IntoResponse, Response},
};
use chronik_broker::HttpLogins;
use chronik_config::MetricsLogin;
use chronik_security::Principal;

use super::{Admin, not_now};
use crate::listener::Peer;

/// The labels whose values are chosen by users.
const NAME_LABELS: [&str; 3] = ["topic", "group", "mirror"];
const HIDDEN_SERIES: &str = "chronik_hidden_series";
/// The last line of a page in OpenMetrics.
const END: &str = "# EOF";

/// The series that a client gets.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Shown {
    All,
    WithoutNames,
}

/// Fails with the response for a client that gets no series. A wrong login always fails, so that it is noticed.
pub(super) async fn decide(
    admin: &Admin,
    peer: &Peer,
    address: IpAddr,
    headers: &HeaderMap,
) -> Result<Shown, Box<Response>> {
    if admin.metrics_login == MetricsLogin::None {
        return Ok(Shown::All);
    }

    let logins = admin.metrics_logins.get().ok_or_else(not_now)?;
    let header = headers.get(AUTHORIZATION).filter(|_| logins.has_users());
    let principal = match header {
        Some(header) => Some(log_in(logins, header.as_bytes(), address).await?),
        None => peer.certificate().cloned(),
    };

    match principal {
        Some(principal) if logins.may_describe_cluster(&principal, address) => Ok(Shown::All),
        _ if header.is_none() && admin.metrics_login == MetricsLogin::Names => {
            Ok(Shown::WithoutNames)
        }
        Some(_) => {
            let text = "the user may not describe the cluster; `chronik acl grant USER describe cluster` allows it\n";
            Err((StatusCode::FORBIDDEN, text).into_response().into())
        }
        None => Err(challenge().into()),
    }
}

async fn log_in(
    logins: &HttpLogins,
    header: &[u8],
    address: IpAddr,
) -> Result<Principal, Box<Response>> {
    let error = match logins.log_in(header, address).await {
        Ok(login) => return Ok(login.principal),
        Err(error) => error,
    };

    let refusal = match error.public_cause() {
        _ if error.is_temporary() => {
            (StatusCode::SERVICE_UNAVAILABLE, format!("{error}\n")).into_response()
        }
        Some(cause) => {
            let challenge = [(WWW_AUTHENTICATE, r#"Bearer error="invalid_token""#)];
            (StatusCode::UNAUTHORIZED, challenge, format!("{cause}\n")).into_response()
        }
        None => challenge(),
    };
    Err(refusal.into())
}

fn challenge() -> Response {
    let challenge = [(WWW_AUTHENTICATE, r#"Basic realm="metrics", charset="UTF-8""#)];
    let text =
        "send the name and password of a user of this cluster (Basic), or a token (Bearer)\n";
    (StatusCode::UNAUTHORIZED, challenge, text).into_response()
}

impl Shown {
    /// The lines of a page in OpenMetrics that the client gets, and the number of the others.
    pub fn select(self, page: &str) -> String {
        let mut selected = String::with_capacity(page.len());
        let mut hidden = 0_usize;
        for line in page.lines().filter(|line| *line != END) {
            if self == Self::WithoutNames && has_name(line) {
                hidden += 1;
            } else {
                selected.push_str(line);
                selected.push('\n');
            }
        }

        // A string accepts each write.
        let _ = writeln!(
            selected,
            "# HELP {HIDDEN_SERIES} Series that this scrape lacks, because they contain names and it has no login.\n\
             # TYPE {HIDDEN_SERIES} gauge\n{HIDDEN_SERIES} {hidden}\n{END}"
        );
        selected
    }
}

/// A value that looks like a label can only hide a further series.
fn has_name(line: &str) -> bool {
    let labels = line.split(['{', ',']).skip(1).filter_map(|part| part.split_once("=\""));
    !line.starts_with('#') && labels.into_iter().any(|(label, _)| NAME_LABELS.contains(&label))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_series_with_names_are_hidden_and_counted() {
        let page = "# HELP a By topic.\na{topic=\"t\"} 1\nb{kind=\"topic\"} 2\nc{kind=\"k\",group=\"g\"} 3\n# EOF\n";

        let without_names = Shown::WithoutNames.select(page);
        assert!(without_names.starts_with("# HELP a By topic.\nb{kind=\"topic\"} 2\n# HELP"));
        assert!(without_names.ends_with("chronik_hidden_series 2\n# EOF\n"));

        let all = Shown::All.select(page);
        assert!(all.starts_with(page.trim_end_matches("# EOF\n")));
        assert!(all.ends_with("chronik_hidden_series 0\n# EOF\n"));
    }
}
