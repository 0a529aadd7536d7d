// An idempotent producer and a member of a group, with franz-go: `load BROKERS TOPIC`.
//
// Prints the events of Kafka's VerifiableProducer and VerifiableConsumer. Produces for two hours at
// most.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func say(name string, record *kgo.Record) {
	fmt.Printf(`{"name":%q,"partition":%d,"offset":%d,"value":%q}`+"\n", name, record.Partition, record.Offset, record.Value)
}

func main() {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.DefaultProduceTopic(os.Args[2]),
		kgo.ConsumeTopics(os.Args[2]),
		kgo.ConsumerGroup("franz-go"),
		kgo.SessionTimeout(10*time.Second),
		// The default of five seconds would only make the rounds longer.
		kgo.MetadataMinAge(500*time.Millisecond),
	)
	if err != nil {
		log.Fatal(err)
	}
	go consume(client)
	pace := time.Tick(10 * time.Millisecond)
	for number := range 720_000 {
		<-pace
		value := fmt.Sprintf("2.%d", number)
		client.Produce(context.Background(), kgo.KeyStringRecord(value, value), func(record *kgo.Record, err error) {
			if err != nil {
				fmt.Printf(`{"name":"producer_send_error","message":%q}`+"\n", err)
			} else {
				say("producer_send_success", record)
			}
		})
	}
}

func consume(client *kgo.Client) {
	for {
		fetches := client.PollFetches(context.Background())
		fetches.EachError(func(topic string, partition int32, err error) { log.Println(topic, partition, err) })
		fetches.EachRecord(func(record *kgo.Record) { say("record_data", record) })
	}
}
