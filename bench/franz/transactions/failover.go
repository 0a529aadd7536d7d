package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// Kafka works on one request of a connection at a time, so the ids are spread over clients.
	clients = 20
	// The requests that one client has under way.
	requestsMax            = 32
	retryPause             = 50 * time.Millisecond
	transactionCoordinator = 1
	noBroker               = -1
)

// A transactional id with the producer id and epoch that it got last.
type identity struct {
	name       string
	producerID int64
	epoch      int16
	// Whether the current step has succeeded for this id.
	isDone bool
}

// A step sends requests about ids to their coordinator, and marks the ids for which they succeed.
// It returns only errors that a retry cannot remove.
type step func(within context.Context, coordinator *kgo.Broker, ids []*identity) error

// A share is one client with its part of the ids. It asks `guide` for their coordinators.
type share struct {
	client *kgo.Client
	guide  *kgo.Broker
	ids    []*identity
}

// failover gives the victim all ids to coordinate, and kills it. It returns the seconds until other
// brokers have described each id correctly, and until they have also given each id a new epoch.
func failover(within context.Context, with options) (any, error) {
	if with.victimsPid <= 0 {
		return nil, errors.New("failover needs -pid")
	}
	shares := make([]*share, clients)
	for number := range shares {
		client, err := kgo.NewClient(kgo.SeedBrokers(with.brokers...))
		if err != nil {
			return nil, err
		}
		defer client.Close()
		shares[number] = &share{client: client, guide: client.Broker(with.victim%len(with.brokers) + 1)}
	}
	ids, err := shares[0].choose(within, with)
	if err != nil {
		return nil, err
	}
	for number, id := range ids {
		shares[number%clients].ids = append(shares[number%clients].ids, id)
	}
	all := func(do step, dead int32) error {
		return concurrently(shares, func(s *share) error { return s.repeat(within, do, dead) })
	}
	if err := all(initialize, noBroker); err != nil {
		return nil, err
	}
	found := shares[0].coordinators(within, ids)
	if held := len(found[int32(with.victim)]); held != len(ids) {
		return nil, fmt.Errorf("leaders have moved: the victim coordinates only %d ids", held)
	}
	killed := time.Now()
	if err := syscall.Kill(with.victimsPid, syscall.SIGKILL); err != nil {
		return nil, err
	}
	if err := all(describe, int32(with.victim)); err != nil {
		return nil, err
	}
	described := time.Since(killed)
	err = all(initialize, int32(with.victim))
	return map[string]float64{"described": described.Seconds(), "initialized": time.Since(killed).Seconds()}, err
}

// choose returns new ids that the victim coordinates.
func (s *share) choose(within context.Context, with options) ([]*identity, error) {
	var chosen []*identity
	for round := 0; len(chosen) < with.ids; round++ {
		candidates := make([]*identity, 1000)
		for number := range candidates {
			candidates[number] = &identity{name: fmt.Sprintf("%s-%d-%d", with.id, round, number), producerID: -1}
		}
		chosen = append(chosen, s.coordinators(within, candidates)[int32(with.victim)]...)
		if err := within.Err(); err != nil {
			return nil, fmt.Errorf("the victim coordinates only %d ids: %w", len(chosen), err)
		}
		time.Sleep(retryPause)
	}
	return chosen[:with.ids], nil
}

// coordinators returns the ids by their coordinator. Ids without a known one are left out.
func (s *share) coordinators(within context.Context, ids []*identity) map[int32][]*identity {
	request := kmsg.NewPtrFindCoordinatorRequest()
	request.CoordinatorType = transactionCoordinator
	var named map[string]*identity
	request.CoordinatorKeys, named = names(ids)
	found := map[int32][]*identity{}
	if response, err := request.RequestWith(within, s.guide); err == nil {
		for _, each := range response.Coordinators {
			if each.ErrorCode == 0 {
				found[each.NodeID] = append(found[each.NodeID], named[each.Key])
			}
		}
	}
	return found
}

// repeat takes a step until it has succeeded for all ids. It does not ask the `dead` broker.
func (s *share) repeat(within context.Context, do step, dead int32) error {
	left := slices.Clone(s.ids)
	for _, id := range left {
		id.isDone = false
	}
	for {
		for broker, ids := range s.coordinators(within, left) {
			if broker == dead {
				continue
			}
			if err := do(within, s.client.Broker(int(broker)), ids); err != nil {
				return err
			}
		}
		if left = slices.DeleteFunc(left, func(id *identity) bool { return id.isDone }); len(left) == 0 {
			return nil
		}
		if err := within.Err(); err != nil {
			return fmt.Errorf("%d ids of a client were not served: %w", len(left), err)
		}
		time.Sleep(retryPause)
	}
}

// describe checks that the coordinator has the producer id and the epoch of each id.
func describe(within context.Context, coordinator *kgo.Broker, ids []*identity) error {
	request := kmsg.NewPtrDescribeTransactionsRequest()
	var named map[string]*identity
	request.TransactionalIDs, named = names(ids)
	response, err := request.RequestWith(within, coordinator)
	if err != nil {
		return nil // The next round connects again.
	}
	for _, state := range response.TransactionStates {
		id := named[state.TransactionalID]
		if err := lasting(id, state.ErrorCode); err != nil {
			return err
		}
		id.isDone = state.ErrorCode == 0
		if id.isDone && (state.ProducerID != id.producerID || state.ProducerEpoch != id.epoch) {
			return fmt.Errorf("%+v is described as producer %d, epoch %d", *id, state.ProducerID, state.ProducerEpoch)
		}
	}
	return nil
}

// initialize gets a new epoch for each id, as a producer does when it starts.
func initialize(within context.Context, coordinator *kgo.Broker, ids []*identity) error {
	places := make(chan struct{}, requestsMax)
	return concurrently(ids, func(id *identity) error {
		places <- struct{}{}
		defer func() { <-places }()
		request := kmsg.NewPtrInitProducerIDRequest()
		request.TransactionalID, request.TransactionTimeoutMillis = &id.name, 60_000
		response, err := request.RequestWith(within, coordinator)
		if err != nil {
			return nil // The next round connects again.
		}
		if response.ErrorCode != 0 {
			return lasting(id, response.ErrorCode)
		}
		if id.producerID >= 0 && (response.ProducerID != id.producerID || response.ProducerEpoch <= id.epoch) {
			return fmt.Errorf("%+v has become producer %d, epoch %d", *id, response.ProducerID, response.ProducerEpoch)
		}
		id.producerID, id.epoch, id.isDone = response.ProducerID, response.ProducerEpoch, true
		return nil
	})
}

// lasting returns the error of a code, unless clients retry after it.
func lasting(id *identity, code int16) error {
	err := kerr.ErrorForCode(code)
	if err == nil || kerr.IsRetriable(err) || errors.Is(err, kerr.ConcurrentTransactions) {
		return nil
	}
	return fmt.Errorf("%s: %w", id.name, err)
}

func names(ids []*identity) ([]string, map[string]*identity) {
	list, named := make([]string, len(ids)), make(map[string]*identity, len(ids))
	for number, id := range ids {
		list[number], named[id.name] = id.name, id
	}
	return list, named
}

// concurrently calls `do` with all items at the same time, and returns the first error.
func concurrently[T any](items []T, do func(T) error) error {
	failures := make([]error, len(items))
	var running sync.WaitGroup
	for number, item := range items {
		running.Go(func() { failures[number] = do(item) })
	}
	running.Wait()
	return cmp.Or(failures...)
}
