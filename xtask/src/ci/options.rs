//! Command line of `ci` and `soak`.

use std::num::NonZeroUsize;

use super::stage::Stage;
use super::stages;

pub const USAGE: &str = "usage: cargo xtask ci|soak [OPTION...] [STAGE...]

  --resume     skip the stages that have passed on the same files
  --no-build   test the programs that are in target/, without building them first
  --jobs N     number of parallel suites in a whole run of `ci` (default: 2)";

/// Two suites and the background stages fill two cores. More load makes suites miss their deadlines.
const DEFAULT_JOBS: usize = 2;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// The stages of every change. The suites use the debug build.
    Ci,
    /// The long campaigns. The suites use the release build.
    Soak,
}

impl Mode {
    pub fn name(self) -> &'static str {
        match self {
            Self::Ci => "ci",
            Self::Soak => "soak",
        }
    }
}

pub struct Options {
    pub mode: Mode,
    /// Empty for a whole run.
    pub named: Vec<Stage<'static>>,
    pub resumes: bool,
    /// The place of the programs under test, if this run does not build them.
    pub prebuilt: Option<String>,
    jobs: Option<NonZeroUsize>,
}

impl Options {
    pub fn parse(mode: Mode, arguments: &[String]) -> Result<Self, String> {
        let mut options =
            Self { mode, named: Vec::new(), resumes: false, prebuilt: None, jobs: None };
        let mut arguments = arguments.iter().map(String::as_str);
        while let Some(argument) = arguments.next() {
            match argument {
                "--resume" => options.resumes = true,
                "--no-build" => options.prebuilt = Some("the programs in target/".to_owned()),
                "--jobs" => {
                    let number = arguments.next().and_then(|number| number.parse().ok());
                    options.jobs = Some(number.ok_or("--jobs needs a number of at least 1")?);
                }
                option if option.starts_with('-') => {
                    return Err(format!("there is no option {option}\n\n{USAGE}"));
                }
                name => options.named.push(stages::find(name)?),
            }
        }

        // `ci` sets this variable itself, but the suites of `soak` inherit it.
        if let (Mode::Soak, Ok(program)) = (mode, std::env::var("CHRONIK_BIN")) {
            options.prebuilt = Some(format!("CHRONIK_BIN={program}"));
        }

        if let (true, Some(programs)) = (options.resumes, &options.prebuilt) {
            return Err(format!("--resume needs a build: the sources of {programs} are unknown"));
        }
        if options.jobs.is_some() && !options.is_parallel() {
            return Err("--jobs applies only to a whole run of `ci`".to_owned());
        }
        Ok(options)
    }

    pub fn is_parallel(&self) -> bool {
        self.mode == Mode::Ci && self.named.is_empty()
    }

    pub fn jobs(&self) -> usize {
        self.jobs.map_or(DEFAULT_JOBS, NonZeroUsize::get)
    }
}
