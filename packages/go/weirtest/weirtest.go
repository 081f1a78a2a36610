// Package weirtest gives a test a real broker that speaks Kafka's protocol, and a schema registry.
//
//	func TestOrders(t *testing.T) {
//		cluster := weirtest.Start(t, weirtest.Nodes(3), weirtest.Set("num.partitions", 6))
//		client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Brokers...))
//		...
//	}
//
// The package has no programs. It runs the one that the environment variable WEIR names, or else weir from the PATH.
package weirtest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A Cluster is one or more nodes on free ports. Their ids begin with 1.
//
// Its methods report an error through the test that has started the cluster. Call them from that test's goroutine.
type Cluster struct {
	// Brokers has HOST:PORT of each broker.
	Brokers []string
	// BootstrapServers has the same, separated by commas.
	BootstrapServers string
	// SchemaRegistry has the URL of each node's schema registry, separated by commas.
	SchemaRegistry string

	t       testing.TB
	program string
	dir     string
}

// An Option changes the cluster that [Start] starts.
type Option struct{ flag string }

// Nodes sets the number of brokers. The default is 1.
func Nodes(count int) Option { return Option{fmt.Sprint("--nodes=", count)} }

// Set changes a setting of all nodes, such as num.partitions.
func Set(name string, value any) Option { return Option{fmt.Sprintf("--set=%s=%v", name, value)} }

// Start starts a cluster, and waits until it serves clients. If the test fails, its output has the nodes' logs.
// The nodes and their files go when the test ends, and also if its process is killed.
func Start(t testing.TB, options ...Option) *Cluster {
	t.Helper()
	c := &Cluster{t: t, program: cmp.Or(os.Getenv("WEIR"), "weir")}
	command := exec.Command(c.program, "lab", "run", "--json")
	for _, option := range options {
		command.Args = append(command.Args, option.flag)
	}
	var stderr strings.Builder
	command.Stderr = &stderr
	stdin, err := command.StdinPipe()
	c.check(err)
	stdout, err := command.StdoutPipe()
	c.check(err)
	if err := command.Start(); err != nil {
		t.Fatalf("weirtest: %v; install weir, or set WEIR to its path", err)
	}
	t.Cleanup(func() {
		t.Helper()
		defer func() {
			stdin.Close() // ends the command
			if err := command.Wait(); err != nil {
				t.Errorf("weirtest: %v\n%s", err, &stderr)
			}
		}()
		if t.Failed() && c.dir != "" {
			t.Log(c.Log())
		}
	})

	var ready struct{ BootstrapServers, SchemaRegistry, Dir string }
	if err := json.NewDecoder(stdout).Decode(&ready); err != nil {
		t.Fatalf("weirtest: the cluster didn't start: %v", err)
	}
	c.Brokers = strings.Split(ready.BootstrapServers, ",")
	c.BootstrapServers, c.SchemaRegistry, c.dir = ready.BootstrapServers, ready.SchemaRegistry, ready.Dir
	return c
}

// Kill kills a node, as in a crash.
func (c *Cluster) Kill(node int) { c.t.Helper(); c.lab("kill", strconv.Itoa(node)) }

// Restart starts a killed node again, with its data and its address, and waits until it serves clients.
func (c *Cluster) Restart(node int) { c.t.Helper(); c.lab("start", strconv.Itoa(node)) }

// Pause suspends a node, as if its machine hung.
func (c *Cluster) Pause(node int) { c.t.Helper(); c.lab("pause", strconv.Itoa(node)) }

// Resume lets a suspended node continue.
func (c *Cluster) Resume(node int) { c.t.Helper(); c.lab("resume", strconv.Itoa(node)) }

// Log returns the end of each node's log.
func (c *Cluster) Log() string { c.t.Helper(); return c.lab("log") }

func (c *Cluster) lab(words ...string) string {
	c.t.Helper()
	arguments := slices.Concat([]string{"lab"}, words, []string{"--dir", c.dir})
	output, err := exec.Command(c.program, arguments...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("weirtest: %v\n%s", err, output)
	}
	return string(output)
}

func (c *Cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("weirtest: %v", err)
	}
}
