//! The lifecycle rules of an S3 bucket: their request, which the client library lacks, and their effect on a folder.

use object_store::ClientOptions;
use object_store::aws::{AwsAuthorizer, AwsCredentialProvider};
use object_store::client::{HttpConnector as _, HttpRequest, HttpRequestBody};
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::clients::Connector;
use super::real::other;
use super::{Lifecycle, StoreError, StoreErrorKind, causes};

/// Sends GetBucketLifecycleConfiguration. The request is rare, so each one has a new HTTP client.
pub(super) struct LifecycleClient {
    pub connector: Connector,
    pub options: ClientOptions,
    pub bucket_url: String,
    pub region: String,
    pub credentials: AwsCredentialProvider,
}

/// A response with any status.
struct Response {
    status: String,
    is_success: bool,
    body: String,
}

impl LifecycleClient {
    /// The effect of the rules on a folder, which is a prefix of keys without its final `/`.
    pub async fn of_folder(&self, folder: &str) -> Result<Lifecycle, StoreError> {
        let (kind, cause) = match self.request().await {
            Ok(response) if response.is_success => return effect(&response.body, folder),
            Ok(response) => causes::of_response(&response.status, &response.body),
            Err(error) => causes::of_request(&error, &self.bucket_url),
        };
        match kind {
            // The bucket has no rules.
            StoreErrorKind::NotFound => Ok(Lifecycle::default()),
            _ => Err(StoreError { kind, message: causes::one_line(&cause) }),
        }
    }

    async fn request(&self) -> object_store::Result<Response> {
        let mut request = HttpRequest::new(HttpRequestBody::empty());
        *request.uri_mut() = format!("{}?lifecycle=", self.bucket_url).parse().map_err(failure)?;
        let key = self.credentials.get_credential().await?;
        AwsAuthorizer::new(&key, "s3", &self.region).try_authorize(&mut request, None)?;

        let client = self.connector.connect(&self.options)?;
        let response = client.execute(request).await.map_err(failure)?;
        let status = response.status();
        let body = response.into_body().bytes().await.map_err(failure)?;
        Ok(Response {
            status: status.to_string(),
            is_success: status.is_success(),
            body: String::from_utf8_lossy(&body).into_owned(),
        })
    }
}

fn failure(error: impl std::error::Error + Send + Sync + 'static) -> object_store::Error {
    object_store::Error::Generic { store: "S3", source: error.into() }
}

#[derive(Deserialize)]
struct Configuration {
    #[serde(default, rename = "Rule")]
    rules: Vec<Rule>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Rule {
    status: String,
    /// The older form of a filter.
    prefix: String,
    filter: Filter,
    expiration: Expiration,
    noncurrent_version_expiration: NoncurrentExpiration,
}

/// One condition, or several in `and`.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Filter {
    prefix: String,
    tag: Vec<IgnoredAny>,
    object_size_greater_than: u64,
    object_size_less_than: Option<u64>,
    and: Option<Box<Filter>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Expiration {
    days: Option<u32>,
    date: Option<String>,
    expired_object_delete_marker: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct NoncurrentExpiration {
    noncurrent_days: Option<u32>,
    newer_noncurrent_versions: u32,
}

impl Rule {
    fn conditions(&self) -> &Filter {
        self.filter.and.as_deref().unwrap_or(&self.filter)
    }

    /// Whether the rule applies to keys with this prefix, at least to those of some sizes. Our objects have no tags.
    fn applies_to(&self, prefix: &str) -> bool {
        let conditions = self.conditions();
        self.status == "Enabled"
            && conditions.tag.is_empty()
            && prefix.starts_with(&self.prefix)
            && prefix.starts_with(&conditions.prefix)
    }

    fn has_size_limit(&self) -> bool {
        let conditions = self.conditions();
        conditions.object_size_greater_than > 0 || conditions.object_size_less_than.is_some()
    }

    fn expires_current_objects(&self) -> bool {
        self.expiration.days.is_some() || self.expiration.date.is_some()
    }

    fn old_version_days(&self) -> Option<u32> {
        // A name is written once, so a rule that keeps its newest old version keeps everything.
        let expiration = &self.noncurrent_version_expiration;
        expiration.noncurrent_days.filter(|_| expiration.newer_noncurrent_versions == 0)
    }

    fn delete_marker_days(&self) -> Option<u32> {
        match self.expiration.expired_object_delete_marker {
            true => Some(0),
            // S3 also applies this age to delete markers.
            false => self.expiration.days,
        }
    }
}

/// Where several rules apply, S3 follows the one that deletes first.
fn effect(xml: &str, folder: &str) -> Result<Lifecycle, StoreError> {
    let Configuration { rules } = quick_xml::de::from_str(xml)
        .map_err(|error| other(causes::one_line(&format!("the response is malformed: {error}"))))?;

    let prefix = super::prefix_of(folder);
    let for_all = || rules.iter().filter(|rule| rule.applies_to(&prefix) && !rule.has_size_limit());

    let parent = super::prefix_of(parent_of(folder));
    let mut for_parent = rules.iter().filter(|rule| rule.applies_to(&parent));
    Ok(Lifecycle {
        old_version_days: for_all().filter_map(Rule::old_version_days).min(),
        delete_marker_days: for_all().filter_map(Rule::delete_marker_days).min(),
        expires_other_objects: for_parent.any(Rule::expires_current_objects),
    })
}

/// The folder of an object, or of another folder. Empty at the top level.
pub(super) fn parent_of(name: &str) -> &str {
    name.rsplit_once('/').map_or("", |(parent, _)| parent)
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD_VERSIONS: &str = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>";
    const CURRENT: &str = "<Expiration><Days>2</Days></Expiration>";

    /// The effect of enabled rules with this content.
    fn effect_of(rules: &[String]) -> Lifecycle {
        let rule = |rule| format!("<Rule><ID>any</ID><Status>Enabled</Status>{rule}</Rule>");
        let rules: String = rules.iter().map(rule).collect();
        let xml = format!(
            "<?xml version=\"1.0\"?>\n<LifecycleConfiguration xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">\
             {rules}</LifecycleConfiguration>"
        );
        effect(&xml, "pre/id/replication").unwrap()
    }

    fn filter(prefix: &str) -> String {
        format!("<Filter><Prefix>{prefix}</Prefix></Filter>")
    }

    #[test]
    fn a_rule_counts_only_if_it_selects_all_objects_of_the_folder() {
        let and = |more| format!("<Filter><And><Prefix>pre/</Prefix>{more}</And></Filter>");
        for (selection, applies) in [
            (filter("pre/id/replication/"), true),
            (filter("pre/id/repl"), true),
            (filter(""), true),
            ("<Filter/>".to_owned(), true),
            ("<Prefix>pre/</Prefix>".to_owned(), true),
            (and("<ObjectSizeGreaterThan>0</ObjectSizeGreaterThan>"), true),
            (filter("pre/other/replication/"), false),
            (filter("pre/id/replication/1-"), false),
            ("<Prefix>other/</Prefix>".to_owned(), false),
            ("<Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter>".to_owned(), false),
            (and("<Tag><Key>k</Key><Value>v</Value></Tag>"), false),
            (and("<ObjectSizeGreaterThan>9</ObjectSizeGreaterThan>"), false),
            (and("<ObjectSizeLessThan>9</ObjectSizeLessThan>"), false),
        ] {
            let lifecycle = effect_of(&[format!("{selection}{OLD_VERSIONS}")]);
            assert_eq!(lifecycle.old_version_days, applies.then_some(1), "{selection}");
        }

        let disabled =
            format!("<L><Rule><Status>Disabled</Status>{OLD_VERSIONS}{CURRENT}</Rule></L>");
        assert_eq!(effect(&disabled, "id/replication"), Ok(Lifecycle::default()));
    }

    #[test]
    fn the_actions_of_all_rules_add_up() {
        let own = filter("pre/id/replication/");
        let only_current = effect_of(&[format!("{own}{CURRENT}")]);
        assert_eq!(only_current, Lifecycle { delete_marker_days: Some(2), ..Lifecycle::default() });

        let month = OLD_VERSIONS.replace(">1<", ">30<");
        let markers =
            "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>";
        let both =
            effect_of(&[format!("<Filter/>{month}{markers}"), format!("{own}{OLD_VERSIONS}")]);
        let expected = Lifecycle {
            old_version_days: Some(1),
            delete_marker_days: Some(0),
            expires_other_objects: false,
        };
        assert_eq!(both, expected);

        let newest = "</NoncurrentDays><NewerNoncurrentVersions>1</NewerNoncurrentVersions>";
        let keeps_newest = OLD_VERSIONS.replace("</NoncurrentDays>", newest);
        assert_eq!(effect_of(&[format!("{own}{keeps_newest}")]), Lifecycle::default());
    }

    #[test]
    fn an_expiration_beyond_the_folder_is_noticed() {
        for (prefix, expires) in [("", true), ("pre/id/", true), ("pre/id/r", false), ("x/", false)]
        {
            let lifecycle = effect_of(&[format!("{}{CURRENT}", filter(prefix))]);
            assert_eq!(lifecycle.expires_other_objects, expires, "{prefix}");
        }
    }
}
