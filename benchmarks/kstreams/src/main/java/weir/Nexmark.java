package weir;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Properties;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.EmitStrategy;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.Joined;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.Reducer;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.kstream.WindowedSerdes;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.SessionStore;
import org.apache.kafka.streams.state.WindowStore;

/** The Nexmark queries, with the same operators, windows, formats and emit strategies as the Go versions. */
abstract class Nexmark {
    private static final Duration SIZE = Duration.ofSeconds(10);
    private static final Duration ADVANCE = Duration.ofSeconds(2);
    private static final Duration GAP = Duration.ofSeconds(10);
    static final Duration DAY = Duration.ofMinutes(1);
    static final Duration GRACE = Duration.ofSeconds(30);
    static final Serde<Long> LONG = Serdes.Long();

    record Person(long id, long time, String name, String email, String city, String state) { }

    record Auction(long id, long seller, long category, long initial, long reserve, long time, long expires,
                   String item, String description) { }

    record Bid(long auction, long bidder, long price, long time, String extra) { }

    record Pair(long first, long second) { }

    /** Daily counters: total bids, bids by price range, distinct bidders and distinct auctions. */
    private static final Serde<Person> PERSON = serde(p -> size(16, p.name, p.email, p.city, p.state),
        (p, b) -> texts(b.putLong(p.id).putLong(p.time), p.name, p.email, p.city, p.state),
        b -> new Person(b.getLong(), b.getLong(), text(b), text(b), text(b), text(b)));
    static final Serde<Auction> AUCTION = serde(a -> size(56, a.item, a.description),
        (a, b) -> texts(b.putLong(a.id).putLong(a.seller).putLong(a.category).putLong(a.initial).putLong(a.reserve)
            .putLong(a.time).putLong(a.expires), a.item, a.description),
        b -> new Auction(b.getLong(), b.getLong(), b.getLong(), b.getLong(), b.getLong(), b.getLong(), b.getLong(), text(b), text(b)));
    static final Serde<Bid> BID = serde(x -> size(32, x.extra),
        (x, b) -> texts(b.putLong(x.auction).putLong(x.bidder).putLong(x.price).putLong(x.time), x.extra),
        b -> new Bid(b.getLong(), b.getLong(), b.getLong(), b.getLong(), text(b)));
    static final Serde<Pair> PAIR = serde(p -> 16,
        (p, b) -> b.putLong(p.first).putLong(p.second), b -> new Pair(b.getLong(), b.getLong()));
    static final Serde<long[]> NUMBERS = serde(n -> 8 * n.length, (n, b) -> b.asLongBuffer().put(n), b -> {
        long[] n = new long[b.remaining() / 8];
        b.asLongBuffer().get(n);
        return n;
    });

    final StreamsBuilder builder = new StreamsBuilder();
    final String prefix;
    final String out;

    Nexmark(String prefix, String out) {
        this.prefix = prefix;
        this.out = out;
    }

    static Topology topology(String query, String prefix, String out, Properties settings) {
        Nexmark n = new Offers(prefix, out);
        switch (query) {
            case "q0" -> n.q0();
            case "q1" -> n.q1();
            case "q2" -> n.q2();
            case "q3" -> n.q3();
            case "q4" -> n.q4();
            case "q5" -> n.q5();
            case "q7" -> n.q7();
            case "q8" -> n.q8();
            case "q11" -> n.q11();
            case "q12" -> n.q12();
            case "q15" -> n.q15();
            default -> n.add(query);
        }
        return n.builder.build(settings);
    }

    /** Adds a query that the subclass implements. */
    abstract void add(String query);

    KStream<Long, Bid> bids() {
        return builder.stream(prefix + "-bids", Consumed.with(LONG, BID));
    }

    private void q0() {
        bids().to(out, Produced.with(LONG, BID));
    }

    private void q1() {
        bids().mapValues(b -> new Bid(b.auction, b.bidder, b.price * 908 / 1000, b.time, b.extra)).to(out, Produced.with(LONG, BID));
    }

    private void q2() {
        bids().filter((k, b) -> b.auction % 123 == 0).mapValues(Bid::price).to(out, Produced.with(LONG, LONG));
    }

    private void q3() {
        KTable<Long, Person> sellers = builder.table(prefix + "-persons", Consumed.with(LONG, PERSON), stored("persons", PERSON))
            .filter((k, p) -> p.state.equals("OR") || p.state.equals("ID") || p.state.equals("CA"));
        builder.table(prefix + "-auctions", Consumed.with(LONG, AUCTION), stored("auctions", AUCTION))
            .filter((k, a) -> a.category == 10)
            .join(sellers, Auction::seller, (a, p) -> p.name + "," + p.city + "," + p.state,
                stored("sellers", Serdes.String()))
            .toStream()
            .filter((k, v) -> v != null)
            .to(out, Produced.with(LONG, Serdes.String()));
    }

    private void q4() {
        bids().join(builder.table(prefix + "-auctions", Consumed.with(LONG, AUCTION),
                Materialized.<Long, Auction, KeyValueStore<Bytes, byte[]>>as("auctions")),
                (b, a) -> new Pair(a.category, b.time > a.expires ? -1 : b.price), Joined.with(LONG, BID, AUCTION))
            .filter((k, p) -> p.second >= 0)
            .groupByKey(Grouped.with(LONG, PAIR))
            .reduce((a, b) -> b.second > a.second ? b : a, stored("winning", PAIR))
            .groupBy((k, p) -> KeyValue.pair(p.first, p), Grouped.with("by-category", LONG, PAIR))
            .aggregate(() -> new Pair(0, 0),
                (k, p, sum) -> new Pair(sum.first + p.second, sum.second + 1),
                (k, p, sum) -> new Pair(sum.first - p.second, sum.second - 1), stored("averages", PAIR))
            .toStream()
            .filter((k, p) -> p.second > 0)
            .mapValues(p -> p.first / p.second)
            .to(out, Produced.with(LONG, LONG));
    }

    private void q5() {
        perWindow(bids()
            .groupByKey(Grouped.with(LONG, BID))
            .windowedBy(TimeWindows.ofSizeAndGrace(SIZE, GRACE).advanceBy(ADVANCE))
            .emitStrategy(EmitStrategy.onWindowClose())
            .count(windows("bids", LONG, SIZE))
            .toStream()
            .map((k, n) -> KeyValue.pair(k.window().start(), new Pair(k.key(), n))), Nexmark::hotter);
    }

    private static Pair hotter(Pair a, Pair b) {
        return b.second > a.second || b.second == a.second && b.first < a.first ? b : a;
    }

    private void perWindow(KStream<Long, Pair> of, Reducer<Pair> reducer) {
        of.repartition(Repartitioned.with(LONG, PAIR).withName("by-window").withNumberOfPartitions(4))
            .groupByKey(Grouped.with(LONG, PAIR))
            .reduce(reducer, stored("best", PAIR))
            .toStream()
            .to(out, Produced.with(LONG, PAIR));
    }

    private void q7() {
        perWindow(bids()
            .mapValues(b -> new Pair(b.bidder, b.price))
            .groupByKey(Grouped.with(LONG, PAIR))
            .windowedBy(TimeWindows.ofSizeAndGrace(SIZE, GRACE))
            .emitStrategy(EmitStrategy.onWindowClose())
            .reduce(Nexmark::hotter, windows("highest", PAIR, SIZE))
            .toStream()
            .map((k, p) -> KeyValue.pair(k.window().start(), p)), Nexmark::hotter);
    }

    private void q8() {
        KStream<Long, Auction> auctions = builder.stream(prefix + "-auctions", Consumed.with(LONG, AUCTION))
            .selectKey((k, a) -> a.seller)
            .repartition(Repartitioned.with(LONG, AUCTION).withName("by-seller").withNumberOfPartitions(4));
        builder.stream(prefix + "-persons", Consumed.with(LONG, PERSON))
            .join(auctions, (p, a) -> a.id, JoinWindows.ofTimeDifferenceAndGrace(SIZE, GRACE), StreamJoined.with(LONG, PERSON, AUCTION))
            .to(out, Produced.with(LONG, LONG));
    }

    private KStream<Long, Bid> byBidder() {
        return bids().selectKey((k, b) -> b.bidder)
            .repartition(Repartitioned.with(LONG, BID).withName("by-bidder").withNumberOfPartitions(4));
    }

    private void q11() {
        byBidder()
            .groupByKey(Grouped.with(LONG, BID))
            .windowedBy(SessionWindows.ofInactivityGapAndGrace(GAP, GRACE))
            .count(Materialized.<Long, Long, SessionStore<Bytes, byte[]>>as("bids").withKeySerde(LONG).withValueSerde(LONG))
            .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()))
            .toStream()
            .to(out, Produced.with(WindowedSerdes.sessionWindowedSerdeFrom(Long.class), LONG));
    }

    private void q12() {
        byBidder()
            .groupByKey(Grouped.with(LONG, BID))
            .windowedBy(TimeWindows.ofSizeAndGrace(SIZE, GRACE))
            .count(windows("bids", LONG, SIZE))
            .toStream()
            .to(out, Produced.with(WindowedSerdes.timeWindowedSerdeFrom(Long.class, SIZE.toMillis()), LONG));
    }

    private void q15() {
        TimeWindows days = TimeWindows.ofSizeAndGrace(DAY, GRACE);
        KStream<Long, long[]> perBidder = byDay("bidders-by-day", byBidder()
            .groupByKey(Grouped.with(LONG, BID))
            .windowedBy(days)
            .emitStrategy(EmitStrategy.onWindowClose())
            .aggregate(() -> new long[12], (k, b, d) -> counted(d, b.price), windows("per-bidder", NUMBERS, DAY))
            .toStream()
            .mapValues(d -> different(d.clone(), d, 4)));
        KStream<Long, long[]> perAuction = byDay("auctions-by-day", bids()
            .groupByKey(Grouped.with(LONG, BID))
            .windowedBy(days)
            .emitStrategy(EmitStrategy.onWindowClose())
            .aggregate(() -> new long[12], (k, b, d) -> counted(d, b.price), windows("per-auction", NUMBERS, DAY))
            .toStream()
            .mapValues(d -> different(new long[12], d, 8)));
        perBidder.merge(perAuction)
            .groupByKey(Grouped.with(LONG, NUMBERS))
            .reduce(Nexmark::plus, stored("days", NUMBERS))
            .toStream()
            .to(out, Produced.with(LONG, NUMBERS));
    }

    /** Returns a copy with the total and the price range's counter incremented. */
    static long[] counted(long[] old, long price) {
        long[] r = old.clone();
        r[0]++;
        r[price < 10_000 ? 1 : price < 1_000_000 ? 2 : 3]++;
        return r;
    }

    static long[] different(long[] r, long[] bids, int at) {
        for (int i = 0; i < 4; i++) {
            r[at + i] = Math.min(1, bids[i]);
        }
        return r;
    }

    private static long[] plus(long[] a, long[] b) {
        long[] r = a.clone();
        for (int i = 0; i < r.length; i++) {
            r[i] += b[i];
        }
        return r;
    }

    private static KStream<Long, long[]> byDay(String name, KStream<Windowed<Long>, long[]> of) {
        return of.selectKey((k, d) -> k.window().start())
            .repartition(Repartitioned.with(LONG, NUMBERS).withName(name).withNumberOfPartitions(4));
    }

    static <V> Materialized<Long, V, KeyValueStore<Bytes, byte[]>> stored(String name, Serde<V> values) {
        return Materialized.<Long, V, KeyValueStore<Bytes, byte[]>>as(name).withKeySerde(LONG).withValueSerde(values);
    }

    static <V> Materialized<Long, V, WindowStore<Bytes, byte[]>> windows(String name, Serde<V> values, Duration size) {
        return Materialized.<Long, V, WindowStore<Bytes, byte[]>>as(name).withKeySerde(LONG).withValueSerde(values)
            .withRetention(size.plus(GRACE));
    }

    static <T> Serde<T> serde(Function<T, Integer> size, BiConsumer<T, ByteBuffer> write, Function<ByteBuffer, T> read) {
        return Serdes.serdeFrom((topic, v) -> {
            if (v == null) {
                return null;
            }
            ByteBuffer b = ByteBuffer.allocate(size.apply(v));
            write.accept(v, b);
            return b.array();
        }, (topic, bytes) -> bytes == null ? null : read.apply(ByteBuffer.wrap(bytes)));
    }

    /** Returns the encoded size in bytes, assuming ASCII strings. */
    static int size(int numbers, String... texts) {
        for (String t : texts) {
            numbers += 2 + t.length();
        }
        return numbers;
    }

    static void texts(ByteBuffer b, String... texts) {
        for (String t : texts) {
            b.putShort((short) t.length()).put(t.getBytes(StandardCharsets.ISO_8859_1));
        }
    }

    static String text(ByteBuffer b) {
        byte[] bytes = new byte[b.getShort()];
        b.get(bytes);
        return new String(bytes, StandardCharsets.ISO_8859_1);
    }
}
