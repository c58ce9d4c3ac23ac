//! Epochs: counters that fence stale leaders, brokers and producers.

use std::fmt;

macro_rules! epoch {
    ($(#[$doc:meta])* $name:ident($int:ty)) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub $int);

        impl $name {
            /// -1, which the Kafka protocol uses for "none" or "do not check".
            pub const NONE: Self = Self(-1);
            /// The first epoch.
            pub const ZERO: Self = Self(0);

            /// The epoch after this one; `None` at the end of the range.
            #[must_use]
            pub fn checked_next(self) -> Option<Self> {
                self.0.checked_add(1).map(Self)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

epoch! {
    /// Increases with each change of a partition's leader. The leader writes it into every batch
    /// that it appends. In the metadata log it is the Raft term.
    LeaderEpoch(i32)
}
epoch! {
    /// Increases with each registration of a broker (KIP-631); assigned from a counter in the
    /// metadata image.
    BrokerEpoch(i64)
}
epoch! {
    /// Increases with each initialization of a producer id; fences older producers (KIP-98).
    ProducerEpoch(i16)
}
