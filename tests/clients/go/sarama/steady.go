package main

import (
	"fmt"
	"strconv"

	"github.com/IBM/sarama"

	"weir/clients/client"
)

// Writes and reads steadily with default settings, for test_rolling_restart.py: BOOTSTRAP TOPIC PARTITIONS.
func steady(bootstrap []string, topic, partitions string) error {
	n, _ := strconv.Atoi(partitions)
	how := sarama.NewConfig()
	how.Producer.Return.Successes = true
	how.Producer.Partitioner = sarama.NewManualPartitioner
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
