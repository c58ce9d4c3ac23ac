//! Nodes and sessions while the identity provider is down.

use std::time::Duration;

use super::consoles::{Consoles, cookie_of};
use crate::{identity_provider::IdentityProvider, wait::wait_for};

#[test]
fn an_outage_of_the_provider_affects_only_what_needs_it() {
    let provider = IdentityProvider::start();
    let mut settings = provider.settings();
    settings.retain(|setting| !setting.contains("ssl.truststore"));
    settings.push("sasl.enabled.mechanisms=PLAIN,OAUTHBEARER".to_owned());
    let mut consoles = Consoles::start("provider-outage", settings);

    let token = provider.sign("kafka", "");
    let login = format!(
        "topic list -b 127.0.0.1:{} -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=OAUTHBEARER \
         -X sasl.password={token}",
        consoles.sasl_ports[0]
    );
    let lasting = cookie_of(&consoles.log_in_at(&provider));
    provider.change(|behavior| behavior.lifetime = Duration::from_secs(2));
    let expiring = cookie_of(&consoles.log_in_at(&provider));
    let saved_keys = consoles.cluster.directory.0.join("1/provider-keys-sasl_plaintext");
    wait_for("the keys are saved", || saved_keys.exists(), |exists| *exists);

    // A proxy takes a node with the status 503 away from all users.
    provider.change(|behavior| behavior.is_down = true);
    wait_for("no renewal", || consoles.statuses(&expiring, "/topics"), |seen| *seen == [502; 3]);
    assert_eq!(consoles.statuses(&consoles.log_in(1, "ben"), "/topics"), [200; 3]);

    consoles.restart(&[1]);
    assert!(consoles.cluster.try_run(&login).is_ok());
    assert_eq!(consoles.statuses(&lasting, "/topics"), [200; 3]);

    // Without keys, a valid token is not refused: the exit code is that of an unreachable cluster.
    std::fs::remove_file(saved_keys).unwrap();
    consoles.restart_until_ready(&[1]);
    consoles.cluster.retry_until("cluster health", 10, "has no keys of the identity provider");
    consoles.cluster.retry_until(&login, 6, "cannot read the keys of the identity provider");
    assert_eq!(consoles.statuses(&lasting, "/topics"), [502, 200, 200]);

    provider.change(|behavior| {
        (behavior.is_down, behavior.lifetime) = (false, Duration::from_secs(600))
    });
    consoles.cluster.wait_until_healthy();
    consoles.cluster.run(&login);
    wait_for("a renewal", || consoles.statuses(&expiring, "/topics"), |seen| *seen == [200; 3]);
}
