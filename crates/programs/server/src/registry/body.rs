//! Bodies of requests to the schema registry: their size, their time and the memory of all together.

use std::{future::poll_fn, pin::Pin, time::Duration};

use axum::body::{Body, HttpBody};
use chronik_registry::{Error, REQUEST_BYTES_MAX, code};
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::timeout,
};

/// Memory for the bodies of all requests in flight.
const MEMORY_BYTES: usize = 16 * REQUEST_BYTES_MAX;
/// The bytes of each body that need no reservation, so that large requests do not exclude usual ones.
const UNRESERVED_BYTES: usize = 32 << 10;
/// Time limit for a body.
const TIMEOUT: Duration = Duration::from_secs(30);
const REQUEST_TIMEOUT: u32 = 408;
const UNAVAILABLE: u32 = 503;

/// The memory for bodies. It is reserved as bytes arrive, so that a declared length costs nothing.
pub(super) struct BodyMemory(Semaphore);

/// A body, which keeps its reservation until the response.
#[derive(Default)]
pub(super) struct Received<'m> {
    pub bytes: Vec<u8>,
    reserved: Option<SemaphorePermit<'m>>,
}

impl Default for BodyMemory {
    fn default() -> Self {
        Self(Semaphore::new(MEMORY_BYTES))
    }
}

impl BodyMemory {
    pub async fn read(&self, mut body: Body) -> Result<Received<'_>, Error> {
        let mut result = Ok(Received::default());
        // The rest of a rejected body is discarded, because most clients read no response before they have sent all.
        let receive = async {
            while let Some(frame) = poll_fn(|cx| Pin::new(&mut body).poll_frame(cx)).await {
                if let (Some(bytes), Ok(received)) = (frame?.data_ref(), &mut result)
                    && let Err(error) = self.append(received, bytes)
                {
                    result = Err(error);
                }
            }
            Ok::<_, axum::Error>(())
        };

        let error = match timeout(TIMEOUT, receive).await {
            Ok(Ok(())) => return result,
            Ok(Err(error)) => Error::new(code::BAD_REQUEST, format!("Incomplete body: {error}")),
            Err(_) => {
                let seconds = TIMEOUT.as_secs();
                Error::new(REQUEST_TIMEOUT, format!("The body has not arrived within {seconds} s"))
            }
        };
        result.and(Err(error))
    }

    fn append<'m>(&'m self, received: &mut Received<'m>, bytes: &[u8]) -> Result<(), Error> {
        let length = received.bytes.len() + bytes.len();
        if length > REQUEST_BYTES_MAX {
            let limit = REQUEST_BYTES_MAX >> 20;
            let text =
                format!("The request is larger than {limit} MiB; split the schema with references");
            return Err(Error::new(code::TOO_LARGE, text));
        }

        if length > UNRESERVED_BYTES {
            let count = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
            let busy = |_| Error::new(UNAVAILABLE, "Too many large requests at a time; try again");
            let permit = self.0.try_acquire_many(count).map_err(busy)?;
            match &mut received.reserved {
                Some(reserved) => reserved.merge(permit),
                None => received.reserved = Some(permit),
            }
        }
        received.bytes.extend_from_slice(bytes);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn large_bodies_share_a_limit_that_leaves_room_for_small_ones() {
        let memory = BodyMemory::default();
        let read = |length| memory.read(Body::from(vec![b' '; length]));
        let code = async |length| read(length).await.err().map(|error| error.code);
        assert_eq!(code(REQUEST_BYTES_MAX + 1).await, Some(code::TOO_LARGE));
        let mut held = Vec::new();
        for _ in 0..MEMORY_BYTES / REQUEST_BYTES_MAX {
            held.push(read(REQUEST_BYTES_MAX).await.unwrap());
        }
        assert_eq!(code(UNRESERVED_BYTES + 1).await, Some(UNAVAILABLE));
        assert_eq!(code(UNRESERVED_BYTES).await, None);
        held.pop();
        assert_eq!(code(REQUEST_BYTES_MAX).await, None);
    }
}
