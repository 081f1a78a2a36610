package client

import (
	"strconv"
	"time"
)

// Steadily writes the next number to each partition every 10 ms. It never returns.
func Steadily(partitions int, write func(partition int32, value string)) {
	for number := 0; ; number++ {
		for p := range partitions {
			write(int32(p), strconv.Itoa(number))
		}
		time.Sleep(10 * time.Millisecond)
	}
}
