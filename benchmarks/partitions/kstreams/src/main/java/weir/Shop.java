package weir;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.StringReader;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.EmitStrategy;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.kstream.TimeWindows;

/** Runs the job of the partitions benchmark on Kafka Streams. Arguments: host:port for HTTP, then settings as key=value. */
public final class Shop {
    private Shop() {
    }

    public static void main(String[] args) throws IOException {
        Properties settings = new Properties();
        settings.load(new StringReader(String.join("\n", List.of(args).subList(1, args.length))));
        settings.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        settings.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        // By default, a closed window may wait for another record.
        settings.put(StreamsConfig.InternalConfig.EMIT_INTERVAL_MS_KSTREAMS_WINDOWED_AGGREGATION, 0L);
        KafkaStreams streams = new KafkaStreams(topology(), settings);
        streams.setUncaughtExceptionHandler(e -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
            return null;
        });
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
        serveRunningTasks(streams, args[0].split(":"));
    }

    private static Topology topology() {
        StreamsBuilder builder = new StreamsBuilder();
        Produced<String, Long> asCount = Produced.with(Serdes.String(), Serdes.Long());
        KStream<String, String> placed = builder.stream("orders");
        KGroupedStream<String, String> byRegion = groupBy(placed, "by-region", 1);
        for (KGroupedStream<String, String> grouped : List.of(placed.groupByKey(), groupBy(placed, "by-product", 0), byRegion)) {
            grouped.count().toStream().to("counts", asCount);
        }
        byRegion.windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofHours(1), Duration.ofMinutes(5)))
            .emitStrategy(EmitStrategy.onWindowClose()).count().toStream((window, count) -> window.key()).to("sales", asCount);
        return builder.build();
    }

    private static KGroupedStream<String, String> groupBy(KStream<String, String> orders, String name, int field) {
        return orders.selectKey((customer, order) -> order.split(" ")[field]).repartition(Repartitioned.as(name)).groupByKey();
    }

    /** Answers both /readyz and /metrics, in the form that Weir does. */
    private static void serveRunningTasks(KafkaStreams streams, String[] address) throws IOException {
        HttpServer server = HttpServer.create(new InetSocketAddress(address[0], Integer.parseInt(address[1])), 0);
        server.createContext("/", exchange -> {
            boolean ready = streams.state() == KafkaStreams.State.RUNNING;
            int tasks = ready ? streams.metadataForLocalThreads().stream().mapToInt(thread -> thread.activeTasks().size()).sum() : 0;
            byte[] body = ("kstreams_tasks{state=\"running\"} " + tasks + "\n").getBytes(StandardCharsets.UTF_8);
            exchange.sendResponseHeaders(ready ? 200 : 503, body.length);
            exchange.getResponseBody().write(body);
            exchange.close();
        });
        server.start();
    }
}
