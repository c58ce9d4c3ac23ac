package franz

import (
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik.test/clients/common"
)

// typeAndAssignor shows the protocol in use: franz-go falls back to the classic one without an error.
func typeAndAssignor(t *testing.T, group string) string {
	t.Helper()
	modern, err := admin(t).DescribeConsumerGroups(deadline(t), group)
	if err == nil && modern[group].Err == nil {
		return "consumer " + modern[group].AssignorName
	}
	classic, err := admin(t).DescribeGroups(deadline(t), group)
	must(t, err)
	return "classic " + classic[group].Protocol
}

func settle(t *testing.T, each int, members ...*member) {
	t.Helper()
	must(t, common.Eventually(func() bool {
		pollAll(map[string]bool{}, members...)
		for _, m := range members {
			if len(m.assigned()) != each {
				return false
			}
		}
		return true
	}))
}

func TestCommitsSurviveChangesOfTheProtocol(t *testing.T) {
	topic, group := makeTopic(t, 1, nil), common.Unique("group")
	must(t, send(t, topic, 0, common.Numbers(0, 4)))
	modern := []kgo.Opt{kgo.ServerSideBalancer()}
	for next, options := range [][]kgo.Opt{nil, modern, modern, nil} {
		m := join(t, group, topic, options...)
		first := poll(t, m.Client, 1)[0]
		equal(t, first.Offset, int64(next))
		equal(t, typeAndAssignor(t, group) == "consumer uniform", options != nil)
		must(t, m.CommitRecords(deadline(t), first))
		m.Close()
	}
}

func TestTheBrokerMatchesAPattern(t *testing.T) {
	topic, group := makeTopic(t, 1, nil), common.Unique("group")
	must(t, send(t, topic, 0, common.Numbers(0, 1)))
	m := join(t, group, "^"+regexp.QuoteMeta(topic)+"$", kgo.ServerSideBalancer(), kgo.ConsumeRegex())
	equal(t, poll(t, m.Client, 1)[0].Topic, topic)
	described, err := admin(t).DescribeConsumerGroups(deadline(t), group)
	must(t, err)
	found := described[group].Members[0]
	equal(t, found.SubscribedTopicRegex != nil, true)
	equal(t, len(found.TargetAssignment), 1)
}

// franz-go omits the instance ID when it leaves temporarily. Brokers reject that request, so a successor cannot take over at once.
func TestAStaticMemberStaysUntilItIsRemoved(t *testing.T) {
	topic, group := makeTopic(t, 2, nil), common.Unique("group")
	stays, goes := join(t, group, topic, kgo.ServerSideBalancer()), join(t, group, topic, kgo.ServerSideBalancer(), kgo.InstanceID("static"))
	settle(t, 1, stays, goes)
	goes.Close()
	described, err := admin(t).DescribeConsumerGroups(deadline(t), group)
	must(t, err)
	equal(t, len(described[group].Members), 2)
	left, err := admin(t).LeaveGroup(deadline(t), kadm.LeaveGroup(group).InstanceIDs("static"))
	must(t, err)
	must(t, left.Error())
	settle(t, 2, stays)
}
