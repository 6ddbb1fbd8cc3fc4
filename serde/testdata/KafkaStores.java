// KafkaStores prints what Kafka Streams writes to the changelogs of windowed counts, and on which partition it places windowed
// keys: kafka-stores.txt. To run it again, put org.apache.kafka:kafka-streams-test-utils:4.4.0 on the class path:
//
//     java -cp "$(cat cp.txt)" KafkaStores.java > kafka-stores.txt
//
// Rows of a store are "store TAB key TAB first TAB last TAB count TAB time TAB hex of the key TAB hex of the value", without
// count and value for a tombstone, and with the window's first and last millisecond. Partitioning rows are "placed TAB partitions TAB
// partition TAB hex of the key".

import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.HexFormat;
import java.util.Properties;
import org.apache.kafka.common.header.internals.RecordHeaders;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.TopologyTestDriver;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.SessionWindowedSerializer;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.TimeWindowedSerializer;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.kstream.internals.SessionWindow;
import org.apache.kafka.streams.kstream.internals.TimeWindow;
import org.apache.kafka.streams.kstream.internals.WindowedStreamPartitioner;

public class KafkaStores {
    public static void main(String[] args) throws Exception {
        System.out.println("# Written by KafkaStores.java with Apache Kafka 4.4.0. Do not edit.");
        var b = new StreamsBuilder();
        var clicks = b.stream("clicks", Consumed.with(Serdes.String(), Serdes.String())).groupByKey(Grouped.with(Serdes.String(), Serdes.String()));
        clicks.windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMillis(10), Duration.ofMillis(5))).count(Materialized.as("windows"));
        clicks.windowedBy(SessionWindows.ofInactivityGapAndGrace(Duration.ofMillis(5), Duration.ofMillis(3))).count(Materialized.as("sessions"));
        var p = new Properties();
        p.put("application.id", "app");
        p.put("bootstrap.servers", "none:1");
        p.put("state.dir", Files.createTempDirectory("stores").toString());
        p.put("statestore.cache.max.bytes", 0);
        try (var d = new TopologyTestDriver(b.build(p), p, Instant.ofEpochMilli(0))) {
            var in = d.createInputTopic("clicks", new StringSerializer(), new StringSerializer());
            Object[][] records = {{"a", 3L}, {"a", 1L}, {"a", 9L}, {"b", 12L}, {"a", 6L}, {"", 13L}, {"caf\u00e9", 25L}};
            for (Object[] r : records) {
                in.pipeInput((String) r[0], "", (long) r[1]);
            }
            for (String store : new String[] {"windows", "sessions"}) {
                var t = d.createOutputTopic("app-" + store + "-changelog", new ByteArrayDeserializer(), new ByteArrayDeserializer());
                while (!t.isEmpty()) {
                    var r = t.readRecord();
                    row(store, r.key(), r.value(), r.timestamp());
                }
            }
        }
        places();
    }

    static void row(String store, byte[] key, byte[] value, long time) {
        var k = java.nio.ByteBuffer.wrap(key);
        boolean session = store.equals("sessions");
        int n = key.length - (session ? 16 : 12);
        long a = k.getLong(n), first = session ? k.getLong(n + 8) : a, last = session ? a : a + 9;
        String count = value == null ? "" : Long.toString(java.nio.ByteBuffer.wrap(value).getLong());
        System.out.println(String.join("\t", store, new String(key, 0, n, java.nio.charset.StandardCharsets.UTF_8), "" + first, "" + last, count,
            "" + time, hex(key), value == null ? "" : hex(value)));
    }

    static void places() {
        var time = new TimeWindowedSerializer<>(Serdes.String().serializer());
        var session = new SessionWindowedSerializer<>(Serdes.String().serializer());
        for (int n : new int[] {1, 3, 7, 50}) {
            for (String key : new String[] {"a", "b", "hello", "caf\u00e9", "user-1", "user-2", "user-3"}) {
                var t = new Windowed<>(key, new TimeWindow(60_000, 120_000));
                var s = new Windowed<>(key, new SessionWindow(5, 60_000));
                place(n, new WindowedStreamPartitioner<String, Long>(time).partitions("t", t, 1L, new RecordHeaders(), n).get().iterator().next(), time.serialize("t", t));
                place(n, new WindowedStreamPartitioner<String, Long>(session).partitions("t", s, 1L, new RecordHeaders(), n).get().iterator().next(), session.serialize("t", s));
            }
        }
    }

    static void place(int partitions, int partition, byte[] key) {
        System.out.println("placed\t" + partitions + "\t" + partition + "\t" + hex(key));
    }

    static String hex(byte[] b) {
        return HexFormat.of().formatHex(b);
    }
}
