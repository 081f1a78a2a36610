package client

import (
	"os"
	"strconv"
	"strings"
	"time"
)

// Settings are the arguments NAME=VALUE.
func Settings() map[string]string {
	settings := map[string]string{}
	for _, word := range os.Args {
		if name, value, found := strings.Cut(word, "="); found {
			settings[name] = value
		}
	}
	return settings
}

// Duration parses the value of a setting.
func Duration(text string) time.Duration {
	d, err := time.ParseDuration(text)
	if err != nil {
		panic(err)
	}
	return d
}

// Steadily writes the next number to each partition every 10 ms. It never returns.
func Steadily(partitions int, write func(partition int32, value string)) {
	for number := 0; ; number++ {
		for p := range partitions {
			write(int32(p), strconv.Itoa(number))
		}
		time.Sleep(10 * time.Millisecond)
	}
}
