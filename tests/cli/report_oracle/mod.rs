//! Each figure of a report is recomputed from generated requests, by code that shares nothing with the
//! analysis.

mod logs;
