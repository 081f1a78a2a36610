package main

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A member of a share group, for test_share_groups.py: BOOTSTRAP GROUP TOPIC.
func share(bootstrap []string, group, topic string) error {
	var failed atomic.Bool
	c, err := kgo.NewClient(kgo.SeedBrokers(bootstrap...), kgo.ShareGroup(group), kgo.ConsumeTopics(topic),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if !results.Ok() {
				fmt.Println("error", results.Error())
				failed.Store(true)
			}
		}))
	if err != nil {
		return err
	}
	for {
		records := c.PollFetches(context.Background()).Records()
		for _, r := range records {
			fmt.Println("read", r.Partition, r.Offset, string(r.Value))
			r.Ack(kgo.AckAccept)
		}
		if err := c.FlushAcks(context.Background()); err != nil {
			return err
		}
		if failed.Swap(false) {
			continue
		}
		for _, r := range records {
			fmt.Println("accepted", r.Partition, r.Offset)
		}
	}
}
