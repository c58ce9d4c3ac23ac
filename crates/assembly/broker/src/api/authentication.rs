//! APIs for logins, and for the users of SCRAM.

pub(crate) mod login_frames;
pub(crate) mod sasl_authenticate;
pub(crate) mod sasl_handshake;
pub(crate) mod scram_credentials;
