//! Reads the members of an archive like the files of a directory: each in its own format.

use std::io::{self, Cursor};
use std::{mem, vec};

use raftlens_model::TraceSet;

use super::{ReadOptions, SpanStream};
use crate::extensions::EXTENSIONS;
use crate::format::builder::Builder;
use crate::format::complete::complete;
use crate::format::detect::{self, InputFormat, Kind};
use crate::format::error::FormatError;
use crate::format::file_format::Format;
use crate::format::files::{FileList, FileSet, IN_ARCHIVE};
use crate::format::input::archive::{Member, ZIP};
use crate::format::notice::Notice;

/// The members that are still to be read.
pub(super) struct Members {
    pending: vec::IntoIter<Member>,
    current: Option<Current>,
    /// The format of all members.
    format: InputFormat,
    options: ReadOptions,
    /// `None` after the last member.
    files: Option<Box<dyn FileSet>>,
    /// Whether there are several members, as rotated logs are.
    may_overlap: bool,
    /// The first error in a member, which is the archive's error if no member is intact.
    error: Option<FormatError>,
    has_intact_member: bool,
    /// Decompressed bytes of the members that have ended.
    bytes_read: usize,
}

/// The member that is being read.
struct Current {
    name: String,
    stream: SpanStream<Cursor<Vec<u8>>>,
    error: Option<FormatError>,
}

impl Members {
    /// Opens the first member that is a trace or a log, and returns its kind. Notices of all
    /// members are added to `outer`.
    pub(super) fn open(
        extracted: Vec<Member>,
        format: &InputFormat,
        options: ReadOptions,
        outer: &mut Builder,
    ) -> Result<(Members, &'static Kind), FormatError> {
        let extracted =
            EXTENSIONS.iter().fold(extracted, |all, extension| extension.join_members(all));
        let names = extracted.iter().map(|member| member.name.clone()).collect();
        let mut members = Members {
            files: FileList::InArchive(names).into_set(),
            may_overlap: extracted.len() > 1,
            pending: extracted.into_iter(),
            current: None,
            format: format.clone(),
            options,
            error: None,
            has_intact_member: false,
            bytes_read: 0,
        };
        members.open_next(outer);
        if let Some(kind) = members.current.as_ref().map(|current| current.stream.kind) {
            return Ok((members, kind));
        }
        Err(match outer.notices.first_archive_fault() {
            Some(notice) => FormatError::Io(io::Error::new(io::ErrorKind::InvalidData, notice)),
            None => detect::known_kind(&ZIP).err().unwrap_or(FormatError::Empty),
        })
    }

    /// Returns the number of decompressed bytes read so far.
    pub(super) fn bytes_read(&self) -> usize {
        self.bytes_read + self.current.as_ref().map_or(0, |current| current.stream.bytes_read())
    }

    /// Returns the next batch of any member.
    pub(super) fn next(&mut self, outer: &mut Builder) -> Option<Result<TraceSet, FormatError>> {
        while let Some(current) = &mut self.current {
            // All members count into the same notices.
            mem::swap(&mut outer.notices, &mut current.stream.builder.notices);
            let next = current.stream.next();
            mem::swap(&mut outer.notices, &mut current.stream.builder.notices);
            match next {
                Some(Ok(mut batch)) => {
                    self.attribute(&mut batch);
                    if !batch.spans.is_empty() {
                        return Some(Ok(batch));
                    }
                }
                Some(Err(error)) => current.error = Some(error),
                None => self.open_next(outer),
            }
        }
        let rest = self.finish(outer);
        match rest.spans.is_empty() {
            true => self.take_error().map(Err),
            false => Some(Ok(rest)),
        }
    }

    /// Reads all members into `outer`.
    pub(super) fn read_whole(&mut self, outer: &mut Builder) -> Result<(), FormatError> {
        while let Some(Current { stream, error, .. }) = &mut self.current {
            mem::swap(&mut outer.notices, &mut stream.builder.notices);
            *error = stream.fill_whole().err();
            stream.builder.resolve_pending();
            let mut traces = mem::take(&mut stream.builder.traces);
            mem::swap(&mut outer.notices, &mut stream.builder.notices);
            let is_zipkin = stream.format == Format::ZipkinJson;
            outer.notices.without_start += complete(&mut traces, is_zipkin);
            self.attribute(&mut traces);
            outer.append(traces);
            self.open_next(outer);
        }
        let rest = self.finish(outer);
        outer.append(rest);
        self.take_error().map_or(Ok(()), Err)
    }

    /// Names the current member in spans of a log, and drops those that another member had.
    fn attribute(&mut self, batch: &mut TraceSet) {
        let (Some(current), Some(files)) = (&self.current, &mut self.files) else { return };
        files.name_file(batch, &format!("{IN_ARCHIVE}{}", current.name));
        if self.may_overlap {
            files.remove_overlap(self.pending.len(), batch);
        }
    }

    /// Closes the current member and opens the next one that is a trace or a log.
    fn open_next(&mut self, outer: &mut Builder) {
        if let Some(Current { name, stream, error }) = self.current.take() {
            self.bytes_read += stream.bytes_read();
            outer.add_reports_of(&stream.builder);
            let sources = outer.notices.sources.iter_mut().rev();
            sources
                .take_while(|source| source.file.is_empty())
                .for_each(|source| source.file.clone_from(&name));
            match error {
                // Its sources are listed as ignored.
                Some(error) if error.is_unrelated() => _ = self.error.get_or_insert(error),
                Some(error) => {
                    skip(&name, &error, outer);
                    self.error.get_or_insert(error);
                }
                None => {
                    self.has_intact_member = true;
                    if let Some(notice) = stream.builder.text_faults.notice(Some(name)) {
                        outer.notices.add(notice);
                    }
                }
            }
        }
        for Member { name, content } in self.pending.by_ref() {
            if self.format.format().is_some() && detect::known_kind(&content).is_err() {
                outer.notices.other_member(&name);
                continue;
            }
            let stream =
                SpanStream::open_nested(Cursor::new(content), &self.format, self.options, true);
            match stream
                .map(|mut stream| (!self.format.is_detected() || stream.has_known_kind(), stream))
            {
                Ok((true, stream)) => {
                    let stream = stream.with_path(&name);
                    self.current = Some(Current { name, stream, error: None });
                    return;
                }
                Ok((false, _)) => outer.notices.other_member(&name),
                Err(error) if error.is_unrelated() => outer.notices.other_member(&name),
                Err(error) => skip(&name, &error, outer),
            }
        }
    }

    /// Returns the spans that were held back in case another member had them too.
    fn finish(&mut self, outer: &mut Builder) -> TraceSet {
        let Some(mut files) = self.files.take() else { return TraceSet::default() };
        let (rest, overlaps) = files.finish();
        for overlap in overlaps {
            outer.notices.add(Notice::OverlappingLogs(overlap));
        }
        rest
    }

    fn take_error(&mut self) -> Option<FormatError> {
        self.error.take().filter(|_| !self.has_intact_member)
    }
}

/// Reports a member that was not read to its end.
fn skip(name: &str, error: &FormatError, outer: &mut Builder) {
    if error.is_loss() {
        outer.notices.skip_member(name, &error.to_string());
    } else {
        outer.notices.unsupported_member(name, &error.to_string());
    }
}
