//! The values of `--format`.

use std::str::FromStr;

use crate::template::Template;

/// An output format.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Format {
    /// Aligned columns.
    #[default]
    Table,
    /// Aligned columns, with those that take more time.
    Wide,
    /// JSON; one object per line for records.
    Json,
    /// YAML.
    Yaml,
    /// One Parquet file of records.
    Parquet,
    /// A header, and a row for each record.
    Csv,
    /// A line for each row, by a template.
    Template(TemplateFormat),
}

/// A template as output format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TemplateFormat(pub(crate) Template);

impl Format {
    /// The name of a format that is a whole file of records.
    pub(crate) fn name_of_file(&self) -> Option<&'static str> {
        match self {
            Self::Parquet => Some("parquet"),
            Self::Csv => Some("csv"),
            _ => None,
        }
    }
}

impl FromStr for Format {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "table" | "text" => Ok(Self::Table),
            "wide" => Ok(Self::Wide),
            "json" => Ok(Self::Json),
            "yaml" => Ok(Self::Yaml),
            "parquet" => Ok(Self::Parquet),
            "csv" => Ok(Self::Csv),
            template if template.contains(['%', '\\']) => {
                Ok(Self::Template(TemplateFormat(template.parse()?)))
            }
            _ => Err("use json, yaml, wide, table, or a template such as '%{name}\\n'".to_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_are_recognized() {
        assert_eq!("json".parse(), Ok(Format::Json));
        assert!(matches!("%{name}".parse(), Ok(Format::Template(_))));
        assert!("jsn".parse::<Format>().unwrap_err().contains("json"));
    }
}
