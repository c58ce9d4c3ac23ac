//! Records: their reading, selection, placement, writing and copy, and their conversion from and to files.

pub mod copy;
pub mod export;
pub mod filter;
pub mod load;
pub mod merge;
pub mod placement;
pub mod select;
pub mod write;
