//! The transcripts of `docs/migrating.md`.

use std::path::Path;

use super::Site;
use crate::{program::Output, transcripts};

#[test]
fn the_procedures_show_the_current_output() {
    let [kafka, primary, local] =
        ["kafka", "primary", "document"].map(|name| Site::start_with_short_timers(name, &[]));
    kafka.run("topic create orders -p 3 && chronik topic create prices -c cleanup.policy=compact");
    kafka.run(
        "produce orders a -p 0 && chronik produce orders b -p 1 && chronik produce prices -k tea 3",
    );
    kafka.run("consume orders -g billing --from start -n 2");
    kafka.run(
        "acl grant ann read topic:orders && chronik quota set user/ann producer_byte_rate=1MB",
    );
    kafka.run("acl grant ann read group:billing");
    kafka.run("user create ann --password-file <(echo secret)");
    primary.run("topic create payments && chronik produce payments a");
    let addresses = [("kafka", &kafka), ("primary", &primary)]
        .map(|(name, site)| (name, site.node.address.clone()));
    for (name, address) in &addresses {
        local.run(&format!("profile set {name} -b {address}"));
    }
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/migrating.md");
    let mut primary = Some(primary);
    transcripts::compare(&path, &std::fs::read_to_string(&path).unwrap(), |command| {
        if command.contains("mirror failover") {
            primary = None;
        }
        let Output { mut text, code } = local.shell(command);
        for (name, address) in &addresses {
            text = text.replace(address, &format!("{name}.example:9092"));
        }
        Output { text, code }
    });
}
