// A reader of offset ranges: `ranges franz|sarama|kafkago ISOLATION TOPIC:FROM:END…`. See tests/histories/readers.py.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik.test/clients/common"
)

type offsetRange struct {
	topic         string
	next, end     int64
	readCommitted bool
}

func (r *offsetRange) deliver(offset int64, key, value []byte) {
	fmt.Printf("%s\t%d\t%s\t%s\n", r.topic, offset, printable(key), printable(value))
	r.next = offset + 1
}

// printable omits the binary content of transaction markers, which kafka-go delivers like records.
func printable(bytes []byte) []byte {
	if len(bytes) > 0 && bytes[0] == 0 {
		return nil
	}
	return bytes
}

func (r *offsetRange) check(err error) {
	if err != nil {
		log.Fatalf("%s at offset %d: %v", r.topic, r.next, err)
	}
}

func main() {
	read := map[string]func(*offsetRange){"franz": readFranz, "sarama": readSarama, "kafkago": readKafkaGo}[os.Args[1]]

	var readers sync.WaitGroup
	for _, argument := range os.Args[3:] {
		r := &offsetRange{readCommitted: os.Args[2] == "read_committed"}
		_, err := fmt.Sscan(strings.ReplaceAll(argument, ":", " "), &r.topic, &r.next, &r.end)
		r.check(err)
		readers.Go(func() { read(r) })
	}
	readers.Wait()
}

func readFranz(r *offsetRange) {
	isolation := kgo.ReadUncommitted()
	if r.readCommitted {
		isolation = kgo.ReadCommitted()
	}
	start := map[string]map[int32]kgo.Offset{r.topic: {0: kgo.NewOffset().At(r.next)}}
	client, err := kgo.NewClient(kgo.SeedBrokers(common.Bootstrap()...), kgo.ConsumePartitions(start), kgo.FetchIsolationLevel(isolation))
	r.check(err)

	for r.next < r.end {
		fetches := client.PollFetches(context.Background())
		r.check(fetches.Err())
		for _, record := range fetches.Records() {
			r.deliver(record.Offset, record.Key, record.Value)
		}
	}
}

func readSarama(r *offsetRange) {
	config := sarama.NewConfig()
	config.Version = sarama.V4_1_0_0
	config.Consumer.Return.Errors = true
	if r.readCommitted {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	consumer, err := sarama.NewConsumer(common.Bootstrap(), config)
	r.check(err)
	partition, err := consumer.ConsumePartition(r.topic, 0, r.next)
	r.check(err)

	for r.next < r.end {
		select {
		case message := <-partition.Messages():
			r.deliver(message.Offset, message.Key, message.Value)
		case err := <-partition.Errors():
			r.check(err)
		}
	}
}

func readKafkaGo(r *offsetRange) {
	config := kafka.ReaderConfig{Brokers: common.Bootstrap(), Topic: r.topic}
	if r.readCommitted {
		config.IsolationLevel = kafka.ReadCommitted
	}
	reader := kafka.NewReader(config)
	r.check(reader.SetOffset(r.next))

	for r.next < r.end {
		message, err := reader.FetchMessage(context.Background())
		r.check(err)
		r.deliver(message.Offset, message.Key, message.Value)
	}
}
