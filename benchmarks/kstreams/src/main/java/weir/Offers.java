package weir;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.function.UnaryOperator;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.EmitStrategy;
import org.apache.kafka.streams.kstream.GlobalKTable;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Joined;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.WindowedSerdes;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.WindowStore;

/** The queries from later Nexmark editions, and those that read offers (bids with a channel and URL). */
final class Offers extends Nexmark {
    record Offer(long auction, long bidder, long price, long time, String extra, String channel, String url) { }

    record Sale(Auction auction, Offer offer) { }

    record Sold(long auction, long seller, long closes, long price) { }

    /** The highest offers of an auction and the number of dropped offers. */
    record Highest(long dropped, List<Offer> offers) {
        Highest with(Offer o) {
            int at = offers.size();
            while (at > 0 && offers.get(at - 1).price < o.price) {
                at--;
            }
            if (at == 10) {
                return new Highest(dropped + 1, offers);
            }
            List<Offer> more = new ArrayList<>(11);
            more.addAll(offers);
            more.add(at, o);
            if (more.size() <= 10) {
                return new Highest(dropped, more);
            }
            more.remove(10);
            return new Highest(dropped + 1, more);
        }
    }

    /** A bid with a derived count and up to four derived strings. */
    record Row(long auction, long bidder, long price, long time, long count, String... texts) { }

    record InChannel(long number, String channel) { }

    private static final Serde<Offer> OFFER = serde(Offers::size, Offers::put, Offers::offer);
    private static final Serde<Sale> SALE = serde(
        s -> size(56, s.auction.item(), s.auction.description()) + size(s.offer),
        (s, b) -> {
            Auction a = s.auction;
            texts(b.putLong(a.id()).putLong(a.seller()).putLong(a.category()).putLong(a.initial()).putLong(a.reserve())
                .putLong(a.time()).putLong(a.expires()), a.item(), a.description());
            put(s.offer, b);
        },
        b -> new Sale(new Auction(b.getLong(), b.getLong(), b.getLong(), b.getLong(), b.getLong(), b.getLong(), b.getLong(),
            text(b), text(b)), offer(b)));
    private static final Serde<Sold> SOLD = serde(s -> 32, Offers::put, Offers::sold);
    private static final Serde<List<Sold>> LAST_SOLD = serde(l -> 32 * l.size(), (l, b) -> l.forEach(s -> put(s, b)), b -> {
        List<Sold> l = new ArrayList<>(11);
        while (b.hasRemaining()) {
            l.add(sold(b));
        }
        return l;
    });
    private static final Serde<Highest> HIGHEST = serde(h -> 8 + h.offers.stream().mapToInt(Offers::size).sum(), (h, b) -> {
        b.putLong(h.dropped);
        h.offers.forEach(o -> put(o, b));
    }, b -> {
        long dropped = b.getLong();
        List<Offer> l = new ArrayList<>(10);
        while (b.hasRemaining()) {
            l.add(offer(b));
        }
        return new Highest(dropped, l);
    });
    private static final Serde<Row> ROW = serde(r -> size(40, r.texts) + 2 * (4 - r.texts.length), (r, b) -> {
        texts(b.putLong(r.auction).putLong(r.bidder).putLong(r.price).putLong(r.time).putLong(r.count), r.texts);
        for (int i = r.texts.length; i < 4; i++) {
            b.putShort((short) 0);
        }
    }, b -> new Row(b.getLong(), b.getLong(), b.getLong(), b.getLong(), b.getLong(), text(b), text(b), text(b), text(b)));
    private static final Serde<InChannel> IN_CHANNEL = serde(k -> size(8, k.channel),
        (k, b) -> texts(b.putLong(k.number), k.channel), b -> new InChannel(b.getLong(), text(b)));
    /** Encodes the counters of queries 16 and 17, which nexmark/queries_statistics.go documents. */

    Offers(String prefix, String out) {
        super(prefix, out);
    }

    @Override
    void add(String query) {
        switch (query) {
            case "q6" -> q6();
            case "q9" -> q9();
            case "q13" -> q13();
            case "q14" -> q14();
            case "q16" -> q16();
            case "q17" -> q17();
            case "q18" -> q18();
            case "q19" -> q19();
            case "q20" -> q20();
            case "q21" -> q21();
            case "q22" -> q22();
            default -> throw new IllegalArgumentException(query);
        }
    }

    private static int size(Offer o) {
        return size(32, o.extra, o.channel, o.url);
    }

    private static void put(Offer o, ByteBuffer b) {
        texts(b.putLong(o.auction).putLong(o.bidder).putLong(o.price).putLong(o.time), o.extra, o.channel, o.url);
    }

    private static Offer offer(ByteBuffer b) {
        return new Offer(b.getLong(), b.getLong(), b.getLong(), b.getLong(), text(b), text(b), text(b));
    }

    private static void put(Sold s, ByteBuffer b) {
        b.putLong(s.auction).putLong(s.seller).putLong(s.closes).putLong(s.price);
    }

    private static Sold sold(ByteBuffer b) {
        return new Sold(b.getLong(), b.getLong(), b.getLong(), b.getLong());
    }

    private KStream<Long, Offer> offers() {
        return builder.stream(prefix + "-offers", Consumed.with(LONG, OFFER));
    }

    private KTable<Long, Auction> auctions() {
        return builder.table(prefix + "-auctions", Consumed.with(LONG, AUCTION), stored("auctions", AUCTION));
    }

    private void q6() {
        bids().join(auctions(), (b, a) -> new Sold(a.id(), a.seller(), a.expires(), b.time() > a.expires() ? -1 : b.price()),
                Joined.with(LONG, BID, AUCTION))
            .filter((k, s) -> s.price >= 0)
            .groupByKey(Grouped.with(LONG, SOLD))
            .reduce((a, b) -> b.price > a.price ? b : a, stored("winning", SOLD))
            .groupBy((k, s) -> KeyValue.pair(s.seller, s), Grouped.with("by-seller", LONG, SOLD))
            .aggregate(ArrayList::new, (k, s, last) -> with(last, s), (k, s, last) -> without(last, s), stored("last-sold", LAST_SOLD))
            .toStream()
            .filter((k, last) -> !last.isEmpty())
            .mapValues(last -> last.stream().mapToLong(Sold::price).sum() / last.size())
            .to(out, Produced.with(LONG, LONG));
    }

    private static List<Sold> with(List<Sold> last, Sold s) {
        List<Sold> more = new ArrayList<>(last);
        more.add(s);
        more.sort(Comparator.comparingLong(Sold::closes).thenComparingLong(Sold::auction));
        return more.size() > 10 ? new ArrayList<>(more.subList(1, more.size())) : more;
    }

    private static List<Sold> without(List<Sold> last, Sold s) {
        List<Sold> less = new ArrayList<>(last);
        less.removeIf(other -> other.auction == s.auction);
        return less;
    }

    private void q9() {
        offers().join(auctions(), (o, a) -> new Sale(a, o), Joined.with(LONG, OFFER, AUCTION))
            .filter((k, s) -> s.offer.time <= s.auction.expires())
            .groupByKey(Grouped.with(LONG, SALE))
            .reduce((a, b) -> b.offer.price > a.offer.price ? b : a, stored("winning", SALE))
            .toStream()
            .to(out, Produced.with(LONG, SALE));
    }

    private void q13() {
        GlobalKTable<Long, String> side = builder.globalTable(prefix + "-side", Consumed.with(LONG, Serdes.String()),
            stored("side", Serdes.String()));
        bids().join(side, (k, b) -> b.auction() % 10_000, (b, found) -> new Row(b.auction(), b.bidder(), b.price(), b.time(), 0, found))
            .to(out, Produced.with(LONG, ROW));
    }

    private void q14() {
        bids().filter((k, b) -> b.price() * 908 > 1_000_000_000L && b.price() * 908 < 50_000_000_000L)
            .mapValues(b -> new Row(b.auction(), b.bidder(), b.price() * 908 / 1000, b.time(),
                b.extra().chars().filter(c -> c == 'c').count(), timeOfDay(b.time()), b.extra()))
            .to(out, Produced.with(LONG, ROW));
    }

    private static String timeOfDay(long ms) {
        long hour = ms / 3_600_000 % 24;
        if (hour >= 8 && hour <= 18) {
            return "dayTime";
        }
        return hour <= 6 || hour >= 20 ? "nightTime" : "otherTime";
    }

    private void q16() {
        KStream<InChannel, long[]> bidders = dayByDay("bidder", offers().selectKey((k, o) -> new InChannel(o.bidder, o.channel)),
            r -> different(r.clone(), r, 4));
        KStream<InChannel, long[]> auctions = dayByDay("auction", offers().selectKey((k, o) -> new InChannel(o.auction, o.channel)),
            r -> different(new long[13], r, 8));
        bidders.merge(auctions)
            .groupByKey(Grouped.with(IN_CHANNEL, NUMBERS))
            .reduce(Offers::sum, Materialized.<InChannel, long[], KeyValueStore<Bytes, byte[]>>as("reports")
                .withKeySerde(IN_CHANNEL).withValueSerde(NUMBERS))
            .toStream()
            .to(out, Produced.with(IN_CHANNEL, NUMBERS));
    }

    /**
     * Counts bids per key and day. Retention must cover the event time that passes between Kafka Streams' once-per-second
     * checks for closed windows. With caching enabled, the first check scans every segment since 1970, which takes seconds
     * per task and store.
     */
    private static KStream<InChannel, long[]> dayByDay(String who, KStream<InChannel, Offer> of, UnaryOperator<long[]> report) {
        return of.mapValues(o -> new Pair(o.price, o.time))
            .repartition(Repartitioned.with(IN_CHANNEL, PAIR).withName("by-" + who).withNumberOfPartitions(4))
            .groupByKey(Grouped.with(IN_CHANNEL, PAIR))
            .windowedBy(TimeWindows.ofSizeAndGrace(DAY, GRACE))
            .emitStrategy(EmitStrategy.onWindowClose())
            .aggregate(() -> new long[13], (k, p, old) -> {
                long[] r = counted(old, p.first());
                r[12] = Math.max(r[12], p.second() - p.second() % 1000);
                return r;
            }, Materialized.<InChannel, long[], WindowStore<Bytes, byte[]>>as("per-" + who)
                .withKeySerde(IN_CHANNEL).withValueSerde(NUMBERS).withRetention(Duration.ofMinutes(15)).withCachingDisabled())
            .toStream()
            .map((k, r) -> KeyValue.pair(new InChannel(k.window().start(), k.key().channel), report.apply(r)))
            .repartition(Repartitioned.with(IN_CHANNEL, NUMBERS).withName(who + "s-by-day").withNumberOfPartitions(4));
    }

    private static long[] sum(long[] a, long[] b) {
        long[] r = new long[13];
        Arrays.setAll(r, i -> i == 12 ? Math.max(a[i], b[i]) : a[i] + b[i]);
        return r;
    }

    private void q17() {
        bids().groupByKey(Grouped.with(LONG, BID))
            .windowedBy(TimeWindows.ofSizeAndGrace(DAY, GRACE))
            .aggregate(() -> new long[8], (k, b, old) -> {
                long[] p = counted(old, b.price());
                p[4] = old[0] == 0 ? b.price() : Math.min(old[4], b.price());
                p[5] = Math.max(old[5], b.price());
                p[7] += b.price();
                return p;
            }, windows("prices", NUMBERS, DAY))
            .toStream()
            .mapValues(old -> {
                long[] p = old.clone();
                p[6] = p[7] / p[0];
                return p;
            })
            .to(out, Produced.with(WindowedSerdes.timeWindowedSerdeFrom(Long.class, DAY.toMillis()), NUMBERS));
    }

    private void q18() {
        offers().selectKey((k, o) -> new Pair(o.bidder, o.auction))
            .repartition(Repartitioned.with(PAIR, OFFER).withName("by-bidder-and-auction").withNumberOfPartitions(4))
            .groupByKey(Grouped.with(PAIR, OFFER))
            .reduce((a, b) -> b.time >= a.time ? b : a, Materialized.<Pair, Offer, KeyValueStore<Bytes, byte[]>>as("last")
                .withKeySerde(PAIR).withValueSerde(OFFER))
            .toStream()
            .to(out, Produced.with(PAIR, OFFER));
    }

    private void q19() {
        offers().groupByKey(Grouped.with(LONG, OFFER))
            .aggregate(() -> new Highest(0, List.of()), (k, o, h) -> h.with(o), stored("highest", HIGHEST))
            .toStream()
            .to(out, Produced.with(LONG, HIGHEST));
    }

    private void q20() {
        offers().join(auctions().filter((k, a) -> a.category() == 10), (o, a) -> new Sale(a, o), Joined.with(LONG, OFFER, AUCTION))
            .to(out, Produced.with(LONG, SALE));
    }

    private void q21() {
        offers().filter((k, o) -> channelNumber(o) != null)
            .mapValues(o -> new Row(o.auction, o.bidder, o.price, 0, 0, o.channel, channelNumber(o)))
            .to(out, Produced.with(LONG, ROW));
    }

    private static String channelNumber(Offer o) {
        switch (o.channel.toLowerCase()) {
            case "apple":
                return "0";
            case "google":
                return "1";
            case "facebook":
                return "2";
            case "baidu":
                return "3";
            default:
        }
        for (String part : o.url.split("&")) {
            if (part.startsWith("channel_id=")) {
                return part.substring("channel_id=".length());
            }
        }
        return null;
    }

    private void q22() {
        offers().mapValues(o -> {
            String[] parts = o.url.split("/", -1);
            return new Row(o.auction, o.bidder, o.price, 0, 0, o.channel, part(parts, 3), part(parts, 4), part(parts, 5));
        }).to(out, Produced.with(LONG, ROW));
    }

    private static String part(String[] parts, int i) {
        return i < parts.length ? parts[i] : "";
    }
}
