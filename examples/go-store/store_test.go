package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// maxRuns allows for stalls of the test machine, which are real faults with their own verdicts.
const maxRuns = 3

// The evidence of a finding counts its requests: "25 reads and 30 writes".
type finding struct {
	Label    string
	Evidence []string
}

// TestVerdicts runs the cluster with each fault, and checks that the first finding has its cause, for
// both reads and writes. RAFTLENS names the raftlens executable.
func TestVerdicts(t *testing.T) {
	raftlens := os.Getenv("RAFTLENS")
	if raftlens == "" {
		t.Fatal("set RAFTLENS to the raftlens executable, or run `make test-go`")
	}
	hasBoth := regexp.MustCompile(`reads? and \d+ write`).MatchString
	store := filepath.Join(t.TempDir(), "store")
	run(t, "go", "build", "-o", store, ".")
	for fault, cause := range map[string]string{
		"slow-link":        "quorum_network",
		"slow-disk":        "disk_sync",
		"slow-leader-disk": "disk_sync",
		"slow-apply":       "apply_lag_leader",
		"stall":            "runtime_stall",
	} {
		t.Run(fault, func(t *testing.T) {
			for range maxRuns {
				out := t.TempDir()
				run(t, store, "-fault", fault, "-o", out)
				var report struct{ Findings []finding }
				if err := json.Unmarshal(run(t, raftlens, "slow", "--json", out), &report); err != nil {
					t.Fatal(err)
				}
				if found := report.Findings; len(found) > 0 && found[0].Label == cause &&
					slices.ContainsFunc(found[0].Evidence, hasBoth) {
					return
				}
				t.Logf("%+v", report)
			}
			t.Errorf("%s was not the first cause in any of %d runs", cause, maxRuns)
		})
	}
}

func run(t *testing.T, name string, arguments ...string) []byte {
	t.Helper()
	command := exec.Command(name, arguments...)
	command.Stderr = os.Stderr
	output, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	return output
}
