//! The manual at `/manual/`: the pages of `docs`, so that a remedy can link to the version that the node runs.
//!
//! A page keeps the name of its Markdown file and the anchors that GitHub gives it. So the links between the pages, and the
//! addresses that the program prints, need no translation.

use std::collections::HashSet;

use axum::{
    Router,
    extract::Path,
    http::{StatusCode, header},
    response::{Html, IntoResponse, Redirect, Response},
    routing::get,
};
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd, html::push_html};
use rust_embed::RustEmbed;

use crate::failure::ApiError;

const INDEX: &str = "README.md";
const TEMPLATE: &str = include_str!("manual.html");
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; img-src 'self'";

#[derive(RustEmbed)]
#[folder = "../../../docs/"]
#[include = "*.md"]
#[include = "*.png"]
struct Files;

pub(crate) fn router() -> Router {
    // The redirection is relative, so that it keeps the prefix of a proxy.
    Router::new()
        .route("/manual", get(async || Redirect::temporary("manual/")))
        .route("/manual/", get(async || serve(Path(INDEX.to_owned())).await))
        .route("/manual/{*name}", get(serve))
}

async fn serve(Path(name): Path<String>) -> Response {
    let Some(file) = Files::get(&name) else {
        let error = ApiError::new(StatusCode::NOT_FOUND, "the manual has no such page");
        return error.hint("/manual/ lists all pages.").into_response();
    };
    if name.ends_with(".png") {
        return ([(header::CONTENT_TYPE, "image/png")], file.data).into_response();
    }

    // The console shares its threads with the broker.
    let page = chronik_env::blocking(move || render(&name, &String::from_utf8_lossy(&file.data)));
    ([(header::CONTENT_SECURITY_POLICY, POLICY)], Html(page.await)).into_response()
}

fn render(name: &str, markdown: &str) -> String {
    let root = "../".repeat(name.matches('/').count());
    let events = with_anchors(Parser::new_ext(markdown, Options::ENABLE_TABLES));
    let events = without_source_links(events, &format!("{root}../"));

    let mut content = String::new();
    push_html(&mut content, events.into_iter());
    TEMPLATE
        .replace("{{root}}", &root)
        .replace("{{version}}", env!("CARGO_PKG_VERSION"))
        .replace("{{content}}", &content)
}

/// Gives each heading its anchor, which is known only at its end.
fn with_anchors(parser: Parser<'_>) -> Vec<Event<'_>> {
    let mut events = Vec::new();
    let mut anchors = HashSet::new();
    let mut heading_start = 0;
    let mut title = String::new();

    for event in parser {
        match &event {
            Event::Start(Tag::Heading { .. }) => {
                heading_start = events.len();
                title.clear();
            }
            Event::Text(text) | Event::Code(text) => title += text,
            Event::End(TagEnd::Heading(_)) => {
                if let Some(Event::Start(Tag::Heading { id, .. })) = events.get_mut(heading_start) {
                    *id = Some(unused_anchor(&title, &mut anchors).into());
                }
            }
            _ => {}
        }
        events.push(event);
    }
    events
}

fn unused_anchor(title: &str, used: &mut HashSet<String>) -> String {
    let mut first = title.to_lowercase().replace(' ', "-");
    first.retain(|letter| letter.is_alphanumeric() || matches!(letter, '-' | '_'));

    let mut anchor = first.clone();
    let mut repetitions = 0;
    while !used.insert(anchor.clone()) {
        repetitions += 1;
        anchor = format!("{first}-{repetitions}");
    }
    anchor
}

/// The node has only `docs`. A link to another file of the repository, which begins with `outside`, becomes text with its path.
fn without_source_links<'m>(events: Vec<Event<'m>>, outside: &str) -> Vec<Event<'m>> {
    let mut kept = Vec::new();
    let mut source_path = None;

    for event in events {
        match &event {
            Event::Start(Tag::Link { dest_url, .. }) if dest_url.starts_with(outside) => {
                source_path = dest_url.strip_prefix(outside).map(str::to_owned);
            }
            Event::End(TagEnd::Link) => kept.push(match source_path.take() {
                Some(path) => Event::Text(format!(" ({path} in the repository)").into()),
                None => event,
            }),
            _ => kept.push(event),
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use regex::Regex;

    use super::*;

    #[test]
    fn each_link_of_a_guide_has_its_target() {
        let mut pages = BTreeMap::new();
        for name in Files::iter().filter(|name| name.ends_with(".md")) {
            let markdown = Files::get(&name).unwrap().data;
            pages.insert(name.to_string(), render(&name, &String::from_utf8_lossy(&markdown)));
        }
        assert!(pages[INDEX].contains("href=\"operations.md\""));

        let link = Regex::new(r##"href="([^":#]*)#?([^":]*)""##).unwrap();
        for (name, page) in pages.iter().filter(|(name, _)| !name.contains('/')) {
            let (_, content) = page.split_once("<main>").unwrap();
            for (text, [path, anchor]) in link.captures_iter(content).map(|found| found.extract()) {
                let target = if path.is_empty() { Some(page) } else { pages.get(path) };
                let has_anchor =
                    |page: &String| anchor.is_empty() || page.contains(&format!("id=\"{anchor}\""));
                assert!(target.is_some_and(has_anchor), "{name}: {text}");
            }
        }
    }
}
