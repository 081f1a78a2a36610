package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/clients/client"
)

func say(what string, partitions map[string][]int32) {
	for _, v := range partitions {
		client.PrintPartitions(what, v)
	}
}

// A member of a consumer group, for test_groups.py: BOOTSTRAP GROUP TOPIC.
func member(bootstrap []string, group, topic string) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(bootstrap...), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, v map[string][]int32) { say("assigned", v) }),
		kgo.OnPartitionsRevoked(func(_ context.Context, _ *kgo.Client, v map[string][]int32) { say("revoked", v) }),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, v map[string][]int32) { say("lost", v) }))
	if err != nil {
		return err
	}
	ctx := client.UntilStopped()
	for ctx.Err() == nil {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { fmt.Println("read", string(r.Value)) })
		if err := c.CommitUncommittedOffsets(context.Background()); err != nil {
			fmt.Println("error", err)
		}
		c.AllowRebalance()
	}
	c.CloseAllowingRebalance()
	return nil
}
