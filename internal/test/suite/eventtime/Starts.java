import java.time.DayOfWeek;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.time.temporal.TemporalAdjusters;
import java.time.zone.ZoneOffsetTransition;
import java.time.zone.ZoneRules;
import java.util.List;
import java.util.function.UnaryOperator;

/**
 * Prints ten years of day, week, month, quarter and year boundaries in five time zones: java Starts.java >starts.txt
 * Each line has the zone, unit, offset in minutes, first start and window lengths in minutes; 3*1440 repeats 1440 three times.
 */
final class Starts {
    /** Zones whose clocks change at midnight, just after it, by half an hour, or by a whole day. */
    static final List<String> ZONES = List.of("America/Havana", "America/Sao_Paulo", "America/St_Johns", "Australia/Lord_Howe", "Pacific/Apia");
    static final LocalDate FROM = LocalDate.of(2009, 1, 1), TO = LocalDate.of(2019, 1, 1);

    public static void main(String[] args) {
        for (String zone : ZONES) {
            for (int offset : new int[] {0, 30, 360, -90}) {
                print(zone, "day", offset, FROM, d -> d.plusDays(1));
                print(zone, "week", offset, FROM.with(TemporalAdjusters.next(DayOfWeek.MONDAY)), d -> d.plusWeeks(1));
                print(zone, "month", offset, FROM, d -> d.plusMonths(1));
                print(zone, "quarter", offset, FROM, d -> d.plusMonths(3));
                print(zone, "year", offset, FROM, d -> d.plusYears(1));
            }
        }
    }

    static void print(String zone, String unit, int offset, LocalDate first, UnaryOperator<LocalDate> next) {
        ZoneRules rules = ZoneId.of(zone).getRules();
        Instant start = start(rules, first, offset);
        StringBuilder line = new StringBuilder(zone + " " + unit + " " + offset + " " + start);
        long length = 0, times = 0;
        for (LocalDate d = next.apply(first); !d.isAfter(TO); d = next.apply(d)) {
            Instant end = start(rules, d, offset);
            long minutes = Duration.between(start, end).toMinutes();
            start = end;
            if (minutes == 0) continue; // the zone skipped this day
            if (minutes != length) {
                write(line, length, times);
                length = minutes;
                times = 0;
            }
            times++;
        }
        write(line, length, times);
        System.out.println(line);
    }

    static void write(StringBuilder line, long length, long times) {
        if (times > 0) line.append(' ').append(times > 1 ? times + "*" : "").append(length);
    }

    /** The first instant at which the local clock shows the day's midnight plus the offset, or more. */
    static Instant start(ZoneRules rules, LocalDate day, int offset) {
        LocalDateTime reading = day.atStartOfDay().plusMinutes(offset);
        ZoneOffsetTransition change = rules.getTransition(reading);
        if (change != null && change.isGap()) return change.getInstant();
        return reading.toInstant(rules.getValidOffsets(reading).get(0)); // the first, where the clock shows it twice
    }
}
