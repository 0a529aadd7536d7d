// Receiver runs the OTLP receiver of the OpenTelemetry Collector, and prints each span that it has
// decoded as a line of JSON. It refuses requests without the given value of Authorization.
//
// Usage: receiver HOST:PORT AUTHORIZATION
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/component/componenttest"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
	"go.opentelemetry.io/collector/receiver/receivertest"
)

type printer struct {
	authorization string
	mutex         sync.Mutex
}

func (p *printer) consume(ctx context.Context, traces ptrace.Traces) error {
	if !slices.Contains(client.FromContext(ctx).Metadata.Get("authorization"), p.authorization) {
		return errors.New("the header Authorization is wrong")
	}
	p.mutex.Lock()
	defer p.mutex.Unlock()
	for _, resource := range traces.ResourceSpans().All() {
		for _, scope := range resource.ScopeSpans().All() {
			for _, span := range scope.Spans().All() {
				check(json.NewEncoder(os.Stdout).Encode(map[string]any{
					"resource":   resource.Resource().Attributes().AsRaw(),
					"trace":      span.TraceID().String(),
					"id":         span.SpanID().String(),
					"parent":     span.ParentSpanID().String(),
					"name":       span.Name(),
					"kind":       span.Kind().String(),
					"start_ns":   uint64(span.StartTimestamp()),
					"end_ns":     uint64(span.EndTimestamp()),
					"attributes": span.Attributes().AsRaw(),
				}))
			}
		}
	}
	return nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: receiver HOST:PORT AUTHORIZATION")
	}
	factory, ctx := otlpreceiver.NewFactory(), context.Background()
	config, http := factory.CreateDefaultConfig(), map[string]any{"endpoint": os.Args[1], "include_metadata": true}
	check(confmap.NewFromStringMap(map[string]any{"protocols": map[string]any{"http": http}}).Unmarshal(config))
	next, err := consumer.NewTraces((&printer{authorization: os.Args[2]}).consume)
	check(err)
	receiver, err := factory.CreateTraces(ctx, receivertest.NewNopSettings(factory.Type()), config, next)
	check(err)
	check(receiver.Start(ctx, componenttest.NewNopHost()))
	for {
		time.Sleep(time.Hour)
	}
}
