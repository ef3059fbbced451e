// A key-value store on hashicorp/raft that logs its requests as Consul does: one member of three.
// Arguments: the data folder, its own name, then NAME=RAFT_ADDRESS=ADVERTISED=HTTP_ADDRESS of each.
package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
)

type state struct{ values sync.Map }

func (s *state) Apply(entry *raft.Log) any {
	key, value, _ := strings.Cut(string(entry.Data), "=")
	s.values.Store(key, value)
	return nil
}
func (s *state) Snapshot() (raft.FSMSnapshot, error) { return nil, fmt.Errorf("no snapshots") }
func (s *state) Restore(io.ReadCloser) error         { return nil }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	folder, name := os.Args[1], os.Args[2]
	logger := hclog.New(&hclog.LoggerOptions{Name: "agent", Level: hclog.Debug, Output: os.Stderr})
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = raft.ServerID(name), logger.Named("server.raft")
	http_of, own := map[raft.ServerID]string{}, []string{}
	var members raft.Configuration
	for _, member := range os.Args[3:] {
		parts := strings.Split(member, "=")
		id := raft.ServerID(parts[0])
		http_of[id] = parts[3]
		members.Servers = append(members.Servers, raft.Server{ID: id, Address: raft.ServerAddress(parts[2])})
		if parts[0] == name {
			own = parts
		}
	}
	disk := must(boltdb.NewBoltStore(filepath.Join(folder, "raft.db")))
	advertised := must(net.ResolveTCPAddr("tcp", own[2]))
	transport := must(raft.NewTCPTransport(own[1], advertised, 3, time.Second, io.Discard))
	values := &state{}
	node := must(raft.NewRaft(config, values, disk, disk, raft.NewDiscardSnapshotStore(), transport))
	node.BootstrapCluster(members)
	client := &http.Client{Timeout: 7 * time.Second}
	http.HandleFunc("/", func(answer http.ResponseWriter, request *http.Request) {
		begin, err := time.Now(), error(nil)
		body := string(must(io.ReadAll(request.Body)))
		for time.Since(begin) < 7*time.Second {
			_, leader := node.LeaderWithID()
			if leader == config.LocalID && request.Method == "PUT" {
				err = node.Apply([]byte(request.URL.Path+"="+body), 7*time.Second).Error()
			} else if leader == config.LocalID {
				err = node.VerifyLeader().Error()
			} else if leader == "" || request.Header.Get("Forwarded") != "" {
				err = fmt.Errorf("No cluster leader")
			} else {
				forwarded := must(http.NewRequest(request.Method, "http://"+http_of[leader]+request.URL.Path, strings.NewReader(body)))
				forwarded.Header.Set("Forwarded", name)
				_, err = client.Do(forwarded)
			}
			if err == nil || request.Header.Get("Forwarded") != "" {
				break
			}
			time.Sleep(50 * time.Millisecond)
		}
		took := time.Since(begin).String()
		if err != nil {
			answer.WriteHeader(500)
			logger.Named("http").Error("Request error", "method", request.Method, "url", request.URL.Path, "from", request.RemoteAddr, "error", err)
		}
		logger.Named("http").Debug("Request finished", "method", request.Method, "url", request.URL.Path, "from", request.RemoteAddr, "latency", took)
	})
	panic(http.ListenAndServe(own[3], nil))
}
