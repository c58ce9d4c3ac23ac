//! The messages keep their layout, because nodes of different releases exchange them.

use chronik_protocol::codec::{Encode, Records, Writer};
use chronik_protocol::messages::*;
use chronik_types::Uuid;

fn check(name: &str, message: &impl Encode) {
    let mut writer = Writer::new();
    message.encode(&mut writer, 0).unwrap();
    chronik_golden::check("messages/jobs-0", name, &writer.finish().concat());
}

#[test]
fn the_requests_keep_their_layout() {
    let topic_id = Uuid([1; 16]);
    let open = OpenQueueRequest { group_id: "q".into(), topic_id, first_offsets: vec![2, 3] };
    check("OpenQueue request", &open);

    let receive = ReceiveJobsRequest {
        group_id: "q".into(),
        topic_id,
        partitions: vec![2],
        max_records: 3,
        max_bytes: 4,
        max_wait_ms: 5,
        follows_other_records: true,
        first_max_bytes: -1,
    };
    check("ReceiveJobs request", &receive);
    let limited = ReceiveJobsRequest { first_max_bytes: 6, ..receive };
    check("ReceiveJobs request with a limit of the first job", &limited);

    let delivery_id = Uuid([5; 16]);
    let settle = SettleJobsRequest {
        group_id: "q".into(),
        action: SettleJobsRequest::RELEASE,
        delay_ms: 6,
        reason: Some("busy".into()),
        receipts: vec![SettledReceipt { topic_id, partition: 3, offset: 4, delivery_id }],
    };
    check("SettleJobs request", &settle);

    let count = CountJobsRequest { group_id: "q".into(), topic_id, partitions: vec![2] };
    check("CountJobs request", &count);
}

#[test]
fn the_responses_keep_their_layout() {
    let error_message = Some("why".into());
    let open = OpenQueueResponse { throttle_time_ms: 1, error_code: 2, error_message };
    check("OpenQueue response", &open);

    let batch = Records::Borrowed(b"batch");
    let receive = ReceiveJobsResponse {
        throttle_time_ms: 1,
        error_code: 2,
        is_over_quota: true,
        is_complete: false,
        lock_duration_ms: 3,
        delivery_id: Uuid([4; 16]),
        jobs: vec![ReceivedJob { partition: 5, delivery_count: 6, batch }],
        next_job_bytes: 0,
    };
    check("ReceiveJobs response", &receive);
    let withheld = ReceiveJobsResponse { jobs: Vec::new(), next_job_bytes: 7, ..receive };
    check("ReceiveJobs response with the size of the next job", &withheld);

    let results = vec![SettledResult { error_code: 3, error_message: Some("why".into()) }];
    let settle = SettleJobsResponse { throttle_time_ms: 1, error_code: 2, results };
    check("SettleJobs response", &settle);

    let count = CountJobsResponse {
        throttle_time_ms: 1,
        error_code: 2,
        waiting: 3,
        in_flight: 4,
        delayed: 5,
    };
    check("CountJobs response", &count);
}
