//! Timer with a precision of microseconds. Those of tokio round up to milliseconds, which would add to each latency.

use std::{io, os::fd::AsFd as _, time::Duration};

use tokio::{io::AsyncReadExt, net::unix::pipe::Receiver};

use crate::platform::{self, Platform};

/// A precise timer on Linux, and a timer of tokio on other systems.
pub struct Timer {
    platform: &'static dyn Platform,
    descriptor: Option<Receiver>,
}

impl Timer {
    /// A timer of the current runtime.
    ///
    /// # Errors
    /// The error of the operating system.
    pub fn new() -> io::Result<Self> {
        Self::of(platform::current())
    }

    fn of(platform: &'static dyn Platform) -> io::Result<Self> {
        let descriptor = match platform.timer_descriptor() {
            Err(error) if error.kind() == io::ErrorKind::Unsupported => None,
            descriptor => Some(Receiver::from_owned_fd_unchecked(descriptor?)?),
        };
        Ok(Self { platform, descriptor })
    }

    /// Waits. The caller can stop waiting at any time.
    ///
    /// # Errors
    /// The error of the operating system.
    pub async fn sleep(&mut self, pause: Duration) -> io::Result<()> {
        match &mut self.descriptor {
            _ if pause.is_zero() => tokio::task::yield_now().await,
            None => tokio::time::sleep(pause).await,
            Some(descriptor) => {
                self.platform.set_timer(descriptor.as_fd(), pause)?;
                descriptor.read_u64().await?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::{future::Future, pin::pin, task::Poll};

    use super::*;

    #[tokio::test]
    async fn a_wait_can_be_replaced_by_a_shorter_one() {
        for &platform in platform::ALL {
            let mut timer = Timer::of(platform).unwrap();
            {
                let mut long = pin!(timer.sleep(Duration::from_secs(3600)));
                let first =
                    std::future::poll_fn(|context| Poll::Ready(long.as_mut().poll(context)));
                assert!(first.await.is_pending());
            }
            timer.sleep(Duration::from_micros(10)).await.unwrap();
        }
    }
}
