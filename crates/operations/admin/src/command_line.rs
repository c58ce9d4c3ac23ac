//! Commands that messages recommend, quoted for a shell.

/// The command `chronik` with these arguments.
#[must_use]
pub fn command(words: &[&str]) -> String {
    let mut text = "chronik".to_owned();
    for word in words {
        text.push(' ');
        text.push_str(&quote(word));
    }
    text
}

/// Quotes an argument for a POSIX shell, because names of groups and users can contain any character.
#[must_use]
pub fn quote(word: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "_@%+=:,./-".contains(letter);
    match !word.is_empty() && word.chars().all(is_plain) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_cannot_contain_commands() {
        let shown = command(&["why", "group", "a; rm -rf 'b'"]);
        assert_eq!(shown, r"chronik why group 'a; rm -rf '\''b'\'''");
        assert_eq!(command(&["config", "show", "topic/a.b"]), "chronik config show topic/a.b");
    }
}
