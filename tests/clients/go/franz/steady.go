package main

import (
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/clients/client"
)

// Writes and reads steadily with default settings, for test_rolling_restart.py: BOOTSTRAP TOPIC PARTITIONS.
func steady(bootstrap []string, topic, partitions string) error {
	ctx := context.Background()
	n, _ := strconv.Atoi(partitions)
	reader, err := kgo.NewClient(kgo.SeedBrokers(bootstrap...), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	go func() {
		for {
			got := reader.PollFetches(ctx)
			got.EachError(func(_ string, _ int32, err error) { fmt.Println("error reading", err) })
			got.EachRecord(func(r *kgo.Record) { fmt.Println("read", r.Partition, string(r.Value)) })
		}
	}()
	writer, err := kgo.NewClient(kgo.SeedBrokers(bootstrap...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	client.Steadily(n, func(p int32, value string) {
		writer.Produce(ctx, &kgo.Record{Topic: topic, Partition: p, Value: []byte(value)}, func(r *kgo.Record, err error) {
			if err != nil {
				fmt.Println("error writing", err)
				return
			}
			fmt.Println("written", r.Partition, value)
		})
	})
	return nil
}
