// Teller on franz-go: executes the orders of `orders` in transactions. See tests/transactions/test_bank.py.
//
//	teller BOOTSTRAP TRANSACTIONAL_ID classic|consumer
package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	partitions = 4
	aborted    = 0.1
	// fenced is the exit code of a teller that another one with its transactional ID has replaced.
	fenced = 3
)

func main() {
	for {
		err := run(strings.Split(os.Args[1], ","), os.Args[2], os.Args[3])
		fmt.Fprintln(os.Stderr, err)
		if errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch) || errors.Is(err, kerr.FencedInstanceID) {
			os.Exit(fenced)
		}
		// While a broker restarts, the client gives up after some attempts. A new one continues at the committed offsets.
		if unreachable := new(net.OpError); !errors.As(err, &unreachable) {
			os.Exit(1)
		}
	}
}

func run(bootstrap []string, transactionalID, protocol string) error {
	// With the consumer protocol, a new process cannot take the instance ID of a killed one.
	membership := map[string]kgo.Opt{"classic": kgo.InstanceID(transactionalID), "consumer": kgo.ServerSideBalancer()}[protocol]
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(bootstrap...),
		kgo.TransactionalID(transactionalID),
		kgo.TransactionTimeout(20*time.Second),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ConsumerGroup("tellers"),
		membership,
		kgo.Balancers(kgo.RangeBalancer()),
		kgo.ConsumeTopics("orders"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.RequireStableFetchOffsets(),
		kgo.SessionTimeout(6*time.Second),
		kgo.HeartbeatInterval(time.Second),
	)
	if err != nil {
		return err
	}
	defer session.Close()
	ctx := context.Background()
	for {
		fetches := session.PollRecords(ctx, 20)
		for _, failed := range fetches.Errors() {
			if errors.Is(failed.Err, kerr.FencedInstanceID) {
				return failed.Err
			}
		}
		if fetches.NumRecords() == 0 {
			continue
		}
		if err := transfer(ctx, session, fetches.Records()); err != nil {
			return err
		}
	}
}

// transfer writes two legs for each order, and commits them together with the offsets of the orders.
func transfer(ctx context.Context, session *kgo.GroupTransactSession, orders []*kgo.Record) error {
	if err := session.Begin(); err != nil {
		return err
	}
	var legs []*kgo.Record
	for _, record := range orders {
		order := strings.Split(string(record.Value), ",")
		legs = append(legs, leg(order[0], order[1], "-"+order[3]), leg(order[0], order[2], order[3]))
	}
	results := session.ProduceSync(ctx, legs...)
	commit := results.FirstErr() == nil && rand.Float64() >= aborted
	committed, err := session.End(ctx, kgo.TransactionEndTry(commit))
	if err != nil {
		return err
	}
	outcome := []string{map[bool]string{true: "commit", false: "abort"}[committed]}
	for _, result := range results {
		if result.Err == nil {
			order := strings.SplitN(string(result.Record.Value), ",", 2)[0]
			outcome = append(outcome, fmt.Sprintf("%s:%d@%d", order, result.Record.Partition, result.Record.Offset))
		}
	}
	fmt.Println(strings.Join(outcome, " "))
	return nil
}

func leg(order, account, change string) *kgo.Record {
	number, _ := strconv.Atoi(account)
	return &kgo.Record{
		Topic: "accounts", Partition: int32(number % partitions), Key: []byte(account), Value: []byte(order + "," + change),
	}
}
