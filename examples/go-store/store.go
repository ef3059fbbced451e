// This file is one store: a counter replicated with etcd-io/raft. The lines marked "raftlens" are the
// tracing.

package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"log"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

const tick = 50 * time.Millisecond

type store struct {
	id      uint64
	node    *raft.RawNode
	log     *raft.MemoryStorage
	tracer  *Tracer
	faults  *faults
	socket  net.PacketConn
	peers   []net.Addr
	serial  atomic.Uint64
	queue   chan call
	inbox   chan datagram
	toApply chan []*pb.Entry
	// waiting has the calls whose index is not known yet. Only the Raft loop uses it.
	waiting map[string]chan uint64

	progress *sync.Cond
	applied  uint64
}

// A call asks the Raft loop for a read index, or to commit an entry.
type call struct {
	key    []byte
	isRead bool
	index  chan uint64
}

type datagram struct {
	Message  []byte
	Causes   []Cause // raftlens
	received time.Time
}

func newStore(id uint64, socket net.PacketConn, peers []net.Addr, faults *faults) (*store, error) {
	storage := raft.NewMemoryStorage()
	err := storage.ApplySnapshot(&pb.Snapshot{Metadata: &pb.SnapshotMetadata{
		Index: proto.Uint64(1), Term: proto.Uint64(1), ConfState: &pb.ConfState{Voters: []uint64{1, 2, 3}},
	}})
	if err != nil {
		return nil, err
	}
	node, err := raft.NewRawNode(&raft.Config{
		ID: id, ElectionTick: 200, HeartbeatTick: 1, Storage: storage,
		MaxSizePerMsg: 4096, MaxInflightMsgs: 256,
		Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	})
	return &store{
		id: id, node: node, log: storage, tracer: NewTracer(id), faults: faults,
		socket: socket, peers: peers, queue: make(chan call, 1024), inbox: make(chan datagram, 1024),
		toApply: make(chan []*pb.Entry, 1024), waiting: map[string]chan uint64{},
		progress: sync.NewCond(&sync.Mutex{}),
	}, err
}

// Read serves one linearizable read, on any store.
func (s *store) Read(ctx context.Context) error {
	ctx, span := s.tracer.Start(ctx, "raft.read") // raftlens
	defer span.End()                              // raftlens
	return s.call(ctx, "raft.read_index", true)
}

// Write serves one write.
func (s *store) Write(ctx context.Context) error {
	ctx, span := s.tracer.Start(ctx, "raft.write") // raftlens
	defer span.End()                               // raftlens
	return s.call(ctx, "raft.commit", false)
}

// call gets an index from the Raft loop, and waits until that is applied.
func (s *store) call(ctx context.Context, attempt string, isRead bool) error {
	key := binary.BigEndian.AppendUint64([]byte{byte(s.id)}, s.serial.Add(1))
	c := call{key, isRead, make(chan uint64, 1)}
	end := s.tracer.Attempt(ctx, attempt, key) // raftlens
	s.queue <- c
	select {
	case <-ctx.Done():
		end(errorType(ctx)) // raftlens
		return ctx.Err()
	case index := <-c.index:
		end("")                                           // raftlens
		_, span := s.tracer.Start(ctx, "raft.apply_wait") // raftlens
		defer span.End()                                  // raftlens
		s.progress.L.Lock()
		defer s.progress.L.Unlock()
		for s.applied < index {
			s.progress.Wait()
		}
		return nil
	}
}

func errorType(ctx context.Context) string {
	if ctx.Err() == context.DeadlineExceeded {
		return "deadline_exceeded"
	}
	return "cancelled"
}

// run is the Raft loop. It returns only if the log fails.
func (s *store) run() error {
	go s.receive()
	go s.apply()
	ticks, probes := time.Tick(tick), time.Tick(ProbeInterval)
	for {
		// Errors mean a stale message or a dropped proposal, whose caller times out.
		select {
		case <-probes:
			s.tracer.Probe() // raftlens
		case <-ticks:
			s.node.Tick()
			if s.id == 1 && s.node.BasicStatus().Lead == raft.None {
				_ = s.node.Campaign()
			}
		case c := <-s.queue:
			s.waiting[string(c.key)] = c.index
			s.tracer.Dequeued(c.key, c.isRead, s.node.BasicStatus().RaftState) // raftlens
			if c.isRead {
				s.node.ReadIndex(c.key)
			} else {
				_ = s.node.Propose(c.key)
			}
		case d := <-s.inbox:
			if m := new(pb.Message); proto.Unmarshal(d.Message, m) == nil {
				s.tracer.Step(m, d.Causes, d.received) // raftlens
				_ = s.node.Step(m)
			}
		}
		s.faults.sleepIfDue("stall", 1)
		for s.node.HasReady() {
			if err := s.handleReady(s.node.Ready()); err != nil {
				return err
			}
		}
	}
}

func (s *store) handleReady(ready raft.Ready) error {
	if ready.MustSync {
		_, span := s.tracer.Start(context.Background(), "raft.persist") // raftlens
		s.faults.sleepIfDue("slow-leader-disk", 1)
		s.faults.sleepIfDue("slow-disk", 2, 3)
		err := s.save(ready)
		span.End() // raftlens
		if err != nil {
			return err
		}
	} else if err := s.save(ready); err != nil {
		return err
	}
	for _, m := range ready.Messages {
		if err := s.send(m); err != nil {
			return err
		}
	}
	for _, state := range ready.ReadStates {
		s.respond(state.RequestCtx, state.Index)
	}
	for _, entry := range ready.CommittedEntries {
		s.tracer.Committed(entry.Data) // raftlens
		s.respond(entry.Data, entry.GetIndex())
	}
	if len(ready.CommittedEntries) > 0 {
		s.toApply <- ready.CommittedEntries
	}
	s.node.Advance(ready)
	return nil
}

// save writes the entries and then the HardState, as Raft requires before any message is sent.
func (s *store) save(ready raft.Ready) error {
	if err := s.log.Append(ready.Entries); err != nil {
		return err
	}
	if raft.IsEmptyHardState(ready.HardState) {
		return nil
	}
	return s.log.SetHardState(ready.HardState)
}

func (s *store) respond(key []byte, index uint64) {
	if caller, ok := s.waiting[string(key)]; ok {
		delete(s.waiting, string(key))
		caller <- index
	}
}

func (s *store) apply() {
	for entries := range s.toApply {
		_, span := s.tracer.Start(context.Background(), "raft.apply") // raftlens
		s.faults.sleepIfDue("slow-apply", 1)
		span.End() // raftlens
		s.progress.L.Lock()
		s.applied = entries[len(entries)-1].GetIndex()
		s.progress.L.Unlock()
		s.progress.Broadcast()
	}
}

func (s *store) send(m *pb.Message) error {
	message, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	bytes, err := json.Marshal(datagram{Message: message, Causes: s.tracer.Send(m)}) // raftlens
	// Raft tolerates a lost message.
	deliver := func() { _, _ = s.socket.WriteTo(bytes, s.peers[m.GetTo()-1]) }
	if delay := s.faults.linkDelay(); delay > 0 {
		time.AfterFunc(delay, deliver)
	} else {
		deliver()
	}
	return err
}

func (s *store) receive() {
	buffer := make([]byte, 64<<10)
	for {
		length, _, err := s.socket.ReadFrom(buffer)
		if err != nil {
			return
		}
		if d := (datagram{received: time.Now()}); json.Unmarshal(buffer[:length], &d) == nil {
			s.inbox <- d
		}
	}
}
