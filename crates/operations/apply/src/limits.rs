//! The quotas and the group settings of a file.

use std::collections::BTreeMap;

use chronik_admin::{
    failure::Result,
    quotas::{self, Entity, parse_quota},
    settings::{self, Target},
};

use super::{
    Mode, Planner,
    change::{Action, Change},
    file::{WantedFile, WantedGroup, WantedQuota},
    values::Difference,
};

/// Values by entity and key.
pub(super) type Quotas = BTreeMap<(Entity, String), f64>;

pub(super) fn read_quotas(file: &WantedFile) -> Result<Quotas> {
    let mut all = Quotas::new();
    for WantedQuota { entity: name, limits } in file.quotas.iter().flatten() {
        let invalid = |reason: String| file.invalid(format!("quota {name}"), reason);
        let entity: Entity = name.parse().map_err(invalid)?;
        for (key, value) in limits.pairs() {
            let (key, value) = parse_quota(&format!("{key}={value}")).map_err(invalid)?;
            all.insert((entity.clone(), key), value);
        }
    }
    Ok(all)
}

impl Planner<'_> {
    pub(super) async fn quotas(&mut self, wanted: &Quotas) -> Result<()> {
        self.plan.warnings.extend(wanted.keys().filter_map(|(entity, _)| entity.warning()));
        self.plan.warnings.dedup();

        let existing = quotas::read(self.client).await?.into_iter();
        let existing =
            existing.filter_map(|one| Some(((one.entity.parse().ok()?, one.key), one.value)));
        let existing: Quotas = existing.collect();
        let superfluous =
            existing.keys().filter(|name| self.mode == Mode::Prune && !wanted.contains_key(*name));
        for name @ (entity, key) in wanted.keys().chain(superfluous).collect::<Vec<_>>() {
            let [old, new] = [&existing, wanted].map(|quotas| quotas.get(name).copied());
            if old == new {
                continue;
            }

            let difference = Difference {
                key: key.clone(),
                old: old.map(|value| value.to_string()),
                new: new.map(|value| value.to_string()),
            };
            let action = Action::SetQuota(entity.clone(), key.clone(), new);
            let change = Change::of_key(format!("quota {entity}"), difference, action);
            match old {
                Some(_) => self.overwrite(change),
                None => self.add(change),
            }
        }
        Ok(())
    }

    pub(super) async fn groups(&mut self, wanted: &[WantedGroup]) -> Result<()> {
        for WantedGroup { name, config } in wanted {
            if name.contains('*') {
                self.plan.warnings.push(format!("group {name} is an exact name, and no pattern."));
            }

            let target = Target::Group(name.clone());
            let current = settings::describe_one(self.client, &target).await?;
            for difference in config.differences(&current, self.mode) {
                let is_set = current.iter().any(|one| one.key == difference.key && one.is_own());
                let keys = vec![(difference.key.clone(), difference.new.clone())];
                let change = Change::of_key(
                    target.to_string(),
                    difference,
                    Action::SetKeys(target.clone(), keys),
                );
                match is_set {
                    true => self.overwrite(change),
                    false => self.add(change),
                }
            }
        }
        Ok(())
    }
}
