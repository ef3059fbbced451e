//! A response body that ends the span of its request.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Buf as _;
use http_body::{Body, Frame, SizeHint};

use super::in_flight::InFlight;

pin_project_lite::pin_project! {
    /// The body of a traced response. It has the frames and the size of the body that it wraps.
    #[derive(Debug, Default)]
    pub struct TracedBody<B> {
        #[pin]
        inner: B,
        // `None` once the span has ended.
        request: Option<InFlight>,
    }
}

impl<B> TracedBody<B> {
    pub(super) fn new(inner: B, request: Option<InFlight>) -> TracedBody<B> {
        TracedBody { inner, request }
    }

    /// Returns the wrapped body, and ends the span.
    pub fn into_inner(self) -> B {
        if let Some(request) = self.request {
            request.finish();
        }
        self.inner
    }
}

impl<B: Body> Body for TracedBody<B> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<B::Data>, B::Error>>> {
        let mut this = self.project();
        let Some(mut request) = this.request.take() else { return this.inner.poll_frame(context) };

        // If the poll panics, the request is dropped here and records that.
        let polled = request.poll_body(|| this.inner.as_mut().poll_frame(context));
        let has_ended = match &polled {
            Poll::Pending => false,
            Poll::Ready(None) => true,
            Poll::Ready(Some(Err(_))) => {
                request.on_error();
                true
            }
            Poll::Ready(Some(Ok(frame))) => {
                request.on_data(frame.data_ref().map_or(0, |data| data.remaining()));
                if let Some(trailers) = frame.trailers_ref() {
                    request.on_trailers(trailers);
                }

                // hyper does not poll a body that says it has ended.
                frame.is_trailers() || this.inner.is_end_stream()
            }
        };

        if has_ended {
            request.finish();
        } else {
            *this.request = Some(request);
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}
