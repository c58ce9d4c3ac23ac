//! Check of the schema registry, if the profile or the cluster shows that there is one.

use chronik_admin::lookup::Unchecked;
use chronik_client::Client;
use chronik_registry::api::Mode;
use chronik_registry_client as registry_client;

use super::Report;
use crate::{
    context::Context,
    failure::{Failure, Result},
    registry::{HELP, OptionalRegistry},
    schema::expected_registry,
};

pub(super) async fn check(
    context: &Context,
    client: &Client,
    report: &mut Report<'_>,
    unchecked: &mut Unchecked,
) -> Result<()> {
    let help = |failure: &Failure| failure.help.clone().unwrap_or_else(|| HELP.to_owned());
    let OptionalRegistry { registry, is_guessed } = match expected_registry(context, client).await {
        Ok(Some(located)) => located,
        Ok(None) => return Ok(()),
        Err(failure) => return report.failed(&failure.message, help(&failure)),
    };

    let level = match registry.config("").await {
        Ok(config) => config.compatibility_level.unwrap_or_default(),
        Err(error) => {
            let is_outage = error.is_outage();
            let failure = Failure::from(error.about("the schema registry"));
            return match is_outage && !is_guessed {
                true => report.failed(&failure.message, help(&failure)),
                false => report.warning(&failure.message, help(&failure)),
            };
        }
    };

    let name = registry.name();
    let mode = registry_client::optional_setting(registry.mode("").await);
    match mode.or_note("the mode of the schema registry", unchecked).flatten().unwrap_or_default() {
        Mode::ReadWrite => {
            report.ok(format!("{name} is a schema registry; its compatibility is {level}"))
        }
        mode => report.warning(
            format!(
                "the schema registry {name} has the mode {mode}, in which producers cannot \
                 register schemas"
            ),
            "Complete `chronik schema import` or `chronik schema adopt`, or use \
             `chronik schema mode --set READWRITE`.",
        ),
    }
}
