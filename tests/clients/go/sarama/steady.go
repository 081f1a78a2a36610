package main

import (
	"fmt"
	"strconv"
	"time"

	"github.com/IBM/sarama"

	"weir/clients/client"
)

func applySettings(how *sarama.Config) {
	durations := map[string]*time.Duration{"Net.DialTimeout": &how.Net.DialTimeout, "Net.ReadTimeout": &how.Net.ReadTimeout,
		"Consumer.Retry.Backoff": &how.Consumer.Retry.Backoff}
	for name, value := range client.Settings() {
		if name == "Producer.Retry.Max" {
			how.Producer.Retry.Max, _ = strconv.Atoi(value)
		} else {
			*durations[name] = client.Duration(value)
		}
	}
}

// The client that steady.py specifies.
func steady(bootstrap []string, topic, partitions string) error {
	n, _ := strconv.Atoi(partitions)
	how := sarama.NewConfig()
	how.Producer.Return.Successes = true
	how.Producer.Partitioner = sarama.NewManualPartitioner
	applySettings(how)
	reader, err := sarama.NewConsumer(bootstrap, how)
	if err != nil {
		return err
	}
	for i := range n {
		p, err := reader.ConsumePartition(topic, int32(i), sarama.OffsetOldest)
		if err != nil {
			return err
		}
		go func() {
			for m := range p.Messages() {
				fmt.Println("read", m.Partition, string(m.Value))
			}
		}()
	}
	writer, err := sarama.NewAsyncProducer(bootstrap, how)
	if err != nil {
		return err
	}
	go func() {
		for m := range writer.Successes() {
			fmt.Println("written", m.Partition, m.Value)
		}
	}()
	go func() {
		for err := range writer.Errors() {
			fmt.Println("error writing", err)
		}
	}()
	client.Steadily(n, func(p int32, value string) {
		writer.Input() <- &sarama.ProducerMessage{Topic: topic, Partition: p, Value: sarama.StringEncoder(value)}
	})
	return nil
}
