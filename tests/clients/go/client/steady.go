package client

import (
	"fmt"
	"os"
	"time"
)

// Say tells that a record of a partition was read or written just now.
func Say(what string, partition int32) {
	fmt.Println(what, partition, time.Now().UnixMilli())
}

// Steadily writes to each partition every 10 ms, until there is a line on the standard input.
func Steadily(partitions int, write func(int32)) {
	enough := make(chan bool)
	go func() {
		_, _ = os.Stdin.Read(make([]byte, 1))
		close(enough)
	}()
	for tick := time.NewTicker(10 * time.Millisecond); ; {
		select {
		case <-enough:
			return
		case <-tick.C:
			for p := range partitions {
				write(int32(p))
			}
		}
	}
}
