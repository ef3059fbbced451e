//! Opens a stream: decompresses or extracts the input, detects its format and chooses its reader.

use std::io::BufRead;
use std::vec;

use crate::threads::Threads;

use super::members::Members;
use super::pending::PendingSpans;
use super::{ReadOptions, SpanStream, failure};
use crate::format::builder::Builder;
use crate::format::detect::{self, InputFormat, Kind};
use crate::format::error::{FormatError, NESTED_ARCHIVE};
use crate::format::file_format::Format;
use crate::format::input::decompress::{Compression, Decompressed};
use crate::format::input::text::{changes_to_utf16, has_byte_order_mark};
use crate::format::input::window::{Filled, Rest, Window};
use crate::format::input::{archive, tar};
use crate::format::normalized_log::NormalizedLog;
use crate::format::notice::Notice;
use crate::format::parse::normalize::normalized;

/// Size of the prefix used for format detection, in bytes.
const DETECT_BYTES: usize = detect::PREFIX_BYTES;
/// Lookahead in bytes for inferring a column's number or date format: a quarter of the default
/// window, or about 100,000 rows.
const LOOKAHEAD_BYTES: usize = 16 << 20;
/// No format begins with this many NUL bytes; a length before a protobuf message has up to four.
const MIN_ZERO_BYTES: usize = 8;
/// The first byte of a colour code.
const ESCAPE: u8 = 0x1b;

/// What detection found besides the kind.
#[derive(Default)]
struct Detected {
    /// Whether the kind shows only without the colour codes of a terminal.
    has_colours: bool,
    /// The error for the prefix, if the rest of the input is searched as a log.
    rejection: Option<FormatError>,
}

impl<R: BufRead> SpanStream<R> {
    /// Opens `input` in `format`, or detects the format from its prefix.
    pub(in crate::format) fn open(
        input: R,
        input_format: &InputFormat,
        options: ReadOptions,
    ) -> Result<Self, FormatError> {
        Self::open_nested(input, input_format, options, false)
    }

    /// Like `open`. A member of an archive must not be an archive itself.
    pub(super) fn open_nested(
        input: R,
        input_format: &InputFormat,
        options: ReadOptions,
        is_member: bool,
    ) -> Result<Self, FormatError> {
        let unpacked = Decompressed::new(input).map_err(FormatError::Io)?;
        let packing = unpacked.packing();
        let mut window = Window::new(unpacked, options.most_item_bytes, packing.is_some());
        let mut builder = Builder::default();
        if let zeros @ 1.. = Self::fill_prefix(&mut window) {
            builder.notices.add(Notice::LeadingZeros(zeros));
        }
        if window.rest_bytes() == 0
            && let Some(error) = window.take_error()
        {
            return Err(failure(error, packing, window.position(0), 0));
        }

        let is_tar = tar::is_tar(window.rest());
        let is_zip = window.rest().starts_with(&archive::ZIP);
        if is_member && (is_tar || is_zip) {
            return Err(FormatError::Unsupported {
                dialect: NESTED_ARCHIVE,
                advice: "extract it first",
            });
        }
        let extracted = if is_zip {
            let members = archive::extract(Rest(&mut window), &mut builder.notices);
            Some(members.map_err(FormatError::Io)?)
        } else {
            is_tar.then(|| tar::extract(Rest(&mut window), &mut builder.notices))
        };

        // Other bytes must stay as they are until detection has ruled out the binary formats.
        if has_byte_order_mark(window.rest()) {
            window.decode_as_text();
            Self::fill_prefix(&mut window);
        }

        let (mut members, mut detected) = (None, Detected::default());
        let kind = match (extracted, input_format.kind(window.rest())) {
            (Some(extracted), _) => {
                let (opened, kind) = Members::open(extracted, input_format, options, &mut builder)?;
                members = Some(Box::new(opened));
                kind
            }
            (None, Some(kind)) => kind,
            (None, None) => Self::detect(&mut window, &options, &mut detected)
                .map_err(|error| Self::cause_of(error, &mut window, packing))?,
        };
        let format = input_format.format().unwrap_or(kind.format);
        builder.mapping = input_format.mapping();
        // A nested reader that is fed single documents cannot look ahead.
        if matches!(kind.name, detect::GENERIC | detect::TABLE) {
            builder.lookahead_bytes = LOOKAHEAD_BYTES.min(options.most_item_bytes / 2);
        }
        if format == Format::OtlpProtobuf {
            window.set_binary();
        } else if members.is_none() {
            window.decode_as_text();
        }
        let reader = match detected.has_colours {
            true => NormalizedLog::enclosing(window.rest(), kind.reader),
            false => (kind.reader)(window.rest()),
        };
        Ok(SpanStream {
            window,
            packing,
            kind,
            format,
            reader,
            builder,
            options,
            pending_spans: PendingSpans::default(),
            sections: None,
            section_batches: vec::IntoIter::default(),
            threads: Threads::default(),
            max_bytes: u64::MAX,
            spans_at_last_check: 0,
            has_ended: false,
            error: None,
            rejection: detected.rejection,
            members,
        })
    }

    /// Returns the damage that has kept a format from being detected, or else the `error` of detection.
    fn cause_of(
        error: FormatError,
        window: &mut Window<Decompressed<R>>,
        packing: Option<Compression>,
    ) -> FormatError {
        if let Some(damage) = window.take_error() {
            return failure(damage, packing, window.position(window.rest_bytes()), 0);
        }
        if error.is_unrelated() && changes_to_utf16(window.rest()) {
            return FormatError::mixed_encodings();
        }
        error
    }

    /// Reads the prefix for detection. Returns the number of NUL bytes that were skipped before it,
    /// which a file has that was truncated while it was open.
    fn fill_prefix(window: &mut Window<Decompressed<R>>) -> usize {
        let mut zeros = 0;
        loop {
            while window.rest_bytes() < DETECT_BYTES && window.fill() == Filled::More {}
            let more = window.rest().iter().take_while(|byte| **byte == 0).count();
            if more == 0 || zeros + more < MIN_ZERO_BYTES {
                return zeros;
            }
            window.take(more);
            zeros += more;
        }
    }

    /// Grows the prefix until the format is detected; some documents start with megabytes of other
    /// data. If it stays unknown, the input is searched as a log.
    fn detect(
        window: &mut Window<Decompressed<R>>,
        options: &ReadOptions,
        detected: &mut Detected,
    ) -> Result<&'static Kind, FormatError> {
        loop {
            let mut is_too_large = false;
            if detect::needs_whole_document(window.rest()) {
                match window.fill() {
                    Filled::More => continue,
                    Filled::Full => is_too_large = true,
                    Filled::End | Filled::Failed => {}
                }
            }

            let error = if is_too_large {
                FormatError::Unknown { found: "a JSON document beyond the size limit".to_owned() }
            } else {
                match detect::kind(window.rest()) {
                    Ok(kind) => return Ok(kind),
                    Err(error) => error,
                }
            };
            let may_match_later =
                matches!(error, FormatError::Unknown { .. }) && detect::is_open(window.rest());
            let is_at_limit = window.rest_bytes() >= options.most_item_bytes;
            if may_match_later && !is_at_limit && window.fill() == Filled::More {
                continue;
            }

            if window.rest().contains(&ESCAPE)
                && let Ok(kind) = detect::kind(&normalized(window.rest()))
            {
                detected.has_colours = true;
                return Ok(kind);
            }

            let has_more = window.rest_bytes() >= DETECT_BYTES;
            let Some(kind) = detect::searching_kind(window.rest(), &error).filter(|_| has_more)
            else {
                return Err(error);
            };

            // Only the whole document could show its format, so the limit is why it has no spans.
            detected.rejection = Some(if may_match_later && is_at_limit {
                FormatError::TooLarge {
                    format: Format::OtlpJson,
                    position: window.position(0),
                    limit: options.most_item_bytes,
                    whole_spans: 0,
                }
            } else {
                error
            });
            return Ok(kind);
        }
    }
}
