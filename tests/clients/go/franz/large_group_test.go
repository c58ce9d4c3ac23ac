package franz

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik.test/clients/common"
)

const (
	// group.share.max.size
	largestShareGroup = 200
	connections       = 20
)

var largeGroup = map[bool]int{false: 500, true: 10_000}[os.Getenv("LONG") != ""]

// forAllMembers calls the function for each number of a member, on several connections at once.
func forAllMembers(t *testing.T, clients []*kgo.Client, call func(context.Context, *kgo.Client, int) error) {
	t.Helper()
	ctx, failures := deadline(t), make([]error, len(clients))
	var running sync.WaitGroup
	for first, cl := range clients {
		running.Go(func() {
			for number := first; number < largeGroup && failures[first] == nil; number += len(clients) {
				failures[first] = call(ctx, cl, number)
			}
		})
	}
	running.Wait()
	must(t, errors.Join(failures...))
}

func connect(t *testing.T) (clients []*kgo.Client) {
	for range connections {
		clients = append(clients, client(t))
	}
	return clients
}

// The name has the same hash code, and so the same coordinator shard, with both endings.
const ending, endingWithSameHash = "Aa", "BB"

func TestALargeGroupLeavesAnotherGroupAlone(t *testing.T) {
	const partitions = 50
	topic, stem, clients := makeTopic(t, partitions, nil), common.Unique("large"), connect(t)
	group, other := stem+ending, stem+endingWithSameHash
	// The default interval, and the longest session: a member sends its next heartbeat after those of all others.
	configureGroup(t, group, map[string]string{"consumer.assignment.interval.ms": "1000", "consumer.session.timeout.ms": "60000"})
	bystander := join(t, other, topic, kgo.ServerSideBalancer())
	settle(t, partitions, bystander)
	bystanderID, bystanderEpoch := bystander.GroupMetadata()

	epochs, owned := make([]int32, largeGroup), make([][]kmsg.ConsumerGroupHeartbeatRequestTopic, largeGroup)
	var owners sync.Map
	heartbeat := func(ctx context.Context, cl *kgo.Client, number int) error {
		request := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		request.Group, request.MemberID, request.MemberEpoch = group, fmt.Sprint("member-", number), epochs[number]
		request.Topics = append([]kmsg.ConsumerGroupHeartbeatRequestTopic{}, owned[number]...)
		if request.MemberEpoch == 0 {
			request.SubscribedTopicNames, request.RebalanceTimeoutMillis = []string{topic}, 300_000
		}
		// A member owns a revoked partition until it reports the revocation.
		for partition := range int32(partitions) {
			if len(request.Topics) == 0 || !slices.Contains(request.Topics[0].Partitions, partition) {
				owners.CompareAndDelete(partition, number)
			}
		}
		response, err := request.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		epochs[number] = response.MemberEpoch
		if response.Assignment != nil {
			owned[number] = nil
			for _, assigned := range response.Assignment.Topics {
				owned[number] = append(owned[number], kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: assigned.TopicID, Partitions: assigned.Partitions})
				for _, partition := range assigned.Partitions {
					if owner, _ := owners.LoadOrStore(partition, number); owner != number {
						return fmt.Errorf("members %v and %d own partition %d", owner, number, partition)
					}
				}
			}
		}
		return kerr.ErrorForCode(response.ErrorCode)
	}
	// state sends a heartbeat of each member first.
	state := func() string {
		forAllMembers(t, clients, heartbeat)
		described, err := admin(t).DescribeConsumerGroups(deadline(t), group)
		must(t, err)
		found := described[group]
		return fmt.Sprint(found.State, " ", len(found.Members), " ", len(found.AssignedPartitions()[topic]))
	}
	// The first member must release its partitions, and the others must receive them.
	wanted := fmt.Sprint("Stable ", largeGroup, " ", partitions)
	for limit := time.Now().Add(3 * time.Minute); ; {
		if found := state(); found == wanted || time.Now().After(limit) {
			equal(t, found, wanted)
			break
		}
	}
	for number := range epochs {
		equal(t, int(epochs[number]), largeGroup+1)
		epochs[number] = -1
	}
	equal(t, state(), "Empty 0 0")

	// A response of the coordinator that is later than a session timeout would have made it join again.
	id, epoch := bystander.GroupMetadata()
	equal(t, fmt.Sprint(id, epoch, len(bystander.assigned())), fmt.Sprint(bystanderID, bystanderEpoch, partitions))
}

func TestAShareGroupRejectsMembersAboveItsLimit(t *testing.T) {
	topic, group, codes := makeTopic(t, 1, nil), common.Unique("large"), make([]int16, largeGroup)
	forAllMembers(t, connect(t), func(ctx context.Context, cl *kgo.Client, number int) error {
		request := kmsg.NewPtrShareGroupHeartbeatRequest()
		request.GroupID, request.MemberID, request.SubscribedTopicNames = group, fmt.Sprint("member-", number), []string{topic}
		response, err := request.RequestWith(ctx, cl)
		if err == nil {
			codes[number] = response.ErrorCode
		}
		return err
	})
	counts := map[int16]int{}
	for _, code := range codes {
		counts[code]++
	}
	equal(t, fmt.Sprint(counts), fmt.Sprint(map[int16]int{0: largestShareGroup, kerr.GroupMaxSizeReached.Code: largeGroup - largestShareGroup}))
}
