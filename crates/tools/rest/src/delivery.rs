//! Work that happens only when a response is completely written, such as moving the position of a consumer.
//!
//! **Invariant:** if the client leaves earlier, the work is dropped without running.

use std::{convert::Infallible, sync::Arc};

use axum::{
    body::{Body, to_bytes},
    extract::Request,
    http::header::CONTENT_LENGTH,
    middleware::Next,
    response::Response,
};
use bytes::Bytes;
use futures_util::{
    future::BoxFuture,
    stream::{self, StreamExt as _},
};
use parking_lot::Mutex;
use tokio::runtime::Handle;

pub(crate) type Work = BoxFuture<'static, ()>;

/// An extension of a response. Those must be cloneable.
#[derive(Clone)]
struct AfterDelivery(Arc<Mutex<Option<Work>>>);

/// The response must have its whole body in memory.
pub(crate) fn then(
    mut response: Response,
    work: impl Future<Output = ()> + Send + 'static,
) -> Response {
    response.extensions_mut().insert(AfterDelivery(Arc::new(Mutex::new(Some(Box::pin(work))))));
    response
}

pub(crate) fn take_work(response: &mut Response) -> Option<Work> {
    response.extensions_mut().remove::<AfterDelivery>()?.0.lock().take()
}

/// The body of a response that has it in memory.
pub(crate) async fn whole(body: Body) -> Bytes {
    to_bytes(body, usize::MAX).await.unwrap_or_default()
}

/// Runs the work of a response when the connection has written its last byte.
pub(crate) async fn track(request: Request, next: Next) -> Response {
    let mut response = next.run(request).await;
    let Some(work) = take_work(&mut response) else { return response };
    let (mut head, body) = response.into_parts();
    let mut bytes = whole(body).await;
    head.headers.insert(CONTENT_LENGTH, bytes.len().into());

    // The connection asks for the second part when the first is nearly written, and drops it when it is written too.
    let last = bytes.split_off(bytes.len().saturating_sub(1));
    let last = async move {
        Bytes::from_owner(LastByte { last, work: Some(work), runtime: Handle::current() })
    };
    let parts = stream::iter([bytes]).chain(stream::once(last));
    Response::from_parts(head, Body::from_stream(parts.map(Ok::<_, Infallible>)))
}

struct LastByte {
    last: Bytes,
    work: Option<Work>,
    runtime: Handle,
}

impl AsRef<[u8]> for LastByte {
    fn as_ref(&self) -> &[u8] {
        &self.last
    }
}

impl Drop for LastByte {
    fn drop(&mut self) {
        if let Some(work) = self.work.take() {
            self.runtime.spawn(work);
        }
    }
}
