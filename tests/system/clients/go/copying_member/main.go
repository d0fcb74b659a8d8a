// Copy records to another topic with franz-go, exactly once, as a group member until it is killed.
package main

import (
	"context"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	bootstrap, from, to, transactionalID := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	ctx := context.Background()
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.TransactionalID(transactionalID), kgo.TransactionTimeout(10*time.Second),
		kgo.ConsumerGroup(to), kgo.ConsumeTopics(from), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RequireStableFetchOffsets(),
		kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(500*time.Millisecond),
	)
	must(err)
	for {
		fetches := session.PollRecords(ctx, 1000)
		if fetches.NumRecords() == 0 {
			continue
		}
		must(session.Begin())
		failed := kgo.AbortingFirstErrPromise(session.Client())
		fetches.EachRecord(func(record *kgo.Record) {
			session.Produce(ctx, &kgo.Record{Topic: to, Key: record.Key, Value: record.Value}, failed.Promise())
		})
		_, err := session.End(ctx, failed.Err() == nil)
		must(err)
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
