package main

import (
	"fmt"
	"strconv"

	"github.com/IBM/sarama"

	"weir/interop/client"
)

// Writes and reads steadily with default settings, as tests/interop/rolling.py wants it: BOOTSTRAP TOPIC PARTITIONS.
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
		p, err := reader.ConsumePartition(topic, int32(i), sarama.OffsetNewest)
		if err != nil {
			return err
		}
		go func() {
			for m := range p.Messages() {
				client.Say("read", m.Partition)
			}
		}()
	}
	writer, err := sarama.NewAsyncProducer(bootstrap, how)
	if err != nil {
		return err
	}
	go func() {
		for m := range writer.Successes() {
			client.Say("written", m.Partition)
		}
	}()
	go func() {
		for err := range writer.Errors() {
			fmt.Println("error writing", err)
		}
	}()
	client.Steadily(n, func(p int32) {
		writer.Input() <- &sarama.ProducerMessage{Topic: topic, Partition: p, Value: sarama.StringEncoder("x")}
	})
	return writer.Close()
}
