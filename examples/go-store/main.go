// Command go-store runs a three-process store on etcd-io/raft with an injected fault, and writes its
// spans with the OpenTelemetry SDK.
//
//	go run . -fault slow-disk -delay 30ms -o out
//	raftlens slow out
//
// tracing.go is the file to copy, and store.go shows it in use.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/stdout/stdouttrace"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
)

const loadTime = 3 * time.Second

var (
	fault     = flag.String("fault", "none", fmt.Sprint("one of ", faultNames))
	delay     = flag.Duration("delay", 250*time.Millisecond, "the delay that the fault adds")
	directory = flag.String("o", "out", "the directory for the traces")
	writer    = flag.Uint64("writer", 1, "the store that gets the writes; 2 and 3 forward them to the leader")
	storeID   = flag.Uint64("store", 0, "internal: run this store; the arguments are the addresses of all")
)

func main() {
	flag.Parse()
	run := runCluster
	if *storeID != 0 {
		run = runStore
	}
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

// runCluster starts three processes of this executable, each with a UDP socket on the loopback
// interface. It serves their two barriers, before and after the load.
func runCluster() error {
	if !slices.Contains(faultNames, *fault) {
		return fmt.Errorf("-fault %s: use one of %v", *fault, faultNames)
	}
	if *writer < 1 || *writer > 3 {
		return fmt.Errorf("-writer %d: use 1, 2 or 3", *writer)
	}
	executable, err := os.Executable()
	if err = errors.Join(err, os.MkdirAll(*directory, 0o755)); err != nil {
		return err
	}
	var sockets []*os.File
	var addresses []string
	for range 3 {
		socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			return err
		}
		file, err := socket.File()
		if err != nil {
			return err
		}
		sockets, addresses = append(sockets, file), append(addresses, socket.LocalAddr().String())
	}
	var stores []*exec.Cmd
	var inputs []io.WriteCloser
	var outputs []io.Reader
	for i, socket := range sockets {
		arguments := slices.Concat(os.Args[1:], []string{"-store", strconv.Itoa(i + 1)}, addresses)
		store := exec.Command(executable, arguments...)
		store.ExtraFiles, store.Stderr = []*os.File{socket}, os.Stderr
		input, inputErr := store.StdinPipe()
		output, outputErr := store.StdoutPipe()
		if err := errors.Join(inputErr, outputErr, store.Start()); err != nil {
			return err
		}
		stores, inputs, outputs = append(stores, store), append(inputs, input), append(outputs, output)
	}
	for range 2 {
		for i, output := range outputs {
			if _, err := output.Read([]byte{0}); err != nil {
				return fmt.Errorf("store %d: %w", i+1, err)
			}
		}
		for _, input := range inputs {
			_, writeErr := input.Write([]byte{0})
			err = errors.Join(err, writeErr)
		}
	}
	for _, store := range stores {
		err = errors.Join(err, store.Wait())
	}
	return err
}

func runStore() error {
	name := fmt.Sprint("store-", *storeID)
	file, err := os.Create(filepath.Join(*directory, name+".json"))
	if err != nil {
		return err
	}
	// In production, use an OTLP exporter, with `raftlens record` or a collector at the other end.
	exporter, err := stdouttrace.New(stdouttrace.WithWriter(file))
	if err != nil {
		return err
	}
	// Encoding JSON is slow, so all spans are exported after the load.
	batcher := sdk.WithBatcher(exporter,
		sdk.WithMaxQueueSize(1<<16), sdk.WithMaxExportBatchSize(1<<16), sdk.WithBatchTimeout(time.Minute))
	provider := sdk.NewTracerProvider(batcher,
		sdk.WithResource(resource.NewSchemaless(attribute.String("service.name", name))))
	otel.SetTracerProvider(provider)

	socket, err := net.FilePacketConn(os.NewFile(3, "socket"))
	var peers []net.Addr
	for _, address := range flag.Args() {
		peer, resolveErr := net.ResolveUDPAddr("udp", address)
		peers, err = append(peers, peer), errors.Join(err, resolveErr)
	}
	if err != nil {
		return err
	}
	injected := &faults{name: *fault, store: *storeID, delay: *delay}
	s, err := newStore(*storeID, socket, peers, injected)
	if err != nil {
		return err
	}
	go func() { log.Fatal(s.run()) }()
	if err := errors.Join(awaitLeader(s), barrier()); err != nil {
		return err
	}
	injected.arm()
	load(s)
	return errors.Join(barrier(), provider.Shutdown(context.Background()), file.Close())
}

// barrier waits until all stores have called it.
func barrier() error {
	_, err := os.Stdout.Write([]byte{0})
	_, readErr := os.Stdin.Read([]byte{0})
	return errors.Join(err, readErr)
}

// awaitLeader repeats an untraced read until it succeeds.
func awaitLeader(s *store) (err error) {
	unsampled := trace.NewSpanContext(trace.SpanContextConfig{TraceID: [16]byte{1}, SpanID: [8]byte{1}})
	for range 600 {
		ctx, cancel := context.WithTimeout(trace.ContextWithSpanContext(context.Background(), unsampled), 2*tick)
		err = s.Read(ctx)
		cancel()
		if err == nil {
			break
		}
	}
	return err
}

// load sends requests at a fixed rate, whether or not earlier ones have finished: reads on every store,
// and writes on one.
func load(s *store) {
	var requests sync.WaitGroup
	send := func(request func(context.Context) error) {
		requests.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			// The spans record a failure.
			_ = request(ctx)
		})
	}
	for end := time.Now().Add(loadTime); time.Now().Before(end); time.Sleep(11 * time.Millisecond) {
		send(s.Read)
		if s.id == *writer {
			send(s.Write)
		}
	}
	requests.Wait()
}
