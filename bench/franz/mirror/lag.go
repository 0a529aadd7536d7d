package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// lag writes records to the source at a fixed rate, and consumes both clusters. It returns for each
// record the seconds between its two arrivals, in the order of writing.
func lag(within context.Context, with options) (any, error) {
	onSource, onTarget := make([]time.Time, with.records), make([]time.Time, with.records)
	ends := make(chan error, 2)
	go func() { ends <- watch(within, with, with.source, onSource) }()
	go func() { ends <- watch(within, with, with.target, onTarget) }()
	if err := writePaced(within, with); err != nil {
		return nil, err
	}
	if err := errors.Join(<-ends, <-ends); err != nil {
		return nil, err
	}
	seconds := make([]float64, with.records)
	for number := range seconds {
		if onSource[number].IsZero() || onTarget[number].IsZero() {
			return nil, fmt.Errorf("record %d is missing", number)
		}
		seconds[number] = onTarget[number].Sub(onSource[number]).Seconds()
	}
	return seconds, nil
}

// watch stores the time at which each record arrives from one cluster, by the record's number.
func watch(within context.Context, with options, broker string, arrivals []time.Time) error {
	return consume(within, with, broker, func(record *kgo.Record, at time.Time) {
		arrivals[binary.BigEndian.Uint64(record.Key)] = at
	})
}

// writePaced writes each record when it is due, whether or not earlier ones are acknowledged.
func writePaced(within context.Context, with options) error {
	client, err := producer(with)
	if err != nil {
		return err
	}
	defer client.Close()
	values := orders()
	var first kgo.FirstErrPromise
	start := time.Now()
	for number := range with.records {
		time.Sleep(time.Until(start.Add(time.Duration(number) * time.Second / time.Duration(with.perSecond))))
		client.Produce(within, numbered(with, values, number), first.Promise())
	}
	return first.Err()
}
