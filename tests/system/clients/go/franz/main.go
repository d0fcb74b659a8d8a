// Test franz-go with the broker in the first argument. Prints "done" at the end.
package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	partitions = 4
	many       = 200
)

var (
	bootstrap string
	ctx, _    = context.WithTimeout(context.Background(), 90*time.Second)
)

func main() {
	bootstrap = os.Args[1]
	admin := kadm.NewClient(client())
	topics(admin)
	everyCodec()
	oddRecords()
	seekAndTimes(admin)
	manyPartitionsAndOnePaused(admin)
	members(admin, kgo.RangeBalancer())
	members(admin, kgo.CooperativeStickyBalancer())
	assignedByTheBroker(admin)
	sharedByWorkers(admin)
	staticMember(admin)
	autoCreation()
	transactions(admin)
	groupsAndTopicsGo(admin)
	fmt.Println("done")
}

func topics(admin *kadm.Client) {
	_, err := admin.CreateTopic(ctx, partitions, 1, nil, "work")
	must(err)
	details, err := admin.ListTopics(ctx, "work")
	must(err)
	check(len(details["work"].Partitions) == partitions, "a topic has its partitions")
	retention := "-1"
	altered, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: &retention}}, "work")
	must(err)
	must(altered[0].Err)
	eventually("a topic is configured", func() bool {
		configs, err := admin.DescribeTopicConfigs(ctx, "work")
		must(err)
		for _, each := range configs[0].Configs {
			if each.Key == "retention.ms" {
				return each.MaybeValue() == "-1"
			}
		}
		return false
	})
}

func everyCodec() {
	codecs := []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	}
	for _, codec := range codecs {
		producer := client(kgo.ProducerBatchCompression(codec), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for number := range 40 {
			record := &kgo.Record{
				Topic: "work", Partition: int32(number % partitions), Key: fmt.Append(nil, number),
				Value:     bytes.Repeat([]byte("-"), 200),
				Headers:   []kgo.RecordHeader{{Key: "n", Value: fmt.Append(nil, number)}},
				Timestamp: time.UnixMilli(int64(1_700_000_000_000 + number)),
			}
			must(producer.ProduceSync(ctx, record).FirstErr())
		}
		producer.Close()
	}
}

func oddRecords() {
	admin, producer := kadm.NewClient(client()), client()
	_, err := admin.CreateTopic(ctx, 1, 1, nil, "odd")
	must(err)
	big := bytes.Repeat([]byte("x"), 900_000)
	sent := []*kgo.Record{{Topic: "odd"}, {Topic: "odd", Key: []byte("k")}, {Topic: "odd", Value: big}}
	must(producer.ProduceSync(ctx, sent...).FirstErr())
	reader := client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"odd": {0: kgo.NewOffset().AtStart()}}))
	defer reader.Close()
	found := read(reader, 3)
	check(found[0].Key == nil && found[0].Value == nil, "null keys and values stay null")
	check(bytes.Equal(found[2].Value, big), "a big record comes back")
}

func seekAndTimes(admin *kadm.Client) {
	from := kgo.NewOffset().At(20)
	reader := client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"work": {0: from}}))
	defer reader.Close()
	first := read(reader, 1)[0]
	check(first.Offset == 20 && string(first.Headers[0].Value) == string(first.Key), "a reader begins where it wants")
	reader.SetOffsets(map[string]map[int32]kgo.EpochOffset{"work": {0: {Epoch: -1, Offset: 7}}})
	check(read(reader, 1)[0].Offset == 7, "a reader seeks")
	offsets, err := admin.ListOffsetsAfterMilli(ctx, 1_700_000_000_005, "work")
	must(err)
	found, _ := offsets.Lookup("work", 0)
	check(found.Offset == 2, "a time is found")
}

func manyPartitionsAndOnePaused(admin *kadm.Client) {
	_, err := admin.CreateTopic(ctx, many, 1, nil, "wide")
	must(err)
	producer := client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	sent := make([]*kgo.Record, many)
	for partition := range sent {
		sent[partition] = &kgo.Record{Topic: "wide", Partition: int32(partition), Value: []byte("v")}
	}
	must(producer.ProduceSync(ctx, sent...).FirstErr())
	reader := client(kgo.ConsumeTopics("wide"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer reader.Close()
	first := map[string][]int32{"wide": {0}}
	reader.PauseFetchPartitions(first)
	for _, record := range read(reader, many-1) {
		check(record.Partition != 0, "a paused partition is silent")
	}
	reader.ResumeFetchPartitions(first)
	check(read(reader, 1)[0].Partition == 0, "a resumed partition is read")
}

// Let two members join, then a third, then let all but one leave. Offsets are committed with metadata.
func members(admin *kadm.Client, balancer kgo.GroupBalancer) {
	group := "pair-" + balancer.ProtocolName()
	one := member(group, balancer)
	defer one.Close()
	read(one, 5*40)
	two, three := member(group, balancer), member(group, balancer)
	eventually("three share", func() bool { return shares(admin, group, 3, one, two, three) })
	three.Close()
	two.Close()
	eventually("one is left with all", func() bool { return shares(admin, group, 1, one) })
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: "work", Partition: 0, At: 17, LeaderEpoch: -1, Metadata: "why"})
	must(admin.CommitAllOffsets(ctx, group+"-offsets", offsets))
	committed, err := admin.FetchOffsets(ctx, group+"-offsets")
	must(err)
	found, _ := committed.Lookup("work", 0)
	check(found.At == 17 && found.Metadata == "why", "offsets have metadata")
}

// Let the broker assign the partitions to two members (KIP-848), until one leaves.
func assignedByTheBroker(admin *kadm.Client) {
	one := member("assigned", kgo.RangeBalancer(), kgo.ServerSideBalancer())
	defer one.Close()
	read(one, 5*40)
	two := member("assigned", kgo.RangeBalancer(), kgo.ServerSideBalancer())
	share := func(count int, clients ...*kgo.Client) func() bool {
		return func() bool {
			poll(clients...)
			described, err := admin.DescribeConsumerGroups(ctx, "assigned")
			must(err)
			holders := 0
			for _, each := range described["assigned"].Members {
				if len(each.Assignment) > 0 {
					holders++
				}
			}
			return described["assigned"].State == "Stable" && holders == count
		}
	}
	eventually("two share what the broker assigns", share(2, one, two))
	two.Close()
	eventually("one gets all from the broker", share(1, one))
}

func sharedByWorkers(admin *kadm.Client) {
	_, err := admin.CreateTopic(ctx, 1, 1, nil, "jobs")
	must(err)
	worker := func() *kgo.Client { return client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs")) }
	one, two := worker(), worker()
	defer one.Close()
	defer two.Close()
	producer := client(kgo.DefaultProduceTopic("jobs"))
	defer producer.Close()
	done, worked := map[int64]bool{}, map[*kgo.Client]bool{}
	eventually("two workers get records of the same partition", func() bool {
		must(producer.ProduceSync(ctx, kgo.StringRecord("job")).FirstErr())
		for _, each := range []*kgo.Client{one, two} {
			shortly, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
			records := each.PollFetches(shortly).Records()
			cancel()
			for _, record := range records {
				check(!done[record.Offset], "a record that is done is not delivered again")
				done[record.Offset] = true
				record.Ack(kgo.AckAccept)
				worked[each] = true
			}
		}
		return len(worked) == 2
	})
}

func member(group string, balancer kgo.GroupBalancer, more ...kgo.Opt) *kgo.Client {
	return client(append(more,
		kgo.ConsumerGroup(group), kgo.ConsumeTopics("work"), kgo.Balancers(balancer),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.HeartbeatInterval(200*time.Millisecond),
	)...)
}

// shares returns whether this number of members have partitions. It polls them, so that they rebalance.
func shares(admin *kadm.Client, group string, count int, clients ...*kgo.Client) bool {
	poll(clients...)
	described, err := admin.DescribeGroups(ctx, group)
	must(err)
	holders := 0
	for _, each := range described[group].Members {
		if assigned, ok := each.Assigned.AsConsumer(); ok && len(assigned.Topics) > 0 {
			holders++
		}
	}
	return described[group].State == "Stable" && holders == count
}

func poll(clients ...*kgo.Client) {
	for _, each := range clients {
		short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
		each.PollFetches(short)
		cancel()
	}
}

func staticMember(admin *kadm.Client) {
	for range 2 {
		desk := member("static", kgo.RangeBalancer(), kgo.InstanceID("desk-1"))
		eventually("a static member has all", func() bool { return shares(admin, "static", 1, desk) && generation(desk) > 0 })
		check(generation(desk) == 1, "a static member comes back without a rebalance")
		desk.Close()
	}
	described, err := admin.DescribeGroups(ctx, "static")
	must(err)
	check(*described["static"].Members[0].InstanceID == "desk-1", "a static member stays")
}

func generation(member *kgo.Client) int32 {
	_, generation := member.GroupMetadata()
	return generation
}

// transactions copies a record between topics. It aborts the first transaction, so the second one copies it again.
func transactions(admin *kadm.Client) {
	_, err := admin.CreateTopic(ctx, 1, 1, nil, "exact")
	must(err)
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(bootstrap), kgo.MetadataMinAge(100*time.Millisecond), kgo.TransactionalID("franz"),
		kgo.ConsumerGroup("exact"), kgo.ConsumeTopics("work"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
	)
	must(err)
	defer session.Close()
	for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		fetches := session.PollRecords(ctx, 1)
		must(fetches.Err())
		must(session.Begin())
		must(session.ProduceSync(ctx, &kgo.Record{Topic: "exact", Value: fmt.Append(nil, commit)}).FirstErr())
		committed, err := session.End(ctx, commit)
		must(err)
		check(committed == bool(commit), "a transaction ends as it should")
	}
	reader := client(kgo.ConsumeTopics("exact"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer reader.Close()
	check(string(read(reader, 1)[0].Value) == "true", "an aborted record is not read")
	offsets, err := admin.FetchOffsets(ctx, "exact")
	must(err)
	total := int64(0)
	offsets.Each(func(each kadm.OffsetResponse) { total += max(each.At, 0) })
	check(total == 1, "offsets are committed with a transaction")
}

func autoCreation() {
	producer := client(kgo.AllowAutoTopicCreation())
	defer producer.Close()
	must(producer.ProduceSync(ctx, &kgo.Record{Topic: "made-by-franz", Value: []byte("v")}).FirstErr())
}

func groupsAndTopicsGo(admin *kadm.Client) {
	groups, err := admin.ListGroups(ctx)
	must(err)
	check(len(groups.Groups()) >= 5, "groups are listed")
	_, err = admin.DeleteGroup(ctx, "pair-range-offsets")
	must(err)
	_, err = admin.DeleteTopic(ctx, "odd")
	must(err)
}

func client(options ...kgo.Opt) *kgo.Client {
	made, err := kgo.NewClient(append(options, kgo.SeedBrokers(bootstrap), kgo.MetadataMinAge(100*time.Millisecond))...)
	must(err)
	return made
}

func read(client *kgo.Client, count int) (found []*kgo.Record) {
	for len(found) < count {
		fetches := client.PollFetches(ctx)
		must(fetches.Err())
		found = append(found, fetches.Records()...)
	}
	return found
}

func eventually(what string, holds func() bool) {
	for deadline := time.Now().Add(30 * time.Second); !holds(); time.Sleep(50 * time.Millisecond) {
		check(time.Now().Before(deadline), what)
	}
}

func check(holds bool, what string) {
	if !holds {
		panic("It does not hold that " + what)
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
