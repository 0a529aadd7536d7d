// usage: mirror write|read|lag [FLAGS]
//
// The client of bench/mirrors. It takes one step, and prints the result as JSON.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"
)

// No step comes near this time, unless a broker hangs or a copy lacks records.
const timeLimit = 100 * time.Second

type options struct {
	source, target string
	topic          string
	// The end offset of each partition before the records of this step.
	starts    []int64
	codec     string
	records   int
	perSecond int
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run() error {
	modes := map[string]func(context.Context, options) (any, error){"write": write, "read": read, "lag": lag}
	if len(os.Args) < 2 || modes[os.Args[1]] == nil {
		return errors.New("usage: mirror write|read|lag [FLAGS]")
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
	flags := flag.NewFlagSet("mirror", flag.ExitOnError)
	flags.StringVar(&with.source, "source", "", "write, lag: the address of a broker of the source")
	flags.StringVar(&with.target, "target", "", "read, lag: the address of a broker of the target")
	flags.StringVar(&with.topic, "topic", "", "a topic that exists")
	flags.Func("starts", "the first offset in each partition, like [0,0]", func(text string) error {
		return json.Unmarshal([]byte(text), &with.starts)
	})
	flags.StringVar(&with.codec, "codec", "none", "write, lag: none or lz4")
	flags.IntVar(&with.records, "records", 0, "the number of records")
	flags.IntVar(&with.perSecond, "rate", 1000, "lag: records per second")
	if err = flags.Parse(arguments); err == nil && (len(with.starts) == 0 || with.perSecond < 1) {
		err = errors.New("-starts needs at least one offset, and -rate must be positive")
	}
	return with, err
}
