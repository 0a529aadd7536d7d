// usage: security write|read|latency|storm [FLAGS]
//
// The client of bench/security. It takes one measurement, and prints the result as JSON.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"os"
	"time"
)

// No measurement comes near this time, unless a broker hangs.
const timeLimit = 2 * time.Minute

type options struct {
	broker         string
	topic          string
	user, password string
	// Nil for connections without TLS.
	tls       *tls.Config
	records   int
	window    time.Duration
	perSecond int
	nextValue func() []byte
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run() error {
	modes := map[string]func(context.Context, options) (any, error){"write": write, "read": read, "latency": latency, "storm": storm}
	if len(os.Args) < 2 || modes[os.Args[1]] == nil {
		return fmt.Errorf("usage: security write|read|latency|storm [FLAGS]")
	}
	with, err := parse(os.Args[2:])
	if err != nil {
		return err
	}
	within, cancel := context.WithTimeout(context.Background(), timeLimit)
	defer cancel()
	result, err := modes[os.Args[1]](within, with)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(result)
}

func parse(arguments []string) (with options, err error) {
	flags := flag.NewFlagSet("security", flag.ExitOnError)
	flags.StringVar(&with.broker, "broker", "", "the address of a listener")
	flags.StringVar(&with.topic, "topic", "", "a topic that exists")
	flags.StringVar(&with.user, "user", "", "a user of SCRAM-SHA-256; empty for no SASL")
	flags.StringVar(&with.password, "password", "", "the user's password")
	ca := flags.String("ca", "", "a file with the trusted CA; empty for no TLS")
	flags.IntVar(&with.records, "records", 0, "write, read: the number of records")
	flags.DurationVar(&with.window, "window", time.Second, "latency, storm: the measured time")
	flags.IntVar(&with.perSecond, "rate", 0, "latency, storm: records or connections per second")
	values := flags.String("values", "", "write, latency: a file with values, one after the other")
	size := flags.Int("size", len(value), "the size of each value in that file")
	if err = flags.Parse(arguments); err == nil {
		with.nextValue, err = valuesFrom(*values, *size)
	}
	if err == nil && *ca != "" {
		with.tls, err = trusting(*ca, with.broker)
	}
	return with, err
}

// trusting returns a configuration without a session cache, so that each handshake is a full one.
func trusting(ca, broker string) (*tls.Config, error) {
	certificate, err := os.ReadFile(ca)
	if err != nil {
		return nil, err
	}
	host, _, err := net.SplitHostPort(broker)
	// Go would also compute a post-quantum key share, which neither broker uses.
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: host, CurvePreferences: []tls.CurveID{tls.X25519}}
	config.RootCAs.AppendCertsFromPEM(certificate)
	return config, err
}

// paced calls `act` at the rate of the options until their window ends. Calls that are late follow
// each other without a pause.
func paced(with options, act func()) {
	start := time.Now()
	for after := time.Duration(0); after < with.window; after += time.Second / time.Duration(with.perSecond) {
		time.Sleep(time.Until(start.Add(after)))
		act()
	}
}
