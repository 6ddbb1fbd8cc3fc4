package weir;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.ObjectReader;
import com.fasterxml.jackson.databind.ObjectWriter;
import com.fasterxml.jackson.module.blackbird.BlackbirdModule;
import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Arrays;
import org.apache.avro.io.BinaryDecoder;
import org.apache.avro.io.BinaryEncoder;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.EncoderFactory;
import org.apache.avro.specific.SpecificDatumReader;
import org.apache.avro.specific.SpecificDatumWriter;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;

/**
 * Serdes for one stream thread. Avro and Protobuf values have the schema registry's wire format, but the schema is never looked
 * up, so these serdes do less work than those of a registry client.
 */
final class Formats {
    private static final byte[] HEADER = {0, 0, 0, 0, 1};

    private interface Conversion<A, B> {
        B apply(A a) throws IOException;
    }

    private Formats() {
    }

    static <T> Serde<T> json(Class<T> type) {
        ObjectMapper mapper = new ObjectMapper();
        if (Boolean.getBoolean("weir.blackbird")) {
            mapper.registerModule(new BlackbirdModule());
        }
        ObjectReader reader = mapper.readerFor(type);
        ObjectWriter writer = mapper.writerFor(type);
        return serde(writer::writeValueAsBytes, bytes -> reader.<T>readValue(bytes));
    }

    static <T> Serde<T> avro(Class<T> type) {
        SpecificDatumReader<T> reader = new SpecificDatumReader<>(type);
        SpecificDatumWriter<T> writer = new SpecificDatumWriter<>(type);
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        BinaryEncoder encoder = EncoderFactory.get().binaryEncoder(out, null);
        BinaryDecoder decoder = DecoderFactory.get().binaryDecoder(HEADER, null);
        return serde(value -> {
            out.reset();
            out.write(HEADER);
            writer.write(value, encoder);
            encoder.flush();
            return out.toByteArray();
        }, bytes -> reader.read(null, DecoderFactory.get().binaryDecoder(bytes, HEADER.length, bytes.length - HEADER.length, decoder)));
    }

    /** Returns a serde for the message with the given position in its file. */
    static <T extends Message> Serde<T> protobuf(Parser<T> parser, int position) {
        byte[] header = position == 0 ? new byte[] {0, 0, 0, 0, 1, 0} : new byte[] {0, 0, 0, 0, 1, 2, (byte) (2 * position)};
        return serde(value -> {
            byte[] bytes = Arrays.copyOf(header, header.length + value.getSerializedSize());
            value.writeTo(CodedOutputStream.newInstance(bytes, header.length, bytes.length - header.length));
            return bytes;
        }, bytes -> parser.parseFrom(bytes, header.length, bytes.length - header.length));
    }

    private static <T> Serde<T> serde(Conversion<T, byte[]> encode, Conversion<byte[], T> decode) {
        return Serdes.serdeFrom((topic, value) -> convert(encode, value), (topic, bytes) -> convert(decode, bytes));
    }

    private static <A, B> B convert(Conversion<A, B> conversion, A a) {
        try {
            return a == null ? null : conversion.apply(a);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
