//! The users and rights of a file.

use std::collections::{BTreeMap, BTreeSet};

use chronik_admin::{
    acls::{self, Entry, Grant, block, parse_host, parse_operation, parse_principal, warnings},
    command_line::command,
    failure::Result,
    files,
    users::{self, DEFAULT_MECHANISM},
};
use chronik_client::{ConnectFailure, Connection};
use chronik_env::{Env, env_var};
use chronik_security::{
    acl::{Acl, Host, Permission, Roles, USER_TYPE, WILDCARD},
    sasl::{ClientCredentials, Mechanism, ScramMechanism},
};
use chronik_types::Secret;

use super::{
    Kind, Mode, Planner,
    change::{Action, Change},
    file::{WantedAcl, WantedFile, WantedUser},
    values::Difference,
};

const PASSWORD_BYTES_MAX: u64 = 4096;

/// A user of the file, with the password.
pub(super) struct User {
    name: String,
    password: Secret,
    mechanisms: Vec<ScramMechanism>,
}

pub(super) fn read_users(env: &Env, file: &WantedFile) -> Result<Vec<User>> {
    let read = |user: &WantedUser| {
        read_user(env, file, user)
            .map_err(|reason| file.invalid(format!("user {}", user.name), reason))
    };
    file.users.iter().flatten().map(read).collect()
}

fn read_user(env: &Env, file: &WantedFile, user: &WantedUser) -> Result<User, String> {
    let password = match (&user.password_env, &user.password_file) {
        (Some(name), None) => {
            env_var(name).ok_or_else(|| format!("the variable {name} is not set"))?
        }
        (None, Some(path)) => {
            let path = file.resolve(path);
            let text = files::read_text(env, &path, PASSWORD_BYTES_MAX);
            let text = text.map_err(|error| format!("{}: {error}", path.display()))?;
            text.trim_end_matches(['\r', '\n']).to_owned()
        }
        _ => return Err("set either password_env or password_file".to_owned()),
    };
    if password.is_empty() {
        return Err("the password is empty".to_owned());
    }
    let mechanism = |name: &String| match Mechanism::from_name(&name.to_uppercase()) {
        Some(Mechanism::Scram(mechanism)) => Ok(mechanism),
        _ => Err(format!("the mechanism {name} is neither SCRAM-SHA-256 nor SCRAM-SHA-512")),
    };
    let mut mechanisms = user.mechanisms.iter().map(mechanism).collect::<Result<Vec<_>, _>>()?;
    mechanisms.extend(mechanisms.is_empty().then_some(DEFAULT_MECHANISM));
    mechanisms.sort();
    mechanisms.dedup();
    Ok(User { name: user.name.clone(), password: Secret::new(password), mechanisms })
}

pub(super) fn read_acls(file: &WantedFile) -> Result<Vec<Acl>> {
    let mut all = Vec::new();
    for acl in file.acls.iter().flatten() {
        let about = format!("acl of {} for {}", acl.user, acl.resource);
        all.extend(read_acl(acl).map_err(|reason| file.invalid(about, reason))?);
    }
    Ok(all)
}

fn read_acl(acl: &WantedAcl) -> Result<Vec<Acl>, String> {
    if acl.operations.is_empty() {
        return Err("it has no operations".to_owned());
    }
    let grant = Grant {
        principal: parse_principal(&acl.user)?,
        operations: acl
            .operations
            .iter()
            .map(|text| parse_operation(text))
            .collect::<Result<_, _>>()?,
        resource: acl.resource.parse()?,
        host: parse_host(acl.host.as_deref().unwrap_or(WILDCARD))?,
        permission: if acl.deny { Permission::Deny } else { Permission::Allow },
    };
    Ok(grant.entries())
}

/// Rejects a file whose roles name a user that it deletes. The next run would restore the membership, and a later user
/// of that name would inherit it.
fn check_no_member(file: &WantedFile, roles: &Roles, deleted: &str) -> Result<()> {
    let member = format!("{USER_TYPE}{deleted}");
    let has_member = |role: &&str| roles.members(role).contains(&member.as_str());
    let Some(role) = roles.names().into_iter().find(has_member) else { return Ok(()) };

    let delete = command(&["user", "delete", deleted]);
    let reason = format!(
        "--prune would delete its member {deleted}; remove the member too, or run `{delete}` first if it logs in \
         without a password"
    );
    Err(file.invalid(format!("role {role}"), reason))
}

impl Planner<'_> {
    pub(super) async fn users(
        &mut self,
        file: &WantedFile,
        wanted: &[User],
        roles: &Roles,
    ) -> Result<()> {
        let mut existing = users::read(self.client).await?;
        let own = self.connection.security.login.clone();
        for user in wanted {
            let User { name, password, mechanisms } = user;
            let object = format!("user {name}");
            let old = existing.remove(name).unwrap_or_default();
            if self.mode == Mode::Start && !old.is_empty() {
                continue;
            }
            let set = Action::SetPassword(name.clone(), password.clone(), mechanisms.clone());
            let has_all = mechanisms.iter().all(|mechanism| old.contains(mechanism));
            let is_current = if has_all { self.has_password(user).await } else { Some(false) };
            let change = match old.is_empty() {
                true => Change::new(Kind::Create, object.clone(), set),
                false => {
                    let difference =
                        Difference { key: "password".to_owned(), old: None, new: None };
                    Change::of_key(object.clone(), difference, set)
                }
            };
            match is_current {
                Some(true) => {}
                Some(false) => self.add(change),
                None => self.plan.passwords.push(change),
            }
            let superfluous = old.into_iter().filter(|mechanism| !mechanisms.contains(mechanism));
            for mechanism in superfluous.filter(|_| self.mode == Mode::Prune).collect::<Vec<_>>() {
                let is_in_use = |own: &ClientCredentials| {
                    own.user == *name && own.mechanism == Mechanism::Scram(mechanism)
                };
                if own.as_ref().is_some_and(is_in_use) {
                    self.keep_own_login(&format!("{object} {}", mechanism.name()));
                    continue;
                }

                let action = Action::DeletePasswords(name.clone(), vec![mechanism]);
                self.add(Change::new(
                    Kind::Delete,
                    format!("{object} {}", mechanism.name()),
                    action,
                ));
            }
        }
        if self.mode != Mode::Prune {
            return Ok(());
        }
        if let Some((name, _)) = own.and_then(|own| existing.remove_entry(&own.user)) {
            self.keep_own_login(&format!("user {name}"));
        }
        for (name, mechanisms) in existing {
            check_no_member(file, roles, &name)?;
            self.add(Change::new(
                Kind::Delete,
                format!("user {name}"),
                Action::DeletePasswords(name, mechanisms),
            ));
        }
        Ok(())
    }

    /// Its deletion would end the connection of this command.
    fn keep_own_login(&mut self, object: &str) {
        let warning = format!("{object} stays, because this command has logged in with it.");
        self.plan.warnings.push(warning);
    }

    /// Whether the user can log in; `None` if the listener has none of the mechanisms. A cluster tells nothing else.
    async fn has_password(&self, user: &User) -> Option<bool> {
        self.connection.security.login.as_ref()?;
        let mut options = self.connection.clone();
        options.security.tokens = None;
        let mut is_current = None;
        for mechanism in user.mechanisms.iter().copied().map(Mechanism::Scram) {
            options.security.login = Some(ClientCredentials {
                mechanism,
                user: user.name.clone(),
                password: user.password.clone(),
            });
            match Connection::open(&self.client.contact(), &options)
                .await
                .map_err(|error| error.reason)
            {
                Ok(_) => is_current = Some(true),
                Err(ConnectFailure::Login(_)) => return Some(false),
                // The broker has not seen the password, so the plan says that it cannot be compared.
                Err(_) => {}
            }
        }
        is_current
    }

    /// Compares the entries and the roles; `None` stands for a missing section. Their changes have one common order.
    pub(super) async fn rights(
        &mut self,
        wanted_acls: Option<&[Acl]>,
        wanted_roles: Option<&Roles>,
    ) -> Result<()> {
        let before = acls::read(self.client).await?;
        let after = match wanted_acls {
            Some(wanted) if self.mode == Mode::Prune => wanted.to_vec(),
            wanted => [before.as_slice(), wanted.unwrap_or_default()].concat(),
        };

        let mut changes = Vec::new();
        if let Some(wanted) = wanted_roles {
            changes.extend(self.roles(wanted, &before, &after).await?);
        }
        if let Some(wanted) = wanted_acls {
            let roles = wanted_roles.cloned().unwrap_or_default();
            changes.extend(self.acls(wanted, &before, &roles).await?);
        }

        changes.sort_by_key(Change::rights_effect);
        changes.into_iter().for_each(|change| self.add(change));
        Ok(())
    }

    async fn acls(&mut self, wanted: &[Acl], before: &[Acl], roles: &Roles) -> Result<Vec<Change>> {
        // An address has several spellings.
        let by_meaning = |acls: &[Acl]| -> BTreeMap<Acl, Acl> {
            let host = |acl: &Acl| {
                Host::parse(&acl.host).map_or(acl.host.clone(), |host| host.to_string().into())
            };
            acls.iter().map(|acl| (Acl { host: host(acl), ..acl.clone() }, acl.clone())).collect()
        };
        let object = |acl: &Acl| format!("acl {}", Entry::from(acl).text());
        let mut existing = by_meaning(before);
        let mut changes = Vec::new();
        for (meaning, acl) in by_meaning(wanted) {
            if existing.remove(&meaning).is_none() {
                changes.push(Change::new(Kind::Create, object(&acl), Action::Grant(vec![acl])));
            }
        }

        // A block answers an incident, so a file that is applied again must not end it.
        let unlisted = existing.into_values().filter(|_| self.mode == Mode::Prune);
        let (of_blocks, removed): (Vec<_>, Vec<_>) =
            unlisted.partition(|acl| block::is_part(acl, before));
        let blocked = BTreeSet::from_iter(
            of_blocks.iter().filter_map(|acl| acl.principal.strip_prefix(USER_TYPE)),
        );
        self.plan.warnings.extend(blocked.into_iter().map(|name| {
            format!("user {name} stays blocked until `{}`.", command(&["user", "unblock", name]))
        }));

        let remaining = [wanted, &of_blocks].concat();
        self.plan.warnings.extend(warnings::of_grant_with(self.client, wanted, roles).await);
        self.plan.warnings.extend(warnings::of_removal(self.client, &removed, &remaining).await);

        for acl in removed {
            changes.push(Change::new(Kind::Delete, object(&acl), Action::Revoke(vec![acl])));
        }
        Ok(changes)
    }
}
