//! Plan of a run: the stages that it executes, with their builds and their requirements.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use super::options::{Mode, Options};
use super::stage::{Build, Stage, is_privileged};
use super::stages::{self, BUILD, RELEASE, SOAK};

#[derive(Default)]
pub struct Plan {
    /// The stages to execute. Each build precedes the stages that need it.
    pub stages: Vec<Stage<'static>>,
    pub passed_earlier: Vec<&'static str>,
    /// The stages that need root, if this process does not have its rights.
    pub not_permitted: Vec<&'static str>,
}

impl Plan {
    pub fn new(options: &Options, has_passed: impl Fn(&str) -> bool) -> Self {
        let is_privileged = is_privileged();

        let mut plan = Self::default();
        for stage in selected(options) {
            if options.resumes && has_passed(stage.name) {
                plan.passed_earlier.push(stage.name);
            } else if stage.needs_root && !is_privileged {
                plan.not_permitted.push(stage.name);
            } else {
                // A build that has passed runs again, because another build can have replaced its programs.
                if let Some(build) = build_of(&stage, options) {
                    plan.add(build);
                }
                plan.add(stage);
            }
        }

        plan.passed_earlier.retain(|name| plan.stages.iter().all(|stage| stage.name != *name));
        plan
    }

    fn add(&mut self, stage: Stage<'static>) {
        if !(stages::is_build(&stage) && self.contains(&stage)) {
            self.stages.push(stage);
        }
    }

    fn contains(&self, stage: &Stage) -> bool {
        self.stages.iter().any(|planned| planned.name == stage.name)
    }

    /// Those of `stages` that this run executes.
    pub fn among(&self, stages: &[Stage<'static>]) -> Vec<Stage<'static>> {
        stages.iter().copied().filter(|stage| self.contains(stage)).collect()
    }

    /// The arguments of `tests/install`.
    pub fn tools(&self) -> Vec<&'static str> {
        let tools = self.stages.iter().flat_map(|stage| stage.tools).copied();
        Vec::from_iter(BTreeSet::from_iter(tools))
    }

    /// Fails with a list of all missing programs that `tests/install` does not install.
    pub fn check_base_tools(&self, root: &Path) -> Result<(), String> {
        let mut check = Command::new(root.join("tests/install"));
        check.arg("--check").args(self.tools());
        let output = check.output().map_err(|error| format!("tests/install: {error}"))?;

        if output.status.success() {
            return Ok(());
        }
        Err(String::from_utf8_lossy(&output.stderr).trim_end().to_owned())
    }
}

fn selected(options: &Options) -> Vec<Stage<'static>> {
    if !options.named.is_empty() {
        return options.named.clone();
    }

    let mut all = match options.mode {
        Mode::Ci => stages::of_ci(),
        Mode::Soak => SOAK.to_vec(),
    };
    all.retain(|stage| options.prebuilt.is_none() || !stages::is_build(stage));
    all
}

fn build_of(stage: &Stage, options: &Options) -> Option<Stage<'static>> {
    if options.prebuilt.is_some() {
        return None;
    }
    match (stage.build?, options.mode) {
        (Build::Debug, _) | (Build::OfMode, Mode::Ci) => Some(BUILD),
        (Build::Release, _) | (Build::OfMode, Mode::Soak) => Some(RELEASE),
    }
}
