//! Schemas of a registry together with the schemas that they reference.

use std::collections::HashSet;

use chronik_admin::explanation::Cause;
use chronik_registry::api::{Reference, SchemaBody};
use chronik_schema::{
    Checks, Format, Schema,
    limits::{REFERENCES_MAX, TEXT_MAX},
};

use super::{Error, Registry, Result, Version};

/// The text of a referenced schema.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dependency {
    /// The name under which it is imported.
    pub name: String,
    /// Its text.
    pub text: String,
}

/// The prefix of a subject that names its context, such as `:.test:`; empty for the default context.
#[must_use]
pub fn context_of(subject: &str) -> &str {
    let Some(rest) = subject.strip_prefix(":.") else { return "" };
    match rest.find(':') {
        Some(0) => "",
        Some(length) => subject.get(..length + 3).unwrap_or(subject),
        None => subject,
    }
}

/// The subject that a reference in a schema of `referrer` means.
#[must_use]
pub fn referenced_subject(referrer: &str, reference: &Reference) -> String {
    match reference.subject.strip_prefix(":.") {
        Some(rest) => rest.strip_prefix(':').unwrap_or(&reference.subject).to_owned(),
        None => format!("{}{}", context_of(referrer), reference.subject),
    }
}

/// The format of a schema.
///
/// # Errors
/// It is the format of a plugin of another registry.
pub fn format_of(body: &SchemaBody) -> Result<Format> {
    let Some(name) = body.schema_type.as_deref() else { return Ok(Format::Avro) };
    Format::from_name(name)
        .ok_or_else(|| Error::new(Cause::Other, format!("the format {name} is not supported")))
}

/// Parses a text with its dependencies, each of which follows those that it uses.
///
/// # Errors
/// The line and cause, if one of the texts is invalid.
pub fn parse(
    format: Format,
    text: &str,
    dependencies: &[Dependency],
    checks: Checks,
) -> Result<Schema, chronik_schema::Error> {
    let mut names = HashSet::new();
    let references: Vec<_> = dependencies
        .iter()
        .filter(|dependency| names.insert(&dependency.name))
        .map(|dependency| chronik_schema::Reference {
            name: &dependency.name,
            text: &dependency.text,
        })
        .collect();
    Schema::parse(format, text, &references, checks)
}

enum Step {
    /// Reads the version that a schema of this subject references.
    Read(String, Reference),
    /// Adds a text after its own references.
    Add(Dependency),
}

impl Registry {
    /// All schemas that a schema of `subject` with these references uses, each after those that it uses itself.
    ///
    /// # Errors
    /// A version cannot be read, or they are beyond the limits of a schema.
    pub async fn dependencies(
        &self,
        subject: &str,
        references: &[Reference],
    ) -> Result<Vec<Dependency>> {
        let reads = |subject: &str, references: &[Reference]| -> Vec<Step> {
            references
                .iter()
                .rev()
                .map(|reference| Step::Read(subject.to_owned(), reference.clone()))
                .collect()
        };
        let mut steps = reads(subject, references);
        let mut names = HashSet::new();
        let mut dependencies = Vec::new();
        let mut bytes = 0;
        while let Some(step) = steps.pop() {
            let (referrer, reference) = match step {
                Step::Read(referrer, reference) => (referrer, reference),
                Step::Add(dependency) => {
                    dependencies.push(dependency);
                    continue;
                }
            };
            if !names.insert(reference.name.clone()) {
                continue;
            }

            let subject = referenced_subject(&referrer, &reference);
            let version = match reference.version {
                number @ 1.. => Version::Number(number),
                _ => Version::Latest,
            };
            let body = self.version(&subject, version).await;
            let body =
                body.map_err(|error| error.about(format!("reference {}", reference.name)))?;

            bytes += body.schema.len();
            if names.len() > REFERENCES_MAX || bytes > TEXT_MAX {
                let size = TEXT_MAX >> 20;
                let text = format!("the references are more than {REFERENCES_MAX} or {size} MiB");
                return Err(Error::new(Cause::Other, text));
            }

            steps.push(Step::Add(Dependency { name: reference.name, text: body.schema }));
            steps.extend(reads(&subject, &body.references));
        }
        Ok(dependencies)
    }

    /// Parses a schema of this registry with its references.
    ///
    /// # Errors
    /// A reference cannot be read, or a text is invalid.
    pub async fn load(&self, body: &SchemaBody) -> Result<Schema> {
        Ok(self.load_with_size(body).await?.0)
    }

    /// The schema, and the size of all its texts.
    pub(super) async fn load_with_size(&self, body: &SchemaBody) -> Result<(Schema, usize)> {
        let format = format_of(body)?;
        let text = body.schema.clone();
        let subject = body.subject.as_deref().unwrap_or_default();
        let dependencies = self.dependencies(subject, &body.references).await?;
        let bytes =
            text.len() + dependencies.iter().map(|dependency| dependency.text.len()).sum::<usize>();
        let parsed = move || parse(format, &text, &dependencies, Checks::None);
        Ok((chronik_env::blocking(parsed).await?, bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_stay_in_the_context_of_their_referrer_unless_they_name_one() {
        for (referrer, subject, expected) in [
            ("a", "b", "b"),
            (":.test:a", "b:c", ":.test:b:c"),
            (":.test:a", ":.other:b", ":.other:b"),
            (":.test:a", ":.:b", "b"),
            (":.:a", "b", "b"),
        ] {
            let reference = Reference { subject: subject.to_owned(), ..Reference::default() };
            assert_eq!(referenced_subject(referrer, &reference), expected);
        }
    }
}
