//! The cookie of a cluster: `chronik-PORT=CLUSTER_ID.CONTENT`.
//!
//! Browsers send the cookies of a host to all of its ports, so the name has the port of a node. The nodes of one
//! cluster can have different ports, so they recognize their cookie by its value, and keep its name.

use std::time::Duration;

use axum::http::{
    HeaderMap, HeaderValue,
    header::{COOKIE, ORIGIN},
};

use crate::prefix;

pub(super) const NAME_PREFIX: &str = "chronik-";

/// The cookie in one request.
pub(crate) struct Cookie {
    name: String,
    cluster_id: String,
    /// The key of a session, or a pending login. Empty if the browser has no cookie of this cluster.
    pub content: String,
    path: String,
    is_secure: bool,
}

impl Cookie {
    /// `new_name` applies if the browser has no cookie of this cluster.
    pub fn of_request(headers: &HeaderMap, cluster_id: &str, new_name: &str) -> Self {
        let lines = headers.get_all(COOKIE).into_iter().filter_map(|value| value.to_str().ok());
        let found = lines.flat_map(|line| line.split(';')).find_map(|cookie| {
            let (name, value) = cookie.trim().split_once('=')?;
            let content = value.strip_prefix(cluster_id)?.strip_prefix('.')?;
            name.starts_with(NAME_PREFIX).then_some((name, content))
        });
        let (name, content) = found.unwrap_or((new_name, ""));

        let origin = headers.get(ORIGIN).and_then(|origin| origin.to_str().ok());
        Self {
            name: name.to_owned(),
            cluster_id: cluster_id.to_owned(),
            content: content.to_owned(),
            path: format!("{}/", prefix::of(headers)),
            is_secure: origin.is_some_and(|origin| origin.starts_with("https://")),
        }
    }

    /// The value of `Set-Cookie` that replaces the content.
    pub fn set(&self, content: &str, max_age: Duration) -> HeaderValue {
        let Self { name, cluster_id, path, .. } = self;
        let seconds = max_age.as_secs();
        let secure = if self.is_secure { "; Secure" } else { "" };
        let attributes = format!("Path={path}; HttpOnly; SameSite=Lax; Max-Age={seconds}{secure}");

        let header = format!("{name}={cluster_id}.{content}; {attributes}");
        HeaderValue::try_from(header).unwrap_or(HeaderValue::from_static(""))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(headers: &HeaderMap) -> String {
        let cookie = Cookie::of_request(headers, "own", "chronik-9092");
        cookie.set("a1", Duration::from_secs(60)).to_str().unwrap().to_owned()
    }

    #[test]
    fn cookies_are_for_the_server_only() {
        let mut headers = HeaderMap::new();
        let expected = "chronik-9092=own.a1; Path=/; HttpOnly; SameSite=Lax; Max-Age=60";
        assert_eq!(set(&headers), expected);

        headers.insert(ORIGIN, HeaderValue::from_static("https://kafka.example"));
        assert_eq!(set(&headers), format!("{expected}; Secure"));
    }

    #[test]
    fn the_cookie_of_another_node_is_found_and_keeps_its_name() {
        let cookies = "a=own.x; chronik-9092=other.y; chronik-9093=own.z";
        let mut headers = HeaderMap::new();
        headers.insert(COOKIE, HeaderValue::from_static(cookies));

        assert_eq!(Cookie::of_request(&headers, "own", "chronik-9092").content, "z");
        assert!(set(&headers).starts_with("chronik-9093=own.a1;"));
    }
}
