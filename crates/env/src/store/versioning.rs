//! Whether S3 keeps deleted objects, as far as the headers of a response show it. The request for the rules of a bucket
//! would need a further permission.

use futures_util::future::BoxFuture;
use object_store::client::{HttpClient, HttpError, HttpRequest, HttpResponse, HttpService};

/// Marks the response for an object that has versions, and to which no rule of expiration applies.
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
            if has_versions && !headers.contains_key("x-amz-expiration") {
                response.extensions_mut().insert(OutlivesDeletion);
            }
            Ok(response)
        })
    }
}
