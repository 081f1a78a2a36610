package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/IBM/sarama"
)

type reader struct{ topic string }

func (r reader) say(what string, s sarama.ConsumerGroupSession) {
	fmt.Print(what)
	for _, p := range s.Claims()[r.topic] {
		fmt.Print(" ", p)
	}
	fmt.Println()
}

func (r reader) Setup(s sarama.ConsumerGroupSession) error {
	r.say("assigned", s)
	return nil
}

func (r reader) Cleanup(s sarama.ConsumerGroupSession) error {
	r.say("revoked", s)
	return nil
}

func (r reader) ConsumeClaim(s sarama.ConsumerGroupSession, c sarama.ConsumerGroupClaim) error {
	for m := range c.Messages() {
		fmt.Printf("read %s\n", m.Value)
		s.MarkMessage(m, "")
	}
	return nil
}

// A member of a consumer group, as tests/interop/groups.py wants it: BOOTSTRAP GROUP TOPIC.
func member(bootstrap []string, group, topic string) error {
	how := config()
	how.Consumer.Offsets.Initial = sarama.OffsetOldest
	how.Metadata.Retry.Max = 100 // as often a heartbeat is tried again before the group is left
	how.Metadata.Retry.Backoff = 100 * time.Millisecond
	g, err := sarama.NewConsumerGroup(bootstrap, group, how)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		_, _ = os.Stdin.Read(make([]byte, 1))
		cancel()
	}()
	for ctx.Err() == nil {
		if err := g.Consume(ctx, []string{topic}, reader{topic}); err != nil {
			fmt.Println("error", err)
		}
	}
	err = g.Close()
	fmt.Println("left")
	return err
}
