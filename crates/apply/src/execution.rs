//! The validation and the execution of a plan.

use std::mem::take;

use chronik_admin::{
    failure::{Failure, FailureKind, Result},
    observer::Observer,
};
use chronik_client::Client;

use super::{
    Mode, Plan, Services, Setup,
    change::RightsEffect,
    connectors,
    planned_change::{PlannedChange, requests},
    topics,
};

impl Setup {
    /// Asks the cluster whether it would accept the changes.
    ///
    /// # Errors
    /// It would refuse one.
    pub async fn validate(
        &self,
        observer: &dyn Observer,
        client: &Client,
        plan: Plan,
    ) -> Result<()> {
        let wanted = self.file.topics.as_deref().unwrap_or_default();
        let mut failures = Vec::new();
        for change in requests(plan.changes) {
            let result = match change {
                PlannedChange::Topic(change) => {
                    topics::validate(observer, client, wanted, change).await
                }
                PlannedChange::Other(change) => change.validate(observer, client).await,
            };
            match result {
                Ok(()) => {}
                // A pipeline often shows the differences with a user who may only read.
                Err(failure) if failure.kind == FailureKind::NotAuthorized => {
                    observer.warn(&[format!("not checked: {}", failure.message)])
                }
                Err(failure) => failures.push(failure),
            }
        }

        let total = failures.len();
        Failure::summary(failures, total)
    }

    /// Finds a slip in the file before a plan with resets makes its first change.
    ///
    /// Resets are skipped after a failure. A topic could then have its new policy with its old retention, which deletes records
    /// that both the old and the wanted settings keep.
    ///
    /// # Errors
    /// As [`Self::validate`].
    pub async fn check_before_resets(
        &self,
        observer: &dyn Observer,
        services: Services<'_>,
        plan: &Plan,
    ) -> Result<()> {
        if plan.resets() == 0 {
            return Ok(());
        }

        let same_plan = self.plan(services, Mode::Prune).await?;
        self.validate(observer, services.client, same_plan).await
    }

    /// Makes the changes of a plan.
    ///
    /// # Errors
    /// A change has failed or was skipped. The others remain.
    pub async fn execute(
        &self,
        observer: &dyn Observer,
        client: &Client,
        plan: Plan,
    ) -> Result<()> {
        self.make_changes(Some(observer), client, plan).await
    }

    /// A start has no observer.
    pub(crate) async fn make_changes(
        &self,
        observer: Option<&dyn Observer>,
        client: &Client,
        plan: Plan,
    ) -> Result<()> {
        let changes =
            requests(plan.passwords.into_iter().map(PlannedChange::Other).chain(plan.changes));
        let mut total = changes.len();
        let wanted = self.file.topics.as_deref().unwrap_or_default();
        let mut failures = Vec::new();
        let mut may_remove = true;
        let mut may_widen = true;
        let mut started_connectors = Vec::new();

        for change in changes {
            let is_removal = change.is_removal();
            // A new connector that fails does not replace the one that is to be deleted.
            if is_removal
                && let Err(failure) = connectors::check_states(take(&mut started_connectors)).await
            {
                failures.push(failure);
                total += 1;
                may_remove = false;
            }

            let connector = change.connector();
            let effect = change.rights_effect();
            let widens = matches!(effect, Some(RightsEffect::Widens | RightsEffect::Mixed));
            let is_skipped = (is_removal && !may_remove)
                || (widens && !may_widen)
                || (change.is_last() && !failures.is_empty());
            let result = match change {
                _ if is_skipped => Err(Failure::other(format!(
                    "{}: skipped, because another change has failed",
                    change.line()
                ))),
                PlannedChange::Topic(change) => {
                    topics::apply(observer, client, wanted, change).await
                }
                PlannedChange::Other(change) => change.apply(client).await,
            };

            let Err(failure) = result else {
                started_connectors.extend(connector);
                continue;
            };
            failures.push(failure);
            // An entry that allows can rely on a denial that is missing now.
            if matches!(effect, Some(RightsEffect::Narrows | RightsEffect::Mixed)) {
                may_widen = false;
            }
            // What is to be removed can lack its replacement.
            if !is_removal {
                may_remove = false;
            }
        }
        Failure::summary(failures, total)?;
        connectors::check_states(started_connectors).await
    }
}
