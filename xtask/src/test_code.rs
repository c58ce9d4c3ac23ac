//! Separation of a Rust file into test code and other code. It relies on the indentation of rustfmt.

pub struct Line<'t> {
    pub text: &'t str,
    /// Whether the line belongs to an item with `#[cfg(test)]`.
    pub is_test: bool,
}

pub fn lines(source: &str) -> Vec<Line<'_>> {
    let mut lines = Vec::new();
    // The indentation of the test item that has not ended yet.
    let mut open_item = None;
    let mut in_raw_string = false;

    for text in source.lines() {
        let code = text.trim_start();
        let indentation = text.len() - code.len();
        if open_item.is_none() && !in_raw_string && is_test_attribute(code) {
            open_item = Some(indentation);
        }
        lines.push(Line { text, is_test: open_item.is_some() });

        if !in_raw_string && open_item.is_some_and(|open| indentation <= open) && ends_item(code) {
            open_item = None;
        }
        in_raw_string = match code.rsplit_once("r#\"") {
            Some((_, rest)) => !rest.contains("\"#"),
            None => in_raw_string && !code.contains("\"#"),
        };
    }
    lines
}

fn is_test_attribute(code: &str) -> bool {
    code.starts_with("#[cfg(test)]") || code.starts_with("#[cfg(all(test,")
}

fn ends_item(code: &str) -> bool {
    let without_comment = code.split(" // ").next().unwrap_or(code);
    !code.starts_with("//") && without_comment.ends_with([';', '}', ','])
}

#[cfg(test)]
mod tests {
    #[test]
    fn test_code_ends_with_its_item() {
        for item in [
            "#[cfg(test)]\nmod tests; // reason",
            "#[cfg(test)]\n/// One,\n#[track_caller]\nfn f(\n    a: u8,\n) {\n    g();\n\n}",
            "    #[cfg(test)]\n    field: u8,",
            "#[cfg(all(test, unix))]\nmod tests {\n    const A: &str = r#\"{\n}\n\"#;\n}",
        ] {
            let source = format!("before();\n{item}\nafter();");
            let others = super::lines(&source).into_iter().filter(|line| !line.is_test);
            let others: Vec<_> = others.map(|line| line.text).collect();
            assert_eq!(others, ["before();", "after();"], "{item}");
        }
    }
}
