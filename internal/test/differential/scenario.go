package main

import "fmt"

// A Record is one record of an input or an output. Step is the input that an output followed from.
type Record struct {
	Step  int     `json:"step"`
	Topic string  `json:"topic"`
	Key   *string `json:"key"`
	Value *string `json:"value"`
	Ts    int64   `json:"ts"`
}

// A Scenario is a topology's name and what it is sent.
type Scenario struct {
	Topology string   `json:"topology"`
	Records  []Record `json:"records"`
	Memory   bool     `json:"memory,omitempty"` // Kafka Streams keeps its state in memory, and not in RocksDB
}

// An Answer is what came out.
type Answer struct {
	Out   []Record `json:"out"`
	Error string   `json:"error,omitempty"`
}

// place is where a record belongs: its topic and key.
func (r Record) place() string  { return r.Topic + " " + written(r.Key) }
func (r Record) String() string { return fmt.Sprintf("%s=%s @%d", r.place(), written(r.Value), r.Ts) }

func written(s *string) string {
	if s == nil {
		return "(null)"
	}
	return *s
}
