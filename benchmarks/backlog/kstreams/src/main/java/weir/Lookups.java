package weir;

import java.io.IOException;
import java.io.StringReader;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.KStream;

/** Runs one lookup of the backlog benchmark on Kafka Streams until it is killed. Arguments: the job, then settings as key=value. */
public final class Lookups {
    private Lookups() {
    }

    public static void main(String[] args) throws IOException {
        Properties settings = new Properties();
        settings.load(new StringReader(String.join("\n", List.of(args).subList(1, args.length))));
        settings.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.ByteArraySerde.class);
        settings.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.ByteArraySerde.class);
        StreamsBuilder builder = new StreamsBuilder();
        KStream<byte[], byte[]> results = switch (args[0]) {
            case "stream" -> rekeyed(builder, "orders").leftJoin(builder.<byte[], byte[]>table("rows-by-customer"), Lookups::withRow);
            case "table" -> builder.<byte[], byte[]>stream("orders-by-customer")
                .leftJoin(rekeyed(builder, "rows").toTable(), Lookups::withRow);
            default -> throw new IllegalArgumentException("unknown job " + args[0]);
        };
        results.to(settings.getProperty(StreamsConfig.APPLICATION_ID_CONFIG) + ".out");
        KafkaStreams streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(e -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
            return null;
        });
        streams.start();
    }

    private static KStream<byte[], byte[]> rekeyed(StreamsBuilder builder, String topic) {
        return builder.<byte[], byte[]>stream(topic).selectKey((key, value) -> Arrays.copyOfRange(value, 8, 16));
    }

    private static byte[] withRow(byte[] order, byte[] row) {
        return ByteBuffer.allocate(16).put(order, 0, 8).putLong(row == null ? 0 : ByteBuffer.wrap(row).getLong()).array();
    }
}
