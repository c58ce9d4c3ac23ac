//! Answers the requests that another node forwards for one caller.

use std::{io, sync::Arc, time::Duration};

use axum::{
    Router,
    body::Body,
    extract::Request,
    http::header::{ACCEPT, CONTENT_TYPE, RETRY_AFTER},
};
use bytes::Bytes;
use chronik_security::Caller;
use tokio::{
    io::{AsyncReadExt as _, DuplexStream},
    time::timeout,
};
use tower_service::Service as _;

use super::{
    Forwarded, header_text,
    message::{self, DELIVERED, RequestHead, ResponseHead},
};
use crate::{Proxy, delivery};

/// The time for the next request, and for the delivery of a response.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns when the stream ends or is idle.
pub(crate) async fn run(
    proxy: Arc<Proxy>,
    mut routes: Router,
    caller: Caller,
    mut io: DuplexStream,
) -> io::Result<()> {
    loop {
        let (head, body) = tokio::select! {
            biased;
            () = proxy.stopping() => return Ok(()),
            read = timeout(TIMEOUT, message::read(&mut io, proxy.memory.reservation())) => read??,
        };

        // The other node sends nothing while it waits, so this read ends only when its client has left.
        let mut response = tokio::select! {
            biased;
            _ = io.read_u8() => return Ok(()),
            Ok(response) = routes.call(request(&caller, head, body)?) => response,
        };

        let work = delivery::take_work(&mut response);
        let head = ResponseHead {
            status: response.status().as_u16(),
            content_type: header_text(response.headers(), &CONTENT_TYPE),
            retry_after: header_text(response.headers(), &RETRY_AFTER),
            awaits_delivery: work.is_some(),
        };
        let body = delivery::whole(response.into_body()).await;
        timeout(TIMEOUT, message::write(&mut io, &head, &body)).await??;
        drop(body);

        if let Some(work) = work
            && timeout(TIMEOUT, io.read_u8()).await?? == DELIVERED
        {
            work.await;
        }
    }
}

fn request(caller: &Caller, head: RequestHead, body: Bytes) -> io::Result<Request> {
    let mut request = Request::builder().method(head.method.as_str()).uri(head.target);
    if let Some(accept) = head.accept {
        request = request.header(ACCEPT, accept);
    }
    request
        .extension(caller.clone())
        .extension(Forwarded)
        .body(Body::from(body))
        .map_err(io::Error::other)
}
