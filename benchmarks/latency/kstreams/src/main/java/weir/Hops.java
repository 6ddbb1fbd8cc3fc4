package weir;

import java.io.IOException;
import java.io.StringReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Produced;

/** Runs one job of the latency benchmark on Kafka Streams until SIGTERM. Arguments: the job, then settings as key=value. */
public final class Hops {
    private static final int GROUPS = 1000;
    private static final int STEPS_AT = 8;

    private Hops() {
    }

    public static void main(String[] args) throws IOException {
        Properties settings = new Properties();
        settings.load(new StringReader(String.join("\n", List.of(args).subList(1, args.length))));
        String id = settings.getProperty(StreamsConfig.APPLICATION_ID_CONFIG);
        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, byte[]> input = builder.stream(id + ".in", Consumed.with(Serdes.String(), Serdes.ByteArray()));
        switch (args[0]) {
            case "map" -> input.mapValues(Hops::step).to(id + ".out", Produced.with(Serdes.String(), Serdes.ByteArray()));
            case "count" -> input
                .groupBy((key, value) -> Long.toString(ByteBuffer.wrap(value).getLong() % GROUPS),
                    Grouped.with("by-group", Serdes.String(), Serdes.ByteArray()))
                .count()
                .toStream()
                .to(id + ".out", Produced.with(Serdes.String(), Serdes.Long()));
            default -> throw new IllegalArgumentException("unknown job " + args[0]);
        }
        KafkaStreams streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(e -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
            return null;
        });
        Runtime.getRuntime().addShutdownHook(new Thread(() -> streams.close(Duration.ofSeconds(30))));
        streams.start();
    }

    private static byte[] step(byte[] value) {
        byte[] result = value.clone();
        result[STEPS_AT]++;
        return result;
    }
}
