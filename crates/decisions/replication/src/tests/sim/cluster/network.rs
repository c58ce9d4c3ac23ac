//! Simulated network: connections between followers and leaders.

use std::collections::VecDeque;

use bytes::Bytes;
use chronik_types::BrokerId;
use rand::RngExt;

use super::{Cluster, index};
use crate::tests::sim::broker::{ConnectionId, Role};
use crate::tests::sim::invariants::Violation;
use crate::{StreamKind, ToFollower, ToLeader};

/// A connection of a follower to its leader. After a disconnect, messages in flight can still arrive
/// until the receiver detects it.
#[derive(Debug)]
pub(super) struct Connection {
    follower: BrokerId,
    leader: BrokerId,
    to_leader: VecDeque<(u16, Vec<u8>)>,
    live: VecDeque<(u16, Vec<u8>, Vec<u8>)>,
    catch_up: VecDeque<(u16, Vec<u8>, Vec<u8>)>,
    pub(super) broken: bool,
    follower_detected: bool,
    leader_detected: bool,
}

impl Connection {
    fn stream_queue(&mut self, stream: StreamKind) -> &mut VecDeque<(u16, Vec<u8>, Vec<u8>)> {
        match stream {
            StreamKind::Live => &mut self.live,
            StreamKind::CatchUp => &mut self.catch_up,
            StreamKind::Store => unreachable!("this model has no object store"),
        }
    }
}

impl Cluster {
    pub(super) fn connect(&mut self, at: usize) -> Result<(), Violation> {
        let broker = &self.brokers[at];
        let Role::Follower { leader, connection: None, .. } = &broker.role else { return Ok(()) };
        let (leader, follower) = (*leader, broker.id);
        if !broker.is_running() || !self.brokers[index(leader)].up {
            return Ok(());
        }
        let id = self.next_connection;
        self.next_connection += 1;
        let connection = Connection {
            follower,
            leader,
            to_leader: VecDeque::new(),
            live: VecDeque::new(),
            catch_up: VecDeque::new(),
            broken: false,
            follower_detected: false,
            leader_detected: false,
        };
        self.connections.insert(id, connection);
        let mut out = vec![];
        self.brokers[at].on_connected(id, &mut out);
        self.perform(at, out)
    }

    pub(super) fn random_connection(&mut self) -> Option<ConnectionId> {
        if self.connections.is_empty() {
            return None;
        }
        let nth = self.rng.random_range(0..self.connections.len());
        self.connections.keys().nth(nth).copied()
    }

    pub(super) fn send_to_leader(&mut self, id: ConnectionId, message: &ToLeader) {
        let (kind, head) = message.encode();
        if let Some(connection) = self.connections.get_mut(&id).filter(|found| !found.broken) {
            connection.to_leader.push_back((kind as u16, head));
        }
    }

    pub(super) fn send_to_follower(
        &mut self,
        id: ConnectionId,
        message: &ToFollower,
        stream: StreamKind,
        payload: Vec<u8>,
    ) {
        let (kind, head) = message.encode();
        if let Some(connection) = self.connections.get_mut(&id).filter(|found| !found.broken) {
            connection.stream_queue(stream).push_back((kind as u16, head, payload));
        }
    }

    pub(super) fn deliver_random(&mut self) -> Result<(), Violation> {
        if let Some(id) = self.random_connection() {
            self.deliver(id)?;
        }
        Ok(())
    }

    /// Delivers one message. Returns whether there was one.
    pub(super) fn deliver(&mut self, id: ConnectionId) -> Result<bool, Violation> {
        let first = self.rng.random_range(0..3);
        for turn in 0..3 {
            let delivered = match (first + turn) % 3 {
                0 => self.deliver_to_leader(id)?,
                1 => self.deliver_to_follower(id, StreamKind::Live)?,
                _ => self.deliver_to_follower(id, StreamKind::CatchUp)?,
            };
            if delivered {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn deliver_to_leader(&mut self, id: ConnectionId) -> Result<bool, Violation> {
        let Some(connection) = self.connections.get_mut(&id) else { return Ok(false) };
        let (at, follower) = (index(connection.leader), connection.follower);
        if connection.leader_detected || !self.brokers[at].is_running() {
            return Ok(false);
        }
        let Some((kind, head)) = connection.to_leader.pop_front() else { return Ok(false) };
        let message = ToLeader::decode(kind, &head).unwrap();
        let mut out = vec![];
        self.brokers[at].on_to_leader(self.now, id, follower, message, &mut out);
        self.perform(at, out)?;
        Ok(true)
    }

    fn deliver_to_follower(
        &mut self,
        id: ConnectionId,
        stream: StreamKind,
    ) -> Result<bool, Violation> {
        let Some(connection) = self.connections.get_mut(&id) else { return Ok(false) };
        let at = index(connection.follower);
        if connection.follower_detected || !self.brokers[at].is_running() {
            return Ok(false);
        }
        let message = connection.stream_queue(stream).pop_front();
        let Some((kind, head, payload)) = message else { return Ok(false) };
        let message = ToFollower::decode(kind, &head).unwrap();
        let mut out = vec![];
        self.brokers[at].on_to_follower(id, message, Bytes::from(payload), &mut out);
        self.perform(at, out)?;
        Ok(true)
    }

    pub(super) fn send_random(&mut self) -> Result<(), Violation> {
        if let Some(id) = self.random_connection() {
            self.send(id)?;
        }
        Ok(())
    }

    /// Lets the leader send on both streams of a connection.
    pub(super) fn send(&mut self, id: ConnectionId) -> Result<(), Violation> {
        let Some(connection) = self.connections.get(&id) else { return Ok(()) };
        let (at, to) = (index(connection.leader), connection.follower);
        for stream in [StreamKind::Live, StreamKind::CatchUp] {
            let records_max = self.rng.random_range(1..5);
            let mut out = vec![];
            if self.brokers[at].is_running() {
                self.brokers[at].send(to, stream, records_max, &mut out);
            }
            self.perform(at, out)?;
        }
        Ok(())
    }

    pub(super) fn detect_random_disconnect(&mut self) -> Result<(), Violation> {
        match self.random_connection() {
            Some(id) => self.detect_disconnect(id),
            None => Ok(()),
        }
    }

    /// Both sides detect that a connection is broken.
    pub(super) fn detect_disconnect(&mut self, id: ConnectionId) -> Result<(), Violation> {
        let Some(connection) = self.connections.get_mut(&id).filter(|found| found.broken) else {
            return Ok(());
        };
        let (follower, leader) = (index(connection.follower), index(connection.leader));
        if self.brokers[follower].is_running() && !connection.follower_detected {
            connection.follower_detected = true;
            self.brokers[follower].on_broken(id);
        }
        let mut out = vec![];
        if self.brokers[leader].is_running() && !connection.leader_detected {
            connection.leader_detected = true;
            self.brokers[leader].on_session_broken(self.now, id, &mut out);
        }
        if connection.follower_detected && connection.leader_detected {
            self.connections.remove(&id);
        }
        self.perform(leader, out)
    }

    /// Breaks a connection. A random number of the messages in flight is lost.
    pub(super) fn break_connection(&mut self, id: ConnectionId) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        connection.broken = true;
        let Connection { to_leader, live, catch_up, .. } = connection;
        to_leader.truncate(self.rng.random_range(0..=to_leader.len()));
        live.truncate(self.rng.random_range(0..=live.len()));
        catch_up.truncate(self.rng.random_range(0..=catch_up.len()));
    }

    /// Breaks all connections of a crashed broker, which has none after its restart.
    pub(super) fn break_connections_of(&mut self, broker: BrokerId) {
        let connections = self.connections.iter();
        let of_broker =
            connections.filter(|(_, found)| [found.follower, found.leader].contains(&broker));
        let ids: Vec<_> = of_broker.map(|(id, _)| *id).collect();
        for id in ids {
            self.break_connection(id);
            if let Some(connection) = self.connections.get_mut(&id) {
                connection.follower_detected |= connection.follower == broker;
                connection.leader_detected |= connection.leader == broker;
            }
        }
    }
}
