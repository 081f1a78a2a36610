package main

import (
	"context"
	"fmt"
	"os"
	"sort"

	"github.com/twmb/franz-go/pkg/kgo"
)

func say(what string, partitions map[string][]int32) {
	for _, v := range partitions {
		sort.Slice(v, func(i, j int) bool { return v[i] < v[j] })
		fmt.Print(what)
		for _, p := range v {
			fmt.Print(" ", p)
		}
		fmt.Println()
	}
}

// A member of a consumer group, as tests/interop/groups.py wants it: BOOTSTRAP GROUP TOPIC.
func member(bootstrap []string, group, topic string) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(bootstrap...), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, v map[string][]int32) { say("assigned", v) }),
		kgo.OnPartitionsRevoked(func(_ context.Context, _ *kgo.Client, v map[string][]int32) { say("revoked", v) }),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, v map[string][]int32) { say("lost", v) }))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		_, _ = os.Stdin.Read(make([]byte, 1))
		cancel()
	}()
	for ctx.Err() == nil {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { fmt.Println("read", string(r.Value)) })
		if err := c.CommitUncommittedOffsets(context.Background()); err != nil {
			fmt.Println("error", err)
		}
		c.AllowRebalance()
	}
	c.CloseAllowingRebalance()
	fmt.Println("left")
	return nil
}
