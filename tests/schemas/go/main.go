// The registry client of franz-go, as a program that tests/schemas/serializers.py describes.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

type job struct {
	Action, URL, Format, Topic string
	Register                   bool
	InHeader                   bool `json:"in_header"`
	// The schema of the records with its reference, and the referenced one.
	Schema, Referenced sr.Schema
	Record             json.RawMessage
	Value, Header      []byte
}

type result map[string]any

type order struct {
	ID       int64    `avro:"id" json:"id"`
	Amount   float64  `avro:"amount" json:"amount"`
	Tags     []string `avro:"tags" json:"tags"`
	Customer struct {
		Name  string `avro:"name" json:"name"`
		Level int32  `avro:"loyalty_level" json:"loyalty_level"`
	} `avro:"customer" json:"customer"`
}

var (
	ctx        = context.Background()
	serialized = sr.WithParams(ctx, sr.Format("serialized"))
	framing    sr.ConfluentHeader
)

// check ends the job with an error.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func avroSchema(client *sr.Client, schema sr.Schema) avro.Schema {
	cache := &avro.SchemaCache{}
	for _, reference := range schema.References {
		must(avro.ParseWithCache(must(client.SchemaTextByVersion(ctx, reference.Subject, reference.Version)), "", cache))
	}
	return must(avro.ParseWithCache(schema.Schema, "", cache))
}

// message links the descriptors that the registry has made of the texts.
func message(client *sr.Client, schema sr.Schema, index []int) protoreflect.MessageDescriptor {
	files := []*descriptorpb.FileDescriptorProto{protodesc.ToFileDescriptorProto(timestamppb.File_google_protobuf_timestamp_proto)}
	add := func(name, text string) {
		file := &descriptorpb.FileDescriptorProto{}
		check(proto.Unmarshal(must(base64.StdEncoding.DecodeString(text)), file))
		file.Name = &name
		files = append(files, file)
	}
	for _, reference := range schema.References {
		add(reference.Name, must(client.SchemaByVersion(serialized, reference.Subject, reference.Version)).Schema.Schema)
	}
	add("main", schema.Schema)
	linked := must(protodesc.NewFiles(&descriptorpb.FileDescriptorSet{File: files}))
	return must(linked.FindFileByPath("main")).Messages().Get(index[0])
}

func encode(client *sr.Client, job job) result {
	find := client.LookupSchema
	if job.Register {
		find = client.CreateSchema
	}
	reference := &job.Schema.References[0]
	reference.Version = must(find(ctx, reference.Subject, job.Referenced)).Version
	found := must(find(ctx, job.Topic+"-value", job.Schema))
	var index []int
	payload := []byte(job.Record)
	switch found.Type {
	case sr.TypeAvro:
		var record order
		check(json.Unmarshal(job.Record, &record))
		payload = must(avro.Marshal(avroSchema(client, found.Schema), record))
	case sr.TypeProtobuf:
		index = []int{1}
		record := dynamicpb.NewMessage(message(client, must(client.SchemaByID(serialized, found.ID)), index))
		check(protojson.Unmarshal(job.Record, record))
		payload = must(proto.Marshal(record))
	}
	prefix := must(framing.AppendEncode(nil, found.ID, index))
	if !job.InHeader {
		return result{"value": append(prefix, payload...)}
	}
	guid := must(hex.DecodeString("01" + strings.ReplaceAll(found.GUID, "-", "")))
	return result{"value": payload, "header": append(guid, prefix[5:]...)}
}

func decode(client *sr.Client, job job) result {
	id, guid, payload, err := framing.DecodeIDOrGUID(append(job.Header, job.Value...))
	check(err)
	var schema sr.Schema
	if guid == "" {
		schema = must(client.SchemaByID(serialized, id))
	} else {
		schema = must(client.SchemaByGUID(serialized, guid)).Schema
	}
	switch schema.Type {
	case sr.TypeAvro:
		var record map[string]any
		check(avro.Unmarshal(avroSchema(client, schema), payload, &record))
		return result{"record": record}
	case sr.TypeProtobuf:
		index, rest, err := framing.DecodeIndex(payload, 1)
		check(err)
		record := dynamicpb.NewMessage(message(client, schema, index))
		check(proto.Unmarshal(rest, record))
		payload = must(protojson.MarshalOptions{UseProtoNames: true}.Marshal(record))
	}
	return result{"record": json.RawMessage(payload)}
}

// manage uses the other functions of the client on a subject with one version, and deletes it.
func manage(client *sr.Client, job job) result {
	subject := job.Topic + "-value"
	first := must(client.SchemaByVersion(ctx, subject, -1))
	check(client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFull}, subject)[0].Err)
	check(client.SetMode(ctx, sr.ModeReadOnly, subject)[0].Err)
	found := result{
		"types":      must(client.SupportedTypes(ctx)),
		"contexts":   must(client.Contexts(ctx)),
		"subjects":   must(client.SubjectsByID(ctx, first.ID)),
		"referrers":  must(client.SchemaReferences(ctx, first.References[0].Subject, first.References[0].Version)),
		"ids":        must(client.SchemaIDsByGUID(ctx, first.GUID)),
		"level":      client.Compatibility(ctx, subject)[0].Level,
		"mode":       client.Mode(ctx, subject)[0].Mode,
		"compatible": must(client.CheckCompatibility(ctx, subject, -1, sr.Schema{Schema: `"int"`})).Is,
	}
	check(client.ResetMode(ctx, subject)[0].Err)
	check(client.ResetCompatibility(ctx, subject)[0].Err)
	found["deleted"] = must(client.DeleteSubject(ctx, subject, sr.SoftDelete))
	must(client.DeleteSubject(ctx, subject, sr.HardDelete))
	return found
}

func run(job job) (done result) {
	defer func() {
		if cause := recover(); cause != nil {
			done = result{"error": fmt.Sprint(cause)}
			var response *sr.ResponseError
			if err, isError := cause.(error); isError && errors.As(err, &response) {
				done["code"] = response.ErrorCode
			}
		}
	}()
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(must(os.ReadFile(os.Getenv("TRUSTED"))))
	user, password, _ := strings.Cut(os.Getenv("LOGIN"), ":")
	client := must(sr.NewClient(sr.URLs(job.URL), sr.DialTLSConfig(&tls.Config{RootCAs: trusted}), sr.BasicAuth(user, password)))
	switch job.Action {
	case "encode":
		return encode(client, job)
	case "decode":
		return decode(client, job)
	}
	return manage(client, job)
}

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for input.More() {
		var job job
		check(input.Decode(&job))
		check(output.Encode(run(job)))
	}
}
