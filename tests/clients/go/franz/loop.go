package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func double(s *kgo.GroupTransactSession, to string) error {
	ctx := context.Background()
	for {
		fetches := s.PollFetches(ctx)
		if err := s.Begin(); err != nil {
			return err
		}
		first := kgo.AbortingFirstErrPromise(s.Client())
		fetches.EachRecord(func(r *kgo.Record) {
			n, _ := strconv.Atoi(string(r.Value))
			s.Produce(ctx, &kgo.Record{Topic: to, Partition: r.Partition, Key: r.Key, Value: []byte(strconv.Itoa(2 * n))}, first.Promise())
		})
		if _, err := s.End(ctx, first.Err() == nil); err != nil {
			return err
		}
	}
}

// Consumes numbers, doubles them and produces them, in transactions: BOOTSTRAP FROM TO. After an error it begins anew.
func loop(bootstrap []string, from, to string) error {
	for {
		s, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(bootstrap...), kgo.TransactionalID(to), kgo.ConsumerGroup(to),
			kgo.ConsumeTopics(from), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.SessionTimeout(6*time.Second),
			kgo.TransactionTimeout(10*time.Second), // one of a killed loop is in the way until then: its id is only claimed to produce
			kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RequireStableFetchOffsets(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if err != nil {
			return err
		}
		fmt.Println("error", double(s, to))
		s.Close()
	}
}
