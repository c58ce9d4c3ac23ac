//! Late requests of transactional producers with the first protocol.
//!
//! Such a producer keeps its epoch from one transaction to the next. If the network holds back a request, the client
//! gives up the connection, and repeats the request or aborts. The first copy can then arrive during the next transaction,
//! and only its connection shows that it is late. So the broker closes that connection without a response.
//!
//! After a move of a coordinator, a connection can only be suspected. That is done for clients that connect again and
//! repeat the request, so that a wrong suspicion costs no transaction.
//!
//! **Not here:** the newest connection for requests to the transaction coordinator, and late offsets that come before the
//! valid ones (`chronik-coordinator`); batches that their sequence numbers show as late (`chronik-log`).

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use chronik_coordinator::transaction::ProducerIdentity;
use chronik_coordinator::{ClientConnection, ClientInfo};
use chronik_coordinator_runtime::coordinator::TermStart;
use chronik_net::{ClientSoftware, Connection};
use chronik_types::{ProducerEpoch, ProducerId};
use parking_lot::Mutex;

use crate::librdkafka::is_librdkafka;
use crate::request::context::RequestContext;

/// The number of most recent senders that are remembered at least. At most twice as many are.
const SENDERS_MIN: usize = 50_000;

/// A request that writes into a transaction. A client can use another connection for each kind.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TransactionalWrite {
    Records,
    Offsets,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Sender {
    producer: ProducerId,
    epoch: ProducerEpoch,
    /// The rights of a client cover the transactional ID, but it can name any producer.
    transactional_id_hash: u64,
    write: TransactionalWrite,
}

/// The newest connection on which each producer has written to this broker.
#[derive(Default)]
pub(crate) struct ProducerConnections(Mutex<NewestConnections>);

#[derive(Default)]
struct NewestConnections {
    recent: BTreeMap<Sender, u64>,
    /// The content of `recent` when it was last full.
    earlier: BTreeMap<Sender, u64>,
}

impl ProducerConnections {
    /// Remembers the connection of a write. Returns `false` if the producer has used a newer one.
    pub fn accept(
        &self,
        write: TransactionalWrite,
        transactional_id: &str,
        producer: ProducerIdentity,
        connection: u64,
    ) -> bool {
        let mut hasher = DefaultHasher::new();
        transactional_id.hash(&mut hasher);
        let sender = Sender {
            producer: producer.id,
            epoch: producer.epoch,
            transactional_id_hash: hasher.finish(),
            write,
        };

        let mut connections = self.0.lock();
        let newest = connections.recent.get(&sender).or_else(|| connections.earlier.get(&sender));
        if newest.is_some_and(|newest| connection < *newest) {
            return false;
        }

        if connections.recent.len() >= SENDERS_MIN {
            connections.earlier = std::mem::take(&mut connections.recent);
        }
        connections.recent.insert(sender, connection);
        true
    }
}

/// The client of a request to the transaction coordinator.
pub(crate) fn transaction_client<'c>(
    ctx: &'c RequestContext,
    transactional_id: &str,
) -> ClientInfo<'c> {
    let coordinators = &ctx.broker.coordinators;
    let term = coordinators.transactions.term_start(coordinators, transactional_id);

    // A restart of this broker can have ended an earlier term, of which this process does not know. librdkafka then
    // connects to the same address again, and sends its request without a search for the coordinator.
    let ignores_restarts = ctx.connection.software().is_some_and(is_librdkafka);
    let spans_terms = term.is_some_and(|term| {
        let can_have_earlier_term = !term.is_first || ignores_restarts;
        can_have_earlier_term && is_suspect(&ctx.connection, term)
    });

    let connection =
        ClientConnection { number: ctx.connection.id, spans_terms, abandons_offsets: false };
    ClientInfo { connection, ..ctx.into() }
}

/// The client of offsets with the first protocol.
pub(crate) fn offsets_client(ctx: &RequestContext) -> ClientInfo<'_> {
    let mut client = ClientInfo::from(ctx);
    client.connection.abandons_offsets = ctx.connection.software().is_some_and(abandons_offsets);
    client
}

/// Java and the clients that follow it, such as aiokafka, repeat offsets until they have a response, and only then abort.
fn abandons_offsets(client: &ClientSoftware) -> bool {
    is_librdkafka(client) || ["kgo", "sarama"].contains(&&*client.name)
}

/// Whether offsets can be a late copy: the producer has used a newer connection, or it can have used another group
/// coordinator between two terms of this broker.
pub(crate) fn are_offsets_late(
    ctx: &RequestContext,
    transactional_id: &str,
    producer: ProducerIdentity,
    group: &str,
) -> bool {
    let broker = &ctx.broker;
    let term = broker.coordinators.groups.term_start(&broker.coordinators, group);
    if term.is_some_and(|term| !term.is_first && is_suspect(&ctx.connection, term)) {
        return true;
    }

    let write = TransactionalWrite::Offsets;
    !broker.producer_connections.accept(write, transactional_id, producer, ctx.connection.id)
}

/// Whether a request on this connection can be from before the term, and its client survives the end of the connection.
fn is_suspect(connection: &Connection, term: TermStart) -> bool {
    let is_older = connection.open_since.is_some_and(|since| since < term.at);
    is_older && connection.software().is_some_and(repeats_requests)
}

/// kafkajs fails instead, and cannot continue after a failed commit. So it does not cause late copies either.
fn repeats_requests(client: &ClientSoftware) -> bool {
    is_librdkafka(client) || ["apache-kafka-java", "kgo", "sarama"].contains(&&*client.name)
}

/// Closes the connection of a late request.
pub(crate) fn close(ctx: &RequestContext) {
    tracing::info!(
        peer = %ctx.connection.peer, client = ctx.client_id.as_deref(),
        "request of a transactional producer can be a late copy, closing its old connection"
    );
    ctx.connection.close();
}

/// As [`close`], for a deferred response. The end of the connection drops the future.
pub(crate) async fn discard<T>(ctx: &RequestContext) -> T {
    close(ctx);
    std::future::pending().await
}
