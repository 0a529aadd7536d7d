// An idempotent producer and a member of a group, with franz-go.
//
//	load BROKERS TOPIC RECORDS_PER_SECOND METADATA_AGE_MS
//
// Prints the events of Kafka's VerifiableProducer and VerifiableConsumer, and `consumer_error`.
// Produces at most 720,000 records.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func say(name string, record *kgo.Record) {
	fmt.Printf(`{"name":%q,"partition":%d,"offset":%d,"value":%q}`+"\n", name, record.Partition, record.Offset, record.Value)
}

func argument(index int) int {
	number, err := strconv.Atoi(os.Args[index])
	if err != nil {
		log.Fatal(err)
	}
	return number
}

func main() {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.DefaultProduceTopic(os.Args[2]),
		kgo.ConsumeTopics(os.Args[2]),
		kgo.ConsumerGroup("franz-go"),
		kgo.SessionTimeout(10*time.Second),
		// Heartbeats and joins are otherwise repeated only for the session timeout. A slow restart of
		// the coordinator uses that up, and the next NOT_COORDINATOR then reaches the application,
		// possibly during a later step of the test. This is the limit for all other requests.
		kgo.RetryTimeout(30*time.Second),
		// The default of five seconds would only make the rounds longer.
		kgo.MetadataMinAge(500*time.Millisecond),
		kgo.MetadataMaxAge(time.Duration(argument(4))*time.Millisecond),
	)
	if err != nil {
		log.Fatal(err)
	}
	go consume(client)
	pace := time.Tick(time.Second / time.Duration(argument(3)))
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
		fetches.EachError(func(topic string, partition int32, err error) {
			log.Println(topic, partition, err)
			fmt.Printf(`{"name":"consumer_error","message":%q}`+"\n", err)
		})
		fetches.EachRecord(func(record *kgo.Record) { say("record_data", record) })
	}
}
