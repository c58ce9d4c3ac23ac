//! Queues until the upgrade to 0.14.0 is finished. Older leaders lock records only for a share session, so this node keeps
//! sessions for its callers, and their locks end with it. Their receipts stay valid after the upgrade.
//!
//! ```text
//!  take ─► Queue: one member for a user, a group and a topic
//!            └► LeaderSession: one for each caller and leader; it holds the locks ◄─ settle, from any node
//! ```

mod leader_session;
mod settling;

use std::{
    collections::HashMap,
    net::IpAddr,
    sync::{Arc, Weak},
    time::Duration,
};

use chronik_client::{PartitionName, ShareMembership, jobs::LedPartitions};
use chronik_security::Principal;
use chronik_types::{Monotonic, Timestamp, Uuid};
use parking_lot::Mutex;

use self::leader_session::LeaderSession;
pub(super) use self::settling::settle;
use super::{jobs::Taken, settle::Worker};
use crate::{
    Proxy,
    delivery::Work,
    error::{ApiError, Result},
    lasting_client::LastingClient,
    sessions::{Session, token_expiry},
};

/// The name of one delivery in a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SessionReceipt {
    /// The node whose session holds the lock.
    pub node: i32,
    /// It is random, so a receipt means nothing after a restart.
    pub session: Uuid,
    pub partition: i32,
    pub offset: i64,
    /// Distinguishes the deliveries of a record in one session, which its leader cannot do.
    pub serial: u64,
}

/// The members and sessions of this node.
#[derive(Default)]
pub(crate) struct ShareSessions(Mutex<Open>);

#[derive(Default)]
struct Open {
    queues: HashMap<QueueName, Arc<Queue>>,
    sessions: HashMap<SessionName, Arc<LeaderSession>>,
    /// The same sessions, as receipts name them.
    by_id: HashMap<Uuid, Weak<LeaderSession>>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct QueueName {
    principal: Principal,
    group: String,
    topic: String,
}

/// The connection of a session has the rights of an address, and ends with a token.
#[derive(PartialEq, Eq, Hash)]
struct SessionName {
    queue: QueueName,
    address: IpAddr,
    token_expiry: Option<Timestamp>,
    topic_id: Uuid,
    leader: i32,
}

/// It stays in its group while a request or a session refers to it. All workers of a user share it, because the size of a
/// group is limited.
struct Queue {
    name: QueueName,
    member: tokio::sync::Mutex<Option<Member>>,
}

struct Member {
    client: LastingClient,
    membership: ShareMembership,
}

/// Locks the records that one leader has now. It must not be cancelled.
pub(super) async fn take(worker: &Worker, led: &LedPartitions, max_records: i32) -> Result<Taken> {
    let Worker { proxy, session, group, .. } = worker;
    let sessions = &proxy.queues.before_upgrade;
    let principal = session.caller.principal.clone();
    let queue = sessions.queue(QueueName {
        principal,
        group: group.to_string(),
        topic: led.topic.to_string(),
    });
    queue.join(proxy, session).await?;

    let name = |index: &i32| PartitionName::new(Arc::clone(&led.topic), *index);
    let leader = sessions.session(proxy, session, &queue, led.topic_id, led.leader)?;
    let mut taken = leader.take(led.partitions.iter().map(name).collect(), max_records).await?;

    // A lock ends with the connection of its token.
    if let Some(expiry) = token_expiry(&session.caller) {
        let left_ms = u64::try_from(expiry.millis_since(proxy.env.clock.wall())).unwrap_or(0);
        taken.lock_duration = taken.lock_duration.min(Duration::from_millis(left_ms));
    }
    Ok(taken)
}

impl ShareSessions {
    fn queue(&self, name: QueueName) -> Arc<Queue> {
        let new = |name: &QueueName| {
            Arc::new(Queue { name: name.clone(), member: tokio::sync::Mutex::default() })
        };
        Arc::clone(self.0.lock().queues.entry(name).or_insert_with_key(new))
    }

    fn session(
        &self,
        proxy: &Proxy,
        caller: &Session,
        queue: &Arc<Queue>,
        topic_id: Uuid,
        leader: i32,
    ) -> Result<Arc<LeaderSession>> {
        let token_expiry = token_expiry(&caller.caller);
        let name = SessionName {
            queue: queue.name.clone(),
            address: caller.caller.address,
            token_expiry,
            topic_id,
            leader,
        };

        let mut open = self.0.lock();
        if let Some(session) = open.sessions.get(&name) {
            return Ok(Arc::clone(session));
        }
        let session = Arc::new(LeaderSession::new(proxy, caller, queue, topic_id, leader)?);
        open.by_id.insert(session.id, Arc::downgrade(&session));
        open.sessions.insert(name, Arc::clone(&session));
        Ok(session)
    }

    /// `None` also for the session of another user or group.
    fn session_with_id(
        &self,
        id: Uuid,
        principal: &Principal,
        group: &str,
    ) -> Option<Arc<LeaderSession>> {
        let session = self.0.lock().by_id.get(&id)?.upgrade()?;
        let name = &session.queue.name;
        (name.principal.as_str() == principal.as_str() && name.group == group).then_some(session)
    }

    /// Ends the idle sessions, and returns the work that makes the queues without a session leave their groups.
    pub fn expire(&self, now: Monotonic) -> Vec<Work> {
        let mut open = self.0.lock();
        open.sessions.retain(|_, session| Arc::strong_count(session) > 1 || session.is_needed(now));
        open.by_id.retain(|_, session| session.strong_count() > 0);

        let unused = open.queues.extract_if(|_, queue| Arc::strong_count(queue) == 1);
        unused.map(|(_, queue)| queue.leave()).collect()
    }

    /// The same for all. The end of their connections releases the locked records.
    pub fn close_all(&self) -> Vec<Work> {
        let open = std::mem::take(&mut *self.0.lock());
        open.queues.into_values().map(Queue::leave).collect()
    }
}

impl Queue {
    /// Joins the group, unless it is a member.
    async fn join(&self, proxy: &Proxy, session: &Session) -> Result<()> {
        let mut member = self.member.lock().await;
        if let Some(member) = member.as_mut().filter(|member| !member.membership.has_ended()) {
            return member.client.renew(proxy, &session.caller).await;
        }

        let client = LastingClient::connect(proxy, &session.caller).await?;
        let joined =
            ShareMembership::join(&client.client, &self.name.group, &self.name.topic).await;
        *member = Some(Member { client, membership: joined.map_err(ApiError::of_group)? });
        Ok(())
    }

    fn leave(self: Arc<Self>) -> Work {
        Box::pin(async move {
            let member = self.member.lock().await.take();
            if let Some(member) = member {
                member.membership.leave().await;
            }
        })
    }
}
