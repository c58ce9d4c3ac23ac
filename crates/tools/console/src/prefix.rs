//! Path prefix of a console behind a proxy, which removes it from each request and names it in a header.

use axum::http::HeaderMap;

/// The prefix without a final slash. Empty without one, or if it could be more than a path in a page or a cookie.
pub(crate) fn of(headers: &HeaderMap) -> &str {
    let prefix = headers.get("x-forwarded-prefix").and_then(|value| value.to_str().ok());
    let is_plain = |prefix: &&str| {
        prefix.starts_with('/')
            && !prefix.contains("//")
            && prefix.chars().all(|c| c.is_ascii_alphanumeric() || "/-._~".contains(c))
    };
    prefix.filter(is_plain).unwrap_or_default().trim_end_matches('/')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_is_only_a_path() {
        for (value, expected) in [
            ("/a/b-1/", "/a/b-1"),
            ("/", ""),
            ("//host", ""),
            ("a", ""),
            ("/\"><b", ""),
            ("/a; Domain=b", ""),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert("x-forwarded-prefix", value.parse().unwrap());
            assert_eq!(of(&headers), expected, "{value}");
        }
    }
}
