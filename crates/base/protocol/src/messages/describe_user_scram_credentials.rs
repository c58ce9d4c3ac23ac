//! DescribeUserScramCredentials API (key 50): lists the SCRAM credentials of users.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api DescribeUserScramCredentials:
        DescribeUserScramCredentialsRequest<'a> => DescribeUserScramCredentialsResponse<'r>;

    /// The users; all of them if null or empty.
    struct DescribeUserScramCredentialsRequest<'a> {
        users: Option<Vec<ScramUserName<'a>>>, default Some(Vec::new());
    }

    struct ScramUserName<'a> {
        name: Cow<'a, str>;
    }

    /// The credentials without their secrets.
    struct DescribeUserScramCredentialsResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>, default Some("".into());
        results: Vec<DescribeUserScramCredentialsResult<'a>>;
    }

    struct DescribeUserScramCredentialsResult<'a> {
        user: Cow<'a, str>;
        error_code: i16;
        error_message: Option<Cow<'a, str>>, default Some("".into());
        credential_infos: Vec<ScramCredentialInfo>;
    }

    struct ScramCredentialInfo {
        mechanism: i8;
        iterations: i32;
    }
}
