package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	valueBytes = 1000
	// The number of different values. No batch of a partition holds a value twice.
	valueCount = 4099
	batchBytes = 64 << 10
	linger     = 5 * time.Millisecond
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// orders returns JSON documents with the same field names, and with random ids and numbers.
func orders() [][]byte {
	chance := rand.New(rand.NewPCG(1, 1))
	states := []string{"created", "paid", "packed", "shipped", "delivered"}
	values := make([][]byte, valueCount)
	for index := range values {
		value := fmt.Appendf(nil, `{"order":"%016x","customer":%d,"state":"%s","items":[`,
			chance.Uint64(), chance.IntN(1e7), states[chance.IntN(len(states))])
		for len(value) < valueBytes-120 {
			value = fmt.Appendf(value, `{"article":"%08x","quantity":%d,"cents":%d,"warehouse":"north-%d"},`,
				chance.Uint32(), 1+chance.IntN(9), chance.IntN(1e5), chance.IntN(20))
		}
		value = append(value[:len(value)-1], `],"signature":"`...)
		for len(value) < valueBytes-2 {
			value = append(value, byte('a'+chance.IntN(26)))
		}
		values[index] = append(value, `"}`...)
	}
	return values
}

// numbered returns the record with this number, which is also its key. The partitions take turns.
func numbered(with options, values [][]byte, number int) *kgo.Record {
	key := binary.BigEndian.AppendUint64(nil, uint64(number))
	return &kgo.Record{Key: key, Value: values[number%len(values)], Partition: int32(number % len(with.starts))}
}

// checksums has one CRC for each partition, over its keys and values in their order.
type checksums []uint32

func (sums checksums) add(record *kgo.Record) {
	sum := crc32.Update(sums[record.Partition], castagnoli, record.Key)
	sums[record.Partition] = crc32.Update(sum, castagnoli, record.Value)
}

// producer returns a client of the source that is idempotent and waits for all replicas.
func producer(with options) (*kgo.Client, error) {
	codec, isKnown := map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "lz4": kgo.Lz4Compression()}[with.codec]
	if !isKnown {
		return nil, fmt.Errorf("no codec %q", with.codec)
	}
	return kgo.NewClient(kgo.SeedBrokers(with.source), kgo.DefaultProduceTopic(with.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(batchBytes), kgo.ProducerLinger(linger))
}

// consume calls `visit` for each record of this step on one cluster, with the time of its arrival.
func consume(within context.Context, with options, broker string, visit func(*kgo.Record, time.Time)) error {
	starts := map[int32]kgo.Offset{}
	for partition, start := range with.starts {
		starts[int32(partition)] = kgo.NewOffset().At(start)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{with.topic: starts}))
	if err != nil {
		return err
	}
	defer client.Close()
	for count := 0; count < with.records; {
		fetches := client.PollFetches(within)
		now := time.Now()
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("after %d of %d records from %s: %w", count, with.records, broker, err)
		}
		fetches.EachRecord(func(record *kgo.Record) { visit(record, now) })
		count += fetches.NumRecords()
	}
	return nil
}

// write writes the records to the source as fast as it can, and returns their checksums.
func write(within context.Context, with options) (any, error) {
	client, err := producer(with)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	values, sums := orders(), make(checksums, len(with.starts))
	var first kgo.FirstErrPromise
	for number := range with.records {
		record := numbered(with, values, number)
		sums.add(record)
		client.Produce(within, record, first.Promise())
	}
	return sums, first.Err()
}

// read returns the checksums of the records on the target.
func read(within context.Context, with options) (any, error) {
	sums := make(checksums, len(with.starts))
	return sums, consume(within, with, with.target, func(record *kgo.Record, _ time.Time) { sums.add(record) })
}
