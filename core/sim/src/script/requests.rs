//! Script commands for pending and special requests: `wait`, `result`, paused reads and
//! reads with a stale region.
//!
//! `write n1 k v2` waits for the response. With a label, `late: write n1 k v2` returns immediately,
//! and `wait late` or `result late` refers to it.

use std::sync::Arc;

use raftlens_core::{Error, ReadMode};

use crate::command::mistake::Mistake;
use crate::command::words::Words;
use crate::script::stage::{Stage, unknown};
use crate::world::calls::{ReadOptions, STALE_READ};
use crate::world::requests::{AskRead, OpId, OpResult, Request, RequestBody};

impl Stage {
    pub(super) fn request_command(
        &mut self,
        name: &str,
        words: &mut Words<'_>,
    ) -> Result<Vec<String>, Mistake> {
        if name != "go-on"
            && let Some(results) = self.load_command(name, words)
        {
            return Ok(results);
        }

        let op = match name {
            "go-on" => {
                let name = words.word("a name")?;
                let stopped = self.stopped.remove(name);
                let stopped =
                    stopped.ok_or_else(|| unknown("stopped read", name, &self.stopped))?;
                let op = self.world.go_on_with(stopped);
                self.requests.insert(name.to_owned(), op);
                op
            }
            "result" => {
                let op = self.request(words.word("a name")?)?;
                self.note_printed(op);
                return Ok(vec![self.answer(op)]);
            }
            _ => self.request(words.word("a name")?)?,
        };
        self.outcome(op, None, words)
    }

    /// `late: read n1 k stop` pauses the reader thread between the checks and the snapshot, until
    /// `go-on late`.
    pub(super) fn stopping_read(
        &mut self,
        label: Option<&str>,
        words: &mut Words<'_>,
    ) -> Result<Vec<String>, Mistake> {
        let (node, key) = (self.node(words)?, words.key()?);
        words.one_of("word", &["stop"])?;
        let name =
            label.ok_or(Mistake::Missing("a label for `go-on`, as in `late: read n1 k stop`"))?;
        let stopped = self.world.start_read_and_stop(node, &key).ok_or(Mistake::Down(node))?;
        self.stopped.insert(name.to_owned(), stopped);
        Ok(Vec::new())
    }

    /// `read n1 k as=old` uses the region metadata saved by `remember`.
    pub(super) fn read_as_known(
        &mut self,
        label: Option<&str>,
        words: &mut Words<'_>,
    ) -> Result<OpId, Mistake> {
        let (node, key) = (self.node(words)?, words.key()?);
        let ask = self.known().ask(words)?;
        let name = words.option("as").ok_or(Mistake::Missing("as="))?;
        let region = self.remembered(name)?.clone();
        self.allow_name(label)?;

        let call = self.world.calls.request(ReadOptions::default(), false);
        let call = call.filter(|_| !matches!(ask, AskRead::Index { .. }));
        let request = Request::new(node, region.id, &key, RequestBody::Read(ask));
        let op = self.world.ask(Request { call, as_known: Some(Arc::new(region)), ..request });
        if let Some(label) = label {
            self.requests.insert(label.to_owned(), op);
        }
        Ok(op)
    }

    /// `remember old r1 n1` saves a node's current view of a region, for `read ... as=old`.
    pub(super) fn remember(&mut self, words: &mut Words<'_>) -> Result<Vec<String>, Mistake> {
        let (name, region) = (words.word("a name")?, self.region(words)?);
        let node = self.node(words)?;
        let known = self.world.region_on(node, region);
        let known = known.ok_or(Mistake::NoReplica { node, region })?;
        self.remembered.insert(name.to_owned(), known);
        Ok(Vec::new())
    }

    /// Names the mode of a served read and, if it was retried, its first error.
    pub(super) fn describe_mode(&self, op: OpId, mode: ReadMode) -> String {
        let record = self.world.call_record(op);
        match record.and_then(|record| record.errors.first()) {
            Some((node, error)) => format!("{}, after {error} on n{node}", mode.as_str()),
            None if record.is_some_and(|record| record.read_ts.is_some()) => STALE_READ.to_owned(),
            None => mode.as_str().to_owned(),
        }
    }

    /// The current result of a request, as text.
    pub(super) fn answer(&self, op: OpId) -> String {
        match self.world.result(op) {
            OpResult::Pending => "no answer yet".to_owned(),
            OpResult::Value { value, mode, .. } => {
                let value = value.as_deref().unwrap_or(b"nothing").escape_ascii();
                format!("{value}, by {}", self.describe_mode(op, *mode))
            }
            OpResult::Written => "written".to_owned(),
            OpResult::Failed(Error::RegionNotFound(_)) if !self.world.was_reached(op) => {
                format!("n{} is down", self.world.request(op).node)
            }
            OpResult::Failed(error) => format!("refused: {error}"),
            OpResult::GivenUp => "given up".to_owned(),
        }
    }
}
