//! Searches the text of a source for names that are no items: local variables, items of other crates, and
//! expressions that a chart writes as one word, such as `mailbox_try_send` for `mailbox.try_send`.

use std::collections::HashSet;

use raftlens_callgraph::internal::SourceText;
use raftlens_render::internal::letters;

use super::code::Code;

/// Maximum length of a name that is searched, in bytes. It bounds the prefixes that a search holds.
const MAX_NAME: usize = 200;

/// Some names, of which each may be one identifier of a text or several in a row.
pub(super) struct CodeTextSearch {
    /// Their letters, and all prefixes of those.
    prefixes: HashSet<String>,
    found: HashSet<String>,
}

impl CodeTextSearch {
    pub(super) fn new<'n>(names: impl IntoIterator<Item = &'n str>) -> CodeTextSearch {
        let mut prefixes = HashSet::new();
        for name in names.into_iter().filter(|name| name.len() <= MAX_NAME) {
            let mut prefix = String::new();
            for letter in letters(name) {
                prefix.push(letter);
                prefixes.insert(prefix.clone());
            }
        }
        CodeTextSearch { prefixes, found: HashSet::new() }
    }

    pub(super) fn has_found(&self, name: &str) -> bool {
        self.found.contains(&String::from_iter(letters(name)))
    }

    pub(super) fn forget_found(&mut self) {
        self.found.clear();
    }

    /// Reads a text, without its comment lines: those outlive the names in them.
    pub(super) fn read(&mut self, text: &str) {
        let lines = text.lines().filter(|line| !line.trim_start().starts_with("//"));
        let words =
            lines.flat_map(|line| line.split(|it: char| !it.is_alphanumeric() && it != '_'));

        // The runs of identifiers that end here, and are the start of a name.
        let mut runs: Vec<String> = Vec::new();
        let mut word_letters = String::new();
        for word in words {
            word_letters.clear();
            word_letters.extend(letters(word));
            if word_letters.is_empty() {
                continue;
            }

            runs.iter_mut().for_each(|run| run.push_str(&word_letters));
            runs.retain(|run| self.prefixes.contains(run));
            if self.prefixes.contains(&word_letters) {
                runs.push(word_letters.clone());
            }
            self.found.extend(runs.iter().cloned());
        }
    }
}

impl Code<'_> {
    /// Searches the whole source, and the names of its files and modules.
    pub(super) fn search(&self, search: &mut CodeTextSearch) {
        if search.prefixes.is_empty() {
            return;
        }
        for (file, text) in &self.outlines.texts {
            search.read(file);
            search.read(text);
        }

        self.graph.functions.iter().for_each(|function| search.read(&function.module));
    }

    /// Whether the body of one of `functions` has a name.
    pub(super) fn is_written_in(&self, functions: &[usize], name: &str) -> bool {
        let mut search = CodeTextSearch::new([name]);
        for &function in functions {
            let Some(text) = self.outlines.texts.get(&self.graph.functions[function].file) else {
                continue;
            };
            search.read(&SourceText::new(text).code(self.outlines.functions[function].body));
        }
        search.has_found(name)
    }
}
