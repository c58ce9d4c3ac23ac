//! Ports of a temporary cluster, reserved for as long as it exists: before a node binds them, and while it is stopped.
//!
//! A reservation is a socket that is bound with `SO_REUSEADDR`, but does not listen. The system then gives its port to
//! no process that asks for a free one, and a node can still listen on it. The socket has the wildcard address,
//! because macOS does not let two sockets have the same one.

use std::{
    io,
    net::{Ipv4Addr, UdpSocket},
};

use tokio::net::TcpSocket;

/// The reservations.
#[derive(Default)]
pub(super) struct Ports {
    reserved: Vec<TcpSocket>,
    /// Two processes can reserve the same port if both name it. Only one can bind the UDP port with that number.
    locks: Vec<UdpSocket>,
}

impl Ports {
    /// Reserves a port; any free one for 0.
    pub fn reserve(&mut self, port: u16) -> io::Result<u16> {
        let lock = match port {
            0 => None,
            _ => Some(UdpSocket::bind((Ipv4Addr::LOCALHOST, port))?),
        };
        let socket = bind(Ipv4Addr::UNSPECIFIED, port)?;
        let port = socket.local_addr()?.port();
        // On macOS, a listener on the loopback address does not prevent the reservation.
        bind(Ipv4Addr::LOCALHOST, port)?;
        self.reserved.push(socket);
        self.locks.extend(lock);
        Ok(port)
    }

    /// Reserves this port if it is free, and otherwise another one.
    pub fn prefer(&mut self, port: u16) -> io::Result<u16> {
        self.reserve(port).or_else(|_| self.reserve(0))
    }
}

fn bind(address: Ipv4Addr, port: u16) -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((address, port).into())?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use std::{
        collections::BTreeSet,
        net::{TcpListener, TcpStream},
    };

    use super::*;

    #[test]
    fn a_reserved_port_is_not_free_for_others() {
        let mut ports = Ports::default();
        let reserved: BTreeSet<u16> = (0..100).map(|_| ports.reserve(0).unwrap()).collect();
        assert_eq!(reserved.len(), 100);
        for _ in 0..2000 {
            let other = TcpListener::bind("127.0.0.1:0").unwrap();
            assert!(!reserved.contains(&other.local_addr().unwrap().port()));
        }
    }

    #[test]
    fn a_named_port_has_one_owner_whose_node_can_listen_on_it() {
        let (mut system, mut first, mut second) = Default::default();
        let port = Ports::reserve(&mut system, 0).unwrap();
        assert_eq!(Ports::prefer(&mut first, port).unwrap(), port);
        assert_ne!(Ports::prefer(&mut second, port).unwrap(), port);
        let _node = TcpListener::bind(("127.0.0.1", port)).unwrap();
        TcpStream::connect(("127.0.0.1", port)).unwrap();
        drop(first);
        assert_eq!(second.reserve(port).unwrap_err().kind(), io::ErrorKind::AddrInUse);
    }
}
