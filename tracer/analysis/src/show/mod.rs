//! How traces are made fit for whoever looks at them: as bars that say what was waited for, as viewers
//! can show them, and as few as matter.

pub mod reader_view;
pub mod selection;
pub mod viewer;
