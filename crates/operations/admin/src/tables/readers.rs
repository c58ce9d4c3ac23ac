//! The settings with which readers use the catalog. They have placeholders for a login, and never a password or a token.

use chronik_client::Security;
use chronik_security::sasl::Mechanism;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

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
    /// SQL statements for ClickHouse.
    ClickHouse,
    /// Python code for polars.
    Polars,
}

/// The way in which a reader logs in at the catalog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReaderLogin {
    /// With the name and password of a user of the cluster.
    Password,
    /// With a token of an identity provider.
    Token,
    /// With tokens that the reader requests from an identity provider.
    Provider,
}

/// The way in which a reader reaches the catalog and the files.
#[derive(Clone, Debug)]
pub struct CatalogAccess {
    /// The URL of the catalog, as the reader uses it.
    pub url: String,
    /// `None` if the catalog needs no login.
    pub login: Option<ReaderLogin>,
    /// Whether the reader uses the bucket with its own keys.
    pub is_direct: bool,
}

impl Reader {
    /// All readers.
    pub const ALL: [Self; 6] =
        [Self::DuckDb, Self::PyIceberg, Self::Spark, Self::Trino, Self::ClickHouse, Self::Polars];

    /// Its name in commands.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::DuckDb => "duckdb",
            Self::PyIceberg => "pyiceberg",
            Self::Spark => "spark",
            Self::Trino => "trino",
            Self::ClickHouse => "clickhouse",
            Self::Polars => "polars",
        }
    }

    /// The settings of this reader. In SQL, the catalog has the name `c`.
    #[must_use]
    pub fn settings(self, access: &CatalogAccess) -> String {
        let access = CatalogAccess { url: plain(&access.url), ..*access };
        match self {
            Self::DuckDb => duckdb(&access),
            Self::PyIceberg => pyiceberg(&access),
            Self::Spark => spark(&access),
            Self::Trino => trino(&access),
            Self::ClickHouse => clickhouse(&access),
            Self::Polars => polars(&access),
        }
    }
}

impl ReaderLogin {
    /// All logins.
    pub const ALL: [Self; 3] = [Self::Password, Self::Token, Self::Provider];

    /// The login for which the user of this client has the credentials.
    #[must_use]
    pub fn of_client(security: &Security) -> Self {
        match security.login.as_ref().map(|login| login.mechanism) {
            Some(Mechanism::OAuthBearer) if security.personal_login().is_some() => Self::Token,
            Some(Mechanism::OAuthBearer) if security.tokens.is_some() => Self::Provider,
            Some(Mechanism::OAuthBearer) => Self::Token,
            Some(Mechanism::Plain | Mechanism::Scram(_)) | None => Self::Password,
        }
    }

    /// Its name in commands.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Password => "password",
            Self::Token => "token",
            Self::Provider => "provider",
        }
    }

    /// A sentence that explains the placeholders.
    #[must_use]
    pub fn hint(self) -> &'static str {
        match self {
            Self::Password => "Replace USER and PASSWORD.",
            Self::Token => "Replace ACCESS_TOKEN with a token of your identity provider.",
            Self::Provider => {
                "Replace TOKEN_URL, APP_ID, APP_SECRET and APP_SCOPE with those of a client of your identity provider."
            }
        }
    }
}

fn duckdb(access: &CatalogAccess) -> String {
    let url = &access.url;
    let login = match access.login {
        None => "AUTHORIZATION_TYPE 'none'",
        Some(ReaderLogin::Password) => &format!(
            "CLIENT_ID 'USER', CLIENT_SECRET 'PASSWORD', OAUTH2_SERVER_URI '{url}/v1/oauth/tokens'"
        ),
        Some(ReaderLogin::Token) => "TOKEN 'ACCESS_TOKEN'",
        Some(ReaderLogin::Provider) => {
            "CLIENT_ID 'APP_ID', CLIENT_SECRET 'APP_SECRET', OAUTH2_SCOPE 'APP_SCOPE', OAUTH2_SERVER_URI 'TOKEN_URL'"
        }
    };
    let files = if access.is_direct { ", ACCESS_DELEGATION_MODE 'none'" } else { "" };

    // In a transaction, DuckDB would request earlier metadata files from AWS instead of the broker.
    format!(
        "ATTACH '' AS c (TYPE iceberg, ENDPOINT '{url}', {login}{files});\n\
         SET GLOBAL iceberg_use_metadata_log = false;\n"
    )
}

fn pyiceberg(access: &CatalogAccess) -> String {
    let url = &access.url;
    let login = match access.login {
        None => "",
        Some(ReaderLogin::Password) => r#", credential="USER:PASSWORD""#,
        Some(ReaderLogin::Token) => r#", token="ACCESS_TOKEN""#,
        Some(ReaderLogin::Provider) => {
            r#", credential="APP_ID:APP_SECRET", scope="APP_SCOPE", **{"oauth2-server-uri": "TOKEN_URL"}"#
        }
    };

    format!(
        "from pyiceberg.catalog.rest import RestCatalog\n\
         catalog = RestCatalog(\"c\", uri=\"{url}\"{login})\n"
    )
}

fn polars(access: &CatalogAccess) -> String {
    let catalog = pyiceberg(access);

    // polars reads the data files itself, so it needs the endpoint and the token that come with the table.
    format!(
        r#"import polars
{catalog}
def scan(topic):
    table = catalog.load_table(("topics", topic))
    return polars.scan_iceberg(table, storage_options=table.config)
"#
    )
}

fn spark(access: &CatalogAccess) -> String {
    let url = &access.url;
    let login = match access.login {
        None => "",
        Some(ReaderLogin::Password) => &format!(
            "spark.sql.catalog.c.credential=USER:PASSWORD\n\
             spark.sql.catalog.c.oauth2-server-uri={url}/v1/oauth/tokens\n"
        ),
        Some(ReaderLogin::Token) => &format!(
            "spark.sql.catalog.c.token=ACCESS_TOKEN\n\
             spark.sql.catalog.c.oauth2-server-uri={url}/v1/oauth/tokens\n"
        ),
        // Few providers renew a token by an exchange.
        Some(ReaderLogin::Provider) => {
            "spark.sql.catalog.c.credential=APP_ID:APP_SECRET\n\
             spark.sql.catalog.c.scope=APP_SCOPE\n\
             spark.sql.catalog.c.oauth2-server-uri=TOKEN_URL\n\
             spark.sql.catalog.c.token-exchange-enabled=false\n"
        }
    };

    format!(
        "spark.sql.catalog.c=org.apache.iceberg.spark.SparkCatalog\n\
         spark.sql.catalog.c.type=rest\n\
         spark.sql.catalog.c.uri={url}\n\
         spark.sql.catalog.c.cache-enabled=false\n\
         {login}"
    )
}

fn trino(access: &CatalogAccess) -> String {
    let url = &access.url;
    let login = match access.login {
        None => "",
        Some(ReaderLogin::Password) => {
            "iceberg.rest-catalog.security=OAUTH2\n\
             iceberg.rest-catalog.oauth2.credential=USER:PASSWORD\n"
        }
        Some(ReaderLogin::Token) => {
            "iceberg.rest-catalog.security=OAUTH2\n\
             iceberg.rest-catalog.oauth2.token=ACCESS_TOKEN\n"
        }
        Some(ReaderLogin::Provider) => {
            "iceberg.rest-catalog.security=OAUTH2\n\
             iceberg.rest-catalog.oauth2.credential=APP_ID:APP_SECRET\n\
             iceberg.rest-catalog.oauth2.scope=APP_SCOPE\n\
             iceberg.rest-catalog.oauth2.server-uri=TOKEN_URL\n"
        }
    };
    let files = match access.is_direct {
        true => "",
        false => &format!(
            "iceberg.rest-catalog.vended-credentials-enabled=true\n\
             s3.endpoint={url}/files\n\
             s3.path-style-access=true\n\
             s3.region=us-east-1\n"
        ),
    };

    format!(
        "connector.name=iceberg\n\
         iceberg.catalog.type=rest\n\
         iceberg.rest-catalog.uri={url}\n\
         iceberg.rest-catalog.view-endpoints-enabled=false\n\
         {login}\
         fs.native-s3.enabled=true\n\
         {files}"
    )
}

fn clickhouse(access: &CatalogAccess) -> String {
    let url = &access.url;
    let login = match access.login {
        None => "",
        Some(ReaderLogin::Password) => &format!(
            ", catalog_credential = 'USER:PASSWORD', oauth_server_uri = '{url}/v1/oauth/tokens'"
        ),
        Some(ReaderLogin::Token) => ", auth_header = 'Authorization: Bearer ACCESS_TOKEN'",
        Some(ReaderLogin::Provider) => {
            ", catalog_credential = 'APP_ID:APP_SECRET', auth_scope = 'APP_SCOPE', oauth_server_uri = 'TOKEN_URL'"
        }
    };
    let files = if access.is_direct { ", vended_credentials = false" } else { "" };

    format!(
        "-- A table has the name c.`topics.TOPIC`.\n\
         SET allow_experimental_database_iceberg = 1;\n\
         CREATE DATABASE c ENGINE = DataLakeCatalog('{url}/v1')\n\
         SETTINGS catalog_type = 'rest', warehouse = 'c'{login}{files};\n"
    )
}

/// The URL without characters that could end a string or a line in any of the languages.
fn plain(url: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b':')
        .remove(b'/')
        .remove(b'.')
        .remove(b'-')
        .remove(b'_')
        .remove(b'[')
        .remove(b']')
        .remove(b'%')
        .remove(b'~');
    utf8_percent_encode(url, ESCAPED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(reader: Reader, url: &str, login: ReaderLogin) -> String {
        reader.settings(&CatalogAccess {
            url: url.to_owned(),
            login: Some(login),
            is_direct: false,
        })
    }

    #[test]
    fn a_url_stays_text() {
        for reader in Reader::ALL {
            let settings = settings(reader, "http://a');\"\n\\x/iceberg", ReaderLogin::Password);
            assert!(
                settings.contains("http://a%27%29%3B%22%0A%5Cx/iceberg")
                    && !settings.contains("a')"),
                "{settings}"
            );
        }
    }

    #[test]
    fn the_hint_names_exactly_the_placeholders() {
        let placeholders =
            ["USER", "PASSWORD", "ACCESS_TOKEN", "TOKEN_URL", "APP_ID", "APP_SECRET", "APP_SCOPE"];
        let found_in = |text: &str| placeholders.map(|placeholder| text.contains(placeholder));

        for reader in Reader::ALL {
            for login in ReaderLogin::ALL {
                let settings = settings(reader, "http://a/iceberg", login);
                assert_eq!(found_in(&settings), found_in(login.hint()), "{settings}");
            }
        }
    }
}
