//! Refusal of changes after which their author, or each administrator, could no longer use the cluster.
//!
//! Only the broker knows the author and the listeners. Two changes at the same moment can therefore pass together;
//! `access.recovery.enable` ends such a lockout.

use std::collections::BTreeSet;

use chronik_config::ConnectionLimits;
use chronik_config_keys::{ConfigMap, Layers};
use chronik_controller::ScramChange;
use chronik_metadata::{ConfigResource, ScramUser};
use chronik_security::sasl::{Mechanism, ScramMechanism};

use crate::Broker;
use crate::request::context::RequestContext;

/// The reason if the author of a request could not connect again, once `resource` has the dynamic values `new`.
pub(super) fn of_connection_limits(
    ctx: &RequestContext,
    resource: &ConfigResource,
    new: &ConfigMap,
) -> Option<String> {
    let broker = &ctx.broker;
    let listener = ctx.connection.listener.name.as_str();
    let address = ctx.connection.peer.ip().to_canonical();
    let image = broker.image();

    let admits = |values: &ConfigMap| {
        let layers = Layers { static_broker: &broker.options.static_configs, ..Layers::defaults() };
        let of_cluster = image.configs(&ConfigResource::DefaultBroker);
        // The values of this broker are left out, because those of the cluster also apply to the others.
        let layers = match resource {
            ConfigResource::DefaultBroker => Layers { dynamic_default: values, ..layers },
            _ => Layers { dynamic_default: &of_cluster, dynamic_broker: values, ..layers },
        };
        ConnectionLimits::read(&layers, [listener]).admit(listener, address)
    };

    (admits(&image.configs(resource)) && !admits(new)).then(|| {
        format!(
            "With these limits, your address {address} could not connect to listener {listener} again, not even to \
             undo the change. Allow it at least one connection."
        )
    })
}

/// The users whose passwords must not be deleted, because no administrator could log in after `changes`.
pub(super) fn last_administrators(
    ctx: &RequestContext,
    changes: &[ScramChange],
) -> BTreeSet<String> {
    let broker = &ctx.broker;
    if has_administrator_without_scram(ctx) {
        return BTreeSet::new();
    }

    let image = broker.image();
    let stored = image.scram_credentials().map(|(user, _)| user.clone());
    let usable = Vec::from_iter(stored.filter(|user| is_enabled(broker, user.mechanism)));

    // If no super user can log in, the author is the only administrator that is certain.
    let has_super_user = usable.iter().any(|user| is_administrator(broker, &user.name));
    let can_administer = |user: &ScramUser| match has_super_user {
        true => is_administrator(broker, &user.name),
        false => *user.name == *ctx.principal().name() && uses_scram(ctx),
    };
    let before = BTreeSet::from_iter(usable.into_iter().filter(can_administer));

    let mut after = before.clone();
    for change in changes {
        let Some(mechanism) = ScramMechanism::from_code(change.mechanism) else { continue };
        let user = ScramUser::new(&change.user, mechanism);
        // A new password does not count, because the controller can refuse it.
        if change.credential.is_none() {
            after.remove(&user);
        }
    }

    let last = before.iter().filter(|_| after.is_empty());
    last.map(|user| user.name.to_string()).collect()
}

/// Whether a user of PLAIN is an administrator, or the author is one by a token, a certificate or an open listener.
fn has_administrator_without_scram(ctx: &RequestContext) -> bool {
    let broker = &ctx.broker;
    let mut plain_users = broker.options.sasl.values().flat_map(|sasl| sasl.plain_users.iter());
    if plain_users.any(|(name, _)| is_administrator(broker, name)) {
        return true;
    }

    is_administrator(broker, ctx.principal().name()) && !uses_scram(ctx)
}

/// Whether the author has logged in with SCRAM.
fn uses_scram(ctx: &RequestContext) -> bool {
    let broker = &ctx.broker;
    let author = ctx.principal().name();
    let mechanism = ctx.connection.login.lock().mechanism();
    match mechanism {
        Some(mechanism) => matches!(mechanism, Mechanism::Scram(_)),
        // The connections of the console have no session.
        None => {
            broker.options.sasl.contains_key(&ctx.connection.listener.name)
                && broker.image().scram_credentials().any(|(user, _)| *user.name == *author)
        }
    }
}

/// Without an authorizer, each user is one.
fn is_administrator(broker: &Broker, name: &str) -> bool {
    let authorizer = broker.options.authorizer.as_ref();
    authorizer.is_none_or(|authorizer| authorizer.super_users.contains(&format!("User:{name}")))
}

fn is_enabled(broker: &Broker, mechanism: ScramMechanism) -> bool {
    let mut enabled = broker.options.sasl.values().flat_map(|sasl| &sasl.mechanisms);
    enabled.any(|(enabled, _)| *enabled == Mechanism::Scram(mechanism))
}
