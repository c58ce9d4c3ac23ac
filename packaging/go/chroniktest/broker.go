// Package chroniktest starts a Kafka-compatible broker for tests.
//
// It runs the program in the variable CHRONIK_BIN, or else the one in PATH.
package chroniktest

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
)

const logLinesShown = 100

// A Broker runs on free ports of 127.0.0.1.
// Its processes and data are removed by [Broker.Stop], and when the test process ends in any way.
type Broker struct {
	// Addresses has HOST:PORT of each node, for clients that take a list.
	Addresses []string
	// BootstrapServers is the value of bootstrap.servers for clients.
	BootstrapServers string
	// ConsoleURL is the address of the web console, the health checks and the metrics of the first node.
	ConsoleURL string
	// SchemaRegistryURL is the address of the schema registry of the first node; empty if it is disabled.
	SchemaRegistryURL string
	// Warnings are those of the start, such as a configuration key without effect.
	Warnings []string

	process *process
	logs    []string
}

// node is an element of the array that the program prints when it is ready.
type node struct {
	Address  string
	Admin    string
	Registry string
	Log      string
}

// Start returns a ready broker that ends with the test. A failed start fails the test.
// The output of a failed test contains the log of the broker.
func Start(t testing.TB, options ...Option) *Broker {
	t.Helper()

	broker, err := New(options...)
	if err != nil {
		t.Fatal(err)
	}
	for _, warning := range broker.Warnings {
		t.Log("warning:", warning)
	}

	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("Log of the broker at %s:\n%s", broker.BootstrapServers, lastLines(broker.Log()))
		}
		broker.Stop()
	})
	return broker
}

// New returns a ready broker that belongs to no test, as in TestMain. The caller ends it with [Broker.Stop].
func New(options ...Option) (*Broker, error) {
	settings := newSettings(options)
	process, err := startProcess(settings.arguments())
	if err != nil {
		return nil, fmt.Errorf("the broker did not start: %w", err)
	}

	broker := &Broker{process: process}
	output, err := process.awaitReady(settings.timeout)
	if err == nil {
		err = broker.parse(output)
	}
	if err != nil {
		process.stop()
		return nil, fmt.Errorf("the broker did not start: %w", err)
	}
	return broker, nil
}

// Log returns the log output of all nodes so far. It is empty after [Broker.Stop].
func (b *Broker) Log() string {
	var log strings.Builder
	for _, path := range b.logs {
		if content, err := os.ReadFile(path); err == nil {
			log.Write(content)
		}
	}
	return log.String()
}

// Stop ends the broker and deletes its data. Further calls do nothing.
func (b *Broker) Stop() {
	b.process.stop()
}

// parse fills the fields from the output of the program: its messages, and then a JSON array.
func (b *Broker) parse(output string) error {
	messages, elements, _ := strings.Cut("\n"+output, "\n[\n")
	for _, message := range strings.Split(messages, "\n") {
		if warning, found := strings.CutPrefix(message, "warning: "); found {
			b.Warnings = append(b.Warnings, warning)
		}
	}

	var nodes []node
	if err := json.Unmarshal([]byte("["+elements), &nodes); err != nil || len(nodes) == 0 {
		return fmt.Errorf("the program printed no addresses: %s", output)
	}
	for _, node := range nodes {
		b.Addresses = append(b.Addresses, node.Address)
		b.logs = append(b.logs, node.Log)
	}

	b.BootstrapServers = strings.Join(b.Addresses, ",")
	b.ConsoleURL = nodes[0].Admin
	b.SchemaRegistryURL = nodes[0].Registry
	return nil
}

func lastLines(log string) string {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	return strings.Join(lines[max(0, len(lines)-logLinesShown):], "\n")
}
