//! Limits of schemas and payloads. They bound the stack, memory and time of each operation.

use crate::Error;

/// Levels of nesting in the text of a schema, and in a payload.
pub const DEPTH_MAX: usize = 100;
/// References of a schema, those of its references included.
pub const REFERENCES_MAX: usize = 1_000;
/// Bytes of a schema together with all its references.
pub const TEXT_MAX: usize = 16 << 20;
/// Bytes of the JSON text of a payload, and of an encoded payload.
pub const OUTPUT_MAX: usize = 16 << 20;
/// Values in a [JSON tree](crate::json).
pub const VALUES_MAX: usize = 1_000_000;
/// Steps of one operation. A step visits one value, type or field.
pub const STEPS_MAX: usize = 4_000_000;
/// Differences that one comparison reports.
pub const DIFFERENCES_MAX: usize = 100;

/// The steps that an operation has left.
#[derive(Debug)]
pub(crate) struct Budget {
    steps: usize,
}

impl Budget {
    /// A budget of [`STEPS_MAX`].
    pub(crate) fn new() -> Self {
        Self { steps: STEPS_MAX }
    }

    /// The steps, for work that deducts them itself.
    pub(crate) fn steps_left(&mut self) -> &mut usize {
        &mut self.steps
    }

    /// Takes steps from the budget. After the first failure, all further steps fail.
    pub(crate) fn spend(&mut self, steps: usize) -> Result<(), Error> {
        let left = self.steps.checked_sub(steps);
        self.steps = left.unwrap_or(0);
        left.map(drop).ok_or_else(|| {
            Error::limit(format!("the input is too complex: it needs more than {STEPS_MAX} steps"))
        })
    }
}

/// The level below `depth`. The outermost value is at depth 0, so that [`DEPTH_MAX`] containers can be nested.
#[inline]
pub(crate) fn descend(depth: usize) -> Result<usize, Error> {
    if depth < DEPTH_MAX {
        Ok(depth + 1)
    } else {
        Err(Error::limit(format!("more than {DEPTH_MAX} levels are nested")))
    }
}

/// Checks the size of an output against [`OUTPUT_MAX`].
#[inline]
pub(crate) fn check_output(bytes: usize) -> Result<(), Error> {
    if bytes <= OUTPUT_MAX {
        Ok(())
    } else {
        Err(Error::limit(format!("the value expands to more than {} MiB", OUTPUT_MAX >> 20)))
    }
}
