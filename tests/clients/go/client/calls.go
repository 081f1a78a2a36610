package client

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

func plain(result any, err error) string {
	if err != nil {
		result = err
	}
	text, bad := json.Marshal(result)
	if bad != nil || string(text) == "{}" && err != nil {
		return fmt.Sprint(result)
	}
	return string(text)
}

// Call makes a call of a list and prints its result. If `until` isn't empty it does so until the result has that text:
// Kafka shows a change a moment after it was answered.
func Call(name, until string, do func() (any, error)) {
	end := time.Now().Add(60 * time.Second)
	text := plain(do())
	for !strings.Contains(text, until) && time.Now().Before(end) {
		time.Sleep(50 * time.Millisecond)
		text = plain(do())
	}
	fmt.Printf("%s\t%s\n", name, text)
}
