//! DescribeClientQuotas API (key 48): lists the quotas of users, client IDs and addresses.

use std::borrow::Cow;

use crate::codec::messages;

messages! {
    api DescribeClientQuotas: DescribeClientQuotasRequest<'a> => DescribeClientQuotasResponse<'r>;

    /// The filter of the entities.
    struct DescribeClientQuotasRequest<'a> {
        components: Vec<QuotaFilterComponent<'a>>;
        strict: bool;
    }

    struct QuotaFilterComponent<'a> {
        entity_type: Cow<'a, str>;
        match_type: i8;
        r#match: Option<Cow<'a, str>>, default Some("".into());
    }

    /// The quotas of each entity.
    struct DescribeClientQuotasResponse<'a> {
        throttle_time_ms: i32;
        error_code: i16;
        error_message: Option<Cow<'a, str>>, default Some("".into());
        entries: Option<Vec<DescribedQuotaEntity<'a>>>, default Some(Vec::new());
    }

    struct DescribedQuotaEntity<'a> {
        entity: Vec<QuotaEntityPart<'a>>;
        values: Vec<QuotaValue<'a>>;
    }

    struct QuotaEntityPart<'a> {
        entity_type: Cow<'a, str>;
        entity_name: Option<Cow<'a, str>>, default Some("".into());
    }

    struct QuotaValue<'a> {
        key: Cow<'a, str>;
        value: f64;
    }
}
