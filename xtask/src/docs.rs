//! Document check: every path in backticks, relative link, heading anchor and cited function in a Markdown file must exist.

use std::collections::HashSet;
use std::path::Path;

use crate::vocabulary::tracked_texts;

pub fn faults(root: &Path) -> Vec<String> {
    let mut documents = tracked_texts(root);
    documents.retain(|(name, _)| name.ends_with(".md"));
    if documents.is_empty() {
        return vec!["no documents found: `git ls-files` lists none".to_owned()];
    }
    documents.iter().flat_map(|(name, text)| document_faults(root, name, text)).collect()
}

/// The faults of the document `name`, a path relative to `root`.
fn document_faults(root: &Path, name: &str, text: &str) -> Vec<String> {
    let mut faults = Vec::new();
    for (number, line) in prose_lines(text) {
        for path in named_paths(line).filter(|path| !root.join(path).exists()) {
            faults.push(format!("{name}:{number}: names {path}, which does not exist"));
        }
        for link in links(line) {
            if let Err(reason) = check_link(root, name, text, &link) {
                faults.push(format!("{name}:{number}: links to {link}, {reason}"));
            }
        }
        for (function, path) in citations(line) {
            let source = std::fs::read_to_string(root.join(name).with_file_name(path));
            if source.is_ok_and(|source| !source.contains(&format!("fn {function}("))) {
                faults.push(format!("{name}:{number}: cites {function}, which {path} lacks"));
            }
        }
    }
    faults
}

/// The links to Rust files whose text is the name of a function in backticks, as names and paths.
fn citations(line: &str) -> impl Iterator<Item = (&str, &str)> {
    line.split("[`").skip(1).filter_map(|rest| {
        let (function, target) = rest.split_once("`](")?;
        let (path, _) = target.split_once(')')?;
        let is_function = function.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '_'));
        (is_function && path.ends_with(".rs")).then_some((function, path))
    })
}

/// Checks a link in the document `name` with this `text`. Links to other sites are not checked.
fn check_link(root: &Path, name: &str, text: &str, link: &str) -> Result<(), &'static str> {
    if link.contains("://") || link.starts_with("mailto:") {
        return Ok(());
    }
    if link.starts_with('/') {
        return Err("which is not relative");
    }
    let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
    let file = root.join(name).with_file_name(path);
    if !path.is_empty() && !file.exists() {
        return Err("which does not exist");
    }
    // Anchors of other files are line numbers.
    if anchor.is_empty() || !(path.is_empty() || path.ends_with(".md")) {
        return Ok(());
    }
    let anchors = if path.is_empty() {
        anchors(text)
    } else {
        anchors(&std::fs::read_to_string(file).map_err(|_| "which cannot be read")?)
    };
    if anchors.contains(anchor) { Ok(()) } else { Err("but the page has no such heading") }
}

/// The lines outside of fenced code blocks, with their numbers.
fn prose_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut fenced = false;
    (1..).zip(text.lines()).filter(move |(_, line)| {
        let is_fence = line.trim_start().starts_with("```");
        fenced ^= is_fence;
        !fenced && !is_fence
    })
}

/// Paths in backticks that begin with a folder of this repository.
fn named_paths(line: &str) -> impl Iterator<Item = &str> {
    const FOLDERS: &[&str] =
        &["crates/", "docs/", "tests/", "bench/", "xtask/", "config/", "examples/", ".ci/"];
    line.split('`').skip(1).step_by(2).filter_map(|quoted| {
        let first = quoted.split_whitespace().next()?;
        let path = first.trim_start_matches("./").trim_end_matches([',', '.', ':']);
        let is_pattern = path.contains(['*', '<', '{', '…']);
        (FOLDERS.iter().any(|folder| path.starts_with(folder)) && !is_pattern).then_some(path)
    })
}

/// The targets of links and images outside of backticks: inline, in link definitions and in HTML.
fn links(line: &str) -> Vec<String> {
    const DELIMITERS: [(&str, char); 4] =
        [("](", ')'), (" href=\"", '"'), (" src=\"", '"'), (" srcset=\"", '"')];
    let prose: String = line.split('`').step_by(2).collect();
    let mut targets = Vec::new();
    for (start, end) in DELIMITERS {
        targets.extend(prose.split(start).skip(1).filter_map(|rest| Some(rest.split_once(end)?.0)));
    }
    let definition = prose.strip_prefix('[').and_then(|rest| rest.split_once("]: "));
    let is_label = |label: &str| !label.starts_with('^') && !label.contains(']');
    targets.extend(definition.filter(|(label, _)| is_label(label)).map(|(_, target)| target));
    // A title can follow the target.
    targets.iter().filter_map(|target| target.split_whitespace().next()).map(Into::into).collect()
}

/// The anchors that GitHub gives the headings of a page. Repeated headings end with `-1`, `-2` and so on.
fn anchors(text: &str) -> HashSet<String> {
    let mut anchors = HashSet::new();
    for (_, line) in prose_lines(text).filter(|(_, line)| line.starts_with('#')) {
        let Some(heading) = line.trim_start_matches('#').strip_prefix(' ') else { continue };
        let first = anchor(heading);
        let (mut unique, mut count) = (first.clone(), 0);
        while !anchors.insert(unique) {
            count += 1;
            unique = format!("{first}-{count}");
        }
    }
    anchors
}

/// The text of a heading in lower case, with hyphens for spaces, and without other punctuation.
fn anchor(heading: &str) -> String {
    let mut parts = heading.trim().split("](");
    let mut text = parts.next().unwrap_or_default().to_owned();
    text.extend(parts.map(|part| part.split_once(')').map_or(part, |(_target, rest)| rest)));
    let is_kept = |c: &char| c.is_alphanumeric() || matches!(c, '-' | '_');
    text.to_lowercase().replace(' ', "-").chars().filter(is_kept).collect()
}

#[cfg(test)]
mod tests {
    use super::{anchors, document_faults, links, named_paths};

    /// The faults of `text` as a page beside the glossary.
    fn faults(text: &str) -> Vec<String> {
        document_faults(&crate::root(), "docs/page.md", text)
    }

    #[test]
    fn paths_are_found_in_backticks_only() {
        let line = "see `crates/x/src/lib.rs` and crates/y, run `tests/run --all`, `crates/*/z`";
        assert_eq!(named_paths(line).collect::<Vec<_>>(), ["crates/x/src/lib.rs", "tests/run"]);
    }

    #[test]
    fn links_are_found_in_markdown_and_html() {
        let line =
            "[a](a.md) ([`b`](b.md#c \"title\")) ![d](d.png) `[e](e.md)` <img src=\"f.png\">";
        assert_eq!(links(line), ["a.md", "b.md#c", "d.png", "f.png"]);
        assert_eq!(links("[label]: g.md"), ["g.md"]);
        assert!(links("[^1]: a footnote").is_empty());
    }

    #[test]
    fn anchors_are_those_of_github() {
        let text =
            "# Where is …?\n## `max.a_b`, [x-y](z.md)\n## Same\n### Same\n#no\n```\n# no\n```";
        let expected = ["where-is-", "maxa_b-x-y", "same", "same-1"];
        assert_eq!(anchors(text), expected.map(String::from).into());
    }

    #[test]
    fn valid_links_and_code_blocks_have_no_faults() {
        let text = "# Own\n[a](#own) [b](glossary.md#glossary) [c](../xtask) [d](../Cargo.toml#L1)\n\
                    [e](https://example.com/x)\n  ```\n  [f](none.md) `docs/none`\n  ```";
        assert_eq!(faults(text), [""; 0]);
    }

    #[test]
    fn missing_files_and_headings_are_faults() {
        let text = "[a](none.md)\n[b](docs/glossary.md)\n[c](glossary.md#none)\n[d](#glossary)\n\
                    [e](/docs)\n`docs/none`";
        let expected = [
            "docs/page.md:1: links to none.md, which does not exist",
            "docs/page.md:2: links to docs/glossary.md, which does not exist",
            "docs/page.md:3: links to glossary.md#none, but the page has no such heading",
            "docs/page.md:4: links to #glossary, but the page has no such heading",
            "docs/page.md:5: links to /docs, which is not relative",
            "docs/page.md:6: names docs/none, which does not exist",
        ];
        assert_eq!(faults(text), expected);
    }

    #[test]
    fn a_cited_function_must_be_in_its_file() {
        let text = "[`tidy`](xtask/src/main.rs) and [`renamed`](xtask/src/main.rs)";
        let faults = document_faults(&crate::root(), "README.md", text);
        assert_eq!(faults, ["README.md:1: cites renamed, which xtask/src/main.rs lacks"]);
    }
}
