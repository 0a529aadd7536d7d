package main

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// result has the figures of a run by their names.
type result map[string]float64

// origin is the moment from which the due times in records count.
var origin = time.Now()

// meter counts records, and keeps the latencies of those that have a due time.
type meter struct {
	records atomic.Int64

	mutex     sync.Mutex
	latencies []time.Duration
}

// setDue writes the due time into the first bytes of a value. Zero means that it has none.
func setDue(value []byte, due time.Time) {
	binary.BigEndian.PutUint64(value, uint64(due.Sub(origin)))
}

func (m *meter) add(record *kgo.Record) {
	if due := time.Duration(binary.BigEndian.Uint64(record.Value)); due != 0 {
		m.mutex.Lock()
		m.latencies = append(m.latencies, time.Since(origin)-due)
		m.mutex.Unlock()
	}
	m.records.Add(1)
}

// report adds the percentiles of the latencies to a result, if there are any.
func (m *meter) report(name string, into result) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	if len(m.latencies) == 0 {
		return
	}
	slices.Sort(m.latencies)
	for _, percent := range []int{50, 99} {
		into[fmt.Sprintf("%s_p%d_ms", name, percent)] = 1000 * m.latencies[len(m.latencies)*percent/100].Seconds()
	}
}

// reading is the count of a meter at one moment.
type reading struct {
	at      time.Time
	records int64
}

func (m *meter) read() reading {
	return reading{time.Now(), m.records.Load()}
}

func (r reading) bytesSince(earlier reading) float64 {
	return float64(r.records-earlier.records) * valueBytes
}

// rateSince returns megabytes per second.
func (r reading) rateSince(earlier reading) float64 {
	return r.bytesSince(earlier) / megabyte / r.at.Sub(earlier.at).Seconds()
}
