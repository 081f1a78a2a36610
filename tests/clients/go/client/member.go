package client

import (
	"context"
	"fmt"
	"os/signal"
	"strings"
	"syscall"
)

// UntilStopped returns a context that ends with SIGTERM.
func UntilStopped() context.Context {
	ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	return ctx
}

// PrintPartitions prints one line: what has happened, and to which partitions.
func PrintPartitions(what string, partitions []int32) {
	fmt.Println(what, strings.Trim(fmt.Sprint(partitions), "[]"))
}
