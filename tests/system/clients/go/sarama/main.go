// Test Sarama with the broker in the first argument. Prints "done" at the end.
package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
)

const (
	partitions = 4
	many       = 200
)

var brokers []string

func main() {
	brokers = os.Args[1:2]
	admin, err := sarama.NewClusterAdmin(brokers, settings())
	must(err)
	topics(admin)
	everyCodec()
	oddRecords(admin)
	seekAndTimes()
	manyPartitionsAndOnePaused(admin)
	members(admin, sarama.NewBalanceStrategyRange())
	members(admin, sarama.NewBalanceStrategyCooperativeSticky())
	staticMember(admin)
	transactions(admin)
	groupsAndTopicsGo(admin)
	fmt.Println("done")
}

func settings() *sarama.Config {
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion
	config.Producer.Return.Successes = true
	config.Producer.Retry.Max = 100 // The default of 0.3 s is too short to create 200 logs on a busy machine.
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.Consumer.MaxWaitTime = 100 * time.Millisecond
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Group.Heartbeat.Interval = 200 * time.Millisecond
	config.Metadata.RefreshFrequency = time.Second
	return config
}

func topics(admin sarama.ClusterAdmin) {
	must(admin.CreateTopic("work", &sarama.TopicDetail{NumPartitions: partitions, ReplicationFactor: 1}, false))
	retention := "-1"
	must(admin.AlterConfig(sarama.TopicResource, "work", map[string]*string{"retention.ms": &retention}, false))
	eventually("a topic is configured", func() bool {
		entries, err := admin.DescribeConfig(sarama.ConfigResource{
			Type: sarama.TopicResource, Name: "work", ConfigNames: []string{"retention.ms"},
		})
		must(err)
		return entries[0].Value == "-1"
	})
	described, err := admin.DescribeTopics([]string{"work"})
	must(err)
	check(len(described[0].Partitions) == partitions, "a topic has its partitions")
}

func everyCodec() {
	codecs := []sarama.CompressionCodec{
		sarama.CompressionNone, sarama.CompressionGZIP, sarama.CompressionSnappy, sarama.CompressionLZ4, sarama.CompressionZSTD,
	}
	for _, codec := range codecs {
		config := settings()
		config.Producer.Compression = codec
		config.Producer.Idempotent = true
		config.Producer.RequiredAcks = sarama.WaitForAll
		config.Net.MaxOpenRequests = 1
		producer, err := sarama.NewSyncProducer(brokers, config)
		must(err)
		for number := range 40 {
			_, _, err := producer.SendMessage(&sarama.ProducerMessage{
				Topic: "work", Partition: int32(number % partitions), Key: sarama.StringEncoder(fmt.Sprint(number)),
				Value:     sarama.ByteEncoder(bytes.Repeat([]byte("-"), 200)),
				Headers:   []sarama.RecordHeader{{Key: []byte("n"), Value: fmt.Append(nil, number)}},
				Timestamp: time.UnixMilli(int64(1_700_000_000_000 + number)),
			})
			must(err)
		}
		must(producer.Close())
	}
}

func oddRecords(admin sarama.ClusterAdmin) {
	must(admin.CreateTopic("odd", &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false))
	big := bytes.Repeat([]byte("x"), 900_000)
	send(&sarama.ProducerMessage{Topic: "odd"})
	send(&sarama.ProducerMessage{Topic: "odd", Value: sarama.ByteEncoder(big)}, &sarama.ProducerMessage{Topic: "auto"})
	found := read("odd", 0, 2)
	check(found[0].Key == nil && found[0].Value == nil, "null keys and values stay null")
	check(bytes.Equal(found[1].Value, big), "a big record comes back")
}

func send(messages ...*sarama.ProducerMessage) {
	producer, err := sarama.NewSyncProducer(brokers, settings())
	must(err)
	if err := producer.SendMessages(messages); err != nil {
		must(err.(sarama.ProducerErrors)[0])
	}
	must(producer.Close())
}

func seekAndTimes() {
	first := read("work", 20, 1)[0]
	check(first.Offset == 20 && string(first.Headers[0].Value) == string(first.Key), "a reader begins where it wants")
	client, err := sarama.NewClient(brokers, settings())
	must(err)
	offset, err := client.GetOffset("work", 0, 1_700_000_000_005)
	must(err)
	check(offset == 2, "a time is found")
	must(client.Close())
}

func read(topic string, from int64, count int) (found []*sarama.ConsumerMessage) {
	consumer, err := sarama.NewConsumer(brokers, settings())
	must(err)
	partition, err := consumer.ConsumePartition(topic, 0, from)
	must(err)
	for len(found) < count {
		found = append(found, <-partition.Messages())
	}
	must(partition.Close())
	must(consumer.Close())
	return found
}

func manyPartitionsAndOnePaused(admin sarama.ClusterAdmin) {
	must(admin.CreateTopic("wide", &sarama.TopicDetail{NumPartitions: many, ReplicationFactor: 1}, false))
	sent := make([]*sarama.ProducerMessage, many)
	for partition := range sent {
		sent[partition] = wide(partition)
	}
	send(sent...)
	consumer, err := sarama.NewConsumer(brokers, settings())
	must(err)
	readers := make([]sarama.PartitionConsumer, many)
	for partition := range readers {
		readers[partition], err = consumer.ConsumePartition("wide", int32(partition), sarama.OffsetOldest)
		must(err)
	}
	for partition, reader := range readers {
		check((<-reader.Messages()).Partition == int32(partition), "all partitions are read")
	}
	pause(readers[0], readers[1])
	for _, reader := range readers {
		reader.AsyncClose()
	}
	must(consumer.Close())
}

func wide(partition int) *sarama.ProducerMessage {
	return &sarama.ProducerMessage{Topic: "wide", Partition: int32(partition), Value: sarama.StringEncoder("v")}
}

// pause stops the consumer of partition 0 while that of partition 1 continues.
func pause(paused, other sarama.PartitionConsumer) {
	fetch := func() {
		send(wide(1))
		<-other.Messages()
	}
	paused.Pause()
	fetch() // A fetch of both partitions may be in flight.
	send(wide(0))
	fetch()
	fetch()
	check(len(paused.Messages()) == 0, "a paused partition is silent")
	paused.Resume()
	check((<-paused.Messages()).Offset == 1, "a resumed partition is read")
}

// member is a group member that marks each consumed record.
type member struct {
	generation atomic.Int32
	stop       func()
	over       sync.WaitGroup
}

func (member *member) leave() {
	member.stop()
	member.over.Wait()
}

func (member *member) Setup(session sarama.ConsumerGroupSession) error {
	member.generation.Store(session.GenerationID())
	return nil
}

func (*member) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (*member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		session.MarkMessage(message, "read")
	}
	return nil
}

func join(group string, strategy sarama.BalanceStrategy, instance string) *member {
	config := settings()
	config.Consumer.Group.InstanceId = instance
	config.Consumer.Group.Rebalance.GroupStrategies = []sarama.BalanceStrategy{strategy}
	client, err := sarama.NewConsumerGroup(brokers, group, config)
	must(err)
	ctx, cancel := context.WithCancel(context.Background())
	joined := &member{stop: cancel}
	joined.over.Add(1)
	go func() {
		defer joined.over.Done()
		for ctx.Err() == nil {
			must(client.Consume(ctx, []string{"work"}, joined))
		}
		must(client.Close())
	}()
	return joined
}

// Let two members join, then a third, then let all but one leave. Offsets are committed.
func members(admin sarama.ClusterAdmin, strategy sarama.BalanceStrategy) {
	group := "pair-" + strategy.Name()
	all := []*member{join(group, strategy, ""), join(group, strategy, "")}
	eventually("two share", func() bool { return holders(admin, group) == 2 })
	all = append(all, join(group, strategy, ""))
	eventually("three share", func() bool { return holders(admin, group) == 3 })
	for _, each := range all[1:] {
		each.leave()
	}
	eventually("one is left with all", func() bool { return holders(admin, group) == 1 })
	eventually("all is committed", func() bool {
		found := committed(admin, group)
		return found.Offset == 50 && found.Metadata == "read"
	})
	all[0].leave()
}

func committed(admin sarama.ClusterAdmin, group string) *sarama.OffsetFetchResponseBlock {
	offsets, err := admin.ListConsumerGroupOffsets(group, map[string][]int32{"work": {0}})
	must(err)
	return offsets.GetBlock("work", 0)
}

func staticMember(admin sarama.ClusterAdmin) {
	for range 2 {
		desk := join("static", sarama.NewBalanceStrategyRange(), "desk-1")
		eventually("a static member joins", func() bool { return desk.generation.Load() > 0 })
		desk.leave()
		check(desk.generation.Load() == 1, "a static member comes back without a rebalance")
	}
	described, err := admin.DescribeConsumerGroups([]string{"static"})
	must(err)
	for _, each := range described[0].Members {
		check(*each.GroupInstanceId == "desk-1", "a static member stays")
	}
}

// transactions aborts a transaction and commits another one. Only the second record is visible.
func transactions(admin sarama.ClusterAdmin) {
	must(admin.CreateTopic("exact", &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false))
	config := settings()
	config.Producer.Transaction.ID = "sarama"
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Net.MaxOpenRequests = 1
	producer, err := sarama.NewSyncProducer(brokers, config)
	must(err)
	must(producer.BeginTxn())
	_, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: "exact", Value: sarama.StringEncoder("aborted")})
	must(err)
	must(producer.AbortTxn())
	must(producer.BeginTxn())
	_, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: "exact", Value: sarama.StringEncoder("committed")})
	must(err)
	offsets := map[string][]*sarama.PartitionOffsetMetadata{"work": {{Partition: 0, Offset: 11}}}
	must(producer.AddOffsetsToTxn(offsets, "exact"))
	must(producer.CommitTxn())
	must(producer.Close())
	check(string(read("exact", 0, 1)[0].Value) == "committed", "an aborted record is not read")
	check(committed(admin, "exact").Offset == 11, "offsets are committed with a transaction")
}

func holders(admin sarama.ClusterAdmin, group string) (count int) {
	described, err := admin.DescribeConsumerGroups([]string{group})
	must(err)
	if described[0].State != "Stable" {
		return 0
	}
	for _, each := range described[0].Members {
		assignment, err := each.GetMemberAssignment()
		must(err)
		if assignment != nil && len(assignment.Topics) > 0 {
			count++
		}
	}
	return count
}

func groupsAndTopicsGo(admin sarama.ClusterAdmin) {
	groups, err := admin.ListConsumerGroups()
	must(err)
	check(len(groups) == 4, "groups are listed")
	moved := map[string]map[int32]sarama.OffsetAndMetadata{"work": {0: {Offset: 7, LeaderEpoch: -1}}}
	_, err = admin.AlterConsumerGroupOffsets("pair-range", moved, nil)
	must(err)
	check(committed(admin, "pair-range").Offset == 7, "offsets are moved")
	must(admin.DeleteConsumerGroup("pair-range"))
	must(admin.DeleteTopic("odd"))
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
