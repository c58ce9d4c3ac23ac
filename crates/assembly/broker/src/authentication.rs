//! The state of logins that outlasts a request.

pub(crate) mod http_logins;
pub(crate) mod scram_sessions;
pub(crate) mod token_keys;
