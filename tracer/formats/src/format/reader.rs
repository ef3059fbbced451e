//! What reads one format: it is given the input piece by piece, and fills a [`Builder`] with spans.

use super::builder::Builder;
use super::parse::fault::{Fault, Parsed};
use raftlens_model::TraceSet;
use raftlens_model::threads::Threads;

/// A part of the input that is in memory.
#[derive(Clone, Copy)]
pub(crate) struct Piece<'a> {
    pub(crate) bytes: &'a [u8],
    /// How many bytes of the input stand before it.
    pub(crate) before: usize,
}

/// Reads one format, from the beginning of an input to its end.
pub(crate) trait Reader: Send {
    /// Reads from the first byte of `piece` on into `builder` until it has `max_spans` spans, or
    /// something stands in the way, which the end of the piece always does
    /// ([`Fault::cut`]). Gives how many bytes were taken; the next piece begins behind them.
    fn advance(
        &mut self,
        piece: Piece<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>);

    /// Takes `rest`, which [`advance`](Self::advance) could not, as the end of the input.
    ///
    /// # Errors
    ///
    /// The fault of an input that may not end so.
    fn end(&mut self, rest: Piece<'_>, _builder: &mut Builder) -> Parsed<()> {
        // A piece of a list may end with its comma.
        let is_blank = |byte: &u8| byte.is_ascii_whitespace() || *byte == b',';
        match !self.is_inside() && rest.bytes.iter().all(is_blank) {
            true => Ok(()),
            false => Err(Fault::cut(rest.bytes.len())),
        }
    }

    /// Whether something was begun that has not ended.
    fn is_inside(&self) -> bool {
        false
    }

    /// Nothing more will be read, because of the end or of a fault: gives the builder what was held
    /// back.
    fn finish(&mut self, _builder: &mut Builder) {}

    /// Whether the spans so far may be handed out. What belongs together, such as the spans of a
    /// Jaeger trace and the processes behind them, must first be complete.
    fn may_pause(&self) -> bool {
        true
    }

    /// Whether items come next that a new reader would read as this one does.
    fn is_between_items(&self) -> bool {
        false
    }

    /// Where such an item first seems to end in `bytes`, which begin anywhere.
    fn item_end(&self, _bytes: &[u8]) -> Option<usize> {
        None
    }

    /// May parse what `piece` holds on other threads, for [`advance`](Self::advance) to find it done.
    fn parse_ahead(&mut self, _piece: Piece<'_>, _threads: &Threads) {}

    /// From now on spans may be left for later, since [`make_later`](Self::make_later) will be called.
    fn allow_later(&mut self) {}

    /// Whether spans of what was read are still to be made.
    fn has_later(&self) -> bool {
        false
    }

    /// Makes some of those.
    fn make_later(&mut self, _builder: &mut Builder) -> Parsed<()> {
        Ok(())
    }

    /// Hands out what was read so far.
    fn take_batch(&mut self, builder: &mut Builder) -> TraceSet {
        builder.take_batch()
    }
}
