package main

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func fetchesWith(failures ...error) kgo.Fetches {
	var topic kgo.FetchTopic
	for _, err := range failures {
		topic.Partitions = append(topic.Partitions, kgo.FetchPartition{Err: err})
	}
	return kgo.Fetches{{Topics: []kgo.FetchTopic{topic}}}
}

func TestAConsumerThatRetentionOvertakesGoesOn(t *testing.T) {
	if err := failure(fetchesWith(nil, kerr.OffsetOutOfRange), options{hasRetention: true}); err != nil {
		t.Fatal(err)
	}
}

func TestAnotherErrorInTheSameFetchEndsTheRun(t *testing.T) {
	err := failure(fetchesWith(kerr.OffsetOutOfRange, kerr.CorruptMessage), options{hasRetention: true})
	if !errors.Is(err, kerr.CorruptMessage) {
		t.Fatalf("got %v", err)
	}
}

func TestAMissingOffsetEndsARunWhoseConsumerMustKeepUp(t *testing.T) {
	for name, with := range map[string]options{
		"no retention":  {},
		"a fixed rate":  {hasRetention: true, rate: 20},
		"a bounded lag": {hasRetention: true, lag: 1000},
	} {
		if err := failure(fetchesWith(kerr.OffsetOutOfRange), with); !errors.Is(err, kerr.OffsetOutOfRange) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
