//! `--format csv`: the records as rows. They are read twice, first to find the columns.

use chronik_client::Range;
use chronik_records::{export::CsvColumns, merge::Merge};

use super::{ConsumeArgs, Consumption};
use crate::failure::{Failure, Result};

/// Checks the arguments before anything is read.
pub(super) fn check(args: &ConsumeArgs) -> Result<()> {
    if args.can_wait() {
        return Err(Failure::usage(
            "--format csv needs an end: --all, --to, or --number without --from",
        )
        .help("`--to end` ends at the records that exist now."));
    }
    Ok(())
}

impl Consumption<'_> {
    pub(super) async fn write_csv(&mut self, ranges: Vec<Range>) -> Result<()> {
        match self.args.number.filter(|_| self.args.from.is_none()) {
            Some(wanted) => self.write_newest_rows(ranges, wanted).await,
            None => self.write_all_rows(ranges).await,
        }
    }

    async fn write_newest_rows(&mut self, ranges: Vec<Range>, wanted: usize) -> Result<()> {
        let newest = self.find_newest(ranges, wanted).await?;
        let tally = std::mem::take(&mut self.sink.selection.selector.tally);

        let mut columns = CsvColumns::new(self.args.topics.len() > 1);
        for record in &newest {
            self.sink.survey(record, &mut columns).await?;
        }
        self.sink.selection.selector.tally = tally;

        self.sink.printer.begin_csv(columns);
        self.sink.print_selected(&newest).await
    }

    async fn write_all_rows(&mut self, ranges: Vec<Range>) -> Result<()> {
        let mut columns = CsvColumns::new(self.args.topics.len() > 1);
        let mut left = self.sink.left;
        let mut merge = Merge::new(&self.client, ranges.clone(), self.args.read_options());
        while left > 0
            && let Some(record) = merge.next().await?
        {
            left -= usize::from(self.sink.survey(&record, &mut columns).await?);
        }
        drop(merge);
        self.sink.reset_counts();

        self.sink.printer.begin_csv(columns);
        self.print_merged(ranges).await.map(drop)
    }
}
