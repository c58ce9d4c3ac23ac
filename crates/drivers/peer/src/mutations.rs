//! Mutations of the authentication between nodes; see `chronik_types::mutations`.

chronik_types::define_mutations! {
    /// A proof does not depend on the side that sends it.
    proof_without_role;
    /// A proof does not depend on the TLS session.
    proof_without_session;
    /// A proof does not depend on the hello.
    proof_without_hello;
    /// The server accepts hellos without a valid proof.
    server_skips_proof;
    /// The client accepts responses without a valid proof.
    client_skips_proof;
    /// During a rotation, only the first secret is used.
    first_secret_only;
    /// The server accepts nodes without a secret, although it is not optional.
    secret_always_optional;
    /// The client continues without a secret if the server has none, although it is not optional.
    client_always_falls_back;
    /// Unencrypted data after the TLS request becomes a part of the encrypted stream.
    unencrypted_data_kept;
}
