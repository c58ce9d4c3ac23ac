package kafkago

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"

	"chronik.test/clients/common"
)

func must(t *testing.T, err error) {
	t.Helper()
	is(t, err, nil)
}

func is(t *testing.T, err, expected error) {
	t.Helper()
	if !errors.Is(err, expected) {
		t.Fatalf("got the error %v, expected %v", err, expected)
	}
}

func equal[T any](t *testing.T, got, expected T) {
	t.Helper()
	if !reflect.DeepEqual(got, expected) {
		t.Fatalf("got %v, expected %v", got, expected)
	}
}

func client(t *testing.T) *kafka.Client {
	// The client answers requests for metadata from its cache.
	transport := &kafka.Transport{MetadataTTL: time.Second}
	t.Cleanup(transport.CloseIdleConnections)
	return &kafka.Client{Addr: kafka.TCP(common.Bootstrap()...), Transport: transport, Timeout: timeout}
}

func create(t *testing.T, topic kafka.TopicConfig) error {
	t.Helper()
	response, err := client(t).CreateTopics(t.Context(), &kafka.CreateTopicsRequest{Topics: []kafka.TopicConfig{topic}})
	must(t, err)
	return response.Errors[topic.Topic]
}

func makeTopic(t *testing.T, partitions int, configs map[string]string) string {
	t.Helper()
	topic := kafka.TopicConfig{Topic: common.Unique("kafkago"), NumPartitions: partitions, ReplicationFactor: int(common.Nodes())}
	for name, value := range configs {
		topic.ConfigEntries = append(topic.ConfigEntries, kafka.ConfigEntry{ConfigName: name, ConfigValue: value})
	}
	must(t, create(t, topic))
	awaitPartitions(t, topic.Topic, partitions)
	return topic.Topic
}

// awaitPartitions waits until each node reports this number of partitions.
func awaitPartitions(t *testing.T, topic string, count int) {
	t.Helper()
	for _, address := range common.Bootstrap() {
		connection, err := kafka.Dial("tcp", address)
		must(t, err)
		defer connection.Close()

		must(t, common.Eventually(func() bool {
			// A request that names the topic would create it.
			partitions, err := connection.ReadPartitions()
			found := 0
			for _, partition := range partitions {
				if partition.Topic == topic {
					found++
				}
			}
			return err == nil && found == count
		}))
	}
}

func setConfig(t *testing.T, topic, name, value string) {
	t.Helper()
	response, err := client(t).IncrementalAlterConfigs(t.Context(), &kafka.IncrementalAlterConfigsRequest{
		Resources: []kafka.IncrementalAlterConfigsRequestResource{{
			ResourceType: kafka.ResourceTypeTopic, ResourceName: topic,
			Configs: []kafka.IncrementalAlterConfigsRequestConfig{{Name: name, Value: value}},
		}},
	})
	must(t, err)
	must(t, response.Resources[0].Error)
}

func leader(t *testing.T, topic string) *kafka.Conn {
	t.Helper()
	connection, err := kafka.DialLeader(t.Context(), "tcp", common.Bootstrap()[0], topic, 0)
	must(t, err)
	t.Cleanup(func() { connection.Close() })
	return connection
}

func read(t *testing.T, topic string, offset int64, count int) []kafka.Message {
	t.Helper()
	messages, err := Read(topic, offset, count)
	must(t, err)
	return messages
}

func offsets(messages []kafka.Message) []int64 {
	var found []int64
	for _, message := range messages {
		found = append(found, message.Offset)
	}
	return found
}
