// Members on franz-go. See tests/groups/application.py.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	work        = 20 * time.Millisecond
	callTimeout = 5 * time.Second
)

var (
	kinds = map[string][]kgo.Opt{
		"eager":       {kgo.Balancers(kgo.RangeBalancer())},
		"cooperative": {kgo.Balancers(kgo.CooperativeStickyBalancer())},
		"consumer":    {kgo.ServerSideBalancer()},
	}
	outcomes = map[kgo.AckStatus]string{kgo.AckAccept: "accepted", kgo.AckRelease: "released", kgo.AckReject: "rejected"}
)

type member struct {
	name, group string
	history     *os.File
}

func main() {
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	var members sync.WaitGroup
	for _, argument := range os.Args[5:] {
		group, kind, _ := strings.Cut(argument, "=")
		history, err := os.OpenFile(filepath.Join(os.Args[3], group), os.O_WRONLY|os.O_APPEND, 0)
		must(err)
		m := member{name: os.Args[4], group: group, history: history}
		if kind == "share" {
			members.Go(func() { m.share(running) })
		} else {
			members.Go(func() { m.consume(running, kinds[kind]) })
		}
	}
	members.Wait()
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options,
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ConsumeTopics(os.Args[2]), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.MetadataMinAge(200*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 200 * time.Millisecond }),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)),
	)...)
	must(err)
	return client
}

func (m member) report(event string, numbers ...any) {
	_, err := m.history.WriteString(fmt.Sprintln(append([]any{m.name, event}, numbers...)...))
	must(err)
}

func (m member) listener(event string) func(context.Context, *kgo.Client, map[string][]int32) {
	return func(_ context.Context, _ *kgo.Client, changed map[string][]int32) {
		var numbers []any
		for _, partition := range changed[os.Args[2]] {
			numbers = append(numbers, partition)
		}
		m.report(event, numbers...)
	}
}

func (m member) consume(running context.Context, options []kgo.Opt) {
	client := connect(append([]kgo.Opt{
		kgo.ConsumerGroup(m.group), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.SessionTimeout(6 * time.Second), kgo.HeartbeatInterval(200 * time.Millisecond),
		kgo.OnPartitionsAssigned(m.listener("assigned")), kgo.OnPartitionsRevoked(m.listener("revoked")), kgo.OnPartitionsLost(m.listener("lost")),
	}, options...)...)
	defer client.CloseAllowingRebalance()
	for running.Err() == nil {
		records, next := client.PollFetches(running).Records(), map[int32]int64{}
		for _, record := range records {
			m.report("read", record.Partition, record.Offset)
			next[record.Partition] = record.Offset + 1
		}
		time.Sleep(work)
		ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
		if err := client.CommitRecords(ctx, records...); err != nil {
			log.Print(err)
			clear(next)
		}
		cancel()
		for partition, offset := range next {
			m.report("committed", partition, offset)
		}
		client.AllowRebalance()
	}
}

func answer(record *kgo.Record) kgo.AckStatus {
	switch {
	case record.Offset%25 == 7:
		return kgo.AckReject
	case record.Offset%10 == 3 && record.DeliveryCount() == 1:
		return kgo.AckRelease
	}
	return kgo.AckAccept
}

func (m member) share(running context.Context) {
	// The results name no offsets. A partition is confirmed if all its results since the poll are.
	var lock sync.Mutex
	confirmed := map[int32]bool{}
	client := connect(kgo.ShareGroup(m.group), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		lock.Lock()
		defer lock.Unlock()
		for _, result := range results {
			earlier, isKnown := confirmed[result.Partition]
			confirmed[result.Partition] = result.Err == nil && (earlier || !isKnown)
		}
	}))
	defer client.Close()
	for running.Err() == nil {
		records := client.PollFetches(running).Records()
		for _, record := range records {
			m.report("read", record.Partition, record.Offset, record.DeliveryCount())
		}
		time.Sleep(work)
		for _, record := range records {
			record.Ack(answer(record))
		}
		if client.FlushAcks(running) != nil {
			return
		}
		lock.Lock()
		for _, record := range records {
			if confirmed[record.Partition] {
				m.report(outcomes[answer(record)], record.Partition, record.Offset)
			}
		}
		clear(confirmed)
		lock.Unlock()
	}
}
