//! JAAS: Java's format for login modules, in which Kafka's files contain the users of a listener.
//!
//! ```text
//! KafkaServer {                                    only in files
//!     org.apache…PlainLoginModule required
//!         user_alice="secret" user_bob="other";
//! };
//! ```

use chronik_types::Secret;

/// A login module with its options.
#[derive(Clone)]
pub struct LoginModule {
    /// The name of the Java class.
    pub class: String,
    /// The options with their values.
    pub options: Vec<(String, Secret)>,
}

/// The modules of one section of a file.
pub struct Section {
    /// The name.
    pub name: String,
    /// The modules.
    pub modules: Vec<LoginModule>,
}

/// A text that is not in JAAS format. The error contains no part of the text, which has passwords.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "not in JAAS format; write: org.apache.kafka.common.security.plain.PlainLoginModule required \
     user_NAME=\"PASSWORD\";"
)]
pub struct InvalidJaas;

/// Parses a configuration value, which has one module.
///
/// # Errors
/// See [`InvalidJaas`].
pub fn parse_value(text: &str) -> Result<LoginModule, InvalidJaas> {
    let mut tokens = tokens(text)?.into_iter();
    let module = module(&mut tokens)?.ok_or(InvalidJaas)?;
    if tokens.next().is_some() { Err(InvalidJaas) } else { Ok(module) }
}

/// Parses a file.
///
/// # Errors
/// See [`InvalidJaas`].
pub fn parse_file(text: &str) -> Result<Vec<Section>, InvalidJaas> {
    let mut tokens = tokens(text)?.into_iter();
    let mut sections = Vec::new();
    while let Some(token) = tokens.next() {
        let Token::Word(name) = token else { return Err(InvalidJaas) };
        expect(&mut tokens, '{')?;
        let mut modules = Vec::new();
        while let Some(module) = module(&mut tokens)? {
            modules.push(module);
        }
        expect(&mut tokens, ';')?;
        sections.push(Section { name: name.expose().to_owned(), modules });
    }
    Ok(sections)
}

enum Token {
    /// A word, or text in quotation marks.
    Word(Secret),
    Symbol(char),
}

fn expect(tokens: &mut impl Iterator<Item = Token>, symbol: char) -> Result<(), InvalidJaas> {
    match tokens.next() {
        Some(Token::Symbol(found)) if found == symbol => Ok(()),
        _ => Err(InvalidJaas),
    }
}

/// The next module; `None` at the end of a section.
fn module(tokens: &mut impl Iterator<Item = Token>) -> Result<Option<LoginModule>, InvalidJaas> {
    let class = match tokens.next() {
        Some(Token::Word(class)) => class.expose().to_owned(),
        Some(Token::Symbol('}')) => return Ok(None),
        _ => return Err(InvalidJaas),
    };
    const FLAGS: [&str; 4] = ["required", "requisite", "sufficient", "optional"];
    match tokens.next() {
        Some(Token::Word(flag)) if FLAGS.contains(&flag.expose().to_lowercase().as_str()) => {}
        _ => return Err(InvalidJaas),
    }
    let mut options = Vec::new();
    loop {
        match tokens.next() {
            Some(Token::Symbol(';')) => return Ok(Some(LoginModule { class, options })),
            Some(Token::Word(name)) => {
                expect(tokens, '=')?;
                let Some(Token::Word(value)) = tokens.next() else { return Err(InvalidJaas) };
                options.push((name.expose().to_owned(), value));
            }
            _ => return Err(InvalidJaas),
        }
    }
}

fn tokens(text: &str) -> Result<Vec<Token>, InvalidJaas> {
    const SYMBOLS: [char; 4] = ['{', '}', ';', '='];
    let mut tokens = Vec::new();
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            c if c.is_whitespace() => {}
            c if SYMBOLS.contains(&c) => tokens.push(Token::Symbol(c)),
            '"' | '\'' => {
                let mut word = String::new();
                loop {
                    match chars.next().ok_or(InvalidJaas)? {
                        end if end == c => break,
                        '\\' => word.push(unescape(chars.next().ok_or(InvalidJaas)?)),
                        other => word.push(other),
                    }
                }
                tokens.push(Token::Word(Secret::new(word)));
            }
            '/' if chars.next_if_eq(&'/').is_some() => {
                while chars.next().is_some_and(|c| c != '\n') {}
            }
            '/' if chars.next_if_eq(&'*').is_some() => {
                let mut last = ' ';
                loop {
                    let c = chars.next().ok_or(InvalidJaas)?;
                    if last == '*' && c == '/' {
                        break;
                    }
                    last = c;
                }
            }
            c => {
                let mut word = String::from(c);
                let continues = |c: &char| {
                    !c.is_whitespace() && !SYMBOLS.contains(c) && *c != '"' && *c != '\''
                };
                while let Some(c) = chars.next_if(continues) {
                    word.push(c);
                }
                tokens.push(Token::Word(Secret::new(word)));
            }
        }
    }
    Ok(tokens)
}

fn unescape(c: char) -> char {
    match c {
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(module: &LoginModule) -> Vec<(&str, &str)> {
        module.options.iter().map(|(name, value)| (name.as_str(), value.expose())).collect()
    }

    #[test]
    fn a_value_has_one_module() {
        let text = r#"a.PlainLoginModule Required user_a="p;\"q\\" user_b=plain user_c='x y';"#;
        let module = parse_value(text).unwrap();
        assert_eq!(module.class, "a.PlainLoginModule");
        assert_eq!(
            options(&module),
            [("user_a", "p;\"q\\"), ("user_b", "plain"), ("user_c", "x y")]
        );
        for text in [
            "",
            "a required",
            "a b;",
            "a required x=;",
            "a required;b required;",
            "a required x=\"y;",
        ] {
            assert!(parse_value(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_file_has_sections_and_comments() {
        let text =
            "// first\nKafkaServer {\n a.B required /* x; */ u=1;\n c.D optional;\n};\nClient { };";
        let sections = parse_file(text).unwrap();
        let classes: Vec<_> =
            sections.iter().flat_map(|s| s.modules.iter().map(|m| (&*s.name, &*m.class))).collect();
        assert_eq!(classes, [("KafkaServer", "a.B"), ("KafkaServer", "c.D")]);
        assert_eq!(sections.len(), 2);
    }

    proptest::proptest! {
        #[test]
        fn arbitrary_text_causes_no_panic(text in r#"[ab{};="'/*\\ \n]{0,40}"#) {
            let _ = (parse_value(&text), parse_file(&text));
        }
    }
}
