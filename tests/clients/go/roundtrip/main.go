// The franz-go client of security/test_cluster.py, which describes its environment and output.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const partitions = 3

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func security() []kgo.Opt {
	authority, err := os.ReadFile(os.Getenv("CA"))
	check(err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(authority)
	method, secret := os.Getenv("METHOD"), os.Getenv("SECRET")
	if method == "certificate" {
		certificate, err := tls.LoadX509KeyPair(secret, secret)
		check(err)
		config.Certificates = []tls.Certificate{certificate}
		return []kgo.Opt{kgo.DialTLSConfig(config)}
	}
	mechanisms := map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: "alice", Pass: secret}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{User: "alice", Pass: secret}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: "alice", Pass: secret}.AsSha512Mechanism(),
		"OAUTHBEARER":   oauth.Auth{Token: secret}.AsMechanism(),
	}
	return []kgo.Opt{kgo.DialTLSConfig(config), kgo.SASL(mechanisms[method])}
}

func main() {
	ctx, topic := context.Background(), os.Getenv("TOPIC")
	client, err := kgo.NewClient(append(security(),
		kgo.SeedBrokers(strings.Split(os.Getenv("BOOTSTRAP"), ",")...), kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic))...)
	check(err)
	defer client.Close()
	for partition := range int32(partitions) {
		check(client.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: partition, Value: fmt.Append(nil, partition)}).FirstErr())
	}
	for read := 0; read < partitions; {
		for _, record := range client.PollFetches(ctx).Records() {
			fmt.Printf("read %s\n", record.Value)
			read++
		}
	}
}
