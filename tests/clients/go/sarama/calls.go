package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/IBM/sarama"

	"weir/clients/client"
)

const records = 600

// What sarama offers for what weir has.
type calls struct {
	bootstrap          []string
	admin              sarama.ClusterAdmin
	prefix, a, b, late string
	now                time.Time
}

func newCalls(bootstrap, prefix string) *calls {
	admin, err := sarama.NewClusterAdmin([]string{bootstrap}, config())
	if err != nil {
		panic(err)
	}
	return &calls{[]string{bootstrap}, admin, prefix, prefix + "-a", prefix + "-b", prefix + "-late", time.Now()}
}

// Sends without waiting; tells how many records were acknowledged.
func (c *calls) produce(topic string, count int, acks sarama.RequiredAcks) (any, error) {
	k := config()
	k.Producer.RequiredAcks = acks
	k.Producer.Flush.MaxMessages = 10
	k.Net.MaxOpenRequests = 5
	p, err := sarama.NewAsyncProducer(c.bootstrap, k)
	if err != nil {
		return nil, err
	}
	go func() {
		for i := range count {
			m := &sarama.ProducerMessage{Topic: topic, Value: sarama.ByteEncoder(make([]byte, 4000)),
				Timestamp: c.now.Add(time.Duration(i) * time.Millisecond)}
			if topic == c.a {
				m.Partition = int32(i % 3)
			}
			p.Input() <- m
		}
	}()
	defer p.AsyncClose()
	for done := range count {
		select {
		case <-p.Successes():
		case e := <-p.Errors():
			return done, e.Err
		}
	}
	return count, nil
}

// A consumer asks for a topic that isn't there yet, with large answers under way, and gets its first record.
func (c *calls) startEarly() (any, error) {
	k, err := sarama.NewConsumer(c.bootstrap, config())
	if err != nil {
		return nil, err
	}
	defer k.Close()
	got, late := make(chan string, records+1), time.After(30*time.Second)
	read := func(topic string, partition int32) error {
		p, err := k.ConsumePartition(topic, partition, sarama.OffsetOldest)
		if err == nil {
			go func() {
				for m := range p.Messages() {
					got <- m.Topic
				}
			}()
		}
		return err
	}
	for p := range int32(3) {
		if err := read(c.a, p); err != nil {
			return nil, err
		}
	}
	for read(c.late, 0) != nil { // its first question creates it
		select {
		case <-late:
			return "it isn't created", nil
		case <-time.After(50 * time.Millisecond):
		}
	}
	if _, err := c.produce(c.late, 1, sarama.WaitForAll); err != nil {
		return nil, err
	}
	counts := map[string]int{}
	for counts[c.a] < records || counts[c.late] < 1 {
		select {
		case topic := <-got:
			counts[topic]++
		case <-late:
			return counts, fmt.Errorf("stuck: %v", counts)
		}
	}
	return counts, nil
}

// Many requests of several kinds before the first answer.
func (c *calls) atOnce() (any, error) {
	asked := make(chan error)
	for i := range 200 {
		go func() {
			var err error
			switch i % 4 {
			case 0:
				_, err = c.admin.DescribeTopics([]string{c.a})
			case 1:
				_, err = c.offsets(sarama.OffsetNewest)
			case 2:
				_, err = c.configs(sarama.TopicResource, c.a)
			case 3:
				_, err = c.admin.DescribeLogDirs([]int32{1})
			}
			asked <- err
		}()
	}
	failed := 0
	for range 200 {
		if <-asked != nil {
			failed++
		}
	}
	return failed, nil
}

func (c *calls) offsets(when int64) (any, error) {
	return c.admin.ListOffsets(map[string]map[int32]int64{c.a: {0: when, 1: when}}, nil)
}

// The settings that were changed.
func (c *calls) configs(kind sarama.ConfigResourceType, name string) (any, error) {
	found, err := c.admin.DescribeConfig(sarama.ConfigResource{Type: kind, Name: name})
	out := map[string]string{}
	for _, k := range found {
		if strings.HasPrefix(k.Source.String(), "Dynamic") || k.Source == sarama.SourceTopic {
			out[k.Name] = k.Value
		}
	}
	return out, err
}

// Of all topics those of this run.
func (c *calls) own() (map[string]sarama.TopicDetail, error) {
	found, err := c.admin.ListTopics()
	for t := range found {
		if !strings.HasPrefix(t, c.prefix) {
			delete(found, t)
		}
	}
	return found, err
}

func (c *calls) directories() (any, error) {
	found, err := c.admin.DescribeLogDirs([]int32{1})
	out := map[string]int{}
	for _, d := range found[1] {
		for _, t := range d.Topics {
			if strings.HasPrefix(t.Topic, c.prefix) {
				out[t.Topic] = len(t.Partitions)
			}
		}
	}
	return out, err
}

func (c *calls) alter(kind sarama.ConfigResourceType, name string, op sarama.IncrementalAlterConfigsOperation,
	setting, value string) error {
	change := map[string]sarama.IncrementalAlterConfigsEntry{setting: {Operation: op, Value: &value}}
	return c.admin.IncrementalAlterConfig(kind, name, change, false)
}

func (c *calls) run() {
	a, b, admin, call := c.a, c.b, c.admin, client.Call
	topic, broker := sarama.TopicResource, sarama.BrokerResource
	set, add := sarama.IncrementalAlterConfigsOperationSet, sarama.IncrementalAlterConfigsOperationAppend
	remove := sarama.IncrementalAlterConfigsOperationDelete
	do := func(name string, do func() error) { call(name, "", func() (any, error) { return "done", do() }) }
	never, some := "-1", "7777777"

	three := sarama.TopicDetail{NumPartitions: 3, ReplicationFactor: 1, ConfigEntries: map[string]*string{"retention.ms": &never}}
	assigned := sarama.TopicDetail{NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: map[int32][]int32{0: {1}}}
	do("create", func() error { return admin.CreateTopic(a, &three, false) })
	do("create assigned", func() error { return admin.CreateTopic(b, &assigned, false) })
	do("create again", func() error { return admin.CreateTopic(a, &three, false) })
	do("create, only tried", func() error { return admin.CreateTopic(a+"c", &three, true) })
	call("list", b, func() (any, error) { return c.own() })
	call("describe", "", func() (any, error) { return admin.DescribeTopics([]string{a, b, "none"}) })
	call("describe cluster", "", func() (any, error) {
		brokers, controller, err := admin.DescribeCluster()
		return fmt.Sprint(len(brokers), controller), err
	})
	call("produce", "", func() (any, error) { return c.produce(a, records, sarama.WaitForAll) })
	call("produce without acks", "", func() (any, error) { return c.produce(b, 100, sarama.NoResponse) })
	call("many at once", "", c.atOnce)
	call("earliest", "", func() (any, error) { return c.offsets(sarama.OffsetOldest) })
	call("latest", "", func() (any, error) { return c.offsets(sarama.OffsetNewest) })
	call("at a time", "", func() (any, error) { return c.offsets(c.now.UnixMilli() + 100) })
	call("directories", "", c.directories)
	call("start before the topic", "", c.startEarly)
	do("set", func() error { return c.alter(topic, a, set, "max.message.bytes", "12345") })
	do("append", func() error { return c.alter(topic, a, add, "cleanup.policy", "compact") })
	call("configs", "compact", func() (any, error) { return c.configs(topic, a) })
	do("alter all", func() error { return admin.AlterConfig(topic, a, map[string]*string{"retention.ms": &some}, false) })
	call("configs then", some, func() (any, error) { return c.configs(topic, a) })
	do("set broker's", func() error { return c.alter(broker, "1", set, "message.max.bytes", "1048599") })
	call("broker's configs", "1048599", func() (any, error) { return c.configs(broker, "1") })
	do("delete broker's", func() error { return c.alter(broker, "1", remove, "message.max.bytes", "") })
	call("update a feature", "", func() (any, error) {
		_, err := admin.UpdateFeatures([]sarama.FeatureUpdate{{Feature: "metadata.version", MaxVersionLevel: 99}})
		return errors.Is(err, sarama.ErrInvalidUpdateVersion), nil
	})
	do("more partitions", func() error { return admin.CreatePartitions(b, 4, nil, false) })
	do("fewer partitions", func() error { return admin.CreatePartitions(b, 2, nil, false) })
	call("elect", "", func() (any, error) {
		return admin.ElectLeaders(sarama.PreferredElection, map[string][]int32{a: {0, 9}})
	})
	do("reassign", func() error { return admin.AlterPartitionReassignments(a, [][]int32{{1}, {1}, {1}}) })
	call("reassignments", "", func() (any, error) { return admin.ListPartitionReassignments(a, []int32{0, 1}) })
	do("delete records", func() error { return admin.DeleteRecords(a, map[int32]int64{0: 50}) })
	call("earliest then", "", func() (any, error) { return c.offsets(sarama.OffsetOldest) })
	call("delete", "", func() (any, error) {
		out := map[string]error{}
		for _, t := range []string{a, b, c.late, "none"} {
			out[t] = admin.DeleteTopic(t)
		}
		return out, nil
	})
	call("list then", "0", func() (any, error) {
		left, err := c.own()
		return len(left), err
	})
}
