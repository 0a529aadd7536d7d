package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	producers = 2
	// These two are the defaults of Kafka's Java client.
	linger      = 5 * time.Millisecond
	bufferBytes = 32 << 20

	keyBytes = 8
	// Enough keys for an even load on 10,000 partitions.
	keys = 1 << 20
	// The time in which a consumer with its partitions finds their offsets and begins to fetch.
	consumerStart = time.Second
)

// produce runs the producers, and the consumer if there is one.
func produce(within context.Context, with options) (result, error) {
	within, fail := context.WithCancelCause(within)
	defer fail(nil)
	reader := &member{}
	if with.hasConsumer {
		var err error
		if reader, err = join(within, with, fail); err != nil {
			return nil, err
		}
		time.Sleep(consumerStart)
	}
	load := newLoad(with, fail)
	fmt.Println("begin")
	load.begin = load.acknowledged.read()
	var running sync.WaitGroup
	for producer := range int64(producers) {
		running.Go(func() {
			if err := load.send(within, producer, &reader.meter); err != nil {
				fail(err)
			}
		})
	}

	sleepUntil(within, load.begin.at.Add(min(with.opening, with.first)))
	opened := load.acknowledged.read()
	sleepUntil(within, load.begin.at.Add(with.first))
	steady, steadyRead := load.acknowledged.read(), reader.read()
	fmt.Println("steady")
	if with.records > 0 {
		running.Wait()
	} else {
		sleepUntil(within, load.end())
	}
	end, endRead := load.acknowledged.read(), reader.read()
	fmt.Println("end")
	running.Wait()
	if err := context.Cause(within); err != nil {
		return nil, err
	}

	total := load.acknowledged.read()
	found := result{"mb_per_s": end.rateSince(steady), "steady_bytes": end.bytesSince(steady), "bytes": total.bytesSince(load.begin)}
	if with.first > 0 {
		found["first_mb_per_s"] = opened.rateSince(load.begin)
	}
	if with.hasConsumer {
		found["consumed_mb_per_s"] = endRead.rateSince(steadyRead)
	}
	// At the highest rate, retention may delete records that the consumer has not read.
	if with.hasConsumer && with.rate > 0 {
		if err := reader.await(within, total.records); err != nil {
			return nil, err
		}
	}
	load.acknowledged.report("publish", found)
	reader.report("end_to_end", found)
	return found, nil
}

// load is the state that the producers share.
type load struct {
	options
	acknowledged meter
	begin        reading
	keys, value  []byte
	fail         context.CancelCauseFunc
}

func newLoad(with options, fail context.CancelCauseFunc) *load {
	made := &load{options: with, keys: make([]byte, keys*keyBytes), value: make([]byte, valueBytes), fail: fail}
	rand.Read(made.keys)
	rand.Read(made.value)
	setDue(made.value, origin)
	return made
}

func (l *load) end() time.Time {
	return l.begin.at.Add(l.first + l.steady)
}

// send writes the records of one producer, and waits for their acknowledgements.
func (l *load) send(within context.Context, producer int64, consumed *meter) error {
	// Idempotence and acks=all are the defaults of franz-go.
	client, err := kgo.NewClient(
		kgo.SeedBrokers(l.brokers...),
		kgo.ProducerBatchMaxBytes(int32(l.batchBytes)),
		kgo.ProducerLinger(linger),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedRecords(bufferBytes/valueBytes),
	)
	if err != nil {
		return err
	}
	defer client.Close()
	promise, end := l.note, l.end()
	for number := producer; within.Err() == nil; number += producers {
		due := l.due(number)
		if l.records > 0 && number >= l.records || l.records == 0 && due.After(end) {
			break
		}
		time.Sleep(time.Until(due))
		for l.lag > 0 && l.acknowledged.records.Load()-consumed.records.Load() > l.lag && within.Err() == nil {
			time.Sleep(time.Millisecond)
		}
		client.Produce(within, l.record(number, due), promise)
	}
	return client.Flush(within)
}

// due returns when a record is to be sent. At a fixed rate, that does not depend on earlier records.
func (l *load) due(number int64) time.Time {
	if l.rate == 0 {
		return time.Now()
	}
	return l.begin.at.Add(time.Duration(float64(number) * valueBytes / (l.rate * megabyte) * float64(time.Second)))
}

// record returns a record. It has a due time only in the steady part of a run at a fixed rate.
func (l *load) record(number int64, due time.Time) *kgo.Record {
	value := l.value
	if l.rate > 0 && due.Sub(l.begin.at) >= l.first {
		value = slices.Clone(value)
		setDue(value, due)
	}
	topic := l.topics[number/producers%int64(len(l.topics))]
	return &kgo.Record{Topic: topic, Key: l.keys[number%keys*keyBytes:][:keyBytes], Value: value}
}

func (l *load) note(record *kgo.Record, err error) {
	if err != nil {
		l.fail(fmt.Errorf("a record was not written: %w", err))
		return
	}
	l.acknowledged.add(record)
}

func sleepUntil(within context.Context, moment time.Time) {
	select {
	case <-time.After(time.Until(moment)):
	case <-within.Done():
	}
}
