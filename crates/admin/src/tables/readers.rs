//! The settings with which readers use the catalog. They have placeholders for a login, and never a password.

use super::TableCatalog;

/// A program that reads tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reader {
    /// SQL statements for DuckDB.
    DuckDb,
    /// Python code for pyiceberg.
    PyIceberg,
    /// Lines for `spark-defaults.conf`.
    Spark,
    /// The file of a catalog of Trino.
    Trino,
}

impl Reader {
    /// All readers.
    pub const ALL: [Self; 4] = [Self::DuckDb, Self::PyIceberg, Self::Spark, Self::Trino];

    /// Its name in commands.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::DuckDb => "duckdb",
            Self::PyIceberg => "pyiceberg",
            Self::Spark => "spark",
            Self::Trino => "trino",
        }
    }

    /// The settings for a catalog at this URL. In SQL, the catalog has the name `c`.
    #[must_use]
    pub fn settings(self, catalog: &TableCatalog, url: &str) -> String {
        let (url, needs_login, is_direct) = (&plain(url), catalog.needs_login, catalog.is_direct);
        let lines = |all: &[(bool, String)]| {
            all.iter()
                .filter(|(applies, _)| *applies)
                .map(|(_, line)| format!("{line}\n"))
                .collect()
        };
        let always = |line: &str| (true, line.to_owned());
        let login = |line: &str| (needs_login, line.to_owned());
        match self {
            Self::DuckDb => {
                let user = if needs_login {
                    "CLIENT_ID 'USER', CLIENT_SECRET 'PASSWORD'"
                } else {
                    "AUTHORIZATION_TYPE 'none'"
                };
                let tokens = if needs_login {
                    format!(", OAUTH2_SERVER_URI '{url}/v1/oauth/tokens'")
                } else {
                    String::new()
                };
                let files = if is_direct { ", ACCESS_DELEGATION_MODE 'none'" } else { "" };
                // In a transaction, DuckDB would request earlier metadata files from AWS instead of the broker.
                format!(
                    "ATTACH '' AS c (TYPE iceberg, ENDPOINT '{url}', {user}{tokens}{files});\nSET GLOBAL iceberg_use_metadata_log = false;\n"
                )
            }
            Self::PyIceberg => {
                let user = if needs_login { r#", credential="USER:PASSWORD""# } else { "" };
                format!(
                    "from pyiceberg.catalog.rest import RestCatalog\ncatalog = RestCatalog(\"c\", uri=\"{url}\"{user})\n"
                )
            }
            Self::Spark => lines(&[
                always("spark.sql.catalog.c=org.apache.iceberg.spark.SparkCatalog"),
                always("spark.sql.catalog.c.type=rest"),
                always(&format!("spark.sql.catalog.c.uri={url}")),
                always("spark.sql.catalog.c.cache-enabled=false"),
                login("spark.sql.catalog.c.credential=USER:PASSWORD"),
                login(&format!("spark.sql.catalog.c.oauth2-server-uri={url}/v1/oauth/tokens")),
            ]),
            Self::Trino => lines(&[
                always("connector.name=iceberg"),
                always("iceberg.catalog.type=rest"),
                always(&format!("iceberg.rest-catalog.uri={url}")),
                always("iceberg.rest-catalog.view-endpoints-enabled=false"),
                login("iceberg.rest-catalog.security=OAUTH2"),
                login("iceberg.rest-catalog.oauth2.credential=USER:PASSWORD"),
                always("fs.native-s3.enabled=true"),
                (
                    !is_direct,
                    format!(
                        "iceberg.rest-catalog.vended-credentials-enabled=true\ns3.endpoint={url}/files"
                    ),
                ),
                (!is_direct, "s3.path-style-access=true\ns3.region=us-east-1".to_owned()),
            ]),
        }
    }
}

/// The URL without characters that could end a string or a line in any of the languages.
fn plain(url: &str) -> String {
    let is_safe = |byte: u8| byte.is_ascii_alphanumeric() || b":/.-_[]%~".contains(&byte);
    url.bytes()
        .map(
            |byte| {
                if is_safe(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") }
            },
        )
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_stays_text() {
        let catalog =
            TableCatalog { url: None, needs_login: true, is_direct: false, tables: Vec::new() };
        for reader in Reader::ALL {
            let settings = reader.settings(&catalog, "http://a');\"\n\\x/iceberg");
            assert!(
                settings.contains("http://a%27%29%3B%22%0A%5Cx/iceberg")
                    && !settings.contains("a')"),
                "{settings}"
            );
        }
    }
}
