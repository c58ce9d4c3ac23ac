import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Locale;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** The values of records. Each supplier belongs to one thread. */
final class Values {
    static final int BYTES = 1000;
    // A value repeats after 32 MB, which is beyond the window of a fast compressor.
    static final int POOL = 32_000;
    static final String[] EVENTS = "created paid packed shipped delivered returned cancelled".split(" ");
    static final String[] NAMES = "Ada Ben Chen Dara Emil Fatima Goran Hana Ivan Julia Kofi Lena Mateo Nora Omar Priya Rosa Sven Tariq Yuki".split(" ");
    static final String[] CITIES = "Austin Berlin Cairo Delhi Dublin Lagos Lima Lyon Madrid Milan Osaka Oslo Perth Porto Seoul Toronto".split(" ");
    static final String[] WORDS = ("black blue bottle cable case ceramic chair charger classic compact cotton cover desk door filter folding garden gift "
        + "glass green jacket kettle kitchen lamp large leather light linen mat mirror notebook oak office outdoor pack pillow portable rack red "
        + "shelf shoes silver small soft speaker sport stand steel storage summer table towel travel wall water white winter wireless wool").split(" ");
    static byte[][] orders;

    /** Different, incompressible values. They share one array, because a producer copies a value before `send` returns. */
    static Supplier<byte[]> random() {
        var value = ByteBuffer.allocate(BYTES);
        return () -> {
            var random = ThreadLocalRandom.current();
            for (int at = 0; at < BYTES; at += Long.BYTES) value.putLong(at, random.nextLong());
            return value.array();
        };
    }

    /** The events of a shop as JSON. They come from a pool, because formatting them would limit the rate. */
    static Supplier<byte[]> json() {
        if (orders == null) {
            var random = new Random(1);
            orders = Stream.generate(() -> order(random)).limit(POOL).toArray(byte[][]::new);
        }
        return cycle(orders);
    }

    static Supplier<byte[]> cycle(byte[][] pool) {
        return Stream.iterate(0, index -> (index + 1) % POOL).map(index -> pool[index]).iterator()::next;
    }

    static byte[] order(Random random) {
        var text = new StringBuilder();
        var time = Instant.ofEpochMilli(1_800_000_000_000L + random.nextInt(86_400_000));
        append(text, "{'event_id':'%s','type':'order.%s','time':'%s',", id(random), any(EVENTS, random), time);
        append(text, "'trace_id':'%016x%016x','order_id':%d,", random.nextLong(), random.nextLong(), random.nextInt(1_000_000_000));

        String name = any(NAMES, random);
        append(text, "'customer':{'id':'%s','name':'%s','email':'%s%d@example.com',", id(random), name, name.toLowerCase(Locale.ROOT), random.nextInt(10_000));
        append(text, "'ip':'10.%d.%d.%d','returning':%b},", random.nextInt(256), random.nextInt(256), random.nextInt(256), random.nextBoolean());
        append(text, "'address':{'street':'%d %s road','city':'%s',", random.nextInt(500), any(WORDS, random), any(CITIES, random));
        append(text, "'postcode':'%05d','lat':%.5f,'lon':%.5f},'items':[", random.nextInt(100_000), random.nextDouble(-90, 90), random.nextDouble(-180, 180));

        for (int left = random.nextInt(3, 6); left > 0; left--) {
            append(text, "{'sku':'%08X','title':'%s %s %s',", random.nextInt(), any(WORDS, random), any(WORDS, random), any(WORDS, random));
            append(text, "'quantity':%d,'price':%.2f}%s", random.nextInt(1, 6), random.nextDouble(1, 500), left > 1 ? "," : "]");
        }

        // Free text brings all records to the same size.
        append(text, ",'note':'");
        while (text.length() < BYTES) text.append(any(WORDS, random)).append(' ');
        text.setLength(BYTES - 2);
        return text.append("\"}").toString().getBytes(StandardCharsets.UTF_8);
    }

    static void append(StringBuilder text, String format, Object... values) {
        text.append(String.format(Locale.ROOT, format.replace('\'', '"'), values));
    }

    static UUID id(Random random) {
        return new UUID(random.nextLong(), random.nextLong());
    }

    static String any(String[] choices, Random random) {
        return choices[random.nextInt(choices.length)];
    }
}
