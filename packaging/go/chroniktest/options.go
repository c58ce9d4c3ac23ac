package chroniktest

import (
	"fmt"
	"time"
)

// An Option changes a default of a new broker.
type Option func(*settings)

type settings struct {
	topics    []string
	setupFile string
	overrides []string
	nodes     int
	timeout   time.Duration
}

// Topics adds topics, such as "orders", "orders:3" or "users:3:cleanup.policy=compact".
func Topics(topics ...string) Option {
	return func(s *settings) { s.topics = append(s.topics, topics...) }
}

// Apply sets a file of `chronik apply` with topics, users, rights, quotas, group settings and schemas.
func Apply(path string) Option {
	return func(s *settings) { s.setupFile = path }
}

// Config sets a key of Kafka's server.properties.
func Config(key, value string) Option {
	return func(s *settings) { s.overrides = append(s.overrides, key+"="+value) }
}

// Nodes sets the size of the cluster, from 1 to 9. The default is 1.
func Nodes(count int) Option {
	return func(s *settings) { s.nodes = count }
}

// Timeout sets the time limit of the start. The default is one minute.
func Timeout(limit time.Duration) Option {
	return func(s *settings) { s.timeout = limit }
}

func newSettings(options []Option) settings {
	s := settings{nodes: 1, timeout: time.Minute}
	for _, option := range options {
		option(&s)
	}
	return s
}

func (s settings) arguments() []string {
	arguments := []string{"dev", "--port=0", "--until-eof", "--format=json", "--color=never"}
	arguments = append(arguments, fmt.Sprintf("--nodes=%d", s.nodes))

	for _, topic := range s.topics {
		arguments = append(arguments, "--topic="+topic)
	}
	for _, override := range s.overrides {
		arguments = append(arguments, "--override="+override)
	}
	if s.setupFile != "" {
		arguments = append(arguments, "--apply="+s.setupFile)
	}
	return arguments
}
