//! The encodings of the messages with which nodes request measurements from each other.

use crate::lag::unread::{ReadPosition, Unread};
use crate::measurements::TrafficReport;
use crate::metrics::clients::{ClientName, ClientReport, Usage};
use crate::metrics::disk_times::DiskTimes;
use crate::metrics::recent_requests::{ApiLatency, Latency, SlowRequest};

chronik_core::messages! {
    struct ClientName { 1 = principal, 2 = client_id, 3 = host, 4 = software }
    struct Usage {
        1 = requests, 2 = received_bytes, 3 = sent_bytes, 4 = segment_bytes, 5 = errors,
        6 = throttled_ms, 7 = late_fetches, 8 = pause_ms, 9 = response_ms,
    }
    struct ClientReport { 1 = node, 2 = name, 3 = connections, 4 = seconds, 5 = usage }
    struct ReadPosition { 1 = topic_id, 2 = partition, 3 = offset, 4 = needs_time }
    struct Unread { 1 = end, 2 = time_ms, 3 = has_no_records, 4 = start }
    struct DiskTimes { 1 = node, 2 = sync_ms, 3 = sync_p99_ms, 4 = write_p99_ms, 5 = needs_journal_volume }
    struct Latency { 1 = apis, 2 = slowest, 3 = disks, 4 = store_replication_nodes }
    struct ApiLatency { 1 = api, 2 = requests, 3 = phases }
    struct SlowRequest { 1 = node, 2 = time, 3 = api, 4 = client_id, 5 = topic, 6 = phases }
    struct TrafficReport {
        1 = node, 2 = seconds, 3 = produced_bytes, 4 = fetched_bytes, 5 = produce_micros,
    }
}
