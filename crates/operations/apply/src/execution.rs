//! The validation and the execution of a plan.

use std::mem::take;

use chronik_admin::{
    failure::{Failure, FailureKind, Result},
    moves::Moves,
    observer::Observer,
};
use chronik_client::Client;

use super::{
    Mode, Plan, Services, Setup,
    change::RightsEffect,
    connectors::{self, Watch},
    planned_change::{PlannedChange, requests},
    topics,
};

impl Setup {
    /// Finds out whether [`Self::execute`] would fail, without a change.
    ///
    /// # Errors
    /// The cluster would refuse a change, or a connector that already matches the file does not run.
    pub async fn dry_run(
        &self,
        observer: &dyn Observer,
        client: &Client,
        mut plan: Plan,
    ) -> Result<()> {
        let has_removals = plan.changes.iter().any(PlannedChange::is_removal);
        let unchanged = take(&mut plan.unchanged_connectors);
        self.validate(observer, client, plan).await?;

        let states = connectors::check_states(unchanged, Watch::IfUnhealthy).await;
        if states.is_err() && has_removals {
            observer.warn(&["a real run would skip all deletions and resets.".to_owned()]);
        }
        states
    }

    /// Asks the cluster whether it would accept the changes.
    async fn validate(&self, observer: &dyn Observer, client: &Client, plan: Plan) -> Result<()> {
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
    /// The cluster would refuse a change.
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
    /// A change has failed or was skipped, or a connector of the file does not run. The other changes remain.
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
        let mut unchanged_connectors = plan.unchanged_connectors;

        // The earlier run would have waited here too, because a higher `min.insync.replicas` needs the new replicas.
        if let Some(observer) = observer
            && let Err(failure) =
                Moves::new(observer, client, plan.unfinished_moves, None).complete().await
        {
            failures.push(failure);
            total += 1;
            may_remove = false;
        }

        for change in changes {
            let is_removal = change.is_removal();
            // A connector that fails does not replace the one that is to be deleted, also if an earlier run has stored it.
            if is_removal || change.is_last() {
                let states = connectors::check_replacements(
                    take(&mut started_connectors),
                    take(&mut unchanged_connectors),
                );
                if let Err(failure) = states.await {
                    failures.push(failure);
                    total += 1;
                    may_remove = false;
                }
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
            // What is to be removed can lack its replacement. The request that removes a key of a connector also sets the others.
            if !is_removal || connector.is_some() {
                may_remove = false;
            }
        }
        Failure::summary(failures, total)?;

        connectors::check_states(started_connectors, Watch::UntilSteady).await?;
        connectors::check_states(unchanged_connectors, Watch::IfUnhealthy).await
    }
}
