//! Whether S3 keeps deleted objects, as far as the headers of a response show it. The request for the rules of a bucket
//! would need a further permission.
//!
//! The headers name only the rule that expires the current version, and not what that rule does with old ones. So only the
//! rule of the manual counts, by its ID.

use futures_util::future::BoxFuture;
use object_store::client::{HttpClient, HttpError, HttpRequest, HttpResponse, HttpService};

const RULE: &str = "rule-id=\"chronik-replication\"";

/// Marks the response for an object that has versions, and to which the rule of the manual does not apply.
#[derive(Clone, Copy, Debug)]
pub(super) struct OutlivesDeletion;

/// An HTTP client that adds [`OutlivesDeletion`] to its responses. The library passes that on, unlike the headers.
#[derive(Debug)]
pub(super) struct VersioningWatch(pub HttpClient);

impl HttpService for VersioningWatch {
    fn call<'s, 'f>(
        &'s self,
        request: HttpRequest,
    ) -> BoxFuture<'f, Result<HttpResponse, HttpError>>
    where
        's: 'f,
    {
        Box::pin(async move {
            let mut response = self.0.execute(request).await?;
            let headers = response.headers();
            // Objects have the version `null` while versioning is suspended.
            let has_versions = headers.get("x-amz-version-id").is_some_and(|id| id != "null");
            let expiration = headers.get("x-amz-expiration").and_then(|value| value.to_str().ok());
            if has_versions && !expiration.is_some_and(|value| value.contains(RULE)) {
                response.extensions_mut().insert(OutlivesDeletion);
            }
            Ok(response)
        })
    }
}
