package main

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

var value = bytes.Repeat([]byte{7}, 1000)

// valuesFrom returns a function that cycles through the values of `size` bytes in a file. Without a
// file, all values are equal.
func valuesFrom(file string, size int) (func() []byte, error) {
	if file == "" {
		return func() []byte { return value }, nil
	}
	all, err := os.ReadFile(file)
	start := 0
	return func() []byte {
		start = (start + size) % len(all)
		return all[start : start+size]
	}, err
}

// connect returns a client whose producer is idempotent and waits for all replicas.
func connect(with options, more ...kgo.Opt) (*kgo.Client, error) {
	more = append(more, kgo.SeedBrokers(with.broker), kgo.DefaultProduceTopic(with.topic), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if with.tls != nil {
		more = append(more, kgo.DialTLSConfig(with.tls))
	}
	if with.user != "" {
		more = append(more, kgo.SASL(scram.Auth{User: with.user, Pass: with.password}.AsSha256Mechanism()))
	}
	return kgo.NewClient(more...)
}

// write returns the seconds in which the records are written and acknowledged.
func write(within context.Context, with options) (any, error) {
	client, err := connect(with, kgo.ProducerLinger(time.Millisecond))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	var first kgo.FirstErrPromise
	start := time.Now()
	for range with.records {
		client.Produce(within, &kgo.Record{Value: with.nextValue()}, first.Promise())
	}
	err = first.Err()
	return time.Since(start).Seconds(), err
}

// read returns the seconds in which the first records of the topic are read.
func read(within context.Context, with options) (any, error) {
	client, err := connect(with, kgo.ConsumeTopics(with.topic))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	start := time.Now()
	for count := 0; count < with.records; {
		fetches := client.PollFetches(within)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		count += fetches.NumRecords()
	}
	return time.Since(start).Seconds(), nil
}

// latency writes records at a fixed rate, and returns the seconds until each was acknowledged.
func latency(within context.Context, with options) (any, error) {
	client, err := connect(with, kgo.ProducerLinger(0))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	// The first record also connects and gets the producer id, and is not measured.
	if err := client.ProduceSync(within, &kgo.Record{Value: with.nextValue()}).FirstErr(); err != nil {
		return nil, err
	}
	// Records are due whether or not earlier ones are acknowledged, so that a stall counts for all
	// records that it delays. The client calls the promises one after the other.
	var seconds []float64
	var failure error
	paced(with, func() {
		begun := time.Now()
		client.Produce(within, &kgo.Record{Value: with.nextValue()}, func(_ *kgo.Record, err error) {
			seconds, failure = append(seconds, time.Since(begun).Seconds()), cmp.Or(failure, err)
		})
	})
	if err := client.Flush(within); err != nil {
		return nil, err
	}
	return seconds, failure
}
