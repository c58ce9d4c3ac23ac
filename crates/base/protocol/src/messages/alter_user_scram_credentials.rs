//! AlterUserScramCredentials API (key 51): sets and deletes SCRAM credentials.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api AlterUserScramCredentials:
        AlterUserScramCredentialsRequest<'a> => AlterUserScramCredentialsResponse<'r>;

    /// The credentials to delete and to set.
    struct AlterUserScramCredentialsRequest<'a> {
        deletions: Vec<ScramCredentialDeletion<'a>>;
        upsertions: Vec<ScramCredentialUpsertion<'a>>;
    }

    struct ScramCredentialDeletion<'a> {
        name: Cow<'a, str>;
        mechanism: i8;
    }

    struct ScramCredentialUpsertion<'a> {
        name: Cow<'a, str>;
        mechanism: i8;
        iterations: i32;
        salt: Cow<'a, [u8]>;
        salted_password: Cow<'a, [u8]>;
    }

    /// The result for each user.
    struct AlterUserScramCredentialsResponse<'a> {
        throttle_time_ms: i32;
        results: Vec<AlterUserScramCredentialsResult<'a>>;
    }

    struct AlterUserScramCredentialsResult<'a> {
        user: Cow<'a, str>;
        error_code: i16;
        error_message: Option<Cow<'a, str>>, default Some("".into());
    }
}
