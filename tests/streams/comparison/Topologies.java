import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.TopologyTestDriver;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.PunctuationType;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.FixedKeyProcessor;
import org.apache.kafka.streams.processor.api.FixedKeyProcessorContext;
import org.apache.kafka.streams.processor.api.FixedKeyProcessorSupplier;
import org.apache.kafka.streams.processor.api.FixedKeyRecord;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.processor.api.ProcessorContext;
import org.apache.kafka.streams.processor.api.ProcessorSupplier;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.SessionStore;
import org.apache.kafka.streams.state.StoreBuilder;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.VersionedKeyValueStore;
import org.apache.kafka.streams.state.VersionedRecord;
import org.apache.kafka.streams.state.WindowStore;
import org.apache.kafka.streams.test.TestRecord;

/**
 * Runs topologies in the test driver of Kafka Streams. tests/streams/comparison/topologies.py has the same ones.
 *
 * Arguments: a file with inputs (topic, key, value and timestamp, separated by tabs, with - for null), and the names
 * of topologies, or none for all. Prints each topology, and all records that it wrote, including changelogs.
 */
public class Topologies {
    static final Serde<String> TEXT = Serdes.String();
    static final Map<String, Consumer<StreamsBuilder>> TOPOLOGIES = new LinkedHashMap<>();

    static KStream<String, String> left(StreamsBuilder builder) {
        return builder.stream("left", Consumed.with(TEXT, TEXT));
    }

    static KStream<String, String> right(StreamsBuilder builder) {
        return builder.stream("right", Consumed.with(TEXT, TEXT));
    }

    static KTable<String, String> table(StreamsBuilder builder, String topic) {
        return builder.table(topic, Consumed.with(TEXT, TEXT));
    }

    static void write(KStream<String, String> stream) {
        stream.to("out", Produced.with(TEXT, TEXT));
    }

    static void writeCounts(KStream<String, Long> stream) {
        stream.to("out", Produced.with(TEXT, Serdes.Long()));
    }

    static <T> void writeWindows(KTable<Windowed<String>, T> table, Serde<T> value) {
        table.toStream()
            .map((window, total) -> KeyValue.pair(
                window.key() + "@" + window.window().start() + "-" + window.window().end(), total))
            .to("out", Produced.with(TEXT, value));
    }

    static void writeGrouped(KTable<String, String> table) {
        writeCounts(table.groupBy((key, value) -> KeyValue.pair(value, value), Grouped.with(TEXT, TEXT))
            .count(store("counts", Serdes.Long())).toStream());
    }

    static CogroupedKStream<String, String> cogrouped(KGroupedStream<String, String> left, StreamsBuilder builder) {
        return left.<String>cogroup((key, value, all) -> all + "<" + value)
            .cogroup(right(builder).groupByKey(Grouped.with(TEXT, TEXT)), (key, value, all) -> all + ">" + value);
    }

    static CogroupedKStream<String, String> cogrouped(StreamsBuilder builder) {
        return cogrouped(left(builder).groupByKey(Grouped.with(TEXT, TEXT)), builder);
    }

    static KTable<String, String> slow(KTable<String, String> table) {
        return table.suppress(Suppressed.untilTimeLimit(ms(120), Suppressed.BufferConfig.unbounded()).withName("final"));
    }

    static <V> Materialized<String, V, KeyValueStore<Bytes, byte[]>> store(String name, Serde<V> value) {
        return Materialized.<String, V, KeyValueStore<Bytes, byte[]>>as(name).withKeySerde(TEXT).withValueSerde(value);
    }

    static Materialized<String, String, KeyValueStore<Bytes, byte[]>> versions(String name) {
        return Materialized.<String, String>as(Stores.persistentVersionedKeyValueStore(name, ms(300)))
            .withKeySerde(TEXT).withValueSerde(TEXT);
    }

    static KTable<String, String> versions(StreamsBuilder builder, String topic) {
        return builder.table(topic, Consumed.with(TEXT, TEXT), versions(topic + "-history"));
    }

    static <V> Materialized<String, V, WindowStore<Bytes, byte[]>> windows(String name, Serde<V> value) {
        return Materialized.<String, V, WindowStore<Bytes, byte[]>>as(name).withKeySerde(TEXT).withValueSerde(value);
    }

    /** With the default retention, Kafka Streams deletes many windows before it has passed on their final results. */
    static <V> Materialized<String, V, WindowStore<Bytes, byte[]>> keptWindows(String name, Serde<V> value) {
        return windows(name, value).withRetention(Duration.ofHours(1));
    }

    static <V> Materialized<String, V, SessionStore<Bytes, byte[]>> sessions(String name, Serde<V> value) {
        return Materialized.<String, V, SessionStore<Bytes, byte[]>>as(name).withKeySerde(TEXT).withValueSerde(value);
    }

    static Duration ms(long count) {
        return Duration.ofMillis(count);
    }

    static boolean isVowel(String value) {
        return value != null && "aeiou".contains(value.substring(0, 1));
    }

    static String both(String one, String other) {
        return one + "+" + other;
    }

    static {
        TOPOLOGIES.put("map_values", b -> write(left(b).mapValues(value -> value + "!")));
        TOPOLOGIES.put("filter", b -> write(left(b).filter((key, value) -> isVowel(value))));
        TOPOLOGIES.put("filter_not", b -> write(left(b).filterNot((key, value) -> isVowel(value))));
        TOPOLOGIES.put("map", b -> write(left(b).map((key, value) -> KeyValue.pair(value, key))));
        TOPOLOGIES.put("flat_map", b -> write(left(b).flatMap((key, value) ->
            List.of(KeyValue.pair(key, "1" + value), KeyValue.pair(value, "2" + key)))));
        TOPOLOGIES.put("flat_map_values", b -> write(left(b).flatMapValues(value ->
            value == null ? List.<String>of() : List.of(value, value + value))));
        TOPOLOGIES.put("peek", b -> write(left(b).peek((key, value) -> { })));
        TOPOLOGIES.put("merge", b -> write(left(b).merge(right(b))));
        TOPOLOGIES.put("split", b -> {
            Map<String, KStream<String, String>> branches = left(b).split()
                .branch((key, value) -> value == null)
                .branch((key, value) -> isVowel(value))
                .defaultBranch();
            write(branches.get("KSTREAM-BRANCH-00000000011").mapValues(value -> "nothing"));
            write(branches.get("KSTREAM-BRANCH-00000000012").mapValues(value -> "vowel " + value));
            write(branches.get("KSTREAM-BRANCH-00000000010").mapValues(value -> "other " + value));
        });
        TOPOLOGIES.put("to_chosen", b -> left(b).to(
            (key, value, context) -> isVowel(value) ? "vowels" : String.valueOf(key), Produced.with(TEXT, TEXT)));
        TOPOLOGIES.put("repartition", b -> write(left(b).selectKey((key, value) -> value)
            .repartition(Repartitioned.with(TEXT, TEXT).withName("by-value"))));
        TOPOLOGIES.put("count", b -> writeCounts(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .count(store("counts", Serdes.Long())).toStream()));
        TOPOLOGIES.put("count_by_value", b -> writeCounts(left(b).groupBy((key, value) -> value, Grouped.with(TEXT, TEXT))
            .count(store("counts", Serdes.Long())).toStream()));
        TOPOLOGIES.put("reduce", b -> write(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .reduce(Topologies::both, store("sums", TEXT)).toStream()));
        TOPOLOGIES.put("aggregate", b -> write(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .aggregate(() -> "", (key, value, all) -> all + value, store("all", TEXT)).toStream()));
        TOPOLOGIES.put("aggregate_to_null", b -> write(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .aggregate(() -> "", (key, value, all) -> isVowel(value) ? null : all + value, store("all", TEXT)).toStream()));
        TOPOLOGIES.put("count_merged", b -> writeCounts(left(b).merge(right(b).selectKey((key, value) -> value))
            .groupByKey(Grouped.with(TEXT, TEXT)).count(store("counts", Serdes.Long())).toStream()));
        TOPOLOGIES.put("cogroup", b -> write(cogrouped(b).aggregate(() -> "", store("all", TEXT)).toStream()));
        TOPOLOGIES.put("cogroup_by_value", b ->
            write(cogrouped(left(b).groupBy((key, value) -> value, Grouped.with(TEXT, TEXT)), b)
                .aggregate(() -> "", store("all", TEXT)).toStream()));
        TOPOLOGIES.put("cogroup_hopping", b -> writeWindows(cogrouped(b)
            .windowedBy(TimeWindows.ofSizeAndGrace(ms(100), ms(50)).advanceBy(ms(40)))
            .aggregate(() -> "", windows("all", TEXT)), TEXT));
        TOPOLOGIES.put("cogroup_sliding", b -> writeWindows(cogrouped(b)
            .windowedBy(SlidingWindows.ofTimeDifferenceAndGrace(ms(60), ms(50)))
            .aggregate(() -> "", windows("all", TEXT)), TEXT));
        TOPOLOGIES.put("cogroup_sessions", b -> writeWindows(cogrouped(b)
            .windowedBy(SessionWindows.ofInactivityGapAndGrace(ms(80), ms(100)))
            .aggregate(() -> "", (key, one, other) -> "(" + one + other + ")", sessions("all", TEXT)), TEXT));
        TOPOLOGIES.put("cogroup_final_results", b -> writeWindows(cogrouped(b)
            .windowedBy(TimeWindows.ofSizeAndGrace(ms(100), ms(50)))
            .aggregate(() -> "", windows("all", TEXT))
            .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()).withName("final")), TEXT));
        TOPOLOGIES.put("table", b -> write(table(b, "left").toStream()));
        TOPOLOGIES.put("table_with_store", b -> write(
            b.table("left", Consumed.with(TEXT, TEXT), store("latest", TEXT)).toStream()));
        TOPOLOGIES.put("table_filter", b -> write(table(b, "left").filter((key, value) -> isVowel(value)).toStream()));
        TOPOLOGIES.put("table_filter_with_store", b -> write(table(b, "left")
            .filter((key, value) -> isVowel(value), store("vowels", TEXT)).toStream()));
        TOPOLOGIES.put("table_filter_not", b ->
            write(table(b, "left").filterNot((key, value) -> isVowel(value)).toStream()));
        TOPOLOGIES.put("table_map_values_with_store", b -> write(table(b, "left")
            .mapValues(value -> value + "!", store("loud", TEXT)).filter((key, value) -> !value.equals("a!")).toStream()));
        TOPOLOGIES.put("table_map_values", b -> write(table(b, "left").mapValues(value -> value + "!").toStream()));
        TOPOLOGIES.put("to_table", b -> write(left(b).toTable(Named.as("latest"), store("latest", TEXT)).toStream()));
        TOPOLOGIES.put("to_table_by_value", b -> write(left(b).selectKey((key, value) -> value)
            .toTable(Named.as("latest"), store("latest", TEXT)).toStream()));
        TOPOLOGIES.put("table_count_by_value", b -> writeCounts(table(b, "left")
            .groupBy((key, value) -> KeyValue.pair(value, value), Grouped.with(TEXT, TEXT))
            .count(store("counts", Serdes.Long())).toStream()));
        TOPOLOGIES.put("table_aggregate", b -> write(table(b, "left")
            .groupBy((key, value) -> KeyValue.pair(isVowel(value) ? "vowels" : "others", value), Grouped.with(TEXT, TEXT))
            .aggregate(() -> "", (key, value, all) -> all + "+" + value, (key, value, all) -> all + "-" + value,
                store("all", TEXT)).toStream()));
        TOPOLOGIES.put("table_reduce", b -> write(table(b, "left")
            .groupBy((key, value) -> KeyValue.pair(isVowel(value) ? "vowels" : "others", value), Grouped.with(TEXT, TEXT))
            .reduce(Topologies::both, (all, value) -> all + "-" + value, store("all", TEXT)).toStream()));
        TOPOLOGIES.put("stream_table_join", b -> {
            KTable<String, String> table = table(b, "right");
            write(left(b).join(table, Topologies::both, Joined.with(TEXT, TEXT, TEXT)));
        });
        TOPOLOGIES.put("stream_table_left_join", b -> {
            KTable<String, String> table = table(b, "right");
            write(left(b).leftJoin(table, Topologies::both, Joined.with(TEXT, TEXT, TEXT)));
        });
        TOPOLOGIES.put("stream_table_join_by_value", b -> {
            KTable<String, String> table = table(b, "right");
            write(left(b).selectKey((key, value) -> value)
                .join(table, Topologies::both, Joined.with(TEXT, TEXT, TEXT, "by-value")));
        });
        TOPOLOGIES.put("stream_table_left_join_by_value", b -> {
            KTable<String, String> table = table(b, "right");
            write(left(b).selectKey((key, value) -> value)
                .leftJoin(table, Topologies::both, Joined.with(TEXT, TEXT, TEXT, "by-value")));
        });
        TOPOLOGIES.put("stream_filtered_table_join", b -> {
            KTable<String, String> table = table(b, "right").filter((key, value) -> isVowel(value)).mapValues(value -> value + "!");
            write(left(b).join(table, Topologies::both, Joined.with(TEXT, TEXT, TEXT)));
        });
        TOPOLOGIES.put("versions_of_table", b -> write(versions(b, "left").toStream()));
        TOPOLOGIES.put("versions_with_changelog", b -> write(left(b)
            .toTable(Named.as("latest"), versions("latest")).toStream()));
        TOPOLOGIES.put("versions_filtered", b -> write(versions(b, "left")
            .filter((key, value) -> isVowel(value)).mapValues(value -> value + "!").toStream()));
        TOPOLOGIES.put("versions_filtered_with_store", b -> writeGrouped(versions(b, "left")
            .filter((key, value) -> isVowel(value), store("vowels", TEXT))));
        TOPOLOGIES.put("versions_grouped", b -> writeGrouped(versions(b, "left").mapValues(value -> value + "!")));
        TOPOLOGIES.put("versions_outer_join", b -> write(versions(b, "left")
            .outerJoin(versions(b, "right"), Topologies::both).toStream()));
        TOPOLOGIES.put("versions_foreign_key_join", b -> write(versions(b, "left")
            .leftJoin(versions(b, "right"), value -> value, Topologies::both, TableJoined.as("owner"), store("owner", TEXT)).toStream()));
        TOPOLOGIES.put("stream_versions_join", b -> {
            KTable<String, String> table = versions(b, "right");
            write(left(b).join(table, Topologies::both, Joined.with(TEXT, TEXT, TEXT)));
        });
        TOPOLOGIES.put("stream_filtered_versions_left_join", b -> {
            KTable<String, String> table = versions(b, "right").filter((key, value) -> isVowel(value)).mapValues(value -> value + "!");
            write(left(b).leftJoin(table, Topologies::both, Joined.with(TEXT, TEXT, TEXT)));
        });
        TOPOLOGIES.put("stream_versions_join_with_grace", b -> {
            KTable<String, String> table = versions(b, "right");
            write(left(b).join(table, Topologies::both, Joined.with(TEXT, TEXT, TEXT, "late", ms(100))));
        });
        TOPOLOGIES.put("stream_versions_left_join_with_grace", b -> {
            KTable<String, String> table = versions(b, "right").mapValues(value -> value + "!");
            write(left(b).selectKey((key, value) -> String.valueOf(value))
                .leftJoin(table, Topologies::both, Joined.with(TEXT, TEXT, TEXT, "late", ms(100))));
        });
        TOPOLOGIES.put("table_join", b -> write(table(b, "left").join(table(b, "right"), Topologies::both).toStream()));
        TOPOLOGIES.put("table_left_join", b -> write(table(b, "left").leftJoin(table(b, "right"), Topologies::both).toStream()));
        TOPOLOGIES.put("table_outer_join", b -> write(table(b, "left").outerJoin(table(b, "right"), Topologies::both).toStream()));
        TOPOLOGIES.put("table_join_with_store", b -> write(table(b, "left")
            .join(table(b, "right"), Topologies::both, store("joined", TEXT)).toStream()));
        TOPOLOGIES.put("table_join_of_counts", b -> {
            KTable<String, Long> counts = left(b).groupByKey(Grouped.with(TEXT, TEXT)).count(store("left-counts", Serdes.Long()));
            write(counts.join(right(b).groupByKey(Grouped.with(TEXT, TEXT)).count(store("right-counts", Serdes.Long())),
                (one, other) -> one + ":" + other).toStream());
        });
        TOPOLOGIES.put("table_join_grouped", b -> {
            KTable<String, String> left = table(b, "left").filter((key, value) -> isVowel(value));
            writeGrouped(left.leftJoin(table(b, "right").mapValues(value -> value + "!"), Topologies::both));
        });
        TOPOLOGIES.put("table_join_filtered", b -> write(table(b, "left").join(table(b, "right"), Topologies::both)
            .filterNot((key, value) -> isVowel(value)).toStream()));
        TOPOLOGIES.put("count_filtered", b -> writeCounts(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .count(store("counts", Serdes.Long())).filter((key, count) -> count % 3 == 0).toStream()));
        TOPOLOGIES.put("table_outer_join_grouped", b ->
            writeGrouped(table(b, "left").outerJoin(table(b, "right"), Topologies::both)));
        TOPOLOGIES.put("tumbling", b -> writeWindows(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .windowedBy(TimeWindows.ofSizeAndGrace(ms(100), ms(50)))
            .count(windows("counts", Serdes.Long())), Serdes.Long()));
        TOPOLOGIES.put("hopping", b -> writeWindows(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .windowedBy(TimeWindows.ofSizeAndGrace(ms(100), ms(50)).advanceBy(ms(40)))
            .reduce(Topologies::both, windows("sums", TEXT)), TEXT));
        TOPOLOGIES.put("sliding", b -> writeWindows(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .windowedBy(SlidingWindows.ofTimeDifferenceAndGrace(ms(60), ms(50)))
            .aggregate(() -> "", (key, value, all) -> all + value, windows("all", TEXT)), TEXT));
        TOPOLOGIES.put("session", b -> writeWindows(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .windowedBy(SessionWindows.ofInactivityGapAndGrace(ms(30), ms(50)))
            .count(sessions("counts", Serdes.Long())), Serdes.Long()));
        TOPOLOGIES.put("tumbling_on_close", b -> writeWindows(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .windowedBy(TimeWindows.ofSizeWithNoGrace(ms(100))).emitStrategy(EmitStrategy.onWindowClose())
            .count(keptWindows("counts", Serdes.Long())), Serdes.Long()));
        TOPOLOGIES.put("hopping_on_close", b -> writeWindows(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .windowedBy(TimeWindows.ofSizeAndGrace(ms(100), ms(50)).advanceBy(ms(40)))
            .emitStrategy(EmitStrategy.onWindowClose()).reduce(Topologies::both, keptWindows("all", TEXT)), TEXT));
        TOPOLOGIES.put("sliding_on_close", b -> writeWindows(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .windowedBy(SlidingWindows.ofTimeDifferenceAndGrace(ms(60), ms(50)))
            .emitStrategy(EmitStrategy.onWindowClose()).count(keptWindows("counts", Serdes.Long())), Serdes.Long()));
        TOPOLOGIES.put("session_on_close", b -> writeWindows(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .windowedBy(SessionWindows.ofInactivityGapAndGrace(ms(30), ms(50)))
            .emitStrategy(EmitStrategy.onWindowClose()).count(sessions("counts", Serdes.Long())), Serdes.Long()));
        TOPOLOGIES.put("join_on_close", b -> {
            KTable<Windowed<String>, Long> left = left(b).groupByKey(Grouped.with(TEXT, TEXT))
                .windowedBy(TimeWindows.ofSizeWithNoGrace(ms(100))).emitStrategy(EmitStrategy.onWindowClose())
                .count(keptWindows("left-counts", Serdes.Long()));
            KTable<Windowed<String>, Long> right = right(b).groupByKey(Grouped.with(TEXT, TEXT))
                .windowedBy(TimeWindows.ofSizeAndGrace(ms(100), ms(200))).emitStrategy(EmitStrategy.onWindowClose())
                .count(keptWindows("right-counts", Serdes.Long()));
            writeWindows(left.outerJoin(right, (one, other) -> one + "+" + other), TEXT);
        });
        TOPOLOGIES.put("session_reduce", b -> writeWindows(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .windowedBy(SessionWindows.ofInactivityGapAndGrace(ms(150), ms(400)))
            .reduce(Topologies::both, sessions("all", TEXT)), TEXT));
        TOPOLOGIES.put("session_aggregate", b -> writeWindows(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .windowedBy(SessionWindows.ofInactivityGapAndGrace(ms(150), ms(400)))
            .aggregate(() -> "", (key, value, all) -> all + value, (key, one, other) -> "(" + one + other + ")",
                sessions("all", TEXT)), TEXT));
        TOPOLOGIES.put("windows_grouped", b -> writeCounts(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .windowedBy(TimeWindows.ofSizeAndGrace(ms(100), ms(50)))
            .count(windows("counts", Serdes.Long()))
            .groupBy((window, count) -> KeyValue.pair(String.valueOf(count), count), Grouped.with(TEXT, Serdes.Long()))
            .count(store("windows", Serdes.Long())).toStream()));
        TOPOLOGIES.put("windowed_output", b -> left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .windowedBy(TimeWindows.ofSizeAndGrace(ms(100), ms(50)))
            .count(windows("counts", Serdes.Long())).toStream()
            .to("out", Produced.with(WindowedSerdes.timeWindowedSerdeFrom(String.class, 100), Serdes.Long())));
        TOPOLOGIES.put("suppress", b -> writeWindows(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .windowedBy(TimeWindows.ofSizeAndGrace(ms(100), ms(50)))
            .count(windows("counts", Serdes.Long()))
            .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()).withName("final")), Serdes.Long()));
        TOPOLOGIES.put("suppress_sessions", b -> writeWindows(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .windowedBy(SessionWindows.ofInactivityGapAndGrace(ms(30), ms(50)))
            .count(sessions("counts", Serdes.Long()))
            .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()).withName("final")), Serdes.Long()));
        TOPOLOGIES.put("suppress_until_time_limit", b -> write(slow(table(b, "left")).toStream()));
        TOPOLOGIES.put("suppress_until_full", b -> write(table(b, "left")
            .suppress(Suppressed.untilTimeLimit(ms(400), Suppressed.BufferConfig.maxRecords(2)).withName("final"))
            .toStream()));
        TOPOLOGIES.put("suppress_until_time_limit_and_join", b -> {
            KTable<String, String> table = slow(table(b, "right")).mapValues(value -> value + "!");
            write(left(b).leftJoin(table, Topologies::both, Joined.with(TEXT, TEXT, TEXT)));
        });
        TOPOLOGIES.put("suppress_windows_until_time_limit", b -> writeWindows(left(b).groupByKey(Grouped.with(TEXT, TEXT))
            .windowedBy(TimeWindows.ofSizeAndGrace(ms(100), ms(50)))
            .count(windows("counts", Serdes.Long()))
            .suppress(Suppressed.untilTimeLimit(ms(60), Suppressed.BufferConfig.unbounded()).withName("final")),
            Serdes.Long()));
        TOPOLOGIES.put("process_with_stream_time", b ->
            write(left(b).process(new Seen(PunctuationType.STREAM_TIME, ms(100)))));
        TOPOLOGIES.put("process_with_wall_clock", b ->
            write(left(b).process(new Seen(PunctuationType.WALL_CLOCK_TIME, ms(7000)))));
        TOPOLOGIES.put("process_values", b -> write(left(b).processValues(new Numbered())
            .groupByKey(Grouped.with(TEXT, TEXT)).reduce(Topologies::both, store("all", TEXT)).toStream()));
        TOPOLOGIES.put("process_with_duplicates", b -> write(left(b).process(new Near())));
        TOPOLOGIES.put("process_with_versions", b -> write(left(b).process(new Earlier())));
        TOPOLOGIES.put("stream_join_by_value", b -> write(left(b).selectKey((key, value) -> value).join(right(b),
            Topologies::both, JoinWindows.ofTimeDifferenceAndGrace(ms(40), ms(50)),
            StreamJoined.with(TEXT, TEXT, TEXT).withName("near").withStoreName("near"))));
        TOPOLOGIES.put("extracted_timestamps", b -> writeWindows(b
            .stream("left", Consumed.with(TEXT, TEXT).withTimestampExtractor((record, latest) -> 2 * record.timestamp()))
            .groupByKey(Grouped.with(TEXT, TEXT)).windowedBy(TimeWindows.ofSizeAndGrace(ms(100), ms(50)))
            .count(windows("counts", Serdes.Long())), Serdes.Long()));
        TOPOLOGIES.put("stream_join_with_itself", b -> {
            KStream<String, String> left = left(b);
            write(left.join(left, Topologies::both, JoinWindows.ofTimeDifferenceAndGrace(ms(40), ms(50)),
                StreamJoined.with(TEXT, TEXT, TEXT).withName("near").withStoreName("near")));
        });
        TOPOLOGIES.put("stream_join", b -> write(left(b).join(right(b), Topologies::both,
            JoinWindows.ofTimeDifferenceAndGrace(ms(40), ms(50)),
            StreamJoined.with(TEXT, TEXT, TEXT).withName("near").withStoreName("near"))));
        TOPOLOGIES.put("stream_left_join", b -> write(left(b).leftJoin(right(b), Topologies::both,
            JoinWindows.ofTimeDifferenceAndGrace(ms(40), ms(50)),
            StreamJoined.with(TEXT, TEXT, TEXT).withName("near").withStoreName("near"))));
        TOPOLOGIES.put("stream_outer_join", b -> write(left(b).outerJoin(right(b), Topologies::both,
            JoinWindows.ofTimeDifferenceAndGrace(ms(40), ms(50)),
            StreamJoined.with(TEXT, TEXT, TEXT).withName("near").withStoreName("near"))));
        TOPOLOGIES.put("stream_outer_join_with_more_time_before", b -> write(left(b).outerJoin(right(b), Topologies::both,
            JoinWindows.ofTimeDifferenceAndGrace(ms(150), ms(50)).after(ms(10)),
            StreamJoined.with(TEXT, TEXT, TEXT).withName("near").withStoreName("near"))));
        TOPOLOGIES.put("stream_left_join_with_later_records", b -> write(left(b).leftJoin(right(b), Topologies::both,
            JoinWindows.ofTimeDifferenceAndGrace(ms(200), ms(50)).before(ms(-20)),
            StreamJoined.with(TEXT, TEXT, TEXT).withName("near").withStoreName("near"))));
        TOPOLOGIES.put("stream_join_with_earlier_records", b -> write(left(b).join(right(b), Topologies::both,
            JoinWindows.ofTimeDifferenceAndGrace(ms(200), ms(50)).after(ms(-20)),
            StreamJoined.with(TEXT, TEXT, TEXT).withName("near").withStoreName("near"))));
        TOPOLOGIES.put("global_table_join", b -> {
            GlobalKTable<String, String> table = b.globalTable("right", Consumed.with(TEXT, TEXT));
            write(left(b).join(table, (key, value) -> value, Topologies::both));
        });
        TOPOLOGIES.put("global_table_left_join", b -> {
            GlobalKTable<String, String> table = b.globalTable("right", Consumed.with(TEXT, TEXT));
            write(left(b).leftJoin(table, (key, value) -> value, Topologies::both));
        });
        TOPOLOGIES.put("foreign_key_join", b -> write(table(b, "left")
            .join(table(b, "right"), value -> value, Topologies::both, TableJoined.as("owner"), store("owner", TEXT)).toStream()));
        TOPOLOGIES.put("foreign_key_join_of_filtered_tables", b -> write(table(b, "left").mapValues(value -> value)
            .join(table(b, "right").filter((key, value) -> isVowel(value)), value -> value, Topologies::both,
                TableJoined.as("owner"), store("owner", TEXT)).toStream()));
        TOPOLOGIES.put("foreign_key_left_join", b -> write(table(b, "left")
            .leftJoin(table(b, "right"), value -> value, Topologies::both, TableJoined.as("owner"), store("owner", TEXT)).toStream()));
    }

    /** Collects the values of each key, and passes them on by a timer. */
    record Seen(PunctuationType clock, Duration interval) implements ProcessorSupplier<String, String, String, String> {
        public Processor<String, String, String, String> get() {
            return new Processor<>() {
                ProcessorContext<String, String> context;
                KeyValueStore<String, String> seen;

                public void init(ProcessorContext<String, String> context) {
                    this.context = context;
                    seen = context.getStateStore("seen");
                    context.schedule(interval, clock, this::report);
                }

                public void process(Record<String, String> record) {
                    if (record.key() != null && record.value() != null) {
                        String before = seen.get(record.key());
                        seen.put(record.key(), (before == null ? "" : before) + record.value());
                    }
                }

                private void report(long now) {
                    List<KeyValue<String, String>> all = new ArrayList<>();
                    seen.all().forEachRemaining(all::add);
                    for (KeyValue<String, String> entry : all) {
                        context.forward(new Record<>(entry.key, entry.value, now));
                        seen.delete(entry.key);
                    }
                }
            };
        }

        public Set<StoreBuilder<?>> stores() {
            return Set.of(Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore("seen"), TEXT, TEXT));
        }
    }

    /** Numbers the values of each key. */
    record Numbered() implements FixedKeyProcessorSupplier<String, String, String> {
        public FixedKeyProcessor<String, String, String> get() {
            return new FixedKeyProcessor<>() {
                FixedKeyProcessorContext<String, String> context;
                KeyValueStore<String, String> seen;

                public void init(FixedKeyProcessorContext<String, String> context) {
                    this.context = context;
                    seen = context.getStateStore("seen");
                }

                public void process(FixedKeyRecord<String, String> record) {
                    String key = String.valueOf(record.key()), before = seen.get(key), now = (before == null ? "" : before) + "I";
                    seen.put(key, now);
                    context.forward(record.withValue(now + " " + record.value()));
                }
            };
        }

        public Set<StoreBuilder<?>> stores() {
            return Set.of(Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore("seen"), TEXT, TEXT));
        }
    }

    /** Passes on all values of a key in the window of a record and the two windows before it. */
    record Near() implements ProcessorSupplier<String, String, String, String> {
        public Processor<String, String, String, String> get() {
            return new ContextualProcessor<>() {
                public void process(Record<String, String> record) {
                    WindowStore<String, String> near = context().getStateStore("near");
                    String key = String.valueOf(record.key());
                    long start = record.timestamp() / 100 * 100;
                    near.put(key, String.valueOf(record.value()), start);
                    StringBuilder all = new StringBuilder();
                    try (var found = near.fetch(key, start - 200, start)) {
                        found.forEachRemaining(each -> all.append(each.value + "@" + each.key + " "));
                    }
                    context().forward(record.withValue(all.toString()));
                }
            };
        }

        public Set<StoreBuilder<?>> stores() {
            return Set.of(Stores.windowStoreBuilder(Stores.persistentWindowStore("near", ms(300), ms(100), true), TEXT, TEXT));
        }
    }

    /** Passes on whether a record was stored, the latest value of its key, and the value 50 ms before it. */
    record Earlier() implements ProcessorSupplier<String, String, String, String> {
        static String text(VersionedRecord<String> found) {
            return found == null ? " null" : " " + found.value() + "@" + found.timestamp();
        }

        public Processor<String, String, String, String> get() {
            return new ContextualProcessor<>() {
                public void process(Record<String, String> record) {
                    VersionedKeyValueStore<String, String> versions = context().getStateStore("versions");
                    String key = String.valueOf(record.key());
                    long code = versions.put(key, record.value(), record.timestamp());
                    context().forward(record.withValue((code == VersionedKeyValueStore.PUT_RETURN_CODE_NOT_PUT ? "late" : "stored")
                        + text(versions.get(key)) + text(versions.get(key, record.timestamp() - 50))));
                }
            };
        }

        public Set<StoreBuilder<?>> stores() {
            return Set.of(Stores.versionedKeyValueStoreBuilder(Stores.persistentVersionedKeyValueStore("versions", ms(300)), TEXT, TEXT));
        }
    }

    static String hex(byte[] bytes) {
        return bytes == null ? "-" : "x" + HexFormat.of().formatHex(bytes);
    }

    public static void main(String[] arguments) throws Exception {
        List<String> inputs = Files.readAllLines(Path.of(arguments[0]));
        List<String> names = Arrays.asList(arguments).subList(1, arguments.length);
        for (String name : names.isEmpty() ? TOPOLOGIES.keySet() : names) {
            Properties config = new Properties();
            config.put("application.id", "app");
            config.put("bootstrap.servers", "unused:1");
            config.put("default.value.serde", Serdes.StringSerde.class);
            config.put("statestore.cache.max.bytes", "0");
            String[] parts = name.split(" with ");
            config.put("topology.optimization", parts.length > 1 ? parts[1] : "none");
            config.put("state.dir", Files.createTempDirectory("topologies").toString());
            StreamsBuilder builder = new StreamsBuilder();
            TOPOLOGIES.get(parts[0]).accept(builder);
            Topology topology = builder.build(config);
            System.out.println("== " + name);
            topology.describe().toString().lines().forEach(line -> System.out.println("| " + line));
            try (TopologyTestDriver driver = new TopologyTestDriver(topology, config, Instant.ofEpochMilli(0))) {
                for (String input : inputs) {
                    String[] fields = input.split("\t");
                    String[] data = Arrays.stream(fields).map(field -> field.equals("-") ? null : field).toArray(String[]::new);
                    if (!topology.describe().toString().contains(fields[0])) {
                        continue;
                    }
                    driver.createInputTopic(fields[0], new StringSerializer(), new StringSerializer())
                        .pipeInput(new TestRecord<>(data[1], data[2], null, Long.parseLong(fields[3])));
                    driver.advanceWallClockTime(Duration.ofSeconds(2));
                }
                for (String topic : new TreeSet<>(driver.producedTopicNames())) {
                    driver.createOutputTopic(topic, new ByteArrayDeserializer(), new ByteArrayDeserializer())
                        .readRecordsToList().forEach(record -> System.out.println(
                            topic + "\t" + hex(record.key()) + "\t" + hex(record.value()) + "\t" + record.timestamp()));
                }
            }
        }
    }
}
