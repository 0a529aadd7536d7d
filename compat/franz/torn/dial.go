package main

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"
)

// errRefused is a refused connection that franz-go treats as temporary.
type errRefused struct{}

func (errRefused) Error() string   { return "connection refused" }
func (errRefused) Temporary() bool { return true }

// dial marks a refused connection as temporary, so that franz-go uses all its retries. Otherwise it
// gives up a request as soon as it has chosen the same stopped broker twice in a row.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	connection, err := (&net.Dialer{Timeout: 10 * time.Second}).DialContext(ctx, network, address)
	var failure *net.OpError
	if errors.Is(err, syscall.ECONNREFUSED) && errors.As(err, &failure) {
		failure.Err = errRefused{}
	}
	return connection, err
}
