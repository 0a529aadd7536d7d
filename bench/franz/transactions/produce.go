package main

import (
	"bytes"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	partitions            = 10
	recordsPerTransaction = 100
	commitInterval        = 100 * time.Millisecond
	// A commit waits for the buffered records, so a large buffer would lengthen the transactions.
	bufferedRecordsMax = 4096
)

var value = bytes.Repeat([]byte{7}, 1000)

// A producer is idempotent and waits for all replicas, with or without transactions.
type producer struct {
	client          *kgo.Client
	isTransactional bool
}

func newProducer(with options, more ...kgo.Opt) (producer, error) {
	more = append(more,
		kgo.SeedBrokers(with.brokers...),
		kgo.DefaultProduceTopic(with.topic),
		kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		// Short pauses after an error, so that the figure is that of the broker. By default, a retry
		// can wait five seconds for metadata.
		kgo.MetadataMinAge(10*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }),
		kgo.RequestRetries(3000),
	)
	if with.id != "" {
		more = append(more, kgo.TransactionalID(with.id))
	}
	client, err := kgo.NewClient(more...)
	return producer{client, with.id != ""}, err
}

// write produces records while `more` returns true, as one transaction if the producer has an id. It
// returns their number when all are acknowledged and committed.
func (p producer) write(within context.Context, more func(count int) bool) (int, error) {
	if p.isTransactional {
		if err := p.client.BeginTransaction(); err != nil {
			return 0, err
		}
	}
	var first kgo.FirstErrPromise
	count := 0
	for ; more(count); count++ {
		// Only the manual partitioner uses this partition.
		p.client.Produce(within, &kgo.Record{Partition: int32(count % partitions), Value: value}, first.Promise())
	}
	if err := p.client.Flush(within); err != nil {
		return 0, err
	}
	if err := first.Err(); err != nil || !p.isTransactional {
		return count, err
	}
	return count, p.client.EndTransaction(within, kgo.TryCommit)
}

// latency returns the seconds of each transaction, from its beginning to the response to its commit.
func latency(within context.Context, with options) (any, error) {
	p, err := newProducer(with, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing())
	if err != nil {
		return nil, err
	}
	defer p.client.Close()
	more := func(count int) bool { return count < recordsPerTransaction }
	// The first transaction also connects and gets the producer id, and is not measured.
	if _, err := p.write(within, more); err != nil {
		return nil, err
	}
	var seconds []float64
	for start := time.Now(); time.Since(start) < with.window; {
		time.Sleep(with.pause)
		begun := time.Now()
		if _, err := p.write(within, more); err != nil {
			return nil, err
		}
		seconds = append(seconds, time.Since(begun).Seconds())
	}
	return seconds, nil
}

// throughput writes as fast as possible. With an id, it begins a commit 100 ms after the last one has
// ended. Without one, it waits for acknowledgements only at the end.
func throughput(within context.Context, with options) (any, error) {
	p, err := newProducer(with, kgo.ProducerLinger(time.Millisecond), kgo.MaxBufferedRecords(bufferedRecordsMax))
	if err != nil {
		return nil, err
	}
	defer p.client.Close()
	if _, err := p.write(within, func(count int) bool { return count < bufferedRecordsMax }); err != nil {
		return nil, err
	}
	interval := with.window
	if p.isTransactional {
		interval = commitInterval
	}
	start, records, writes := time.Now(), 0, 0
	for time.Since(start) < with.window {
		begun := time.Now()
		count, err := p.write(within, func(int) bool { return time.Since(begun) < interval })
		if err != nil {
			return nil, err
		}
		records, writes = records+count, writes+1
	}
	seconds := time.Since(start).Seconds()
	return map[string]float64{"mb_per_second": float64(records*len(value)) / 1e6 / seconds, "seconds_each": seconds / float64(writes)}, nil
}
