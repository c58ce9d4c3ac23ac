//! The records around the position of a sink, and how many of them a converter refuses.

use std::time::Duration;

use chronik_admin::units::plural;
use chronik_client::{Client, ConsumedRecord, Fetched, Range, ReadOptions, Reader};
use chronik_registry_client::{Decoder, Part};
use tokio::time::timeout;

use super::{Error, Result, converter::Converter, record_format::RecordFormat};

/// The offsets that are read before and after a position.
const NEIGHBORS: i64 = 100;
const PARTITIONS_MAX: usize = 16;
const BYTES_MAX: usize = 16 << 20;
/// A command that asks the console waits for five seconds, of which the search of a record can take three.
const READ_TIMEOUT: Duration = Duration::from_millis(1500);

/// Records of a few partitions, each in the order of its offsets.
pub(super) struct Sample {
    pub records: Vec<ConsumedRecord>,
    /// Where the sink stands in each partition.
    positions: Vec<Range>,
}

/// What a converter makes of the keys or the values of a sample. Null does not count.
pub(super) struct Survey {
    pub part: Part,
    pub converter: Converter,
    accepted: Vec<RecordFormat>,
    refused: Vec<RecordFormat>,
    /// The records from the position of the sink on.
    waiting: usize,
    waiting_refused: usize,
}

impl Sample {
    /// Reads around the start of each range. Partitions in which records wait come first.
    pub async fn around(client: &Client, mut positions: Vec<Range>) -> Result<Self> {
        positions.sort_by_key(|range| (range.end == Some(range.from), range.end == Some(0)));
        positions.truncate(PARTITIONS_MAX);
        let widened = |range: &Range| Range {
            partition: range.partition.clone(),
            from: (range.from - NEIGHBORS).max(0),
            end: range.end.map(|end| end.min(range.from.saturating_add(NEIGHBORS))),
        };
        let mut reader =
            Reader::new(client, positions.iter().map(widened).collect(), ReadOptions::default());

        let mut all = Vec::new();
        let mut bytes = 0;
        let read = async {
            while bytes < BYTES_MAX
                && let Some(fetched) = reader.next().await?
            {
                let Fetched::Records { records, .. } = fetched else { continue };
                bytes += records.iter().map(ConsumedRecord::memory_bytes).sum::<usize>();
                all.extend(records);
            }
            Result::<()>::Ok(())
        };
        let is_cut_short = timeout(READ_TIMEOUT, read).await.ok().transpose()?.is_none();

        if is_cut_short && all.is_empty() {
            return Err(Error::invalid("the read has reached its time limit"));
        }
        Ok(Self { records: all, positions })
    }

    /// Whether a record lies before the position of its partition.
    pub fn is_passed(&self, consumed: &ConsumedRecord) -> bool {
        self.positions
            .iter()
            .any(|range| range.partition == consumed.partition && consumed.offset < range.from)
    }

    pub async fn survey(
        &self,
        decoder: Option<&Decoder>,
        converter: Converter,
        part: Part,
    ) -> Result<Survey> {
        let mut survey = Survey {
            part,
            converter,
            accepted: Vec::new(),
            refused: Vec::new(),
            waiting: 0,
            waiting_refused: 0,
        };
        for consumed in &self.records {
            let Some(format) = RecordFormat::of(decoder, consumed, part).await else { continue };
            let is_refused = converter.fault(decoder, consumed, part).await?.is_some();

            if is_refused {
                survey.refused.push(format);
            } else {
                survey.accepted.push(format);
            }
            if !self.is_passed(consumed) {
                survey.waiting += 1;
                survey.waiting_refused += usize::from(is_refused);
            }
        }
        Ok(survey)
    }
}

impl Survey {
    pub fn refuses_any(&self) -> bool {
        !self.refused.is_empty()
    }

    /// The format of the records, if the converter is at fault and not some of the records.
    pub fn other_format(&self) -> Option<RecordFormat> {
        // Among texts, one such as 42 is also JSON.
        let accepts_only_by_chance =
            self.accepted.iter().all(|format| *format == RecordFormat::JsonScalar);
        let refuses_most = self.refused.len() > self.accepted.len();

        // If any other record decodes, a new converter would pass such records on in a wrong form, without an error.
        (accepts_only_by_chance && refuses_most)
            .then(|| RecordFormat::common(&self.refused, self.part))
    }

    /// Such as `JsonConverter refuses 1 of 3 values near the position of the sink.`
    pub fn sentence(&self) -> String {
        let all = plural(self.accepted.len() + self.refused.len(), self.part.name());
        let sentence = format!(
            "{} refuses {} of {all} near the position of the sink.",
            self.converter.class,
            self.refused.len()
        );

        let refuses_all_new = self.waiting > 1 && self.waiting_refused == self.waiting;
        if !refuses_all_new || self.other_format().is_some() {
            return sentence;
        }
        format!(
            "{sentence} These include all {} that wait. If their producer has changed its format for good, change {}.converter instead.",
            self.waiting,
            self.part.name()
        )
    }
}
