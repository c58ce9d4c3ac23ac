// Producers and consumer groups of many small services, each with its own client of franz-go.
//
// The arguments are the topics. The program prints "begin" and "end" at the bounds of the measured period,
// and then the latencies of the records of that period as one line of JSON.
package main

import (
	"context"
	cryptorand "crypto/rand"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	producers      = 200
	recordsPerS    = 1000
	groupsPerTopic = 2
	keyBytes       = 8
	valueBytes     = 300
	timeout        = 90 * time.Second
)

// The origin of all times. A value begins with the planned time of its record.
var origin = time.Now()

// Latencies collects the milliseconds since the planned time, for the records of the measured period.
type Latencies struct {
	lock       sync.Mutex
	begin, end time.Duration
	ms         []float64
}

func (l *Latencies) setPeriod(begin, end time.Duration) {
	l.lock.Lock()
	defer l.lock.Unlock()
	l.begin = begin
	l.end = end
}

func (l *Latencies) add(record *kgo.Record) {
	planned := time.Duration(binary.BigEndian.Uint64(record.Value))
	latency := time.Since(origin) - planned

	l.lock.Lock()
	defer l.lock.Unlock()
	if l.begin <= planned && planned < l.end {
		l.ms = append(l.ms, latency.Seconds()*1000)
	}
}

func (l *Latencies) values() []float64 {
	l.lock.Lock()
	defer l.lock.Unlock()
	return l.ms
}

// Services is the state that all clients share.
type Services struct {
	bootstrap    []string
	acknowledged Latencies
	consumed     Latencies
	// The number of consumers that have received a record.
	activeConsumers atomic.Int64
	isStopping      atomic.Bool
}

func main() {
	bootstrap := flag.String("bootstrap", "", "addresses of brokers, separated by commas")
	warmUp := flag.Duration("warm-up", 5*time.Second, "unmeasured time after each consumer has received a record")
	measured := flag.Duration("for", 20*time.Second, "measured time")
	flag.Parse()
	topics := flag.Args()
	if *bootstrap == "" || len(topics) == 0 {
		log.Fatal("give -bootstrap and at least one topic")
	}

	services := &Services{bootstrap: strings.Split(*bootstrap, ",")}
	var running sync.WaitGroup
	for number := range producers {
		running.Go(func() { services.produce(number, topics[number%len(topics)]) })
	}
	for _, topic := range topics {
		for number := range groupsPerTopic {
			go services.consume(fmt.Sprintf("%s-readers-%d", topic, number), topic)
		}
	}

	await("a record at each consumer", func() bool {
		return int(services.activeConsumers.Load()) == groupsPerTopic*len(topics)
	})
	services.measure(*warmUp, *measured)

	services.isStopping.Store(true)
	running.Wait()
	acknowledged := services.acknowledged.values()
	await("all records at each group", func() bool {
		return len(services.consumed.values()) >= groupsPerTopic*len(acknowledged)
	})

	result := map[string][]float64{"acknowledged_ms": acknowledged, "consumed_ms": services.consumed.values()}
	check(json.NewEncoder(os.Stdout).Encode(result))
}

func (s *Services) measure(warmUp, measured time.Duration) {
	begin := time.Since(origin) + warmUp
	end := begin + measured
	s.acknowledged.setPeriod(begin, end)
	s.consumed.setPeriod(begin, end)

	sleepUntil(begin)
	fmt.Println("begin")
	sleepUntil(end)
	fmt.Println("end")
}

// Independent services write at random times, so the intervals have an exponential distribution.
func (s *Services) produce(number int, topic string) {
	client := s.newClient(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0), kgo.RecordDeliveryTimeout(timeout))
	random := rand.New(rand.NewPCG(uint64(number), 0))
	meanInterval := float64(time.Second) * producers / recordsPerS

	planned := time.Since(origin)
	for !s.isStopping.Load() {
		planned += time.Duration(random.ExpFloat64() * meanInterval)
		sleepUntil(planned)

		record := kgo.KeySliceRecord(randomBytes(keyBytes), randomBytes(valueBytes))
		binary.BigEndian.PutUint64(record.Value, uint64(planned))
		client.Produce(context.Background(), record, func(record *kgo.Record, err error) {
			check(err)
			s.acknowledged.add(record)
		})
	}

	limit, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	check(client.Flush(limit))
}

func (s *Services) consume(group, topic string) {
	client := s.newClient(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic))
	markActive := sync.OnceFunc(func() { s.activeConsumers.Add(1) })
	for {
		fetches := client.PollFetches(context.Background())
		check(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) {
			markActive()
			s.consumed.add(record)
		})
	}
}

func (s *Services) newClient(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.bootstrap...))...)
	check(err)
	return client
}

func randomBytes(length int) []byte {
	bytes := make([]byte, length)
	_, err := cryptorand.Read(bytes)
	check(err)
	return bytes
}

func sleepUntil(moment time.Duration) {
	time.Sleep(moment - time.Since(origin))
}

func await(what string, isReached func() bool) {
	deadline := time.Now().Add(timeout)
	for !isReached() {
		if time.Now().After(deadline) {
			log.Fatalf("timed out waiting for %s", what)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
