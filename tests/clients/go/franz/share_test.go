package franz

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik.test/clients/common"
)

// makeShareGroup names a group that starts at the first record.
func makeShareGroup(t *testing.T, configs map[string]string) string {
	t.Helper()
	group := common.Unique("queue")
	configs["share.auto.offset.reset"] = "earliest"
	configureGroup(t, group, configs)
	return group
}

func configureGroup(t *testing.T, group string, configs map[string]string) {
	t.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	for key, value := range configs {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	response, err := request.RequestWith(deadline(t), client(t))
	must(t, err)
	must(t, kerr.ErrorForCode(response.Resources[0].ErrorCode))
}

type shareMember struct {
	*kgo.Client
	results chan error
}

func joinShare(t *testing.T, group, topic string, options ...kgo.Opt) *shareMember {
	t.Helper()
	m := &shareMember{results: make(chan error, 64)}
	m.Client = client(t, append([]kgo.Opt{
		kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(50 * time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { m.results <- results.Error() }),
	}, options...)...)
	return m
}

// expect checks the next records, each as value#delivery count.
func (m *shareMember) expect(t *testing.T, wanted ...string) []*kgo.Record {
	t.Helper()
	records, got := poll(t, m.Client, len(wanted)), []string{}
	for _, record := range records {
		got = append(got, fmt.Sprintf("%s#%d", record.Value, record.DeliveryCount()))
	}
	equal(t, fmt.Sprint(got), fmt.Sprint(wanted))
	return records
}

// acknowledge gives each record its status, and checks the response of the broker.
func (m *shareMember) acknowledge(t *testing.T, records []*kgo.Record, statuses ...kgo.AckStatus) {
	t.Helper()
	for at, status := range statuses {
		records[at].Ack(status)
	}
	must(t, m.FlushAcks(deadline(t)))
	equal(t, len(m.results) > 0, true)
	for len(m.results) > 0 {
		must(t, <-m.results)
	}
}

func TestOnlyReleasedRecordsReturn(t *testing.T) {
	topic, group := makeTopic(t, 1, nil), makeShareGroup(t, map[string]string{})
	must(t, send(t, topic, 0, common.Numbers(0, 3)))
	first := joinShare(t, group, topic)
	first.acknowledge(t, first.expect(t, "0#1", "1#1", "2#1"), kgo.AckAccept, kgo.AckRelease, kgo.AckReject)
	first.acknowledge(t, first.expect(t, "1#2"), kgo.AckAccept)
	first.Close()
	must(t, send(t, topic, 0, common.Numbers(3, 4)))
	joinShare(t, group, topic).expect(t, "3#1")
}

func TestALockExpiresUnlessItIsRenewed(t *testing.T) {
	topic, group := makeTopic(t, 1, nil), makeShareGroup(t, map[string]string{"share.record.lock.duration.ms": "4000"})
	must(t, send(t, topic, 0, common.Numbers(0, 2)))
	// With a strict limit, the client fetches only during a poll.
	holder := joinShare(t, group, topic, kgo.ShareMaxRecordsStrict())
	held := holder.expect(t, "0#1", "1#1")
	waiting := joinShare(t, group, topic)
	var returned []*kgo.Record
	must(t, common.Eventually(func() bool {
		holder.acknowledge(t, held, kgo.AckRenew)
		ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
		defer cancel()
		returned = waiting.PollFetches(ctx).Records()
		return len(returned) > 0
	}))
	equal(t, fmt.Sprint(len(returned), returned[0].Offset, returned[0].DeliveryCount()), "1 1 2")
	holder.acknowledge(t, held, kgo.AckAccept)
}

func TestAMemberContinuesAfterARefusedAcknowledgement(t *testing.T) {
	if strings.HasPrefix(os.Getenv("TARGET"), "kafka") {
		t.Skip("Kafka's error names broker 0 as the leader, and franz-go follows it")
	}
	topic, group := makeTopic(t, 1, nil), makeShareGroup(t, map[string]string{"share.record.lock.duration.ms": "1000"})
	must(t, send(t, topic, 0, common.Numbers(0, 1)))
	late := joinShare(t, group, topic, kgo.ShareMaxRecordsStrict())
	held := late.expect(t, "0#1")
	other := joinShare(t, group, topic)
	other.expect(t, "0#2")
	other.Close()
	held[0].Ack(kgo.AckAccept)
	must(t, late.FlushAcks(deadline(t)))
	is(t, <-late.results, kerr.InvalidRecordState)
	must(t, send(t, topic, 0, common.Numbers(1, 2)))
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	for offset := int64(0); offset != 1; {
		fetches := late.PollFetches(ctx)
		must(t, fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) { offset = max(offset, record.Offset) })
	}
}

func TestDeadLettersAreCopies(t *testing.T) {
	topic, letters, enabled := makeTopic(t, 1, nil), common.Unique("dlq.franz"), "true"
	_, err := admin(t).CreateTopic(deadline(t), 1, common.Nodes(), map[string]*string{"errors.deadletterqueue.group.enable": &enabled}, letters)
	must(t, err)
	group := makeShareGroup(t, map[string]string{
		"errors.deadletterqueue.topic.name": letters, "errors.deadletterqueue.copy.record.enable": "true", "share.delivery.count.limit": "2",
	})
	must(t, send(t, topic, 0, common.Numbers(0, 3), codec("zstd")))
	m := joinShare(t, group, topic)
	m.acknowledge(t, m.expect(t, "0#1", "1#1", "2#1"), kgo.AckAccept, kgo.AckReject, kgo.AckRelease)
	m.acknowledge(t, m.expect(t, "2#2"), kgo.AckRelease)
	values := map[string]bool{}
	for _, letter := range read(t, letters, kgo.NewOffset().At(0), 2) {
		values[string(letter.Value)] = true
	}
	equal(t, fmt.Sprint(values), "map[1:true 2:true]")
}
