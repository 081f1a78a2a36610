package main

import (
	"fmt"
	"time"

	"github.com/IBM/sarama"

	"weir/clients/client"
)

type reader struct{ topic string }

func (r reader) Setup(s sarama.ConsumerGroupSession) error {
	client.PrintPartitions("assigned", s.Claims()[r.topic])
	return nil
}

func (r reader) Cleanup(s sarama.ConsumerGroupSession) error {
	client.PrintPartitions("revoked", s.Claims()[r.topic])
	return nil
}

func (r reader) ConsumeClaim(s sarama.ConsumerGroupSession, c sarama.ConsumerGroupClaim) error {
	for m := range c.Messages() {
		fmt.Printf("read %s\n", m.Value)
		s.MarkMessage(m, "")
	}
	return nil
}

// A member of a consumer group, for test_groups.py: BOOTSTRAP GROUP TOPIC.
func member(bootstrap []string, group, topic string) error {
	how := config()
	how.Consumer.Offsets.Initial = sarama.OffsetOldest
	how.Metadata.Retry.Max = 100 // as often a heartbeat is tried again before the group is left
	how.Metadata.Retry.Backoff = 100 * time.Millisecond
	g, err := sarama.NewConsumerGroup(bootstrap, group, how)
	if err != nil {
		return err
	}
	ctx := client.UntilStopped()
	for ctx.Err() == nil {
		if err := g.Consume(ctx, []string{topic}, reader{topic}); err != nil {
			fmt.Println("error", err)
		}
	}
	return g.Close()
}
