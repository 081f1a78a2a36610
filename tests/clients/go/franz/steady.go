package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/clients/client"
)

var durationOptions = map[string]func(time.Duration) kgo.Opt{
	"DialTimeout":            kgo.DialTimeout,
	"RequestTimeoutOverhead": kgo.RequestTimeoutOverhead,
	"MetadataMinAge":         kgo.MetadataMinAge,
	"ProduceRequestTimeout":  func(d time.Duration) kgo.Opt { return kgo.ProduceRequestTimeout(d) },
	"FetchMaxWait":           func(d time.Duration) kgo.Opt { return kgo.FetchMaxWait(d) },
}

func newSteadyClient(bootstrap []string, options ...kgo.Opt) (*kgo.Client, error) {
	for name, value := range client.Settings() {
		options = append(options, durationOptions[name](client.Duration(value)))
	}
	return kgo.NewClient(append(options, kgo.SeedBrokers(bootstrap...))...)
}

// The client that steady.py specifies.
func steady(bootstrap []string, topic, partitions string) error {
	ctx := context.Background()
	n, _ := strconv.Atoi(partitions)
	reader, err := newSteadyClient(bootstrap, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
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
	writer, err := newSteadyClient(bootstrap, kgo.RecordPartitioner(kgo.ManualPartitioner()))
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
