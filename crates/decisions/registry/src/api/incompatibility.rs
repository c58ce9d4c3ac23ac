//! The reasons for an incompatibility, in the form that they have in messages.

use std::fmt;

/// One reason why a schema cannot follow a version.
///
/// Its text is `{errorType:'KIND', description:'…', additionalInfo:'PATH'}`, as in Confluent's
/// messages, where `{oldSchemaVersion: N}` follows the reasons.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Incompatibility {
    /// Confluent's name of the kind, such as `TYPE_MISMATCH`.
    pub kind: String,
    /// The reason in plain words.
    pub reason: String,
    /// The path of the field. Confluent has other details here, or nothing.
    pub path: String,
    /// The version that the schema was compared with.
    pub version: Option<i32>,
}

impl Incompatibility {
    /// The reasons in the message of the error 40901, or in the joined `messages` of a check, from
    /// this registry or Confluent's. It is empty if the text has another form: show that as it is.
    #[must_use]
    pub fn find_all(text: &str) -> Vec<Self> {
        // Confluent appends the old schema, which can contain any text.
        let text = text.split_once("{oldSchema: ").map_or(text, |(reasons, _)| reasons);
        let (text, version) = match text.rsplit_once("{oldSchemaVersion: ") {
            Some((reasons, rest)) => (reasons, rest.split('}').next().and_then(|n| n.parse().ok())),
            None => (text, None),
        };

        let unquote = |field: &str| {
            let field = field.trim_start();
            let field = field.strip_prefix(['\'', '"']).unwrap_or(field);
            field.strip_suffix(['\'', '"']).unwrap_or(field).to_owned()
        };
        let parse = |item: &str| {
            let (kind, rest) = item.rsplit_once('}')?.0.split_once(", description:")?;
            let (reason, path) = rest.rsplit_once(", additionalInfo:").unwrap_or((rest, ""));
            Some(Self {
                kind: unquote(kind),
                reason: unquote(reason),
                path: unquote(path),
                version,
            })
        };
        text.split("{errorType:").skip(1).filter_map(parse).collect()
    }
}

impl fmt::Display for Incompatibility {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, reason, path, .. } = self;
        write!(f, "{{errorType:'{kind}', description:'{reason}', additionalInfo:'{path}'}}")
    }
}
