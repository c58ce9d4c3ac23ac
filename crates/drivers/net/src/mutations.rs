//! Mutations of connections; see `chronik_types::mutations`.

chronik_types::define_mutations! {
    /// Clients can resume TLS sessions, whose certificates are not verified again.
    resume_sessions;
}
