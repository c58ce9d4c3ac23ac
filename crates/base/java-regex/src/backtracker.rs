//! Searches that try the alternatives of a pattern in Java's order, and count their work.
//!
//! **Invariant:** every change of a slot has a frame that reverts it, so a failed attempt leaves nothing.

use std::cmp::Ordering;

use regex_syntax::hir::ClassUnicode;

use crate::syntax::{Count, Node, Position, Subpattern};
use crate::{Groups, OutOfSteps};

/// The instructions or characters that count as one step.
const WORK_PER_STEP: usize = 4;
/// The most frames of one search, which limit its memory to 32 MiB.
const FRAMES_MAX: usize = 1 << 20;
/// The slots of a group: its start, its end, and the start of an unfinished match.
const GROUP_SLOTS: usize = 3;
/// The places of the second and third slot of a group, counted from its first.
const GROUP_END: usize = 1;
const GROUP_OPENED: usize = 2;
/// The slots of a loop: its count, and the start of its last iteration.
const LOOP_SLOTS: usize = 2;
/// The place of the second slot of a loop, counted from its first.
const ITERATION_START: usize = 1;
/// The value of a slot that has no position.
const UNSET: usize = usize::MAX;

#[derive(Clone, Debug)]
enum Instruction {
    /// Takes from `min` to `max` characters, the most first.
    Characters {
        class: ClassUnicode,
        min: usize,
        max: usize,
    },
    Position(Position),
    /// Continues with the next instruction, and after a failure with this one.
    Branch(usize),
    Jump(usize),
    /// Begins the group with this first slot.
    Open(usize),
    /// Ends the group with this first slot.
    Close(usize),
    BackReference {
        slot: usize,
        ignores_case: bool,
    },
    /// Begins the loop with this first slot.
    Enter(usize),
    /// Decides between the next instruction, which is `Iterate`, and `exit`.
    Repeat {
        slot: usize,
        count: Count,
        exit: usize,
    },
    Iterate(usize),
    /// The instructions before `exit` are a subpattern.
    Subpattern {
        kind: Subpattern,
        length_max: usize,
        exit: usize,
    },
    Accept,
}

#[derive(Clone, Debug)]
pub(crate) struct Program {
    instructions: Vec<Instruction>,
    groups: usize,
    slots: usize,
}

impl Program {
    /// `groups` does not count group 0.
    pub fn compile(node: Node, groups: usize) -> Self {
        let groups = groups + 1;
        let mut program = Self { instructions: Vec::new(), groups, slots: groups * GROUP_SLOTS };
        program.add(Node::Group(0, Box::new(node)));
        program.push(Instruction::Accept);
        program
    }

    /// Returns the number of the instruction.
    fn push(&mut self, instruction: Instruction) -> usize {
        self.instructions.push(instruction);
        self.instructions.len() - 1
    }

    /// Lets an instruction lead to the next one that is added.
    fn link(&mut self, from: usize) {
        let next = self.instructions.len();
        if let Some(
            Instruction::Branch(exit)
            | Instruction::Jump(exit)
            | Instruction::Repeat { exit, .. }
            | Instruction::Subpattern { exit, .. },
        ) = self.instructions.get_mut(from)
        {
            *exit = next;
        }
    }

    fn add(&mut self, node: Node) {
        match node {
            Node::Character(class) => {
                _ = self.push(Instruction::Characters { class, min: 1, max: 1 })
            }
            Node::Position(position) => _ = self.push(Instruction::Position(position)),
            Node::Sequence(nodes) => nodes.into_iter().for_each(|node| self.add(node)),
            Node::Alternatives(mut nodes) => {
                let last = nodes.pop();
                let mut jumps = Vec::new();
                for node in nodes {
                    let branch = self.push(Instruction::Branch(0));
                    self.add(node);
                    jumps.push(self.push(Instruction::Jump(0)));
                    self.link(branch);
                }
                if let Some(last) = last {
                    self.add(last);
                }
                for jump in jumps {
                    self.link(jump);
                }
            }
            Node::Group(number, node) => {
                self.push(Instruction::Open(number * GROUP_SLOTS));
                self.add(*node);
                self.push(Instruction::Close(number * GROUP_SLOTS));
            }
            Node::Repetition(count, node) => self.add_repetition(count, *node),
            Node::Subpattern(kind, node) => {
                let length_max = node.length_max();
                let start = self.push(Instruction::Subpattern { kind, length_max, exit: 0 });
                self.add(*node);
                self.push(Instruction::Accept);
                self.link(start);
            }
            Node::BackReference { group, ignores_case } => {
                let slot = if group < self.groups { group * GROUP_SLOTS } else { UNSET };
                self.push(Instruction::BackReference { slot, ignores_case });
            }
        }
    }

    fn add_repetition(&mut self, count: Count, node: Node) {
        match node {
            Node::Character(class) if !count.is_lazy => {
                let max = count.max.map_or(usize::MAX, |max| max as usize);
                self.push(Instruction::Characters { class, min: count.min as usize, max });
            }
            node => {
                let slot = self.slots;
                self.slots += LOOP_SLOTS;
                self.push(Instruction::Enter(slot));
                let head = self.push(Instruction::Repeat { slot, count, exit: 0 });
                self.push(Instruction::Iterate(slot));
                self.add(node);
                self.push(Instruction::Jump(head));
                self.link(head);
            }
        }
    }

    /// The groups of the first match that begins at the byte `from` or later. Deducts its work from
    /// `steps`, also if it fails.
    pub fn search(
        &self,
        text: &str,
        from: usize,
        steps: &mut usize,
    ) -> Result<Option<Groups>, OutOfSteps> {
        let slots = vec![UNSET; self.slots];
        let work = steps.saturating_mul(WORK_PER_STEP);
        let mut search = Search { program: self, text, slots, frames: Vec::new(), work };
        let has_match = search.first_match(from);
        *steps = search.work / WORK_PER_STEP;

        let group = |number| search.group(number * GROUP_SLOTS).map(|(start, end)| start..end);
        Ok(has_match?.then(|| (0..self.groups).map(group).collect()))
    }
}

/// What to do after a failure.
#[derive(Clone, Copy)]
enum Frame {
    /// Continue with the instruction `next` at the byte `at`, and later at each character back to `first`.
    Resume {
        next: usize,
        at: usize,
        first: usize,
    },
    Restore {
        slot: usize,
        value: usize,
    },
}

struct Search<'s> {
    program: &'s Program,
    text: &'s str,
    slots: Vec<usize>,
    frames: Vec<Frame>,
    work: usize,
}

impl<'s> Search<'s> {
    fn first_match(&mut self, from: usize) -> Result<bool, OutOfSteps> {
        self.spend(self.slots.len() / WORK_PER_STEP)?;
        let is_anchored = matches!(
            self.program.instructions.get(1),
            Some(Instruction::Position(Position::Start))
        );
        let text = self.text;
        let last = if is_anchored { 0 } else { self.text.len() };

        for start in (from..=last).filter(|start| text.is_char_boundary(*start)) {
            if self.run(0, start, None)?.is_some() {
                return Ok(true);
            }
            debug_assert!(self.frames.is_empty(), "a failed attempt must revert all its changes");
        }
        Ok(false)
    }

    fn spend(&mut self, work: usize) -> Result<(), OutOfSteps> {
        if work > self.work || self.frames.len() >= FRAMES_MAX {
            self.work = 0;
            return Err(OutOfSteps);
        }
        self.work -= work;
        Ok(())
    }

    fn slot(&self, slot: usize) -> usize {
        self.slots.get(slot).copied().unwrap_or(UNSET)
    }

    fn set(&mut self, slot: usize, value: usize) {
        if let Some(stored) = self.slots.get_mut(slot) {
            self.frames.push(Frame::Restore { slot, value: std::mem::replace(stored, value) });
        }
    }

    fn group(&self, slot: usize) -> Option<(usize, usize)> {
        match self.slot(slot) {
            UNSET => None,
            start => Some((start, self.slot(slot + GROUP_END))),
        }
    }

    fn split(&self, at: usize) -> (&'s str, &'s str) {
        self.text.split_at_checked(at).unwrap_or_default()
    }

    /// Runs the instructions from `next` on, until they accept, if required at the byte `end`. Returns the end of that
    /// match, and leaves none of its alternatives.
    fn run(
        &mut self,
        mut next: usize,
        mut at: usize,
        end: Option<usize>,
    ) -> Result<Option<usize>, OutOfSteps> {
        let program = self.program;
        let base = self.frames.len();
        loop {
            self.spend(1)?;
            let state = match program.instructions.get(next) {
                Some(Instruction::Accept) if end.is_none_or(|end| end == at) => break,
                Some(instruction) => self.execute(instruction, next + 1, at)?,
                None => None,
            };
            let Some(state) = state.or_else(|| self.backtrack(base)) else { return Ok(None) };
            (next, at) = state;
        }

        // The frames that restore slots stay, because the surrounding pattern can still fail.
        self.spend(self.frames.len() - base)?;
        self.frames
            .extract_if(base.., |frame| matches!(frame, Frame::Resume { .. }))
            .for_each(drop);
        Ok(Some(at))
    }

    /// The next alternative above the frame `base`.
    fn backtrack(&mut self, base: usize) -> Option<(usize, usize)> {
        while self.frames.len() > base {
            match self.frames.pop()? {
                Frame::Restore { slot, value } => *self.slots.get_mut(slot)? = value,
                Frame::Resume { next, at, first } => {
                    if at > first {
                        let at = self.text.floor_char_boundary(at - 1);
                        self.frames.push(Frame::Resume { next, at, first });
                    }
                    return Some((next, at));
                }
            }
        }
        None
    }

    /// Returns the following instruction and byte; `None` after a failure.
    fn execute(
        &mut self,
        instruction: &Instruction,
        next: usize,
        at: usize,
    ) -> Result<Option<(usize, usize)>, OutOfSteps> {
        let (before, after) = self.split(at);
        let otherwise = |next| Frame::Resume { next, at, first: at };
        match *instruction {
            Instruction::Characters { ref class, min, max } => {
                let end = self.take_characters(class, min, max, next, at)?;
                return Ok(end.map(|end| (next, end)));
            }
            Instruction::Position(position) if !position.holds(before, after) => return Ok(None),
            Instruction::Position(_) => {}
            Instruction::Branch(other) => self.frames.push(otherwise(other)),
            Instruction::Jump(target) => return Ok(Some((target, at))),
            Instruction::Open(slot) => self.set(slot + GROUP_OPENED, at),
            Instruction::Close(slot) => {
                self.set(slot, self.slot(slot + GROUP_OPENED));
                self.set(slot + GROUP_END, at);
            }
            Instruction::BackReference { slot, ignores_case } => {
                let group = self.group(slot).and_then(|(start, end)| self.text.get(start..end));
                let Some(group) = group else { return Ok(None) };
                self.spend(group.len() / 16)?;
                let is_equal = after.get(..group.len()).is_some_and(|again| {
                    again == group || ignores_case && again.eq_ignore_ascii_case(group)
                });
                return Ok(is_equal.then_some((next, at + group.len())));
            }
            Instruction::Enter(slot) => {
                self.set(slot, 0);
                self.set(slot + ITERATION_START, UNSET);
            }
            Instruction::Repeat { slot, count: Count { min, max, is_lazy }, exit } => {
                let done = self.slot(slot);
                // As in Java, an empty iteration is the last one.
                if self.slot(slot + ITERATION_START) == at
                    || max.is_some_and(|max| done >= max as usize)
                {
                    return Ok(Some((exit, at)));
                }
                if done >= min as usize {
                    let (first, second) = if is_lazy { (exit, next) } else { (next, exit) };
                    self.frames.push(otherwise(second));
                    return Ok(Some((first, at)));
                }
            }
            Instruction::Iterate(slot) => {
                self.set(slot, self.slot(slot) + 1);
                self.set(slot + ITERATION_START, at);
            }
            Instruction::Subpattern { kind, length_max, exit } => {
                return Ok(self.subpattern(kind, length_max, next, at)?.map(|end| (exit, end)));
            }
            Instruction::Accept => return Ok(None),
        }
        Ok(Some((next, at)))
    }

    /// Takes as many characters of the class as possible, and adds a frame for trying `next` with
    /// fewer. Returns the byte after them; `None` if there are fewer than `min`.
    #[inline]
    fn take_characters(
        &mut self,
        class: &ClassUnicode,
        min: usize,
        max: usize,
        next: usize,
        at: usize,
    ) -> Result<Option<usize>, OutOfSteps> {
        let (_, after) = self.split(at);
        let candidates = after.chars().take(max.min(self.work + 1));
        let mut count = 0;
        let mut shortest_end = at;
        let mut end = at;
        for c in candidates.take_while(|c| contains(class, *c)) {
            count += 1;
            end += c.len_utf8();
            if count <= min {
                shortest_end = end;
            }
        }
        self.spend(count)?;

        if end > shortest_end {
            let at = self.text.floor_char_boundary(end - 1);
            self.frames.push(Frame::Resume { next, at, first: shortest_end });
        }
        Ok((count >= min).then_some(end))
    }

    /// The byte at which the search continues after a subpattern that begins with the instruction `first`.
    fn subpattern(
        &mut self,
        kind: Subpattern,
        length_max: usize,
        first: usize,
        at: usize,
    ) -> Result<Option<usize>, OutOfSteps> {
        match kind {
            Subpattern::Atomic => self.run(first, at, None),
            Subpattern::Ahead { is_negated } => {
                Ok((self.run(first, at, None)?.is_some() != is_negated).then_some(at))
            }
            Subpattern::Behind { is_negated } => {
                let earlier = self.split(at).0.char_indices().rev().map(|(start, _)| start);
                for start in std::iter::once(at).chain(earlier.take(length_max)) {
                    if self.run(first, start, Some(at))?.is_some() {
                        return Ok((!is_negated).then_some(at));
                    }
                }
                Ok(is_negated.then_some(at))
            }
        }
    }
}

fn contains(class: &ClassUnicode, c: char) -> bool {
    let position = class.ranges().binary_search_by(|range| match c {
        _ if range.end() < c => Ordering::Less,
        _ if range.start() > c => Ordering::Greater,
        _ => Ordering::Equal,
    });
    position.is_ok()
}
