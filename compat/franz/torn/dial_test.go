package main

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type dialCounter struct{ count atomic.Int32 }

func (c *dialCounter) OnBrokerConnect(kgo.BrokerMetadata, time.Duration, net.Conn, error) {
	c.count.Add(1)
}

func TestARequestIsRepeatedAtTheSameStoppedBroker(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	must(listener.Close())
	dials := &dialCounter{}
	options := job{Bootstrap: listener.Addr().String(), RequestMs: 1000}.options()
	client, err := kgo.NewClient(append(options, kgo.WithHooks(dials), kgo.RequestRetries(3))...)
	must(err)
	defer client.Close()
	request := kmsg.NewPtrFindCoordinatorRequest()
	request.CoordinatorKeys = []string{"group"}
	if _, err := request.RequestWith(context.Background(), client); err == nil || dials.count.Load() < 4 {
		t.Fatalf("the request ended with %v after %d attempts", err, dials.count.Load())
	}
}
