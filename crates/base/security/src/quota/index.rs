//! Index of all quotas, for the search of the limit of a client without allocations.

use std::{net::IpAddr, sync::Arc};

use imbl::OrdMap;

use super::{BucketKey, EntityName, Quota, QuotaEntity};

/// All quotas of a cluster. Cloning is O(1).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct QuotaIndex {
    users: ByName<Arc<str>, UserLimits>,
    clients: ByName<Arc<str>, Limits>,
    addresses: ByName<IpAddr, Limits>,
}

/// The limits of one entity, by [`Quota`].
type Limits = [Option<f64>; Quota::ALL.len()];

#[derive(Clone, Debug, Default, PartialEq)]
struct UserLimits {
    own: Limits,
    clients: ByName<Arc<str>, Limits>,
}

/// Values of names and of all others. `named` contains no empty values.
#[derive(Clone, Debug, PartialEq)]
struct ByName<K: Ord, V> {
    named: OrdMap<K, V>,
    default: V,
}

/// The limit of a client.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Limit {
    /// The maximum rate per second.
    pub rate: f64,
    /// Whether it applies to each user separately.
    by_user: bool,
    /// Whether it applies to each client ID separately.
    by_client: bool,
}

impl Limit {
    /// The bucket of a client, which it shares with all others to which the same limit applies.
    #[must_use]
    pub fn bucket(&self, user: &Arc<str>, client_id: Option<&Arc<str>>) -> BucketKey {
        BucketKey {
            user: self.by_user.then(|| Arc::clone(user)),
            client_id: client_id.filter(|_| self.by_client).cloned(),
        }
    }
}

impl<K: Ord, V: Default> Default for ByName<K, V> {
    fn default() -> Self {
        Self { named: OrdMap::new(), default: V::default() }
    }
}

impl<K: Ord + Clone, V: Default + Clone + PartialEq> ByName<K, V> {
    fn update(&mut self, name: &EntityName<K>, change: impl FnOnce(&mut V)) {
        let EntityName::Named(name) = name else { return change(&mut self.default) };
        let mut value = self.named.get(name).cloned().unwrap_or_default();
        change(&mut value);
        if value == V::default() {
            self.named.remove(name);
        } else {
            self.named.insert(name.clone(), value);
        }
    }

    fn iter(&self) -> impl Iterator<Item = (EntityName<K>, &V)> {
        let named = self.named.iter().map(|(name, value)| (EntityName::Named(name.clone()), value));
        std::iter::once((EntityName::Default, &self.default)).chain(named)
    }
}

impl ByName<Arc<str>, Limits> {
    /// The limit of a client ID. As in Kafka, clients without an ID have none.
    fn of_client(&self, quota: Quota, client_id: &str) -> Option<f64> {
        if client_id.is_empty() {
            return None;
        }
        let named = self.named.get(client_id).and_then(|limits| get(limits, quota));
        named.or_else(|| get(&self.default, quota))
    }
}

fn get(limits: &Limits, quota: Quota) -> Option<f64> {
    limits.get(quota as usize).copied().flatten()
}

impl QuotaIndex {
    /// Sets or removes a quota.
    pub fn set(&mut self, entity: &QuotaEntity, quota: Quota, value: Option<f64>) {
        let set = |limits: &mut Limits| {
            if let Some(limit) = limits.get_mut(quota as usize) {
                *limit = value;
            }
        };
        match entity {
            QuotaEntity::User(user) => self.users.update(user, |limits| set(&mut limits.own)),
            QuotaEntity::UserClient(user, client) => {
                self.users.update(user, |limits| limits.clients.update(client, set));
            }
            QuotaEntity::Client(client) => self.clients.update(client, set),
            QuotaEntity::Address(address) => self.addresses.update(address, set),
        }
    }

    /// A quota of one entity, without those of less specific ones.
    #[must_use]
    pub fn get(&self, entity: &QuotaEntity, quota: Quota) -> Option<f64> {
        fn find<'v, K: Ord, V>(values: &'v ByName<K, V>, name: &EntityName<K>) -> Option<&'v V> {
            match name {
                EntityName::Default => Some(&values.default),
                EntityName::Named(name) => values.named.get(name),
            }
        }
        let limits = match entity {
            QuotaEntity::User(user) => find(&self.users, user).map(|limits| &limits.own),
            QuotaEntity::UserClient(user, client) => {
                find(&self.users, user).and_then(|limits| find(&limits.clients, client))
            }
            QuotaEntity::Client(client) => find(&self.clients, client),
            QuotaEntity::Address(address) => find(&self.addresses, address),
        };
        limits.and_then(|limits| get(limits, quota))
    }

    /// The limit that applies to a client, from the most specific entity: user and client ID, user and default client
    /// ID, user, default user and client ID, both defaults, default user, client ID, default client ID.
    #[must_use]
    pub fn limit(&self, quota: Quota, user: &str, client_id: &str) -> Option<Limit> {
        for user in self.users.named.get(user).into_iter().chain([&self.users.default]) {
            if let Some(rate) = user.clients.of_client(quota, client_id) {
                return Some(Limit { rate, by_user: true, by_client: true });
            }
            if let Some(rate) = get(&user.own, quota) {
                return Some(Limit { rate, by_user: true, by_client: false });
            }
        }
        let rate = self.clients.of_client(quota, client_id)?;
        Some(Limit { rate, by_user: false, by_client: true })
    }

    /// The maximum number of connections per second from an address.
    #[must_use]
    pub fn connection_rate(&self, address: IpAddr) -> Option<f64> {
        const QUOTA: Quota = Quota::ConnectionCreationRate;
        let named = self.addresses.named.get(&address.to_canonical());
        named.and_then(|limits| get(limits, QUOTA)).or_else(|| get(&self.addresses.default, QUOTA))
    }

    /// All quotas, in an order that depends only on them.
    pub fn iter(&self) -> impl Iterator<Item = (QuotaEntity, Quota, f64)> + '_ {
        let users = self.users.iter().flat_map(|(user, limits)| {
            let of_both = user.clone();
            let clients = limits.clients.iter().map(move |(client, limits)| {
                (QuotaEntity::UserClient(of_both.clone(), client), limits)
            });
            std::iter::once((QuotaEntity::User(user), &limits.own)).chain(clients)
        });
        let clients = self.clients.iter().map(|(name, limits)| (QuotaEntity::Client(name), limits));
        let addresses =
            self.addresses.iter().map(|(name, limits)| (QuotaEntity::Address(name), limits));
        users.chain(clients).chain(addresses).flat_map(|(entity, limits)| {
            Quota::ALL
                .into_iter()
                .filter_map(move |quota| Some((entity.clone(), quota, get(limits, quota)?)))
        })
    }
}
