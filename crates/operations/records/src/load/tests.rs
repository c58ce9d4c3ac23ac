use super::*;

#[derive(Default)]
pub(super) struct Collected {
    pub entries: Vec<Entry>,
    pub notes: Vec<String>,
}

impl Recipient for Collected {
    fn take(&mut self, entry: Entry, _: bool) -> bool {
        self.entries.push(entry);
        true
    }

    fn note(&mut self, text: String) {
        self.notes.push(text);
    }
}

/// The values, or the error with its remedy.
pub(super) fn load(bytes: impl AsRef<[u8]>, layout: &Layout) -> Result<Vec<String>, String> {
    let mut collected = Collected::default();
    if let Err(error) = read(Source::Bytes(bytes.as_ref()), layout, &mut collected) {
        assert!(collected.entries.is_empty(), "records precede the error {error:?}");
        return Err(format!("{} | {}", error.message, error.help.unwrap_or_default()));
    }
    Ok(collected.entries.into_iter().map(|entry| String::from_utf8(entry.bytes).unwrap()).collect())
}

#[test]
fn json_values_keep_their_numbers_and_their_order() {
    let expected = [r#"{"b":1.50,"a":9007199254740993}"#, r#"{"c":"x y"}"#];
    let objects = "{\n  \"b\": 1.50,\n  \"a\": 9007199254740993\n}\n{\"c\": \"x y\"}\n";
    let array = format!("\u{feff} [{}]", objects.replace("}\n{", "},\n{"));
    assert_eq!(load(objects, &Layout::Json).unwrap(), expected);
    assert_eq!(load(objects, &Layout::Detected).unwrap(), expected);
    assert_eq!(load(&array, &Layout::Json).unwrap(), expected);

    assert_eq!(load(format!("\r\n{objects}"), &Layout::Detected).unwrap(), expected);
    assert!(
        load("{\n \"a\": 1,\n}\n", &Layout::Detected)
            .unwrap_err()
            .starts_with("line 3: invalid JSON")
    );
    assert!(load(b"{\n \"a\": \"\xfc\"\n}\n", &Layout::Detected).unwrap_err().contains("UTF-8"));
    assert!(load(&array, &Layout::Detected).unwrap_err().contains("--input json"));
    assert!(load("[1,\n2,\n]", &Layout::Json).unwrap_err().starts_with("line 3: invalid JSON"));
    assert!(load("[1]\n\n{", &Layout::JsonLines).unwrap_err().starts_with("line 3: invalid JSON"));
    assert_eq!(load("[1]\n\n[2]", &Layout::JsonLines).unwrap(), ["[1]", "[2]"]);
}

#[test]
fn lines_that_only_begin_like_json_stay_lines() {
    for text in
        ["{\"cut\":\nno JSON\n", "[INFO] started\n{}\n", "{\"a\":1}\n{\"a\":2}\n", "[1]\n[2]\n"]
    {
        assert_eq!(load(text, &Layout::Detected).unwrap(), Vec::from_iter(text.lines()));
    }
    assert_eq!(load("a\r\n\nb", &Layout::Whole).unwrap(), ["a\r\n\nb"]);
}
