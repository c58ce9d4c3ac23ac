//! AlterClientQuotas API (key 49): sets and removes quotas.

use std::borrow::Cow;

use crate::codec::messages;
use crate::messages::QuotaEntityPart;

messages! {
    api AlterClientQuotas: AlterClientQuotasRequest<'a> => AlterClientQuotasResponse<'r>;

    /// The changes of each entity.
    struct AlterClientQuotasRequest<'a> {
        entries: Vec<AlteredQuotaEntity<'a>>;
        validate_only: bool;
    }

    struct AlteredQuotaEntity<'a> {
        entity: Vec<QuotaEntityPart<'a>>;
        ops: Vec<QuotaOperation<'a>>;
    }

    struct QuotaOperation<'a> {
        key: Cow<'a, str>;
        value: f64;
        remove: bool;
    }

    /// The result for each entity.
    struct AlterClientQuotasResponse<'a> {
        throttle_time_ms: i32;
        entries: Vec<AlterQuotaResult<'a>>;
    }

    struct AlterQuotaResult<'a> {
        error_code: i16;
        error_message: Option<Cow<'a, str>>, default Some("".into());
        entity: Vec<QuotaEntityPart<'a>>;
    }
}
