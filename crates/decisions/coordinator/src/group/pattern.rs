//! Subscription patterns: regular expressions in the syntax of RE2/J that match whole topic names.
//!
//! A pattern runs as a lazy DFA, whose cost is the construction of its states. A pattern is accepted if its NFA
//! is small, so that each state is cheap, or if its whole DFA is small, so that there are few states. The time
//! for a scan of all topics is therefore linear in the length of their names, with a bounded factor.

mod characters;
mod parser;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;

use regex_automata::hybrid::dfa::DFA;
use regex_automata::nfa::thompson::{self, WhichCaptures};
use regex_automata::{Anchored, Input, MatchKind};
use regex_syntax::hir::{Hir, Look};

use characters::Characters;

/// The longest pattern, in bytes: the longest string in a record key.
const LENGTH_MAX: usize = i16::MAX as usize;
const NFA_BYTES_MAX: usize = 1 << 20;
/// The number of NFA states up to which the size of the DFA does not matter. An optional character has two, so a
/// repetition can cover the longest topic name.
const SMALL_NFA_STATES: usize = 600;
/// The memory for DFA states during a scan.
const DFA_BYTES_MAX: usize = 8 << 20;
/// The work for the whole DFA of a large NFA: the bytes of its states times the transitions of each.
const DFA_STEPS_MAX: usize = 24_000_000;

/// A compiled subscription pattern. Cloning is O(1).
#[derive(Clone, Debug)]
pub struct TopicPattern(Arc<DFA>);

/// The reason why a pattern is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PatternError {
    /// RE2/J rejects the pattern with this description.
    #[error("{0}")]
    Syntax(&'static str),
    /// The pattern is valid, but exceeds a limit.
    #[error(
        "the expression is too long or too complex; use fewer repetitions and alternatives, or \
         subscribe to topics by name"
    )]
    TooComplex,
}

impl TopicPattern {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// When the pattern is invalid or too complex.
    pub fn compile(pattern: &str) -> Result<Self, PatternError> {
        if pattern.len() > LENGTH_MAX {
            return Err(PatternError::TooComplex);
        }
        let whole = vec![Hir::look(Look::Start), parser::parse(pattern)?, Hir::look(Look::End)];

        let limits = thompson::Config::new()
            .utf8(false)
            .which_captures(WhichCaptures::None)
            .nfa_size_limit(Some(NFA_BYTES_MAX));
        let nfa = thompson::Compiler::new()
            .configure(limits)
            .build_from_hir(&Hir::concat(whole))
            .map_err(|_| PatternError::TooComplex)?;

        let is_small = nfa.states().len() <= SMALL_NFA_STATES;
        let dfa = DFA::builder()
            .configure(DFA::config().match_kind(MatchKind::All).cache_capacity(DFA_BYTES_MAX))
            .build_from_nfa(nfa)
            .map_err(|_| PatternError::TooComplex)?;
        if !is_small {
            build_all_states(&dfa).ok_or(PatternError::TooComplex)?;
        }
        Ok(Self(Arc::new(dfa)))
    }

    /// Whether the pattern matches the whole name of a topic.
    #[must_use]
    pub fn is_match(&self, name: &str) -> bool {
        self.matcher()(name)
    }

    /// [`Self::is_match`] for many names: the function keeps the states that it has built.
    pub fn matcher(&self) -> impl FnMut(&str) -> bool + '_ {
        let mut cache = self.0.create_cache();
        move |name| {
            let input = Input::new(name).anchored(Anchored::Yes);
            matches!(self.0.try_search_fwd(&mut cache, &input), Ok(Some(_)))
        }
    }
}

/// Builds every state that a topic name can reach; `None` if this exceeds a limit.
fn build_all_states(dfa: &DFA) -> Option<()> {
    let classes = dfa.byte_classes();
    let mut seen_classes = BTreeSet::new();
    let alphabet: Vec<u8> =
        Characters::ALL.bytes().filter(|byte| seen_classes.insert(classes.get(*byte))).collect();
    let row_bytes = size_of::<u32>() << classes.stride2();

    let mut cache = dfa.create_cache();
    let empty_bytes = cache.memory_usage();
    let start =
        dfa.start_state_forward(&mut cache, &Input::new("").anchored(Anchored::Yes)).ok()?;

    let mut seen = BTreeSet::from([start]);
    let mut pending = vec![start];
    while let Some(state) = pending.pop() {
        for &byte in &alphabet {
            let next = dfa.next_state(&mut cache, state, byte).ok()?;
            let state_bytes =
                cache.memory_usage().saturating_sub(empty_bytes + seen.len() * row_bytes);
            if cache.clear_count() > 0 || state_bytes * alphabet.len() > DFA_STEPS_MAX {
                return None;
            }
            if !next.is_dead() && seen.insert(next) {
                pending.push(next);
            }
        }
    }
    Some(())
}
