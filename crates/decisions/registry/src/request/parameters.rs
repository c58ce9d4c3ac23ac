//! The parameters in the query of a request. Each route uses some; unknown ones are ignored.

use percent_encoding::percent_decode_str;

use crate::{Error, code};

#[derive(Clone, Debug, Default)]
pub(crate) struct Parameters {
    pub(crate) aliases: bool,
    pub(crate) association_types: Vec<String>,
    pub(crate) context_prefix: String,
    pub(crate) default_to_global: bool,
    pub(crate) deleted: bool,
    pub(crate) deleted_as_negative: bool,
    pub(crate) deleted_only: bool,
    pub(crate) dry_run: bool,
    pub(crate) fetch_max_id: bool,
    pub(crate) force: bool,
    pub(crate) format: String,
    /// Metadata properties; `values` has their values in the same order.
    pub(crate) keys: Vec<String>,
    pub(crate) latest_only: bool,
    pub(crate) lifecycles: Vec<String>,
    pub(crate) limit: Option<usize>,
    pub(crate) normalize: bool,
    pub(crate) offset: usize,
    pub(crate) permanent: bool,
    pub(crate) qualified_references: bool,
    pub(crate) recursive: bool,
    pub(crate) resource_type: Option<String>,
    pub(crate) rule_type: String,
    pub(crate) subject: String,
    pub(crate) subject_prefix: Option<String>,
    pub(crate) values: Vec<String>,
    pub(crate) verbose: bool,
}

impl Parameters {
    pub(super) fn parse(query: &str) -> Result<Self, Error> {
        let mut all = Self::default();
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let value = decode(&value.replace('+', " "))?;
            let is_true = value.eq_ignore_ascii_case("true");
            match name {
                "aliases" => all.aliases = is_true,
                "associationType" => all.association_types.push(value),
                "contextPrefix" => all.context_prefix = value,
                "defaultToGlobal" => all.default_to_global = is_true,
                "deleted" => all.deleted = is_true,
                "deletedAsNegative" => all.deleted_as_negative = is_true,
                "deletedOnly" => all.deleted_only = is_true,
                "dryRun" => all.dry_run = !value.eq_ignore_ascii_case("false"),
                "fetchMaxId" => all.fetch_max_id = is_true,
                "force" => all.force = is_true,
                "format" => all.format = value.trim().to_owned(),
                "key" => all.keys.push(value),
                "latestOnly" => all.latest_only = is_true,
                "lifecycle" => all.lifecycles.push(value),
                "limit" => all.limit = positive(name, &value)?,
                "normalize" => all.normalize = is_true,
                "offset" => all.offset = positive(name, &value)?.unwrap_or(0),
                "permanent" => all.permanent = is_true,
                "recursive" => all.recursive = is_true,
                "referenceFormat" => all.qualified_references = value == "qualified",
                "resourceType" => all.resource_type = Some(value).filter(|text| !text.is_empty()),
                "ruleType" => all.rule_type = value,
                "subject" => all.subject = value,
                "subjectPrefix" => all.subject_prefix = Some(value),
                "value" => all.values.push(value),
                "verbose" => all.verbose = is_true,
                _ => {}
            }
        }
        Ok(all)
    }

    /// The part of a list that `offset` and `limit` select.
    pub(crate) fn page<T>(&self, items: impl Iterator<Item = T>) -> impl Iterator<Item = T> {
        items.skip(self.offset).take(self.limit.unwrap_or(usize::MAX))
    }

    /// Whether `deleted` and `deletedOnly` select an item.
    pub(crate) fn selects(&self, is_deleted: bool) -> bool {
        if self.deleted_only { is_deleted } else { self.deleted || !is_deleted }
    }
}

/// Clients send 0 or -1 for the default.
fn positive(name: &str, value: &str) -> Result<Option<usize>, Error> {
    let number = if value.is_empty() { Ok(0) } else { value.parse::<i64>() };
    let number = number.map_err(|_| {
        Error::new(code::BAD_REQUEST, format!("The parameter {name} must be a number."))
    })?;
    Ok(usize::try_from(number).ok().filter(|number| *number > 0))
}

/// Decodes the percent escapes of a part of a URL.
pub(super) fn decode(text: &str) -> Result<String, Error> {
    try_decode(text).ok_or_else(|| {
        let message = "The URL is not percent-encoded UTF-8. Write a percent sign as %25.";
        Error::new(code::BAD_REQUEST, message)
    })
}

fn try_decode(text: &str) -> Option<String> {
    // The decoder leaves a malformed escape as it is, which would give a subject an unintended name.
    let has_two_digits =
        |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    if !text.split('%').skip(1).all(has_two_digits) {
        return None;
    }

    percent_decode_str(text).decode_utf8().ok().map(String::from)
}
