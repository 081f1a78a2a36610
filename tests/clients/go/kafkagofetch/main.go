// Reads partition 0 with kafka-go's Client.Fetch, which ignores a redirect to a follower. It takes BOOTSTRAP TOPIC, and prints
// `read VALUE` for each record. It prints `error` and exits if a response is empty although the partition has further records.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/segmentio/kafka-go"
)

func main() {
	client := kafka.Client{Addr: kafka.TCP(strings.Split(os.Args[1], ",")...)}
	for offset := int64(0); ; {
		request := kafka.FetchRequest{Topic: os.Args[2], Offset: offset, MinBytes: 1, MaxBytes: 1 << 20, MaxWait: 500 * time.Millisecond}
		response, err := client.Fetch(context.Background(), &request)
		if err != nil {
			log.Fatal(err)
		}
		for record, err := response.Records.ReadRecord(); err == nil; record, err = response.Records.ReadRecord() {
			value, _ := kafka.ReadAll(record.Value)
			fmt.Printf("read %s\n", value)
			offset = record.Offset + 1
		}
		if offset == request.Offset && offset < response.HighWatermark {
			log.Fatal("error: no records at offset ", offset)
		}
	}
}
