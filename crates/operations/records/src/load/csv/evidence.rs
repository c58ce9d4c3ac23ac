//! The evidence in the cells of a column about its type and its decimal mark.

use super::number::{self, DecimalMark};

/// The type that the cells of a column get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reading {
    Text,
    Boolean,
    Number(DecimalMark),
    /// Text that can be lists with commas, or numbers with this mark.
    Doubtful(DecimalMark),
}

/// What the rest of a file says about the numbers of a column.
#[derive(Clone, Copy)]
pub(super) struct Convention {
    /// The mark that the user has named.
    pub named: Option<DecimalMark>,
    /// The only mark that the columns show beyond doubt.
    pub shown: Option<DecimalMark>,
    /// Spreadsheets with a decimal comma separate their cells by semicolons. There, `3,7` is no list.
    pub has_semicolons: bool,
    /// Whether `1.250` has a fraction: programs write a point, commas separate the cells, and no column suggests otherwise.
    pub implies_point: bool,
}

/// The column has a cell such as `1,234`, and nothing says what that is.
pub(super) struct Ambiguous;

/// The cells so far. Each field changes only once, so few rows of a file change it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Evidence {
    /// Whether a schema says that the cells are numbers.
    is_declared: bool,
    pub has_values: bool,
    is_boolean: bool,
    point: MarkEvidence,
    comma: MarkEvidence,
    /// Whether a cell is another number with each mark.
    pub is_ambiguous: bool,
    /// Whether a cell has a comma, and is more than integers with commas between them. An example is `1.234,5`.
    excludes_lists: bool,
    /// Whether each cell consists of groups of three digits, as a list of codes does.
    has_only_triples: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct MarkEvidence {
    /// Whether each cell is a number with this mark.
    fits: bool,
    /// Whether a cell contains it.
    occurs: bool,
}

impl Evidence {
    pub fn new(is_declared: bool) -> Self {
        let unknown = MarkEvidence { fits: true, occurs: false };
        Self {
            is_declared,
            has_values: false,
            is_boolean: !is_declared,
            point: unknown,
            comma: unknown,
            is_ambiguous: false,
            excludes_lists: false,
            has_only_triples: true,
        }
    }

    /// The evidence after a further cell, which is trimmed and not empty.
    pub fn with(self, cell: &str) -> Self {
        let is_boolean = self.is_boolean && boolean(cell).is_some();
        if self.fits_no_mark() {
            return Self { is_boolean, ..self };
        }

        let parse = if self.is_declared { number::parse_declared } else { number::parse };
        let [point, comma] = DecimalMark::ALL.map(|mark| parse(cell, mark));
        // `NaN` and `NULL` say nothing about the mark, and the schema refuses other text.
        if self.is_declared && point.is_none() && comma.is_none() {
            return self;
        }

        let updated =
            |before: MarkEvidence, mark: DecimalMark, number: &Option<String>| MarkEvidence {
                fits: before.fits && number.is_some(),
                occurs: before.occurs || cell.contains(mark.character()),
            };
        let mut items = cell.trim_start_matches('-').split(',');
        let is_list = items.all(number::is_digits);
        Self {
            is_declared: self.is_declared,
            has_values: true,
            is_boolean,
            point: updated(self.point, DecimalMark::Point, &point),
            comma: updated(self.comma, DecimalMark::Comma, &comma),
            is_ambiguous: self.is_ambiguous || point.is_some() && comma.is_some() && point != comma,
            excludes_lists: self.excludes_lists || cell.contains(',') && !is_list,
            has_only_triples: self.has_only_triples && cell.split(',').all(|item| item.len() == 3),
        }
    }

    /// Whether the cells are not all numbers with one mark.
    pub fn fits_no_mark(self) -> bool {
        !self.point.fits && !self.comma.fits
    }

    /// The only mark that fits, if the cells contain it.
    pub fn suggested_mark(self) -> Option<DecimalMark> {
        match (self.point, self.comma) {
            (MarkEvidence { fits: true, occurs: true }, MarkEvidence { fits: false, .. }) => {
                Some(DecimalMark::Point)
            }
            (MarkEvidence { fits: false, .. }, MarkEvidence { fits: true, occurs: true }) => {
                Some(DecimalMark::Comma)
            }
            _ => None,
        }
    }

    /// The same, unless the cells can be lists. Only this mark may decide what `1.799` is in another column.
    pub fn certain_mark(self, has_semicolons: bool) -> Option<DecimalMark> {
        let excludes_lists = has_semicolons || self.is_declared || self.excludes_lists;
        self.suggested_mark().filter(|mark| *mark == DecimalMark::Point || excludes_lists)
    }

    /// Whether the commas separate thousands only because another column has a decimal point. They can also be lists.
    pub fn has_unproven_thousands(self, convention: Convention) -> bool {
        let is_guessed = convention.named.is_none() && !self.is_declared;
        let is_number = matches!(self.reading(convention), Ok(Reading::Number(DecimalMark::Point)));
        is_guessed && is_number && self.comma.fits && self.comma.occurs && !self.excludes_lists
    }

    pub fn reading(self, convention: Convention) -> Result<Reading, Ambiguous> {
        if self.is_boolean && self.has_values {
            return Ok(Reading::Boolean);
        }
        if !self.has_values && !self.is_declared {
            return Ok(Reading::Text);
        }

        match convention.named {
            Some(DecimalMark::Point) if self.point.fits => Ok(Reading::Number(DecimalMark::Point)),
            Some(DecimalMark::Comma) if self.comma.fits => Ok(Reading::Number(DecimalMark::Comma)),
            // The schema then refuses the first cell with the other mark.
            Some(mark) if self.is_declared => Ok(Reading::Number(mark)),
            Some(_) => Ok(Reading::Text),
            None => self.guess(convention),
        }
    }

    fn guess(self, convention: Convention) -> Result<Reading, Ambiguous> {
        let mark = match (self.point.fits, self.comma.fits) {
            (false, false) if self.is_declared => DecimalMark::Point,
            (false, false) => return Ok(Reading::Text),
            (true, false) => DecimalMark::Point,
            (false, true) => DecimalMark::Comma,
            (true, true) => match convention.shown {
                Some(mark) => mark,
                None if !self.is_ambiguous => DecimalMark::Point,
                None if convention.implies_point && !self.comma.occurs => DecimalMark::Point,
                None => return Err(Ambiguous),
            },
        };
        if self.is_declared {
            return Ok(Reading::Number(mark));
        }

        let has_decimal_commas =
            convention.has_semicolons || self.excludes_lists || convention.shown == Some(mark);
        Ok(match mark {
            // Without a fraction, 192.168.100.200 is more likely an address than a number.
            DecimalMark::Comma if !self.point.fits && !self.comma.occurs => Reading::Text,
            // 3,7 can be a list.
            DecimalMark::Comma if !has_decimal_commas => Reading::Doubtful(mark),
            // So can 200,404,500. Among amounts, some have fewer digits at their start.
            DecimalMark::Point if self.comma.occurs && self.has_only_triples => {
                Reading::Doubtful(mark)
            }
            _ => Reading::Number(mark),
        })
    }
}

/// The JSON of `true` or `false` in any case.
pub(super) fn boolean(cell: &str) -> Option<&'static str> {
    ["true", "false"].into_iter().find(|word| cell.trim().eq_ignore_ascii_case(word))
}
