//! Output templates: `'%t %p:%o %k %s\n'`, with the letters of kcat and `%{name}` for any field.

use std::str::FromStr;

/// A parsed template.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Template {
    pub parts: Vec<Part>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Text(Vec<u8>),
    /// The name of a field, as in JSON output.
    Field(String),
}

/// Letters, and the fields that they stand for.
const LETTERS: &[(char, &str)] = &[
    ('t', "topic"),
    ('p', "partition"),
    ('o', "offset"),
    ('k', "key"),
    ('s', "value"),
    ('v', "value"),
    ('T', "timestamp"),
    ('h', "headers"),
    ('K', "key_size"),
    ('S', "value_size"),
];

impl FromStr for Template {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut parts = Vec::new();
        let mut literal = Vec::new();
        let mut chars = text.chars();
        while let Some(c) = chars.next() {
            let field = match c {
                '\\' => {
                    literal.extend(escape(&mut chars)?);
                    continue;
                }
                '%' => field(&mut chars)?,
                c => Err(c),
            };
            match field {
                Ok(name) => {
                    if !literal.is_empty() {
                        parts.push(Part::Text(std::mem::take(&mut literal)));
                    }
                    parts.push(Part::Field(name));
                }
                Err(c) => literal.extend(c.encode_utf8(&mut [0; 4]).bytes()),
            }
        }
        if !literal.is_empty() {
            parts.push(Part::Text(literal));
        }
        Ok(Self { parts })
    }
}

/// The field after `%`, or a literal `%`.
fn field(chars: &mut std::str::Chars<'_>) -> Result<Result<String, char>, String> {
    match chars.next() {
        Some('%') => Ok(Err('%')),
        Some('{') => {
            let (name, rest) =
                chars.as_str().split_once('}').ok_or("`%{` without `}` in the template")?;
            *chars = rest.chars();
            Ok(Ok(name.to_owned()))
        }
        Some(letter) => match LETTERS.iter().find(|(known, _)| *known == letter) {
            Some((_, name)) => Ok(Ok((*name).to_owned())),
            None => Err(format!(
                "unknown letter `%{letter}` in the template; use %t %p %o %k %s %T %h %K %S or %{{field}}"
            )),
        },
        None => Err("`%` at the end of the template; `%%` stands for a percent sign".to_owned()),
    }
}

/// The character after a backslash.
fn escape(chars: &mut std::str::Chars<'_>) -> Result<Vec<u8>, String> {
    Ok(match chars.next() {
        Some('n') => b"\n".to_vec(),
        Some('t') => b"\t".to_vec(),
        Some('r') => b"\r".to_vec(),
        Some('0') => b"\0".to_vec(),
        Some('\\') => b"\\".to_vec(),
        Some('x') => {
            let (digits, rest) = chars.as_str().split_at_checked(2).unwrap_or_default();
            let byte = u8::from_str_radix(digits, 16)
                .map_err(|_| "`\\x` in the template needs two hexadecimal digits".to_owned())?;
            *chars = rest.chars();
            vec![byte]
        }
        other => {
            let other = other.map(String::from).unwrap_or_default();
            return Err(format!("unknown escape `\\{other}` in the template"));
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letters_fields_and_escapes_are_recognized() {
        let template: Template = "%t %{group_id}:\\x41\\t100%%\\n".parse().unwrap();
        let field = |name: &str| Part::Field(name.to_owned());
        let text = |text: &str| Part::Text(text.as_bytes().to_vec());
        let expected = [field("topic"), text(" "), field("group_id"), text(":A\t100%\n")];
        assert_eq!(template.parts, expected);
    }

    #[test]
    fn errors_name_the_wrong_part() {
        for (text, expected) in [
            ("%y", "`%y`"),
            ("%{a", "without `}`"),
            ("5%", "at the end"),
            ("\\q", "`\\q`"),
            ("\\x4", "two"),
        ] {
            let error = text.parse::<Template>().unwrap_err();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
