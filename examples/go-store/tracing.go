// This file records the raftlens span convention for a store on etcd-io/raft. It depends on nothing
// else in the example: copy it, and call it where store.go has a comment "raftlens".

package main

import (
	"context"
	"sync"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

const (
	// ProbeInterval is how often the Raft loop calls Probe.
	ProbeInterval = 2500 * time.Microsecond
	// minStall is how late a probe must be: above one scheduler time slice.
	minStall = 5 * time.Millisecond
	// markerInterval separates the empty stalls, which show that a real one would be recorded.
	markerInterval = 10 * time.Second
	// maxAge ends the tracing of a follower's request that the leader has not finished.
	maxAge = time.Minute
	// maxCauses limits the requests per message.
	maxCauses = 16
)

// A Cause travels with a Raft message, one for each request that waits for it.
type Cause struct {
	Traceparent string
	// Delay is the time that a response spent on its sender, including the fsync.
	Delay time.Duration
}

// A Tracer records the spans of one node. It is safe for concurrent use.
type Tracer struct {
	// Now is the clock for waits and stalls. Replace it in simulations, before any other call.
	Now    func() time.Time
	node   trace.SpanStartOption
	tracer trace.Tracer

	mu sync.Mutex
	// requests wait for a quorum, by their ReadIndex context or the data of their entry.
	requests map[string]*request
	// unanswered are the heartbeats and appends whose response is not sent yet.
	unanswered          map[response][]*request
	probed, markerAfter time.Time
}

type request struct {
	ctx     context.Context
	started time.Time
	// heartbeats has the voters that got a heartbeat for it. It is nil unless a read waits here.
	heartbeats map[uint64]bool
}

type response struct {
	to   uint64
	kind pb.MessageType
}

var responseTo = map[pb.MessageType]pb.MessageType{
	pb.MsgHeartbeat: pb.MsgHeartbeatResp,
	pb.MsgApp:       pb.MsgAppResp,
}

// NewTracer returns the tracer of a node, which uses the global TracerProvider. A Multi-Raft store
// has one per group, and passes attribute.Int64("raft.region_id", group).
func NewTracer(id uint64, group ...attribute.KeyValue) *Tracer {
	return &Tracer{
		Now:        time.Now,
		node:       trace.WithAttributes(append(group, attribute.Int64("raft.store_id", int64(id)))...),
		tracer:     otel.Tracer("raftlens"),
		requests:   map[string]*request{},
		unanswered: map[response][]*request{},
	}
}

// Start starts raft.read, raft.write, raft.apply_wait, raft.storage_read, raft.persist or raft.apply.
func (t *Tracer) Start(ctx context.Context, name string) (context.Context, trace.Span) {
	return t.tracer.Start(ctx, name, t.node)
}

// Attempt starts raft.read_index or raft.commit for the request with this unique ReadIndex context or
// entry data. Call the result when the index is confirmed or committed, or with an error.type.
func (t *Tracer) Attempt(ctx context.Context, name string, key []byte) func(errorType string) {
	ctx, span := t.Start(ctx, name)
	if !span.IsRecording() {
		return func(string) {}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.requests[string(key)] = &request{ctx: ctx, started: t.Now()}
	return func(errorType string) {
		if errorType != "" {
			span.SetAttributes(attribute.String("error.type", errorType))
		}
		span.End()
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.requests, string(key))
	}
}

// Dequeued ends the queue wait of a request. Call it just before ReadIndex or Propose.
func (t *Tracer) Dequeued(key []byte, isRead bool, state raft.StateType) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r, role := t.requests[string(key)], "follower"
	if r == nil {
		return
	}
	if state == raft.StateLeader {
		role = "leader"
	}
	if isRead {
		r.heartbeats = map[uint64]bool{}
	}
	trace.SpanFromContext(r.ctx).SetAttributes(
		attribute.String("raft.role", role), t.since("wait.mailbox_ns", r.started))
}

// Send returns the causes that the transport must deliver with m.
func (t *Tracer) Send(m *pb.Message) (causes []Cause) {
	t.mu.Lock()
	defer t.mu.Unlock()
	add := func(r *request, delay time.Duration) {
		if r != nil && len(causes) < maxCauses {
			carrier := propagation.MapCarrier{}
			propagation.TraceContext{}.Inject(r.ctx, carrier)
			causes = append(causes, Cause{carrier["traceparent"], delay})
		}
	}
	switch m.GetType() {
	case pb.MsgHeartbeat:
		// Its ack confirms every read that arrived before it, whatever its context says.
		for key, r := range t.requests {
			if t.Now().Sub(r.started) > maxAge {
				delete(t.requests, key)
			} else if r.heartbeats != nil && !r.heartbeats[m.GetTo()] {
				r.heartbeats[m.GetTo()] = true
				add(r, 0)
			}
		}
	case pb.MsgProp, pb.MsgApp, pb.MsgReadIndex, pb.MsgReadIndexResp:
		for _, entry := range m.Entries {
			add(t.requests[string(entry.Data)], 0)
			if m.GetType() == pb.MsgReadIndexResp {
				delete(t.requests, string(entry.Data))
			}
		}
	case pb.MsgHeartbeatResp, pb.MsgAppResp:
		key := response{m.GetTo(), m.GetType()}
		for _, r := range t.unanswered[key] {
			add(r, t.Now().Sub(r.started))
		}
		delete(t.unanswered, key)
	}
	return causes
}

// Step records a raft.step in the trace of each cause. Call it just before stepping m, which the
// transport read at the time received.
func (t *Tracer) Step(m *pb.Message, causes []Cause, received time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	size := len(m.GetSnapshot().GetData())
	for _, entry := range m.Entries {
		size += len(entry.Data)
	}
	for _, cause := range causes[:min(len(causes), maxCauses)] {
		carrier := propagation.MapCarrier{"traceparent": cause.Traceparent}
		parent := propagation.TraceContext{}.Extract(context.Background(), carrier)
		ctx, span := t.tracer.Start(parent, "raft.step", t.node, trace.WithAttributes(
			attribute.String("message.type", m.GetType().String()),
			attribute.Int64("message.from_store", int64(m.GetFrom())),
			attribute.Int64("message.kept_ns", cause.Delay.Nanoseconds()),
			attribute.Int("message.size_bytes", size),
			t.since("wait.mailbox_ns", received)))
		span.End()
		r := &request{ctx: ctx, started: t.Now()}
		if kind, ok := responseTo[m.GetType()]; ok {
			if key := (response{m.GetFrom(), kind}); len(t.unanswered[key]) < maxCauses {
				t.unanswered[key] = append(t.unanswered[key], r)
			}
		} else if m.GetType() == pb.MsgReadIndex && len(m.Entries) == 1 {
			r.heartbeats = map[uint64]bool{}
			t.requests[string(m.Entries[0].Data)] = r
		} else if m.GetType() == pb.MsgProp && len(m.Entries) == 1 {
			t.requests[string(m.Entries[0].Data)] = r
		}
	}
}

// Committed ends the tracing of an entry's appends, including one that a follower forwarded.
func (t *Tracer) Committed(data []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.requests, string(data))
}

// Probe records a raft.stall if it is called late. Call it from the select of the Raft loop: a
// goroutine of its own would see pauses of the process, but not a blocked loop.
func (t *Tracer) Probe() {
	now, previous := t.Now(), t.probed
	t.probed = now
	if previous.IsZero() || now.Sub(previous) < ProbeInterval+minStall {
		if now.Before(t.markerAfter) {
			return
		}
		t.markerAfter, previous = now.Add(markerInterval), now
	}
	_, span := t.tracer.Start(context.Background(), "raft.stall", trace.WithTimestamp(now),
		t.node, trace.WithAttributes(attribute.Int64("wait.mailbox_ns", int64(now.Sub(previous)))))
	span.End()
}

func (t *Tracer) since(key string, start time.Time) attribute.KeyValue {
	return attribute.Int64(key, t.Now().Sub(start).Nanoseconds())
}
