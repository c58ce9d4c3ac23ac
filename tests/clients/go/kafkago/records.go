// Package kafkago writes and reads the records of the tests with segmentio/kafka-go.
package kafkago

import (
	"context"
	"time"

	"github.com/segmentio/kafka-go"

	"chronik.test/clients/common"
)

const (
	timeout = 30 * time.Second
	// MaxWait is short, because closing a reader waits for its fetch. It is also the deadline of the response.
	MaxWait = 500 * time.Millisecond
)

// Write sends records to partition 0, in one batch.
func Write(topic, codec string, records []common.Record) error {
	// The default transport is shared, and its metadata can be older than the topic.
	transport := &kafka.Transport{MetadataTopics: []string{topic}}
	defer transport.CloseIdleConnections()
	writer := &kafka.Writer{
		Addr: kafka.TCP(common.Bootstrap()...), Transport: transport, Topic: topic, RequiredAcks: kafka.RequireAll,
		Balancer:  kafka.BalancerFunc(func(kafka.Message, ...int) int { return 0 }),
		BatchSize: len(records),
	}
	defer writer.Close()
	if err := writer.Compression.UnmarshalText([]byte(codec)); err != nil {
		return err
	}

	var messages []kafka.Message
	for _, record := range records {
		message := kafka.Message{Key: record.Key, Value: record.Value, Time: time.UnixMilli(record.Timestamp)}
		for _, header := range record.Headers {
			message.Headers = append(message.Headers, kafka.Header(header))
		}
		messages = append(messages, message)
	}

	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return writer.WriteMessages(ctx, messages...)
}

// Read returns count messages of partition 0, from an offset on.
func Read(topic string, offset int64, count int) ([]kafka.Message, error) {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: common.Bootstrap(), Topic: topic, MaxWait: MaxWait})
	// The caller need not wait for the last fetch.
	defer func() { go reader.Close() }()
	if err := reader.SetOffset(offset); err != nil {
		return nil, err
	}
	return fetch(reader, count)
}

func fetch(reader *kafka.Reader, count int) ([]kafka.Message, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()

	var messages []kafka.Message
	for len(messages) < count {
		message, err := reader.FetchMessage(ctx)
		if err != nil {
			return nil, err
		}
		messages = append(messages, message)
	}
	return messages, nil
}

// Record is the content of a message. kafka-go reads empty keys and values as null.
func Record(message kafka.Message) common.Record {
	record := common.Record{Key: message.Key, Value: message.Value, Timestamp: message.Time.UnixMilli()}
	for _, header := range message.Headers {
		record.Headers = append(record.Headers, common.Header(header))
	}
	return record
}
