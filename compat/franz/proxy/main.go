// A TCP proxy in front of brokers that delays the requests of transactions and loses their responses.
//
//	proxy LISTEN=BROKER...
//
// A delayed request is held until its client gives up and closes the connection. It is delivered a little
// later on its original connection to the broker, when the client has usually begun another transaction.
// Only requests whose client id begins with "torn" are disturbed, because brokers of Apache Kafka also
// reach each other through the proxy. Each fault, and the first use of each version of an API, is printed
// as an event of compat/torn/history.py.
package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// A request is held no longer, even if its client still waits. Several request timeouts of the clients.
	holdMax = 10 * time.Second
	// The longest time from the end of the client's connection to the delivery. About three transactions.
	latenessMax = 2 * time.Second
	// The time that a broker gets for the last requests of a connection whose client has gone.
	drainTime = 10 * time.Second
)

// The probability that a request is delayed. Half as many requests lose their response.
var delayRates = map[kmsg.Key]float64{
	kmsg.Produce:            0.02,
	kmsg.InitProducerID:     0.04,
	kmsg.AddPartitionsToTxn: 0.01,
	kmsg.AddOffsetsToTxn:    0.02,
	kmsg.TxnOffsetCommit:    0.06,
	kmsg.EndTxn:             0.08,
}

// The set of the APIs that were used so far, with their versions.
var used sync.Map

// frame is a request or a response with its length.
type frame []byte

func (f frame) key() kmsg.Key { return kmsg.Key(binary.BigEndian.Uint16(f[4:])) }

func (f frame) isOfWorker() bool { return len(f) > 14 && bytes.HasPrefix(f[14:], []byte("torn")) }

func (f frame) report(event string) {
	fmt.Printf(`{"event":%q,"api":%q,"version":%d}`+"\n", event, f.key().Name(), binary.BigEndian.Uint16(f[6:]))
}

// link is a connection of a client together with its connection to the broker.
type link struct {
	client, broker net.Conn
	clientGone     chan struct{}
	// The requests whose responses will be lost, by correlation id.
	doomed sync.Map
}

func main() {
	for _, route := range os.Args[1:] {
		from, to, _ := strings.Cut(route, "=")
		listener, err := net.Listen("tcp", from)
		if err != nil {
			log.Fatal(err)
		}
		go accept(listener, to)
	}
	select {}
}

func accept(listener net.Listener, address string) {
	for {
		client, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go serve(client, address)
	}
}

func serve(client net.Conn, address string) {
	broker, err := net.Dial("tcp", address)
	if err != nil {
		client.Close()
		return
	}
	l := &link{client: client, broker: broker, clientGone: make(chan struct{})}
	// The queue lets the reader see the end of the connection while a request is held.
	requests := make(chan frame, 1024)
	go l.readRequests(requests)
	go l.forwardResponses()
	for request := range requests {
		l.disturb(request)
		broker.Write(request) // forwardResponses notices a broken connection
	}
	time.Sleep(drainTime)
	broker.Close()
}

func (l *link) readRequests(requests chan<- frame) {
	defer close(requests)
	defer close(l.clientGone)
	reader := bufio.NewReader(l.client)
	for request := read(reader); request != nil; request = read(reader) {
		requests <- request
	}
}

func (l *link) disturb(request frame) {
	if !request.isOfWorker() {
		return
	}
	if _, known := used.LoadOrStore(string(request[4:8]), true); !known {
		request.report("used")
	}
	switch rate, dice := delayRates[request.key()], rand.Float64(); {
	case dice < rate:
		select {
		case <-l.clientGone:
			time.Sleep(rand.N(latenessMax))
		case <-time.After(holdMax):
		}
		request.report("delayed")
	case dice < 1.5*rate:
		l.doomed.Store(string(request[8:12]), request)
	}
}

// forwardResponses ends the client's connection in place of a lost response.
func (l *link) forwardResponses() {
	defer l.client.Close()
	reader := bufio.NewReader(l.broker)
	for response := read(reader); response != nil; response = read(reader) {
		if request, isDoomed := l.doomed.Load(string(response[4:8])); isDoomed {
			request.(frame).report("unanswered")
			l.client.Close()
		}
		l.client.Write(response) // readRequests notices a broken connection
	}
}

// read returns the next frame, or nil at the end of the connection.
func read(reader *bufio.Reader) frame {
	length, err := reader.Peek(4)
	if err != nil {
		return nil
	}
	next := make(frame, 4+binary.BigEndian.Uint32(length))
	if _, err := io.ReadFull(reader, next); err != nil {
		return nil
	}
	return next
}
