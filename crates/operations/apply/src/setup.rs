//! A file that has been read, and the order in which its sections are compared.

use std::path::{Path, PathBuf};

use chronik_admin::failure::Result;
use chronik_env::Env;
use chronik_security::acl::{Acl, Roles};

use super::{Line, Mode, Plan, Planner, Services, access, file::WantedFile, limits, roles};

/// The result of a setup at the start of a cluster.
pub struct StartReport {
    /// A line for each change.
    pub changes: Vec<Line>,
    /// The differences that remain, and the entries that do not have the expected effect.
    pub warnings: Vec<String>,
}

/// A checked file, with its passwords.
pub struct Setup {
    pub(crate) file: WantedFile,
    users: Vec<access::User>,
    roles: Roles,
    acls: Vec<Acl>,
    quotas: limits::Quotas,
}

impl Setup {
    /// Reads a file of `chronik apply`.
    ///
    /// # Errors
    /// It is invalid, or a password is missing.
    pub fn read(env: &Env, path: &Path) -> Result<Self> {
        let file = WantedFile::read(env, path)?;
        let users = access::read_users(env, &file)?;
        let roles = roles::read_roles(&file)?;
        let acls = access::read_acls(&file)?;
        Ok(Self { users, roles, acls, quotas: limits::read_quotas(&file)?, file })
    }

    /// Applies the file to a cluster that has just started.
    ///
    /// # Errors
    /// A change has failed. The others remain.
    pub async fn apply_at_start(&self, services: Services<'_>) -> Result<StartReport> {
        let mut plan = self.plan(services, Mode::Start).await?;
        // Clients are waiting for the topics, so the rights must exist first.
        plan.changes.sort_by_key(|change| change.rights_effect().is_none());

        let report =
            StartReport { changes: plan.lines().collect(), warnings: plan.warnings.clone() };
        self.make_changes(None, services.client, plan).await?;
        Ok(report)
    }

    /// The first change that a start would still make.
    ///
    /// # Errors
    /// The file does not fit the cluster, or the cluster does not respond.
    pub async fn first_missing(&self, services: Services<'_>) -> Result<Option<Line>> {
        let plan = self.plan(services, Mode::Start).await?;
        Ok(plan.lines().next())
    }

    /// The file, and those of its schemas.
    pub fn paths(&self) -> impl Iterator<Item = PathBuf> {
        let schemas = self.file.schemas.iter().flatten();
        std::iter::once(self.file.path.clone())
            .chain(schemas.map(|schema| self.file.resolve(&schema.file)))
    }

    /// The names of its topics.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.file.topics.iter().flatten().map(|topic| topic.name.as_str())
    }

    /// Whether it has no other section than `topics`.
    #[must_use]
    pub fn has_only_topics(&self) -> bool {
        self.file.has_only_topics()
    }

    /// Whether its plan needs [`Services::registry`].
    #[must_use]
    pub fn needs_registry(&self) -> bool {
        self.file.schemas.is_some()
    }

    /// Whether its plan needs [`Services::connect`].
    #[must_use]
    pub fn needs_connect(&self) -> bool {
        self.file.connectors.is_some()
    }

    /// Compares the file with a cluster. It changes nothing.
    ///
    /// # Errors
    /// The file does not fit the cluster, or the cluster does not respond.
    pub async fn plan(&self, services: Services<'_>, mode: Mode) -> Result<Plan> {
        let Self { file, users, roles, acls, quotas } = self;
        let Services { client, connection, registry, connect } = services;
        let mut planner = Planner { client, connection, mode, plan: Plan::default() };

        if let Some(wanted) = &file.topics {
            planner.topics(wanted).await?;
        }
        if file.schemas.is_some() {
            let registry = registry
                .ok_or_else(|| file.invalid("schemas", "the schema registry is disabled"))?;
            planner.schemas(registry, file).await?;
        }
        planner.groups(file.groups.as_deref().unwrap_or_default()).await?;
        if file.quotas.is_some() {
            planner.quotas(quotas).await?;
        }
        // Rights come before users, so that a user who can log in has them.
        if file.acls.is_some() || file.roles.is_some() {
            let acls = file.acls.is_some().then_some(acls.as_slice());
            let roles = file.roles.is_some().then_some(roles);
            planner.rights(acls, roles).await?;
        }
        if file.users.is_some() {
            planner.users(file, users, roles).await?;
        }
        // A connector starts at once, so its topics and its user come first.
        if file.connectors.is_some() {
            planner.connectors(connect, file).await?;
        }

        planner.plan.changes.sort_by_key(|change| (change.is_removal(), change.is_deletion()));
        // A start logs in as a super user, and changes no password.
        if mode != Mode::Start {
            planner.keep_own_rights(file).await?;
        }

        let mut plan = planner.plan;
        plan.warnings.extend(plan.unchecked.warnings());
        Ok(plan)
    }
}
