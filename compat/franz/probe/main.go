// The probe of franz-go. compat/security/cases.py describes probes.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const patience = time.Minute

type testCase struct {
	Name, Address, Protocol, Topic, Group string
	Ca, Keystore                          string
	Mechanism, User, Password, Token      string
	Transaction                           string
	PauseMs                               int `json:"pause_ms"`
	Partitions                            int
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func (c testCase) connect(options ...kgo.Opt) *kgo.Client {
	options = append(options, kgo.SeedBrokers(c.Address), kgo.MetadataMinAge(100*time.Millisecond))
	if strings.HasSuffix(c.Protocol, "SSL") {
		config := &tls.Config{RootCAs: x509.NewCertPool()}
		config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(c.Ca)))
		if c.Keystore != "" {
			// With `Certificates`, Go would not present a certificate of an unknown CA.
			certificate := must(tls.LoadX509KeyPair(c.Keystore, c.Keystore))
			config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &certificate, nil }
		}
		options = append(options, kgo.DialTLSConfig(config))
	}
	mechanisms := map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: c.User, Pass: c.Password}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{User: c.User, Pass: c.Password}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: c.User, Pass: c.Password}.AsSha512Mechanism(),
		"OAUTHBEARER":   oauth.Auth{Token: c.Token}.AsMechanism(),
	}
	if c.Mechanism != "" {
		options = append(options, kgo.SASL(mechanisms[c.Mechanism]))
	}
	return must(kgo.NewClient(options...))
}

func (c testCase) write(within context.Context) error {
	options := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner())}
	if c.Transaction != "" {
		options = append(options, kgo.TransactionalID(c.Transaction))
	}
	if c.PauseMs > 0 {
		options = append(options, kgo.DisableIdempotentWrite(), kgo.RecordRetries(0))
	}
	client := c.connect(options...)
	defer client.Close()
	// A producer would repeat a refused connection until its records expire.
	if err := client.Ping(within); err != nil {
		return err
	}
	if c.Transaction != "" {
		return c.writeTransaction(within, client)
	}
	if err := c.writeToEachPartition(within, client); err != nil || c.PauseMs == 0 {
		return err
	}
	time.Sleep(time.Duration(c.PauseMs) * time.Millisecond)
	return c.writeToEachPartition(within, client)
}

func (c testCase) writeTransaction(within context.Context, client *kgo.Client) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := c.writeToEachPartition(within, client); err != nil {
		return err
	}
	return client.EndTransaction(within, kgo.TryCommit)
}

func (c testCase) writeToEachPartition(within context.Context, client *kgo.Client) error {
	var records []*kgo.Record
	for partition := range int32(c.Partitions) {
		records = append(records, &kgo.Record{Topic: c.Topic, Partition: partition, Value: []byte(c.Name)})
	}
	return client.ProduceSync(within, records...).FirstErr()
}

func (c testCase) read(within context.Context) error {
	client := c.connect(kgo.ConsumerGroup(c.Group), kgo.ConsumeTopics(c.Topic), kgo.FetchMaxWait(200*time.Millisecond))
	defer client.Close()
	missing := c.Partitions
	if c.PauseMs > 0 {
		missing *= 2
	}
	for missing > 0 {
		fetches := client.PollFetches(within)
		if err := fetches.Err(); err != nil {
			return err
		}
		for record := range fetches.RecordsAll() {
			if string(record.Value) == c.Name {
				missing--
			}
		}
	}
	return nil
}

func (c testCase) outcome() string {
	within, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := c.write(within); err != nil {
		return "write: " + err.Error()
	}
	if err := c.read(within); err != nil {
		return "read: " + err.Error()
	}
	return "ok"
}

func main() {
	var cases []testCase
	if err := json.Unmarshal(must(os.ReadFile(os.Args[1])), &cases); err != nil {
		log.Fatal(err)
	}
	outcomes := map[string]string{}
	var lock sync.Mutex
	var running sync.WaitGroup
	for _, c := range cases {
		running.Go(func() {
			outcome := c.outcome()
			lock.Lock()
			defer lock.Unlock()
			outcomes[c.Name] = outcome
		})
	}
	running.Wait()
	must(os.Stdout.Write(must(json.Marshal(outcomes))))
}
