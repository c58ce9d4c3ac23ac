package kafkago

import (
	"errors"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik.test/clients/common"
)

func nullIfEmpty(bytes []byte) []byte {
	if len(bytes) == 0 {
		return nil
	}
	return bytes
}

func roundTrip(t *testing.T, topic, codec string) {
	sent := common.Varied(50)
	must(t, Write(topic, codec, sent))

	for i, message := range read(t, topic, 0, len(sent)) {
		// The reader does not distinguish empty from null.
		expected := common.Record{Key: nullIfEmpty(sent[i].Key), Value: nullIfEmpty(sent[i].Value), Timestamp: sent[i].Timestamp}
		for _, header := range sent[i].Headers {
			expected.Headers = append(expected.Headers, common.Header{Key: header.Key, Value: nullIfEmpty(header.Value)})
		}
		equal(t, message.Offset, int64(i))
		equal(t, Record(message), expected)
	}
}

func TestRecordsComeBackAsTheyWereSent(t *testing.T) {
	for _, codec := range common.Codecs {
		t.Run(codec, func(t *testing.T) { roundTrip(t, makeTopic(t, 1, nil), codec) })
	}
}

func TestTheTopicRecompresses(t *testing.T) {
	roundTrip(t, makeTopic(t, 1, map[string]string{"compression.type": "zstd"}), "gzip")
}

// A connection has another encoder than the writer, and other request versions.
func TestWritingThroughAConnection(t *testing.T) {
	topic := makeTopic(t, 1, nil)
	must(t, Write(topic, "none", common.Numbers(0, 1)))

	_, err := leader(t, topic).WriteMessages(kafka.Message{Value: []byte("a")}, kafka.Message{Value: []byte("b")})
	must(t, err)

	equal(t, string(read(t, topic, 2, 1)[0].Value), "b")
}

func TestOffsetsByTime(t *testing.T) {
	topic := makeTopic(t, 1, nil)
	must(t, Write(topic, "lz4", common.Numbers(0, 10)))
	connection := leader(t, topic)

	for afterMs, expected := range map[int64]int64{-1: 0, 3000: 3, 3001: 4, 9001: -1} {
		offset, err := connection.ReadOffset(time.UnixMilli(common.T0 + afterMs))
		must(t, err)
		equal(t, offset, expected)
	}
}

func TestAnOffsetAfterTheEndIsOutOfRange(t *testing.T) {
	topic := makeTopic(t, 1, nil)
	must(t, Write(topic, "none", common.Numbers(0, 3)))

	response, err := client(t).Fetch(t.Context(), &kafka.FetchRequest{Topic: topic, Offset: 4, MaxBytes: 1000})
	must(t, err)
	is(t, response.Error, kafka.OffsetOutOfRange)
}

func TestTheSizeLimitIsExact(t *testing.T) {
	topic := makeTopic(t, 1, map[string]string{"max.message.bytes": "100000"})
	send := func(batchBytes int) error {
		return Write(topic, "none", []common.Record{{Value: make([]byte, batchBytes-common.BatchOverhead), Timestamp: common.T0}})
	}
	must(t, send(100_000))

	var failures kafka.WriteErrors
	equal(t, errors.As(send(100_001), &failures), true)
	is(t, failures[0], kafka.MessageSizeTooLarge)
}

// flush makes Chronik write its records to segments, because only segments are compacted.
func flush(t *testing.T) {
	for url := range strings.FieldsSeq(os.Getenv("ADMIN_URLS")) {
		response, err := http.Post(url+"/flush", "", nil)
		must(t, err)
		must(t, response.Body.Close())
		equal(t, response.StatusCode, http.StatusOK)
	}
}

// kafka-go panics at two batches without records in a row. Kafka leaves no batches at the offsets 1 and 2.
func TestACompactedLogOfAnIdempotentProducer(t *testing.T) {
	topic := makeTopic(t, 1, map[string]string{"segment.ms": "1", "min.cleanable.dirty.ratio": "0"})
	// kafka-go has no idempotent producer.
	producer, err := kgo.NewClient(kgo.SeedBrokers(common.Bootstrap()...))
	must(t, err)
	defer producer.Close()
	for i, key := range []string{"a", "b", "b", "b", "c"} {
		record := &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(key), Timestamp: time.UnixMilli(common.T0 + int64(i)*1000)}
		must(t, producer.ProduceSync(t.Context(), record).FirstErr())
	}

	flush(t)
	setConfig(t, topic, "cleanup.policy", "compact")
	must(t, common.Eventually(func() bool { return read(t, topic, 1, 1)[0].Offset == 3 }))

	equal(t, offsets(read(t, topic, 0, 3)), []int64{0, 3, 4})
}
