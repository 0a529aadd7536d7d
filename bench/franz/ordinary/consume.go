package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// member is the only member of a new consumer group.
type member struct {
	meter
	client *kgo.Client
}

// join returns a member as soon as it has all partitions. A failed fetch calls `fail`.
//
// It starts at the first record. At a fixed rate it skips the existing records, because reading
// them would delay the new ones.
func join(within context.Context, with options, fail context.CancelCauseFunc) (*member, error) {
	start := kgo.NewOffset().AtStart()
	if with.rate > 0 {
		start = kgo.NewOffset().AfterMilli(time.Now().UnixMilli())
	}
	assigned, isComplete := 0, make(chan struct{})
	complete := sync.OnceFunc(func() { close(isComplete) })
	client, err := kgo.NewClient(
		kgo.SeedBrokers(with.brokers...),
		kgo.ConsumerGroup(fmt.Sprint("ordinary-", time.Now().UnixNano())),
		kgo.ConsumeTopics(with.topics...),
		kgo.ConsumeStartOffset(start),
		kgo.FetchMaxWait(500*time.Millisecond),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
			for _, partitions := range topics {
				assigned += len(partitions)
			}
			if assigned >= with.partitions {
				complete()
			}
		}),
	)
	if err != nil {
		return nil, err
	}
	joined := &member{client: client}
	go joined.poll(within, with, fail)
	select {
	case <-isComplete:
		return joined, nil
	case <-within.Done():
		return nil, fmt.Errorf("the consumer did not get its partitions: %w", context.Cause(within))
	}
}

func (m *member) poll(within context.Context, with options, fail context.CancelCauseFunc) {
	for within.Err() == nil {
		fetches := m.client.PollFetches(within)
		if err := failure(fetches, with); err != nil {
			fail(fmt.Errorf("a fetch failed: %w", err))
		}
		fetches.EachRecord(m.add)
	}
}

// failure returns the first error that ends the run, or nil.
//
// Retention can overtake a consumer whose lag has no bound. franz-go then goes on at the start of
// the log. If that start is deleted several times in a row before it is fetched, franz-go also
// reports the error.
func failure(fetches kgo.Fetches, with options) error {
	mayBeOvertaken := with.hasRetention && with.rate == 0 && with.lag == 0
	for _, failed := range fetches.Errors() {
		if !mayBeOvertaken || !errors.Is(failed.Err, kerr.OffsetOutOfRange) {
			return failed.Err
		}
	}
	return nil
}

// await waits until the member has read this number of records.
func (m *member) await(within context.Context, records int64) error {
	for m.records.Load() < records {
		if within.Err() != nil {
			return fmt.Errorf("%d of %d records were read: %w", m.records.Load(), records, context.Cause(within))
		}
		time.Sleep(time.Millisecond)
	}
	return nil
}

// consume reads existing records. Its time begins when the group has its partitions.
func consume(within context.Context, with options) (result, error) {
	within, fail := context.WithCancelCause(within)
	defer fail(nil)
	reader, err := join(within, with, fail)
	if err != nil {
		return nil, err
	}
	fmt.Println("begin\nsteady")
	begin := reader.read()
	if err := reader.await(within, with.records); err != nil {
		return nil, err
	}
	end := reader.read()
	fmt.Println("end")
	return result{"mb_per_s": end.rateSince(begin), "steady_bytes": end.bytesSince(begin)}, nil
}
