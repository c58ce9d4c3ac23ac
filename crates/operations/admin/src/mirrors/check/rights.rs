//! Checks of ACLs, quotas and logins: those that the mirror copies, and those that it cannot copy.

use chronik_mirror::is_write_fence;
use chronik_security::{
    Principal,
    acl::{Acl, CLUSTER, Operation, PatternType, ResourceType, Roles, is_group_or_role},
    sasl::ScramMechanism,
};
use chronik_types::ErrorCode;

use super::{Check, Connected, Level};
use crate::{
    Result,
    acls::{self, Entry, Question, Resource},
    command_line::command,
    lookup::{Lookup, Unchecked},
    quotas, roles,
    settings::{self, Setting, value},
    units::plural,
    users,
};

const MECHANISMS: &str = "sasl.enabled.mechanisms";
const SUPPORTED_MECHANISMS: [&str; 4] = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"];
/// Keys of brokers that grant rights or name users outside ACLs, each with the values that do not.
const OUTSIDE_ACLS: [(&str, &[&str]); 7] = [
    ("allow.everyone.if.no.acl.found", &["false"]),
    (
        "authorizer.class.name",
        &[
            "",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "kafka.security.authorizer.AclAuthorizer",
        ],
    ),
    (
        "principal.builder.class",
        &["org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"],
    ),
    ("sasl.kerberos.principal.to.local.rules", &["DEFAULT"]),
    ("sasl.oauthbearer.groups.claim.name", &[""]),
    ("ssl.principal.mapping.rules", &["DEFAULT"]),
    ("super.users", &[""]),
];

pub(super) async fn acls(check: &mut Check<'_>) -> Result<()> {
    let listed = match acls::read(check.source).await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => return Ok(()),
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
            let finding = "the login may not describe the cluster, so the source does not list \
                           its ACLs and all its groups";
            check.error(finding, "Give the user of the mirror Describe on the cluster.");
            return Ok(());
        }
        Err(crate::Error::Unsupported { .. }) if !check.plan.copies_acls => return Ok(()),
        listed => listed?,
    };
    if !check.plan.copies_acls || listed.is_empty() {
        return Ok(());
    }

    let (fences, copied): (Vec<_>, Vec<_>) = listed.into_iter().partition(is_write_fence);
    check.ok(format!("{} can be read", plural(copied.len(), "ACL")));
    let help = "They stop the producers of the source for the cutover. Add them after it if \
                they are permanent.";
    let fences = fences.iter().map(|acl| Entry::from(acl).text());
    check.each(Level::Warning, "ACLs that deny all writes are not copied", fences, help);

    let memberships = roles::read(check.source).await?;
    if memberships.support != roles::Support::Enabled {
        let shared = copied.iter().filter(|acl| is_group_or_role(&acl.principal));
        check.each(
            Level::Warning,
            "ACLs for groups and roles apply in this cluster, even if the source ignores them",
            shared.map(|acl| Entry::from(acl).text()),
            "Remove those that must not apply from the source, or pass --no-acls.",
        );
    }

    let Some(local) = check.plan.local else { return Ok(()) };
    // `lockout` reports a cluster whose rights cannot be read.
    if let Ok(own) = roles::read(local.client).await {
        shared_roles(check, &own.roles, &memberships.roles, local).await;
    }

    match lockout(local, &copied, &memberships.roles).await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => check.error(
            "the source has ACLs, but this cluster has no authorizer, so each client could read all copies",
            "Set authorizer.class.name on all nodes. If the copies may be open, pass --no-acls.",
        ),
        Err(error) => return Err(error),
        Ok(Some(finding)) => check.warning(
            finding,
            "Add the administrator to super.users of this cluster first, or pass --no-acls.",
        ),
        Ok(None) => {}
    }
    Ok(())
}

/// Warns of roles that both clusters have, because a mirror removes only the members that it has copied.
async fn shared_roles(check: &mut Check<'_>, own: &Roles, theirs: &Roles, local: Connected<'_>) {
    let only_own = own.entries().filter(|entry| !theirs.contains(entry));
    let only_theirs = theirs.entries().filter(|entry| !own.contains(entry));
    let merged: Vec<String> = only_own
        .chain(only_theirs)
        .filter(|entry| own.exists(&entry.role) && theirs.exists(&entry.role))
        .filter_map(|entry| Some(format!("{} of {}", entry.member?, entry.role)))
        .collect();
    let help = "Only one cluster has these members, and they get the rights of both roles. Run \
                `chronik role remove` for outdated ones, or rename a role.";
    check.each(Level::Warning, "roles of both clusters would be merged", merged, help);

    let mut unchecked = Unchecked::default();
    let copies = roles::copies(local.client, &mut unchecked).await;
    check.warn_of(&unchecked);
    let lasting: Vec<String> = own
        .entries()
        .filter(|entry| theirs.contains(entry))
        .filter(|entry| !copies.values().any(|copied| copied.contains(entry)))
        .filter_map(|entry| Some(format!("{} of {}", entry.member?, entry.role)))
        .collect();
    let finding = "members that both clusters have stay here when the source removes them";
    let help = "For a standby, run `chronik role remove` for them in this cluster. The mirror then \
                copies them, and follows the source.";
    check.each(Level::Warning, finding, lasting, help);
}

/// The finding if the user of the local login cannot alter the cluster with the copied entries.
async fn lockout(
    local: Connected<'_>,
    copied: &[Acl],
    copied_roles: &Roles,
) -> Result<Option<String>> {
    acls::read(local.client).await?;
    let login = local.options.to_source();
    let user = match &*login.mechanism {
        "" if login.keys.is_empty() => Principal::anonymous().name().to_owned(),
        // The brokers derive the name from a certificate or a token.
        "" | "OAUTHBEARER" => {
            let has_entry = copied.iter().any(|acl| acl.resource_type == ResourceType::Cluster);
            let finding =
                "the copied ACLs for the cluster can take the right to alter it from your login";
            return Ok(has_entry.then(|| finding.to_owned()));
        }
        _ => login.user.to_string(),
    };

    let cluster = Resource {
        resource_type: ResourceType::Cluster,
        pattern: PatternType::Literal,
        name: CLUSTER.to_owned(),
    };
    let Ok(question) = Question::new(&format!("User:{user}"), Operation::Alter, cluster, None)
    else {
        return Ok(None);
    };

    let decision = acls::explain_with(local.client, &question, copied, copied_roles).await?;
    let finding = format!(
        "with the copied ACLs, User:{user} may not alter this cluster or the mirror: {}",
        decision.reason
    );
    let parts = std::iter::once(finding).chain(decision.unchecked.warnings());
    let finding = Vec::from_iter(parts).join("; ").trim_end_matches('.').to_owned();
    Ok((!decision.allowed).then_some(finding))
}

pub(super) async fn quotas(check: &mut Check<'_>) -> Result<()> {
    if !check.plan.copies_acls {
        return Ok(());
    }
    match quotas::read(check.source).await {
        Ok(quotas) if quotas.is_empty() => {}
        Err(crate::Error::Unsupported { .. }) => {
            check.ok("the source has no API for quotas, so none are copied".to_owned())
        }
        Ok(quotas) => check.ok(format!("{} can be read", plural(quotas.len(), "quota"))),
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => check.error(
            "the login may not list the quotas",
            "Give the user of the mirror DescribeConfigs on the cluster, or pass --no-acls.",
        ),
        Err(error) => return Err(error),
    }
    Ok(())
}

pub(super) async fn logins(check: &mut Check<'_>) -> Result<()> {
    let options = check.plan.source.options;
    if options.to_source().mechanism == "OAUTHBEARER"
        && options.connection.security.tokens.is_none()
    {
        let help = "Set sasl.oauthbearer.token.endpoint.url with a client ID and secret, or \
                    pass each new token with `chronik mirror alter --from`.";
        check.warning("the mirror cannot renew the token of its login", help);
    }

    let mut unchecked = Unchecked::default();
    let mut own_users = users::Users::new();
    let mut own_settings = Vec::new();
    if let Some(local) = check.local {
        let users = Lookup::from(users::read(local.client).await);
        own_users = users.or_note("the users of this cluster", &mut unchecked).unwrap_or_default();
        let settings = settings::of_any_broker(local.client, None).await;
        own_settings =
            settings.or_note("the settings of this cluster", &mut unchecked).unwrap_or_default();
    }

    // Hosted clusters manage their users elsewhere.
    let users = users::read(check.source).await.or_else(crate::Error::empty_if_unsupported);
    let users =
        Lookup::from(users).or_note("the users of the source", &mut unchecked).unwrap_or_default();
    check.warn_of(&unchecked);
    missing_passwords(check, &users, &own_users);

    let settings = match settings::of_any_broker(check.source, None).await {
        Lookup::Known(settings) => settings,
        Lookup::NotPermitted(_) | Lookup::Unavailable(_) => Vec::new(),
    };
    if settings.is_empty() {
        check.warning(
            "the settings of the brokers cannot be read, so logins and rights outside ACLs are \
             not checked",
            "Give the user of the mirror DescribeConfigs on the cluster. Roles of MSK IAM or \
             Confluent must become ACLs.",
        );
    }

    let help = "Move these clients to SCRAM, OAUTHBEARER or certificates first.";
    check.each(
        Level::Warning,
        "the source accepts logins that Chronik does not support",
        unsupported_logins(&settings),
        help,
    );
    if !own_settings.is_empty() {
        let own = mechanisms(&own_settings);
        let mut missing = mechanisms(&settings);
        missing.retain(|name| SUPPORTED_MECHANISMS.contains(name) && !own.contains(name));
        let help = "Add them to sasl.enabled.mechanisms in the configuration of each node.";
        check.each(Level::Warning, "only the source accepts logins with", missing, help);
    }

    let help = "They are not copied. Configure the same on the nodes, or replace them by ACLs.";
    check.each(
        Level::Warning,
        "broker settings of the source decide on rights",
        outside_acls(&settings, &own_settings),
        help,
    );
    Ok(())
}

/// Warns of the SCRAM users of the source that this cluster lacks, or has with other mechanisms.
fn missing_passwords(check: &mut Check<'_>, theirs: &users::Users, own: &users::Users) {
    let mut names = Vec::new();
    let mut commands = Vec::new();
    for (user, mechanisms) in theirs {
        let known = own.get(user);
        let is_missing =
            |mechanism: &&ScramMechanism| known.is_none_or(|all| !all.contains(mechanism));
        let missing: Vec<_> = mechanisms.iter().filter(is_missing).map(|one| one.name()).collect();
        if missing.is_empty() {
            continue;
        }

        let mut words = vec!["user", if known.is_some() { "password" } else { "create" }];
        words.extend(missing.iter().flat_map(|mechanism| ["--mechanism", *mechanism]));
        // A name can begin with a hyphen.
        words.extend(user.starts_with('-').then_some("--"));
        words.push(user);
        commands.push(command(&words));
        names.push(user);
    }

    let help = format!("Set them before their clients move:\n{}", commands.join("\n"));
    check.each(Level::Warning, "the passwords of SCRAM users cannot be copied", names, &help);
}

/// The settings with this key that an operator has set, also those of single listeners. Secrets have no value.
fn configured<'s>(settings: &'s [Setting], key: &'s str) -> impl Iterator<Item = &'s Setting> {
    settings.iter().filter(move |setting| setting.source != "default" && setting.key.ends_with(key))
}

/// The SASL mechanisms of all listeners, without Kafka's default, which shows no use of Kerberos.
fn mechanisms(settings: &[Setting]) -> Vec<&str> {
    let lists = settings.iter().filter(|setting| setting.key.ends_with(MECHANISMS));
    let lists = lists.filter(|setting| {
        setting.source != "default" || setting.value.as_deref() != Some("GSSAPI")
    });
    let names =
        lists.filter_map(|setting| setting.value.as_deref()).flat_map(|list| list.split(','));
    names.map(str::trim).filter(|name| !name.is_empty()).collect()
}

fn unsupported_logins(settings: &[Setting]) -> Vec<&str> {
    let unsupported =
        mechanisms(settings).into_iter().filter(|name| !SUPPORTED_MECHANISMS.contains(name));
    let keys = ["delegation.token.secret.key", "delegation.token.master.key"];
    let tokens = keys.iter().flat_map(|key| configured(settings, key)).map(|_| "delegation tokens");
    unsupported.chain(tokens).collect()
}

fn outside_acls<'s>(source: &'s [Setting], local: &[Setting]) -> Vec<&'s str> {
    let deciding = OUTSIDE_ACLS.iter().flat_map(|(key, usual)| {
        configured(source, key).filter(|setting| {
            setting.value.as_deref().is_none_or(|text| {
                !usual.contains(&text) && value(local, &setting.key) != Some(text)
            })
        })
    });
    deciding.map(|setting| setting.key.as_str()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn setting(key: &str, value: Option<&str>, source: &'static str) -> Setting {
        let key = key.to_owned();
        let value = value.map(str::to_owned);
        Setting { key, value, default: None, source, read_only: true, documentation: None }
    }

    #[test]
    fn only_configured_logins_count() {
        let settings = [
            setting("sasl.enabled.mechanisms", Some("GSSAPI"), "default"),
            setting(
                "listener.name.iam.sasl.enabled.mechanisms",
                Some("PLAIN, AWS_MSK_IAM"),
                "broker",
            ),
            setting("delegation.token.secret.key", None, "server.properties"),
        ];
        assert_eq!(unsupported_logins(&settings), ["AWS_MSK_IAM", "delegation tokens"]);
    }

    #[test]
    fn rights_outside_acls_count_unless_this_cluster_has_the_same() {
        let source = [
            setting("allow.everyone.if.no.acl.found", Some("true"), "server.properties"),
            setting(
                "authorizer.class.name",
                Some("kafka.security.authorizer.AclAuthorizer"),
                "server.properties",
            ),
            setting("super.users", None, "server.properties"),
        ];
        assert_eq!(outside_acls(&source, &[]), ["allow.everyone.if.no.acl.found", "super.users"]);
        assert_eq!(outside_acls(&source, &source), ["super.users"]);
    }
}
