package kafkago

import (
	"slices"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"

	"chronik.test/clients/common"
)

func join(t *testing.T, group, topic string) *kafka.Reader {
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: common.Bootstrap(), GroupID: group, Topic: topic, MaxWait: MaxWait,
		HeartbeatInterval: 200 * time.Millisecond, JoinGroupBackoff: 100 * time.Millisecond,
	})
	t.Cleanup(func() { reader.Close() })
	return reader
}

// awaitShares waits until the members of a stable group have these numbers of partitions.
func awaitShares(t *testing.T, group string, expected ...int) {
	t.Helper()
	admin := client(t)
	must(t, common.Eventually(func() bool {
		response, err := admin.DescribeGroups(t.Context(), &kafka.DescribeGroupsRequest{GroupIDs: []string{group}})
		if err != nil || response.Groups[0].GroupState != "Stable" {
			return false
		}

		var shares []int
		for _, member := range response.Groups[0].Members {
			for _, topic := range member.MemberAssignments.Topics {
				shares = append(shares, len(topic.Partitions))
			}
		}
		return slices.Equal(shares, expected)
	}))
}

// consume joins a group, commits count messages, and leaves. It returns their offsets.
func consume(t *testing.T, group, topic string, count int) []int64 {
	t.Helper()
	member := join(t, group, topic)
	messages, err := fetch(member, count)
	must(t, err)
	must(t, member.CommitMessages(t.Context(), messages...))
	must(t, member.Close())
	return offsets(messages)
}

func TestTwoMembersShareAndOneInheritsAll(t *testing.T) {
	topic := makeTopic(t, 4, nil)
	group := common.Unique("group")

	join(t, group, topic)
	second := join(t, group, topic)
	awaitShares(t, group, 2, 2)

	must(t, second.Close())
	awaitShares(t, group, 4)
}

func TestCommitAndResume(t *testing.T) {
	topic := makeTopic(t, 1, nil)
	group := common.Unique("group")
	must(t, Write(topic, "none", common.Numbers(0, 10)))

	equal(t, consume(t, group, topic, 3), []int64{0, 1, 2})
	equal(t, consume(t, group, topic, 2), []int64{3, 4})

	response, err := client(t).OffsetFetch(t.Context(), &kafka.OffsetFetchRequest{GroupID: group, Topics: map[string][]int{topic: {0}}})
	must(t, err)
	equal(t, response.Topics[topic][0].CommittedOffset, 5)
}

func TestGroupsAreListedAndDeleted(t *testing.T) {
	group := common.Unique("group")
	admin := client(t)
	isListed := func() bool {
		response, err := admin.ListGroups(t.Context(), &kafka.ListGroupsRequest{})
		must(t, err)
		return slices.ContainsFunc(response.Groups, func(listed kafka.ListGroupsResponseGroup) bool { return listed.GroupID == group })
	}
	remove := func() error {
		response, err := admin.DeleteGroups(t.Context(), &kafka.DeleteGroupsRequest{GroupIDs: []string{group}})
		must(t, err)
		return response.Errors[group]
	}

	member := join(t, group, makeTopic(t, 1, nil))
	awaitShares(t, group, 1)
	must(t, common.Eventually(isListed))
	is(t, remove(), kafka.NonEmptyGroup)

	must(t, member.Close())
	must(t, remove())
	equal(t, isListed(), false)
}
