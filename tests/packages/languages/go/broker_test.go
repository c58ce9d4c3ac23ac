package application

import (
	"context"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"chronik.test/chronik-stream/chroniktest"
	"github.com/twmb/franz-go/pkg/kgo"
)

var shared *chroniktest.Broker

func TestMain(m *testing.M) {
	var err error
	if shared, err = chroniktest.New(chroniktest.Topics("orders")); err != nil {
		log.Fatal(err)
	}
	defer shared.Stop()

	m.Run()
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func expect(t *testing.T, text, part string) {
	t.Helper()
	if !strings.Contains(text, part) {
		t.Fatalf("%q lacks %q", text, part)
	}
}

func get(url string) string {
	response := must(http.Get(url))
	defer response.Body.Close()
	return response.Status + " " + string(must(io.ReadAll(response.Body)))
}

func readsFirstRecord(t *testing.T, broker *chroniktest.Broker) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client := must(kgo.NewClient(kgo.SeedBrokers(broker.Addresses...), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders")))
	defer client.Close()

	must(client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(t.Name())}).First())
	records := client.PollFetches(ctx).Records()
	if len(records) != 1 || string(records[0].Value) != t.Name() {
		t.Fatalf("found %v", records)
	}
}

func TestTheBrokerOfTestMain(t *testing.T) {
	readsFirstRecord(t, shared)
}

func TestParallelTestsHaveTheirOwnBrokers(t *testing.T) {
	for _, name := range []string{"first", "second", "third"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			readsFirstRecord(t, chroniktest.Start(t, chroniktest.Topics("orders")))
		})
	}
}

func TestOptionsApplyAndTheBrokerEndsWithItsTest(t *testing.T) {
	folder := t.TempDir()
	setup := filepath.Join(folder, "setup.yaml")
	must(0, os.WriteFile(filepath.Join(folder, "order.avsc"), []byte(`"string"`), 0o600))
	must(0, os.WriteFile(setup, []byte("schemas: [{subject: a, file: order.avsc}]"), 0o600))

	var broker *chroniktest.Broker
	t.Run("user", func(t *testing.T) {
		broker = chroniktest.Start(t, chroniktest.Apply(setup), chroniktest.Nodes(2), chroniktest.Config("num.io.threads", "3"))

		expect(t, broker.BootstrapServers, ",")
		expect(t, get(broker.SchemaRegistryURL+"/subjects"), `["a"]`)
		expect(t, get(broker.ConsoleURL+"/readyz"), "200 OK")
		expect(t, broker.Warnings[0], "num.io.threads")
		expect(t, broker.Log(), "storage opened")
	})

	if broker.Log() != "" {
		t.Fatal("the data remains")
	}
	broker.Stop()
}

func TestFailing(t *testing.T) {
	if os.Getenv("RUN_FAILING") == "" {
		t.Skip("it fails on purpose")
	}

	t.Run("assertion", func(t *testing.T) {
		chroniktest.Start(t)
		t.Fail()
	})
	t.Run("start", func(t *testing.T) {
		chroniktest.Start(t, chroniktest.Config("num.partition", "3"))
	})
}
