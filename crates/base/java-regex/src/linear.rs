//! Searches in linear time, for patterns that need no backtracking.

use regex_automata::meta::Regex;
use regex_automata::nfa::thompson::WhichCaptures;
use regex_syntax::hir::{Class, Hir, Look, Repetition};

use crate::syntax::{Node, Position, is_line_break};

/// The sizes with which an automaton is built until it fits, each with the steps for one byte of a text.
const SIZES: [(usize, usize); 2] = [(32 << 10, 1), (1 << 20, 4)];

#[derive(Clone, Debug)]
pub(crate) struct Automaton {
    regex: Regex,
    steps_per_byte: usize,
    has_end: bool,
}

impl Automaton {
    /// `None` if the pattern has no automaton, or too large a one. Adds the memory of each attempt to `bytes`.
    pub fn build(node: &Node, bytes: &mut usize) -> Option<Self> {
        let hir = translate(node)?;
        SIZES.into_iter().find_map(|(size, steps_per_byte)| {
            *bytes += size;
            let config = Regex::config()
                .which_captures(WhichCaptures::Implicit)
                .nfa_size_limit(Some(size))
                .onepass(false)
                .hybrid_cache_capacity(size);
            let regex = Regex::builder().configure(config).build_from_hir(&hir).ok()?;
            Some(Self {
                regex,
                steps_per_byte,
                has_end: hir.properties().look_set().contains(Look::End),
            })
        })
    }

    /// `None` if the steps may not suffice, or if the only match could need `$` before the end of this text.
    pub fn finds(&self, text: &str, steps: &mut usize) -> Option<bool> {
        *steps = steps.checked_sub(text.len().saturating_mul(self.steps_per_byte))?;
        let is_certain = !(self.has_end && text.ends_with(is_line_break));
        let is_match = self.regex.is_match(text);
        (is_match || is_certain).then_some(is_match)
    }
}

fn translate(node: &Node) -> Option<Hir> {
    let each = |all: &[Node]| all.iter().map(translate).collect::<Option<Vec<_>>>();
    Some(match node {
        Node::Character(class) => Hir::class(Class::Unicode(class.clone())),
        Node::Position(Position::Start) => Hir::look(Look::Start),
        Node::Position(Position::End | Position::LastLineEnd { .. }) => Hir::look(Look::End),
        Node::Position(Position::WordBoundary { is_negated: false }) => Hir::look(Look::WordAscii),
        Node::Sequence(all) => Hir::concat(each(all)?),
        Node::Alternatives(all) => Hir::alternation(each(all)?),
        Node::Group(_, node) => translate(node)?,
        Node::Repetition(count, node) => {
            let sub = Box::new(translate(node)?);
            Hir::repetition(Repetition { min: count.min, max: count.max, greedy: true, sub })
        }
        Node::Position(_) | Node::Subpattern(..) | Node::BackReference { .. } => return None,
    })
}
