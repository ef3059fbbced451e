// This file injects the faults. Store 1 is the leader.

package main

import (
	"slices"
	"sync/atomic"
	"time"
)

var faultNames = []string{"none", "slow-link", "slow-disk", "slow-leader-disk", "slow-apply", "stall"}

// faults injects one fault into one store, once per period.
type faults struct {
	name  string
	store uint64
	delay time.Duration
	// first is when the fault first occurs; nil until the load starts.
	first    atomic.Pointer[time.Time]
	occurred atomic.Int64
}

// period keeps the affected requests a minority.
func period(delay time.Duration) time.Duration {
	return max(250*time.Millisecond, 4*delay)
}

func (f *faults) arm() {
	first := time.Now().Add(period(f.delay) / 2)
	f.first.Store(&first)
}

// elapsed returns the time since the fault first occurred, which is negative before.
func (f *faults) elapsed() time.Duration {
	if first := f.first.Load(); first != nil {
		return time.Since(*first)
	}
	return -1
}

// sleepIfDue blocks once per period, if the fault is injected and this is one of the stores.
func (f *faults) sleepIfDue(name string, stores ...uint64) {
	if f.name == name && slices.Contains(stores, f.store) &&
		f.elapsed() >= period(f.delay)*time.Duration(f.occurred.Load()) {
		f.occurred.Add(1)
		time.Sleep(f.delay)
	}
}

// linkDelay returns the delay of the next message.
func (f *faults) linkDelay() time.Duration {
	elapsed := f.elapsed()
	if f.name == "slow-link" && f.store == 1 && elapsed >= 0 && elapsed%period(f.delay) < f.delay {
		return f.delay
	}
	return 0
}
