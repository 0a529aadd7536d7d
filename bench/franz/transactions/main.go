// usage: transactions latency|throughput|failover [FLAGS]
//
// The client of bench/transactions. It takes one measurement with franz-go, and prints the result as
// JSON. It fails at the first record or transaction that fails.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"
)

// No measurement comes near this time, unless a broker hangs.
const timeLimit = 2 * time.Minute

type options struct {
	brokers    []string
	topic      string
	id         string
	window     time.Duration
	pause      time.Duration
	ids        int
	victim     int
	victimsPid int
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run() error {
	modes := map[string]func(context.Context, options) (any, error){"latency": latency, "throughput": throughput, "failover": failover}
	if len(os.Args) < 2 || modes[os.Args[1]] == nil {
		return fmt.Errorf("usage: transactions latency|throughput|failover [FLAGS]")
	}
	var with options
	flags := flag.NewFlagSet(os.Args[1], flag.ExitOnError)
	brokers := flags.String("brokers", "", "addresses, separated by commas")
	flags.StringVar(&with.topic, "topic", "", "a topic with 10 partitions")
	flags.StringVar(&with.id, "id", "", "the transactional id, or the prefix of all; empty for no transactions")
	flags.DurationVar(&with.window, "window", time.Second, "the measured time")
	flags.DurationVar(&with.pause, "pause", 0, "latency: the time between two transactions")
	flags.IntVar(&with.ids, "ids", 0, "failover: the number of transactional ids")
	flags.IntVar(&with.victim, "victim", 0, "failover: the id of the broker to kill")
	flags.IntVar(&with.victimsPid, "pid", 0, "failover: its process id")
	if err := flags.Parse(os.Args[2:]); err != nil {
		return err
	}
	with.brokers = strings.Split(*brokers, ",")
	within, cancel := context.WithTimeout(context.Background(), timeLimit+with.window)
	defer cancel()
	result, err := modes[os.Args[1]](within, with)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(result)
}
