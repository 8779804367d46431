//! Figures and tables of the benchmarks.

pub mod document;
pub mod figures;
pub mod report;
