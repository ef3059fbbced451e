//! Lets the words of an earlier chart stand in for its source, for spans that name their functions.

use std::sync::Arc;

use raftlens_render::internal::{CallWords, DrawnWords, State};

use super::span_source::{Passage, Placement, Reader, SpanSite, SpanSource, Words};

impl SpanSource {
    /// Returns a source that knows only these words.
    pub fn stored(words: DrawnWords) -> SpanSource {
        SpanSource(Arc::new(words))
    }
}

fn identity(site: &SpanSite) -> &str {
    site.function.as_ref().unwrap_or(&site.name)
}

impl Words for DrawnWords {
    fn place(&self, sites: &[&SpanSite]) -> Vec<Placement> {
        let words = sites.iter().map(|site| self.steps.get(identity(site)).cloned().map(Box::new));
        words.map(|words| words.map_or(Placement::OtherFile, Placement::Found)).collect()
    }

    fn reader<'a>(&'a self, sites: &[Option<&'a SpanSite>]) -> Box<dyn Reader + 'a> {
        let steps = sites.iter().map(|site| site.map_or("", identity)).collect();
        Box::new(StoredReader { words: self, steps })
    }
}

struct StoredReader<'a> {
    words: &'a DrawnWords,
    /// The identity of each site.
    steps: Vec<&'a str>,
}

impl Reader for StoredReader<'_> {
    fn call(&self, caller: usize, callee: usize, _: Passage<'_>) -> CallWords {
        let calls = self.words.calls.get(self.steps[caller]);
        calls.and_then(|calls| calls.get(self.steps[callee])).cloned().unwrap_or_default()
    }

    fn branch_position(&self, caller: usize, title: &str) -> Vec<usize> {
        let call = self.words.calls.get(self.steps[caller]).and_then(|calls| calls.get(title));
        call.map(|call| call.position.clone()).unwrap_or_default()
    }

    fn state(&self, name: &str) -> Option<State> {
        self.words.states.get(name).cloned()
    }

    fn usage(&self, name: &str, site: usize) -> Option<String> {
        self.words.usages.get(name)?.get(self.steps[site]).cloned()
    }
}
