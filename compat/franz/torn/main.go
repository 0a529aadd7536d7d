// The workers of compat/torn that use franz-go. The only argument is the JSON of a `workers.Job`.
//
// A worker prints the events of compat/torn/history.py. It ends after an error from which it cannot
// safely continue, and is then started again.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// job has the fields of `workers.Job`, which explains them.
type job struct {
	Role, Name, Process, Bootstrap, Group string
	Protocol, Partitions                  int
	RequestMs                             int     `json:"request_ms"`
	TransactionMs                         int     `json:"transaction_ms"`
	SessionMs                             int     `json:"session_ms"`
	PaceMs                                int     `json:"pace_ms"`
	AbortRate                             float64 `json:"abort_rate"`
	KeepsEpoch                            bool    `json:"keeps_epoch"`
}

type event map[string]any

const copiesMax = 200

var (
	ctx = context.Background()
	// The key of all records. It makes them large enough to fill several segments in a long run.
	padding = make([]byte, 200)
)

func main() {
	var j job
	must(json.Unmarshal([]byte(os.Args[1]), &j))
	log.SetPrefix(j.Process + " ")
	roles := map[string]func() error{"writer": j.write, "copier": j.copy, "reader": j.read}
	log.Println(roles[j.Role]())
}

// write writes transactions to random partitions of the source.
func (j job) write() error {
	client, err := kgo.NewClient(j.producerOptions()...)
	must(err)
	if err := j.initialize(client); err != nil {
		return err
	}
	end := func(commit kgo.TransactionEndTry) (bool, error) {
		return bool(commit), client.EndTransaction(ctx, commit)
	}
	for number := 0; ; number++ {
		name := fmt.Sprintf("%s/%d", j.Process, number)
		records := make([]*kgo.Record, 2+rand.N(7))
		for index := range records {
			records[index] = record("source", int32(rand.N(j.Partitions)), fmt.Sprintf("%s/%d", name, index))
		}
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		if err := j.transact(client, name, records, end); err != nil {
			// With version 2, the abort starts a new epoch, so the producer can safely continue.
			if j.Protocol == 1 || client.EndTransaction(ctx, kgo.TryAbort) != nil {
				return err
			}
			log.Println(name, err)
		}
	}
}

// copy copies the source to the sink as a member of a group, with its offsets in the transactions.
func (j job) copy() error {
	options := append(j.producerOptions(), j.consumerOptions("source")...)
	options = append(options, kgo.ConsumerGroup(j.Group), kgo.Balancers(kgo.RangeBalancer()),
		kgo.SessionTimeout(ms(j.SessionMs)), kgo.HeartbeatInterval(ms(j.SessionMs/8)))
	if j.Group == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	session, err := kgo.NewGroupTransactSession(options...)
	must(err)
	defer session.Close()
	if err := j.initialize(session.Client()); err != nil {
		return err
	}
	end := func(commit kgo.TransactionEndTry) (bool, error) { return session.End(ctx, commit) }
	for number := 0; ; number++ {
		name := fmt.Sprintf("%s/%d", j.Process, number)
		var records []*kgo.Record
		for index, input := range poll(session.Client(), copiesMax) {
			records = append(records, record("sink", input.Partition, fmt.Sprintf("%s/%d %s", name, index, input.Value)))
		}
		if err := session.Begin(); err != nil {
			return err
		}
		// After an error, only the group coordinator knows the offsets at which to continue.
		if err := j.transact(session.Client(), name, records, end); err != nil {
			return err
		}
	}
}

// read reads both topics with read_committed.
func (j job) read() error {
	client, err := kgo.NewClient(append(j.options(), j.consumerOptions("source", "sink")...)...)
	must(err)
	for {
		var seen [][]any
		for _, found := range poll(client, -1) {
			seen = append(seen, []any{place(found), found.Offset, string(found.Value)})
		}
		say(event{"event": "read", "process": j.Process, "records": seen})
		time.Sleep(ms(j.PaceMs / 4))
	}
}

func (j job) initialize(client *kgo.Client) error {
	say(event{"event": "start", "process": j.Process, "id": j.Name, "group": j.Group})
	if _, _, err := client.ProducerID(ctx); err != nil {
		return err
	}
	say(event{"event": "ready", "process": j.Process})
	return nil
}

// transact writes the records in two steps, so that a late request can fall between them, and calls `end`.
func (j job) transact(client *kgo.Client, name string, records []*kgo.Record, end func(kgo.TransactionEndTry) (bool, error)) error {
	var planned [][]string
	for _, each := range records {
		planned = append(planned, []string{place(each), string(each.Value)})
	}
	say(event{"event": "begin", "process": j.Process, "transaction": name, "records": planned})
	var offsets []int64
	for _, half := range [][]*kgo.Record{records[:len(records)/2], records[len(records)/2:]} {
		if err := client.ProduceSync(ctx, half...).FirstErr(); err != nil {
			return err
		}
		for _, each := range half {
			offsets = append(offsets, each.Offset)
		}
		time.Sleep(rand.N(ms(j.PaceMs)))
	}
	commit := rand.Float64() >= j.AbortRate
	if commit {
		say(event{"event": "commit", "transaction": name, "offsets": offsets})
	}
	began := time.Now()
	committed, err := end(kgo.TransactionEndTry(commit))
	if err != nil {
		return err
	}
	say(event{"event": "end", "transaction": name, "committed": committed})
	if j.Protocol == 1 && !j.KeepsEpoch && time.Since(began) >= ms(j.RequestMs/2) {
		return errors.New("a request may still be on its way, so the next transaction needs a new epoch")
	}
	return nil
}

func (j job) options() []kgo.Opt {
	return []kgo.Opt{
		kgo.SeedBrokers(strings.Split(j.Bootstrap, ",")...),
		kgo.Dialer(dial),
		kgo.ClientID("torn-" + j.Name),
		kgo.RequestTimeoutOverhead(ms(j.RequestMs)),
		kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }),
		kgo.MetadataMinAge(500 * time.Millisecond),
		// The proxy accepts a connection before it knows that the broker is down.
		kgo.AlwaysRetryEOF(),
		kgo.DisableClientMetrics(),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelError, func() string { return j.Process + " " })),
	}
}

func (j job) producerOptions() []kgo.Opt {
	versions := kversion.Stable()
	if j.Protocol == 1 {
		versions.SetMaxKeyVersion(kmsg.EndTxn.Int16(), 4)
	}
	return append(j.options(), kgo.MaxVersions(versions),
		kgo.TransactionalID(j.Name), kgo.TransactionTimeout(ms(j.TransactionMs)), kgo.ProduceRequestTimeout(ms(j.RequestMs/2)),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
}

func (j job) consumerOptions(topics ...string) []kgo.Opt {
	return []kgo.Opt{
		kgo.ConsumeTopics(topics...), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(ms(j.PaceMs)),
	}
}

// poll waits for records. The client recovers from errors by itself.
func poll(client *kgo.Client, recordsMax int) []*kgo.Record {
	for {
		fetches := client.PollRecords(ctx, recordsMax)
		fetches.EachError(func(topic string, partition int32, err error) { log.Println(topic, partition, err) })
		if records := fetches.Records(); len(records) > 0 {
			return records
		}
	}
}

func record(topic string, partition int32, value string) *kgo.Record {
	return &kgo.Record{Topic: topic, Partition: partition, Key: padding, Value: []byte(value)}
}

func place(record *kgo.Record) string { return fmt.Sprintf("%s-%d", record.Topic, record.Partition) }

func ms(count int) time.Duration { return time.Duration(count) * time.Millisecond }

// say appends an event to the history with a single write.
func say(e event) { must(json.NewEncoder(os.Stdout).Encode(e)) }

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
