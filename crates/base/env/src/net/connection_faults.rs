//! Connection attempts on the simulated network, with the faults that turmoil does not have.
//!
//! turmoil reports a lost connection request as refused. On a real network a lost request gets no
//! response, and only a running machine refuses connections.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::{pending, poll_fn};
use std::io;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use turmoil::net::TcpStream;

/// Time until a refusal arrives.
const REFUSAL_DELAY: Duration = Duration::from_millis(1);

/// How a machine treats new connections. Open connections continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionFault {
    /// It refuses them, although a process listens: a firewall, or a full queue of the listener.
    Refused,
    /// It does not respond: it has no power.
    Ignored,
}

thread_local! {
    /// The faults of each machine; `None` if connections behave as turmoil's.
    static FAULTS: RefCell<Option<BTreeMap<String, ConnectionFault>>> = RefCell::default();
}

/// Simulates lost and refused connection requests from now on.
pub fn enable_connection_faults() {
    FAULTS.set(Some(BTreeMap::new()));
}

/// Sets or removes the fault of a machine, if connection faults are enabled.
pub fn set_connection_fault(host: &str, fault: Option<ConnectionFault>) {
    FAULTS.with_borrow_mut(|faults| {
        let Some(faults) = faults else { return };
        match fault {
            Some(fault) => faults.insert(host.to_owned(), fault),
            None => faults.remove(host),
        };
    });
}

/// Opens a TCP connection.
///
/// # Errors
///
/// The machine refuses the connection. There is no timeout.
pub async fn connect(host: &str, port: u16) -> io::Result<TcpStream> {
    let fault =
        FAULTS.with_borrow(|faults| faults.as_ref().map(|faults| faults.get(host).copied()));
    let Some(fault) = fault else { return TcpStream::connect((host, port)).await };
    match fault {
        None => {}
        Some(ConnectionFault::Refused) => {
            tokio::time::sleep(REFUSAL_DELAY).await;
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        Some(ConnectionFault::Ignored) => return pending().await,
    }
    let mut connecting = pin!(TcpStream::connect((host, port)));
    // Responses take time. An immediate error means that the request was lost.
    match poll_fn(|cx| Poll::Ready(connecting.as_mut().poll(cx))).await {
        Poll::Ready(Err(_)) => pending().await,
        Poll::Ready(connected) => connected,
        Poll::Pending => connecting.await,
    }
}
