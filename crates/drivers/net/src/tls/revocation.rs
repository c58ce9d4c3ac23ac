//! Revocation of a certificate authority: closes the connections of clients that it may have certified.
//!
//! Clients with a new certificate reconnect at once, all others cannot. The connections are therefore closed
//! over several minutes, so that restoring an authority that was removed by mistake prevents an outage.

use std::collections::HashSet;

use rustls::pki_types::CertificateDer;

/// The number of ticks over which the connections are closed.
const TICKS: usize = 30;

/// The connections to close after trusted certificates were removed.
#[derive(Debug, Default)]
pub(super) struct Revocation {
    removed: HashSet<CertificateDer<'static>>,
    /// The last connection that was accepted before the removal.
    pub(super) last_connection: u64,
    ticks_left: usize,
}

impl Revocation {
    /// Records a change of the trusted certificates.
    pub(super) fn on_change(
        &mut self,
        before: &HashSet<CertificateDer<'static>>,
        after: &HashSet<CertificateDer<'static>>,
        last_connection: u64,
    ) {
        let removed = before.iter().filter(|certificate| !after.contains(*certificate)).count() > 0;
        self.removed.extend(before.iter().cloned());
        self.removed.retain(|certificate| !after.contains(certificate));
        if self.removed.is_empty() {
            self.ticks_left = 0;
        } else if removed {
            (self.last_connection, self.ticks_left) = (last_connection, TICKS);
        }
    }

    /// Whether connections must be closed.
    pub(super) fn is_active(&self) -> bool {
        self.ticks_left > 0
    }

    /// The number of connections to close at this tick, if `open` of them are left.
    pub(super) fn tick(&mut self, open: usize) -> usize {
        let now = open.div_ceil(self.ticks_left.max(1));
        self.ticks_left = self.ticks_left.saturating_sub(1);
        if self.ticks_left == 0 {
            self.removed.clear();
        }
        now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn certificates(names: &[u8]) -> HashSet<CertificateDer<'static>> {
        names.iter().map(|name| CertificateDer::from(vec![*name])).collect()
    }

    #[test]
    fn connections_are_closed_evenly_until_none_is_left() {
        let mut revocation = Revocation::default();
        revocation.on_change(&certificates(&[1, 2]), &certificates(&[2]), 7);
        assert_eq!(revocation.last_connection, 7);
        let (mut open, mut most) = (1_000, 0);
        while revocation.is_active() {
            let closed = revocation.tick(open);
            (open, most) = (open - closed, most.max(closed));
        }
        assert_eq!((open, most), (0, 34));
    }

    #[test]
    fn restoring_the_authority_stops_the_closing() {
        let mut revocation = Revocation::default();
        revocation.on_change(&certificates(&[1, 2]), &certificates(&[3]), 7);
        revocation.tick(100);
        revocation.on_change(&certificates(&[3]), &certificates(&[1, 3]), 9);
        assert!(revocation.is_active() && revocation.last_connection == 7);
        revocation.on_change(&certificates(&[1, 3]), &certificates(&[1, 2, 3]), 9);
        assert!(!revocation.is_active());
        revocation.on_change(&certificates(&[1, 2, 3]), &certificates(&[1, 2, 3, 4]), 9);
        assert!(!revocation.is_active());
    }
}
