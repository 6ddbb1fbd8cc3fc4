package weir;

import java.time.Duration;
import java.util.Arrays;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.EmitStrategy;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.kstream.WindowedSerdes;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.WindowStore;

/**
 * Runs one workload on Kafka Streams until SIGTERM. Arguments: workload, broker, input topic, output topic,
 * application ID, state directory, record cache size in MiB, second input topic (may be empty).
 */
public final class KStreams {
    private static final Serde<byte[]> BYTES = Serdes.ByteArray();
    private static final Duration WINDOW = Duration.ofSeconds(10);
    private static final Duration GRACE = Duration.ofSeconds(5);

    private KStreams() {
    }

    public static void main(String[] args) {
        Properties settings = settings(args[1], args[4], args[5], Long.parseLong(args[6]) << 20);
        // Without task idling, persons run ahead of the repartitioned auctions and a third of the pairs are lost.
        if (args[0].equals("q8")) {
            settings.put(StreamsConfig.MAX_TASK_IDLE_MS_CONFIG, 5000);
        }
        KafkaStreams streams = new KafkaStreams(topology(args[0], args[2], args[7], args[3], settings), settings);
        streams.setUncaughtExceptionHandler(e -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
            return null;
        });
        Runtime.getRuntime().addShutdownHook(new Thread(() -> streams.close(Duration.ofSeconds(30))));
        streams.start();
    }

    private static Topology topology(String workload, String in, String right, String out, Properties settings) {
        if (workload.startsWith("q")) {
            return Nexmark.topology(workload, in, out, settings);
        }
        StreamsBuilder builder = new StreamsBuilder();
        KStream<byte[], byte[]> input = builder.stream(in, Consumed.with(BYTES, BYTES));
        switch (workload) {
            case "a" -> input.mapValues(KStreams::flipped).to(out, Produced.with(BYTES, BYTES));
            case "b" -> input.groupByKey(Grouped.with(BYTES, BYTES))
                .windowedBy(TimeWindows.ofSizeAndGrace(WINDOW, GRACE))
                .count(windows(Duration.ofSeconds(30)))
                .toStream()
                .to(out, counts());
            case "b-close" -> input.groupByKey(Grouped.with(BYTES, BYTES))
                .windowedBy(TimeWindows.ofSizeAndGrace(WINDOW, GRACE))
                .emitStrategy(EmitStrategy.onWindowClose())
                // Long retention: event time advances far between the once-per-second checks for closed windows.
                .count(windows(Duration.ofMinutes(2)))
                .toStream()
                .to(out, counts());
            case "c" -> input.selectKey((key, value) -> Arrays.copyOf(value, 8))
                .repartition(Repartitioned.<byte[], byte[]>as("by-user")
                    .withKeySerde(BYTES).withValueSerde(BYTES).withNumberOfPartitions(4))
                .groupByKey(Grouped.with(BYTES, BYTES))
                .count(Materialized.<byte[], Long, KeyValueStore<Bytes, byte[]>>as("counts")
                    .withKeySerde(BYTES).withValueSerde(Serdes.Long()))
                .toStream()
                .to(out, Produced.with(BYTES, Serdes.Long()));
            case "d" -> input.leftJoin(builder.table(right, Consumed.with(BYTES, BYTES),
                    Materialized.<byte[], byte[], KeyValueStore<Bytes, byte[]>>as("rows")), KStreams::paired)
                .to(out, Produced.with(BYTES, BYTES));
            case "e" -> input.join(builder.stream(right, Consumed.with(BYTES, BYTES)), KStreams::paired,
                    JoinWindows.ofTimeDifferenceAndGrace(WINDOW, GRACE), StreamJoined.with(BYTES, BYTES, BYTES))
                .to(out, Produced.with(BYTES, BYTES));
            case "k" -> input.groupByKey(Grouped.with(BYTES, BYTES))
                .count(Materialized.<byte[], Long, KeyValueStore<Bytes, byte[]>>as("counts")
                    .withKeySerde(BYTES).withValueSerde(Serdes.Long()))
                .toStream()
                .to(out, Produced.with(BYTES, Serdes.Long()));
            case "r" -> input.groupByKey(Grouped.with(BYTES, BYTES))
                .reduce(KStreams::concat, Materialized.<byte[], byte[], KeyValueStore<Bytes, byte[]>>as("rows")
                    .withKeySerde(BYTES).withValueSerde(BYTES))
                .toStream()
                .to(out, Produced.with(BYTES, BYTES));
            default -> throw new IllegalArgumentException(workload);
        }
        return builder.build(settings);
    }

    private static Materialized<byte[], Long, WindowStore<Bytes, byte[]>> windows(Duration retention) {
        return Materialized.<byte[], Long, WindowStore<Bytes, byte[]>>as("counts")
            .withKeySerde(BYTES).withValueSerde(Serdes.Long()).withRetention(retention);
    }

    private static Produced<Windowed<byte[]>, Long> counts() {
        return Produced.with(WindowedSerdes.timeWindowedSerdeFrom(byte[].class, WINDOW.toMillis()), Serdes.Long());
    }

    /** Returns left followed by the first eight bytes of right, or left if right is null. */
    private static byte[] paired(byte[] left, byte[] right) {
        if (right == null) {
            return left;
        }
        byte[] pair = Arrays.copyOf(left, left.length + 8);
        System.arraycopy(right, 0, pair, left.length, 8);
        return pair;
    }

    /** Returns value followed by more. */
    private static byte[] concat(byte[] value, byte[] more) {
        byte[] concat = Arrays.copyOf(value, value.length + more.length);
        System.arraycopy(more, 0, concat, value.length, more.length);
        return concat;
    }

    /** Returns a copy of v with its last byte changed. */
    private static byte[] flipped(byte[] v) {
        byte[] flipped = v.clone();
        flipped[flipped.length - 1] ^= 1;
        return flipped;
    }

    /** Returns settings tuned for throughput, with larger fetches, polls and batches than the defaults. */
    private static Properties settings(String broker, String id, String directory, long cache) {
        Properties p = new Properties();
        p.put(StreamsConfig.APPLICATION_ID_CONFIG, id);
        p.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, broker);
        p.put(StreamsConfig.STATE_DIR_CONFIG, directory);
        p.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
        p.put(StreamsConfig.NUM_STREAM_THREADS_CONFIG, 1);
        p.put(StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, 100);
        p.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, cache);
        p.put(StreamsConfig.TOPOLOGY_OPTIMIZATION_CONFIG, StreamsConfig.OPTIMIZE);
        p.put(StreamsConfig.BUFFERED_RECORDS_PER_PARTITION_CONFIG, 4000);
        p.put(StreamsConfig.consumerPrefix(ConsumerConfig.AUTO_OFFSET_RESET_CONFIG), "earliest");
        p.put(StreamsConfig.consumerPrefix(ConsumerConfig.MAX_POLL_RECORDS_CONFIG), 4000);
        p.put(StreamsConfig.consumerPrefix(ConsumerConfig.MAX_PARTITION_FETCH_BYTES_CONFIG), 2 << 20);
        p.put(StreamsConfig.consumerPrefix(ConsumerConfig.RECEIVE_BUFFER_CONFIG), 1 << 20);
        p.put(StreamsConfig.consumerPrefix(ConsumerConfig.CHECK_CRCS_CONFIG), false);
        p.put(StreamsConfig.producerPrefix(ProducerConfig.BATCH_SIZE_CONFIG), 256 << 10);
        p.put(StreamsConfig.producerPrefix(ProducerConfig.LINGER_MS_CONFIG), 100);
        p.put(StreamsConfig.producerPrefix(ProducerConfig.BUFFER_MEMORY_CONFIG), 64L << 20);
        p.put(StreamsConfig.producerPrefix(ProducerConfig.SEND_BUFFER_CONFIG), 1 << 20);
        return p;
    }
}
