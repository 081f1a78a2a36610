package main

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/clients/client"
)

const records = 600

// What franz-go offers for what weir has.
type calls struct {
	seed               kgo.Opt
	admin              *kadm.Client
	prefix, a, b, late string
	now                time.Time
}

func newCalls(bootstrap, prefix string) *calls {
	seed := kgo.SeedBrokers(bootstrap)
	admin, err := kadm.NewOptClient(seed)
	if err != nil {
		panic(err)
	}
	return &calls{seed, admin, prefix, prefix + "-a", prefix + "-b", prefix + "-late", time.Now()}
}

// Sends without waiting; tells the offsets after the last records of topic a.
func (c *calls) produce(topic string, count int, more ...kgo.Opt) (any, error) {
	more = append(more, c.seed, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(50_000))
	p, err := kgo.NewClient(more...)
	if err != nil {
		return nil, err
	}
	defer p.Close()
	next, lock := map[int32]int64{}, sync.Mutex{}
	for i := range count {
		r := &kgo.Record{Topic: topic, Value: make([]byte, 4000), Timestamp: c.now.Add(time.Duration(i) * time.Millisecond)}
		if topic == c.a {
			r.Partition = int32(i % 3)
		}
		p.Produce(context.Background(), r, func(r *kgo.Record, e error) {
			lock.Lock()
			defer lock.Unlock()
			next[r.Partition] = r.Offset + 1
			if e != nil {
				err = e
			}
		})
	}
	if e := p.Flush(context.Background()); e != nil {
		return nil, e
	}
	if topic != c.a {
		return "sent", err
	}
	return next, err
}

// A consumer asks for a topic that isn't there yet, with large answers under way, and gets its first record.
func (c *calls) startEarly() (any, error) {
	ctx, cancel := limit()
	defer cancel()
	start := kgo.NewOffset().AtStart()
	k, err := kgo.NewClient(c.seed, kgo.AllowAutoTopicCreation(),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.MetadataMaxAge(time.Second),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{c.a: {0: start, 1: start, 2: start}, c.late: {0: start}}))
	if err != nil {
		return nil, err
	}
	defer k.Close()
	counts := map[string]int{}
	if _, err := c.produce(c.late, 1, kgo.AllowAutoTopicCreation()); err != nil {
		return nil, err
	}
	for counts[c.a] < records || counts[c.late] < 1 {
		got := k.PollFetches(ctx)
		if ctx.Err() != nil {
			return counts, fmt.Errorf("stuck: %v", got.Errors())
		}
		got.EachRecord(func(r *kgo.Record) { counts[r.Topic]++ })
	}
	return counts, nil
}

// Many requests of several kinds before the first answer.
func (c *calls) atOnce(ctx context.Context) (any, error) {
	var wait sync.WaitGroup
	failed := make(chan error, 200)
	for i := range 200 {
		wait.Go(func() {
			var err error
			switch i % 4 {
			case 0:
				_, err = c.admin.ListTopics(ctx)
			case 1:
				_, err = c.admin.ListEndOffsets(ctx, c.a)
			case 2:
				_, err = c.admin.DescribeTopicConfigs(ctx, c.a)
			case 3:
				_, err = c.admin.DescribeAllLogDirs(ctx, nil)
			}
			if err != nil {
				failed <- err
			}
		})
	}
	wait.Wait()
	return len(failed), nil
}

// The settings that were changed.
func changed(found kadm.ResourceConfigs, err error) (any, error) {
	out := map[string]string{}
	for _, r := range found {
		for _, k := range r.Configs {
			if strings.HasPrefix(k.Source.String(), "DYNAMIC") {
				out[k.Key] = k.MaybeValue()
			}
		}
	}
	return out, err
}

func (c *calls) directories(found kadm.DescribedAllLogDirs, err error) (any, error) {
	var out []string
	for _, d := range found.Sorted() {
		for _, p := range d.Topics.Sorted() {
			out = append(out, fmt.Sprint(p.Topic, p.Partition, p.Size > 0, p.OffsetLag, p.IsFuture))
		}
	}
	return out, err
}

// Of all topics those of this run.
func (c *calls) own(found kadm.TopicDetails, err error) (kadm.TopicDetails, error) {
	for t := range found {
		if !strings.HasPrefix(t, c.prefix) {
			delete(found, t)
		}
	}
	return found, err
}

func alter(op kadm.IncrementalOp, name, value string) []kadm.AlterConfig {
	return []kadm.AlterConfig{{Op: op, Name: name, Value: &value}}
}

func (c *calls) run() {
	ctx := kadm.WithAuthorizedOps(context.Background())
	a, b, admin, call := c.a, c.b, c.admin, client.Call
	parts := kadm.TopicsSet{a: {0: {}, 1: {}}}

	call("create", "", func() (any, error) {
		return admin.CreateTopics(ctx, 3, 1, map[string]*string{"retention.ms": new("-1")}, a)
	})
	call("create with defaults", "", func() (any, error) { return admin.CreateTopics(ctx, -1, -1, nil, b) })
	call("create again", "", func() (any, error) { return admin.CreateTopics(ctx, 3, 1, nil, a) })
	call("create, only tried", "", func() (any, error) { return admin.ValidateCreateTopics(ctx, 3, 1, nil, a+"c") })
	call("list", b, func() (any, error) { return c.own(admin.ListTopics(ctx)) })
	call("describe", "", func() (any, error) { return admin.ListTopics(ctx, a, b, "none") })
	call("describe cluster", "", func() (any, error) { return admin.BrokerMetadata(ctx) })
	call("produce", "", func() (any, error) { return c.produce(a, records) })
	call("produce without acks", "", func() (any, error) {
		return c.produce(b, 100, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	})
	call("many at once", "", func() (any, error) { return c.atOnce(ctx) })
	call("earliest", "", func() (any, error) { return admin.ListStartOffsets(ctx, a) })
	call("latest", "", func() (any, error) { return admin.ListEndOffsets(ctx, a) })
	call("greatest time", "", func() (any, error) { return admin.ListMaxTimestampOffsets(ctx, a) })
	call("at a time", "", func() (any, error) { return admin.ListOffsetsAfterMilli(ctx, c.now.UnixMilli()+100, a) })
	call("earliest local", "", func() (any, error) { return admin.ListLocalLogStartOffsets(ctx, a) })
	call("latest remote", "", func() (any, error) { return admin.ListLatestRemoteOffsets(ctx, a) })
	call("committed", "", func() (any, error) { return admin.ListCommittedOffsets(ctx, a) })
	call("end of an epoch", "", func() (any, error) {
		return admin.OffsetForLeaderEpoch(ctx, kadm.OffsetForLeaderEpochRequest{a: {0: 0, 1: 9}})
	})
	call("producers", "", func() (any, error) {
		found, err := admin.DescribeProducers(ctx, parts)
		return len(found.SortedProducers()), err
	})
	call("directories", "", func() (any, error) { return c.directories(admin.DescribeAllLogDirs(ctx, parts)) })
	call("start before the topic", "", c.startEarly)
	call("alter", "", func() (any, error) {
		return admin.AlterTopicConfigs(ctx, alter(kadm.AppendConfig, "cleanup.policy", "compact"), a)
	})
	call("configs", "compact", func() (any, error) { return changed(admin.DescribeTopicConfigs(ctx, a)) })
	call("alter, only tried", "", func() (any, error) {
		return admin.ValidateAlterTopicConfigs(ctx, alter(kadm.SetConfig, "retention.ms", "x"), a)
	})
	call("alter all", "", func() (any, error) {
		return admin.AlterTopicConfigsState(ctx, alter(kadm.SetConfig, "retention.ms", "7777777"), a)
	})
	call("configs then", "7777777", func() (any, error) { return changed(admin.DescribeTopicConfigs(ctx, a)) })
	call("alter broker", "", func() (any, error) {
		return admin.AlterBrokerConfigs(ctx, alter(kadm.SetConfig, "message.max.bytes", "1048599"), 1)
	})
	call("broker's configs", "1048599", func() (any, error) { return changed(admin.DescribeBrokerConfigs(ctx, 1)) })
	call("alter broker back", "", func() (any, error) {
		return admin.AlterBrokerConfigs(ctx, alter(kadm.DeleteConfig, "message.max.bytes", ""), 1)
	})
	call("resources", "", func() (any, error) { return admin.ListConfigResources(ctx, kadm.ConfigResourceBroker) })
	call("update a feature", "", func() (any, error) {
		return admin.UpdateFeatures(ctx, true, kadm.FeatureUpdate{Feature: "metadata.version", MaxVersionLevel: 99, UpgradeType: 1})
	})
	call("more partitions", "", func() (any, error) { return admin.UpdatePartitions(ctx, 4, b) })
	call("fewer partitions", "", func() (any, error) { return admin.UpdatePartitions(ctx, 2, b) })
	call("elect", "", func() (any, error) { return admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, parts) })
	call("reassign", "", func() (any, error) {
		return admin.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{a: {0: {1}, 1: {9}, 2: nil}})
	})
	call("reassignments", "", func() (any, error) { return admin.ListPartitionReassignments(ctx, parts) })
	call("delete records", "", func() (any, error) {
		return admin.DeleteRecords(ctx, kadm.Offsets{a: {0: {Topic: a, At: 50}, 1: {Topic: a, Partition: 1, At: 1 << 40}}})
	})
	call("delete", "", func() (any, error) { return admin.DeleteTopics(ctx, a, b, c.late, "none") })
	call("list then", "0", func() (any, error) {
		left, err := c.own(admin.ListTopics(ctx))
		return len(left), err
	})
}
