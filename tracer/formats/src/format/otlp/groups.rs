//! Assigns to each span the resource and scope of its enclosing OTLP group.
//!
//! Both usually precede the spans, but may follow them. If the spans have already been emitted by
//! then, that is an error rather than a silently missing resource.

use crate::format::builder::Builder;
use crate::format::builder::span_parts::new_span;
use raftlens_model::{ArcStr, Attribute, Span, TraceSet};

/// Error message for a resource or scope that arrives after its spans were emitted.
pub(super) const TOO_LATE: &str = "a resource or scope follows more spans than are buffered; read the file without streaming, \
     or write it before its spans";

/// The resource and the scope that are being read.
#[derive(Default)]
pub(super) struct Groups {
    /// Whether a resource has begun and not ended. Outside of one, the spans in the builder belong to
    /// earlier resources or to other readers, and must not be touched.
    is_open: bool,
    /// Resource attributes that no span has used yet.
    resource: Option<Vec<Attribute>>,
    /// The resource's index in the set, once a span uses it.
    index: Option<u32>,
    /// The first span of the resource and of the scope in the set.
    first_of_resource: usize,
    first_of_scope: usize,
    scope_name: ArcStr,
    scope_version: ArcStr,
    is_scope_known: bool,
    /// Whether spans were emitted before their resource or scope was known.
    is_resource_missed: bool,
    is_scope_missed: bool,
}

impl Groups {
    /// Starts a new resource.
    pub(super) fn begin_resource(&mut self, builder: &Builder) {
        let first_of_resource = builder.traces.spans.len();
        *self = Groups {
            is_open: true,
            first_of_resource,
            first_of_scope: first_of_resource,
            ..Groups::default()
        };
    }

    /// Starts a new scope in the same resource.
    pub(super) fn begin_scope(&mut self, builder: &Builder) {
        self.first_of_scope = builder.traces.spans.len();
        (self.scope_name, self.scope_version) = (ArcStr::default(), ArcStr::default());
        self.is_scope_known = false;
        self.is_scope_missed = false;
    }

    /// Sets the attributes of the current resource.
    pub(super) fn set_resource(
        &mut self,
        builder: &mut Builder,
        attributes: Vec<Attribute>,
    ) -> Result<(), &'static str> {
        if self.is_resource_missed && !attributes.is_empty() {
            return Err(TOO_LATE);
        }
        self.resource = Some(attributes);
        self.index = None;
        if builder.traces.spans.len() > self.first_of_resource {
            self.place_resource(builder);
        }
        Ok(())
    }

    /// Sets the current scope.
    pub(super) fn set_scope(
        &mut self,
        builder: &mut Builder,
        name: ArcStr,
        version: ArcStr,
    ) -> Result<(), &'static str> {
        if self.is_scope_missed && !(name.is_empty() && version.is_empty()) {
            return Err(TOO_LATE);
        }
        for span in &mut builder.traces.spans[self.first_of_scope..] {
            span.scope_name = ArcStr::clone(&name);
            span.scope_version = ArcStr::clone(&version);
        }
        (self.scope_name, self.scope_version) = (name, version);
        self.is_scope_known = true;
        Ok(())
    }

    /// Appends an empty span in the current scope.
    #[inline]
    pub(super) fn push_blank(&self, builder: &mut Builder) {
        let spans = &mut builder.traces.spans;
        // Construct in place; `push` would copy the span.
        spans.resize_with(spans.len() + 1, || self.blank());
    }

    /// Returns an empty span in the current scope.
    #[inline]
    pub(super) fn blank(&self) -> Span {
        Span {
            scope_name: ArcStr::clone(&self.scope_name),
            scope_version: ArcStr::clone(&self.scope_version),
            ..new_span()
        }
    }

    /// Appends a span that was created by `blank`.
    #[inline]
    pub(crate) fn push(&mut self, builder: &mut Builder, span: Span) {
        builder.traces.spans.push(span);
        self.take_last(builder);
    }

    /// Assigns the current resource to the last span in the set.
    #[inline]
    pub(super) fn take_last(&mut self, builder: &mut Builder) {
        if self.index.is_none() && self.resource.is_some() {
            self.place_resource(builder);
        }
        if let Some(span) = builder.traces.spans.last_mut() {
            span.resource = self.index.unwrap_or_default();
        }
    }

    /// Adds the resource to the set, and assigns it to the spans that preceded it.
    fn place_resource(&mut self, builder: &mut Builder) {
        let index = builder.resource(self.resource.take().unwrap_or_default());
        self.index = Some(index);
        for span in &mut builder.traces.spans[self.first_of_resource..] {
            span.resource = index;
        }
    }

    /// Closes the resource, at its end or when reading stops.
    pub(super) fn end_resource(&mut self, builder: &mut Builder) {
        self.assign_pending(builder);
        self.is_open = false;
    }

    /// Gives the open resource to its spans, if none of them has it yet.
    fn assign_pending(&mut self, builder: &mut Builder) {
        let has_spans = builder.traces.spans.len() > self.first_of_resource;
        if self.is_open && has_spans && self.index.is_none() {
            self.place_resource(builder);
        }
    }

    /// Returns the spans read so far, inside a resource or between two.
    pub(crate) fn take_batch(&mut self, builder: &mut Builder) -> TraceSet {
        let has_spans = builder.traces.spans.len() > self.first_of_resource;
        self.is_resource_missed |= has_spans && self.index.is_none();
        self.is_scope_missed |=
            builder.traces.spans.len() > self.first_of_scope && !self.is_scope_known;
        self.assign_pending(builder);
        let batch = builder.take_batch();
        (self.first_of_resource, self.first_of_scope) = (0, 0);
        if let Some(resource) =
            self.index.take().and_then(|index| batch.resources.get(index as usize))
        {
            self.resource = Some(resource.attributes.clone());
        }
        batch
    }
}
