//! The URLs of an HTTP service beside a cluster, such as a schema registry or Kafka Connect.

use percent_encoding::percent_decode_str;

use crate::failure::{Failure, Result};

/// A list of URLs, with its login set apart.
pub struct ServiceUrls {
    /// Each has a scheme, and no login.
    pub urls: Vec<String>,
    /// The first `USER:PASSWORD` that stood before an `@`.
    pub login: Option<String>,
}

/// Parses a list with commas. `service` is the name in the error.
///
/// # Errors
/// A URL is invalid. The message does not repeat it.
pub fn parse(service: &str, default_port: u16, text: &str) -> Result<ServiceUrls> {
    // A password can contain commas.
    let separated = match text.contains('@') {
        true => text.replace(", http", "\nhttp").replace(",http", "\nhttp"),
        false => text.replace(',', "\n"),
    };

    let mut urls = Vec::new();
    let mut login = None;
    for url in separated.lines().map(str::trim).filter(|url| !url.is_empty()) {
        let (scheme, rest) = url.split_once("://").unwrap_or(("", url));
        let (user_info, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
        let scheme = scheme.to_ascii_lowercase();
        let rest = rest.trim_end_matches('/');
        let is_valid = ["", "http", "https"].contains(&scheme.as_str())
            && !rest.is_empty()
            && rest.chars().all(|c| c.is_ascii_graphic() && !"?#{}<>$\"".contains(c));
        if !is_valid {
            urls.clear();
            break;
        }

        if login.is_none() && !user_info.is_empty() {
            login = Some(percent_decode_str(user_info).decode_utf8_lossy().into_owned());
        }
        urls.push(match scheme.as_str() {
            "" if !rest.contains([':', '/']) => format!("http://{rest}:{default_port}"),
            "" => format!("http://{rest}"),
            _ => format!("{scheme}://{rest}"),
        });
    }

    if urls.is_empty() {
        // The text can contain a password.
        return Err(Failure::invalid(format!("the URL of {service} is invalid"))
            .help("Use http://HOST:PORT or https://HOST:PORT, and separate several by commas."));
    }
    Ok(ServiceUrls { urls, login })
}
