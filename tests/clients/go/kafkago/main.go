// A member of a group, with kafka-go's default settings. It takes BOOTSTRAP GROUP TOPIC, and prints `read VALUE` for each record.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/segmentio/kafka-go"
)

func main() {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{os.Args[1]}, GroupID: os.Args[2], Topic: os.Args[3]})
	for {
		record, err := reader.ReadMessage(context.Background())
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("read %s\n", record.Value)
	}
}
