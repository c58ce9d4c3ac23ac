package kafkago

import (
	"testing"

	"github.com/segmentio/kafka-go"

	"chronik.test/clients/common"
)

func awaitConfig(t *testing.T, topic, name, value string) {
	t.Helper()
	admin := client(t)
	resources := []kafka.DescribeConfigRequestResource{{ResourceType: kafka.ResourceTypeTopic, ResourceName: topic, ConfigNames: []string{name}}}
	must(t, common.Eventually(func() bool {
		response, err := admin.DescribeConfigs(t.Context(), &kafka.DescribeConfigsRequest{Resources: resources})
		must(t, err)
		must(t, response.Resources[0].Error)
		return response.Resources[0].ConfigEntries[0].ConfigValue == value
	}))
}

func TestConfigsAreDescribedAndChanged(t *testing.T) {
	topic := makeTopic(t, 1, map[string]string{"retention.ms": "86400000"})
	awaitConfig(t, topic, "retention.ms", "86400000")

	setConfig(t, topic, "retention.ms", "-1")
	awaitConfig(t, topic, "retention.ms", "-1")
}

func TestATopicGrowsAndIsDeleted(t *testing.T) {
	topic := makeTopic(t, 2, nil)
	admin := client(t)

	grown, err := admin.CreatePartitions(t.Context(), &kafka.CreatePartitionsRequest{Topics: []kafka.TopicPartitionsConfig{{Name: topic, Count: 3}}})
	must(t, err)
	must(t, grown.Errors[topic])
	awaitPartitions(t, topic, 3)

	deleted, err := admin.DeleteTopics(t.Context(), &kafka.DeleteTopicsRequest{Topics: []string{topic}})
	must(t, err)
	must(t, deleted.Errors[topic])
	awaitPartitions(t, topic, 0)
}

func TestErrorsOfCreation(t *testing.T) {
	for expected, topic := range map[kafka.Error]kafka.TopicConfig{
		kafka.TopicAlreadyExists:       {Topic: makeTopic(t, 1, nil), NumPartitions: 1, ReplicationFactor: 1},
		kafka.InvalidTopic:             {Topic: "a b", NumPartitions: 1, ReplicationFactor: 1},
		kafka.InvalidPartitionNumber:   {Topic: common.Unique("kafkago"), NumPartitions: 0, ReplicationFactor: 1},
		kafka.InvalidReplicationFactor: {Topic: common.Unique("kafkago"), NumPartitions: 1, ReplicationFactor: 9},
	} {
		is(t, create(t, topic), expected)
	}
}
