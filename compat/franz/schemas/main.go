// franz-go's client of the schema registry, as a `Program` of compat/schemas/steps/clients.py.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/sr"
)

type reference struct {
	Name   string `json:"name"`
	Schema string `json:"schema"`
}

// content is a record without its framing: the data, and the schemas that describe it.
type content struct {
	Format     sr.SchemaType `json:"format"`
	Schema     string        `json:"schema"`
	References []reference   `json:"references"`
	Index      []int         `json:"index"`
	Payload    []byte        `json:"payload"`
}

// record is the value of a record, and the value of the header with the GUID if there is one.
type record struct {
	Data   []byte `json:"data"`
	Header []byte `json:"header"`
}

type request struct {
	Action, URL, User, Password, Topic string
	InHeader                           bool
	content
	record
}

var framing sr.ConfluentHeader

func main() {
	requests, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var next request
		if err := requests.Decode(&next); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		answer, err := perform(context.Background(), next)
		if refusal, ok := errors.AsType[*sr.ResponseError](err); ok {
			answer = map[string]any{"status": refusal.StatusCode, "message": refusal.Message}
		} else if err != nil {
			log.Fatal(err)
		}
		if err := answers.Encode(answer); err != nil {
			log.Fatal(err)
		}
	}
}

func perform(ctx context.Context, next request) (any, error) {
	options := []sr.ClientOpt{sr.URLs(next.URL)}
	if next.User != "" {
		options = append(options, sr.BasicAuth(next.User, next.Password))
	}
	client, err := sr.NewClient(options...)
	if err != nil {
		return nil, err
	}
	if next.Action == "write" {
		return write(ctx, client, next)
	}
	return read(ctx, client, next)
}

func write(ctx context.Context, client *sr.Client, next request) (record, error) {
	schema := sr.Schema{Schema: next.Schema, Type: next.Format}
	for _, part := range next.References {
		created, err := client.CreateSchema(ctx, part.Name, sr.Schema{Schema: part.Schema, Type: next.Format})
		if err != nil {
			return record{}, err
		}
		schema.References = append(schema.References, sr.SchemaReference{Name: part.Name, Subject: part.Name, Version: created.Version})
	}
	created, err := client.CreateSchema(ctx, next.Topic+"-value", schema)
	if err != nil {
		return record{}, err
	}
	if next.InHeader {
		header, err := framing.AppendEncodeGUID(nil, created.GUID, next.Index)
		return record{Data: next.Payload, Header: header}, err
	}
	prefix, err := framing.AppendEncode(nil, created.ID, next.Index)
	return record{Data: append(prefix, next.Payload...)}, err
}

func read(ctx context.Context, client *sr.Client, next request) (content, error) {
	if next.Format == sr.TypeProtobuf {
		ctx = sr.WithParams(ctx, sr.Format("serialized"))
	}
	schema, rest, err := findSchema(ctx, client, append(next.Header, next.Data...))
	if err != nil {
		return content{}, err
	}
	found := content{Format: schema.Type, Schema: schema.Schema, Payload: rest}
	for _, named := range schema.References {
		part, err := client.SchemaByVersion(ctx, named.Subject, named.Version)
		if err != nil {
			return content{}, err
		}
		found.References = append(found.References, reference{named.Name, part.Schema.Schema})
	}
	if schema.Type == sr.TypeProtobuf {
		found.Index, found.Payload, err = framing.DecodeIndex(rest, 0)
	}
	return found, err
}

// findSchema returns the schema whose id or GUID begins the data, and the data after that.
func findSchema(ctx context.Context, client *sr.Client, data []byte) (sr.Schema, []byte, error) {
	id, guid, rest, err := framing.DecodeIDOrGUID(data)
	if err != nil {
		return sr.Schema{}, nil, err
	}
	if guid != "" {
		found, err := client.SchemaByGUID(ctx, guid)
		return found.Schema, rest, err
	}
	schema, err := client.SchemaByID(ctx, id)
	return schema, rest, err
}
