package main

import (
	"chronik.test/clients/common"
	"chronik.test/clients/kafkago"
)

type kafkaGo struct{}

func (kafkaGo) write(codec string, lines []line) error {
	byTopic := map[string][]common.Record{}
	for _, l := range lines {
		byTopic[l.topic] = append(byTopic[l.topic], l.Record)
	}

	for topic, records := range byTopic {
		if err := kafkago.Write(topic, codec, records); err != nil {
			return err
		}
	}
	return nil
}

func (kafkaGo) read(topic string, count int) ([]line, error) {
	messages, err := kafkago.Read(topic, 0, count)
	var lines []line
	for _, message := range messages {
		lines = append(lines, line{topic: topic, offset: message.Offset, Record: kafkago.Record(message)})
	}
	return lines, err
}
