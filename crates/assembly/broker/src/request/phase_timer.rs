//! Phase timer: measures the phases of one request. Requests that are not selected have none.
//!
//! ```text
//! Produce: read ─► append ⇄ queue ─► journal ─► followers ─► write
//! others:  read ─► process ⇄ wait ─► write
//! ```

use std::sync::Arc;

use bytes::Bytes;
use chronik_env::Clock;
use chronik_monitoring::metrics::phases::{Phase, PhaseMetrics, PhaseTimes};
use chronik_monitoring::metrics::recent_requests::MeasuredRequest;
use chronik_net::RequestFrame;
use chronik_protocol::api::ApiKey;
use chronik_protocol::codec::Chunks;
use chronik_types::Monotonic;
use parking_lot::Mutex;

use crate::request::context::RequestContext;

/// Longer client IDs are shortened to this number of characters.
const CLIENT_ID_MAX: usize = 256;

/// Measures the phases of one request. The request and its response share the timer.
pub(crate) struct PhaseTimer {
    api: ApiKey,
    client_id: Option<Arc<str>>,
    clock: Arc<dyn Clock>,
    metrics: Arc<PhaseMetrics>,
    state: Mutex<TimerState>,
}

struct TimerState {
    phase_start: Monotonic,
    phases: PhaseTimes,
    /// The first topic of the request.
    topic: Option<Arc<str>>,
}

impl PhaseTimer {
    /// A timer for the request in `frame`, if it is selected.
    pub fn start(ctx: &RequestContext, frame: &RequestFrame) -> Option<Arc<Self>> {
        let metrics = &ctx.broker.monitoring.metrics.phases;
        metrics.selects_next().then(|| {
            let shorten = |id: &Arc<str>| match id.len() <= CLIENT_ID_MAX {
                true => Arc::clone(id),
                false => Arc::from(id.chars().take(CLIENT_ID_MAX).collect::<String>()),
            };
            let phases = [(Phase::Read, frame.read_time)].into();
            Arc::new(Self {
                api: ctx.api_key,
                client_id: ctx.client_id.as_ref().map(shorten),
                clock: Arc::clone(&ctx.broker.env.clock),
                metrics: Arc::clone(metrics),
                state: Mutex::new(TimerState { phase_start: ctx.received, phases, topic: None }),
            })
        })
    }

    fn phase_ended(&self, phase: Phase) {
        let now = self.clock.monotonic();
        let mut state = self.state.lock();
        let time = now.since(state.phase_start);
        state.phase_start = now;
        *state.phases.entry(phase).or_default() += time;
    }

    fn finish(&self) {
        let mut state = self.state.lock();
        let request = MeasuredRequest {
            api: self.api.name(),
            time: self.clock.wall(),
            client_id: self.client_id.clone(),
            topic: state.topic.take(),
            phases: std::mem::take(&mut state.phases),
        };
        self.metrics.add(state.phase_start, request);
    }
}

impl RequestContext {
    /// Ends a phase, which began at the end of the previous one, if the request is measured.
    pub fn phase_ended(&self, phase: Phase) {
        if let Some(timer) = &self.phase_timer {
            timer.phase_ended(phase);
        }
    }

    /// Notes a topic of the request, if it is measured.
    pub fn uses_topic(&self, topic: &Arc<str>) {
        if let Some(timer) = &self.phase_timer {
            timer.state.lock().topic.get_or_insert_with(|| Arc::clone(topic));
        }
    }

    /// Ends the last phase before the response.
    fn processed(&self) {
        self.phase_ended(match self.api_key {
            ApiKey::Produce => Phase::Append,
            ApiKey::JoinGroup | ApiKey::SyncGroup => Phase::Wait,
            _ => Phase::Process,
        });
    }

    /// Ends the measurement of a request without a response.
    pub fn finish_phases(&self) {
        self.processed();
        if let Some(timer) = &self.phase_timer {
            timer.finish();
        }
    }

    /// Continues the measurement until `response` is sent.
    pub fn measure_write(&self, response: Chunks) -> Chunks {
        self.processed();
        let Some(timer) = &self.phase_timer else { return response };
        let mut chunks = response.into_inner();
        if let Some(last) = chunks.pop() {
            let timer = Arc::clone(timer);
            chunks.push(Bytes::from_owner(LastChunk { bytes: last, timer }));
        }
        chunks.into()
    }
}

/// The end of a response. The connection drops it when it is sent.
struct LastChunk {
    bytes: Bytes,
    timer: Arc<PhaseTimer>,
}

impl AsRef<[u8]> for LastChunk {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for LastChunk {
    fn drop(&mut self) {
        self.timer.phase_ended(Phase::Write);
        self.timer.finish();
    }
}
