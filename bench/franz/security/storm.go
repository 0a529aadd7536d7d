package main

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A connection that takes longer counts as failed.
const connectionTimeLimit = 10 * time.Second

type stormResult struct {
	// The duration of each connection that has succeeded.
	Seconds []float64 `json:"seconds"`
	// The errors of the others.
	Failures []string `json:"failures"`
	// Successful connections per second, until the end of the last one.
	PerSecond float64 `json:"per_second"`
}

// storm opens connections at a fixed rate, whether or not earlier ones have been served.
func storm(_ context.Context, with options) (any, error) {
	// The first connection computes the salted password, and is not measured.
	if err := visit(with); err != nil {
		return nil, err
	}
	result := stormResult{Seconds: []float64{}, Failures: []string{}}
	var lock sync.Mutex
	var running sync.WaitGroup
	start := time.Now()
	paced(with, func() {
		running.Go(func() {
			begun := time.Now()
			err := visit(with)
			lock.Lock()
			defer lock.Unlock()
			if err != nil {
				result.Failures = append(result.Failures, err.Error())
			} else {
				result.Seconds = append(result.Seconds, time.Since(begun).Seconds())
			}
		})
	})
	running.Wait()
	result.PerSecond = float64(len(result.Seconds)) / time.Since(start).Seconds()
	return result, nil
}

// visit does what a client does when it reconnects: it asks for the versions, authenticates, and
// asks for the metadata of its topic.
func visit(with options) error {
	conn, err := net.DialTimeout("tcp", with.broker, connectionTimeLimit)
	if err != nil {
		return err
	}
	if with.tls != nil {
		conn = tls.Client(conn, with.tls)
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(connectionTimeLimit)); err != nil {
		return err
	}
	if _, err := call(conn, &kmsg.ApiVersionsRequest{Version: 2}); err != nil {
		return err
	}
	if _, err := call(conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "SCRAM-SHA-256"}); err != nil {
		return err
	}
	if err := authenticate(conn, with.user, with.password); err != nil {
		return err
	}
	_, err = call(conn, &kmsg.MetadataRequest{Version: 8, Topics: []kmsg.MetadataRequestTopic{{Topic: &with.topic}}})
	return err
}

// call sends a request whose version has no tagged fields, and returns the response.
func call(conn net.Conn, request kmsg.Request) (kmsg.Response, error) {
	if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, 0)); err != nil {
		return nil, err
	}
	var header struct{ Length, CorrelationID uint32 }
	if err := binary.Read(conn, binary.BigEndian, &header); err != nil {
		return nil, err
	}
	body := make([]byte, header.Length-4)
	if _, err := io.ReadFull(conn, body); err != nil {
		return nil, err
	}
	response := request.ResponseKind()
	return response, response.ReadFrom(body)
}

// The salted password, which RFC 5802 allows a client to keep. Computing it for each connection
// would take the client more than a core. Only the first connection, which runs alone, sets it.
var salted []byte

// authenticate performs the exchange of RFC 5802.
func authenticate(conn net.Conn, user, password string) error {
	clientFirst := fmt.Sprintf("n=%s,r=%s", user, rand.Text())
	serverFirst, err := exchange(conn, "n,,"+clientFirst)
	if err != nil {
		return err
	}
	attributes := strings.Split(serverFirst, ",")
	if len(attributes) < 3 {
		return fmt.Errorf("the broker's first message is %q", serverFirst)
	}
	if salted == nil {
		if salted, err = saltPassword(password, attributes[1], attributes[2]); err != nil {
			return err
		}
	}
	clientFinal := "c=biws," + attributes[0]
	clientKey := mac(salted, "Client Key")
	storedKey := sha256.Sum256(clientKey)
	proof := mac(storedKey[:], clientFirst+","+serverFirst+","+clientFinal)
	subtle.XORBytes(proof, proof, clientKey)
	_, err = exchange(conn, clientFinal+",p="+base64.StdEncoding.EncodeToString(proof))
	return err
}

func saltPassword(password, saltAttribute, iterationsAttribute string) ([]byte, error) {
	salt, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(saltAttribute, "s="))
	if err != nil {
		return nil, err
	}
	iterations, err := strconv.Atoi(strings.TrimPrefix(iterationsAttribute, "i="))
	if err != nil {
		return nil, err
	}
	return pbkdf2.Key(sha256.New, password, salt, iterations, sha256.Size)
}

func exchange(conn net.Conn, message string) (string, error) {
	response, err := call(conn, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte(message)})
	if err != nil {
		return "", err
	}
	authenticated := response.(*kmsg.SASLAuthenticateResponse)
	return string(authenticated.SASLAuthBytes), kerr.ErrorForCode(authenticated.ErrorCode)
}

func mac(key []byte, text string) []byte {
	hash := hmac.New(sha256.New, key)
	hash.Write([]byte(text))
	return hash.Sum(nil)
}
