import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.UUID;
import java.util.zip.CRC32;
import org.apache.avro.Conversions;
import org.apache.avro.NameValidator;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;
import org.apache.avro.data.TimeConversions;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.Encoder;
import org.apache.avro.io.EncoderFactory;

/** Answers each line of its input with one line, by Apache Avro's library. avro_java_test.go has the format. */
public class AvroOracle {
  private static final int RECORDS = 200;

  public static void main(String[] args) throws IOException {
    var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = in.readLine()) != null; ) {
      String[] parts = line.split("\t");
      System.out.println(parts[0].equals("pair") ? pair(parts[1], parts[2]) : value(parse(parts[1]), parts[2]));
    }
  }

  private static Schema parse(String text) {
    return new Schema.Parser(NameValidator.UTF_VALIDATOR).setValidateDefaults(false).parse(text);
  }

  private static String pair(String readerText, String writerText) throws IOException {
    Schema reader;
    Schema writer;
    try {
      reader = parse(readerText);
      writer = parse(writerText);
    } catch (RuntimeException e) {
      return "invalid";
    }
    var printed = new CRC32();
    printed.update(reader.toString().getBytes(StandardCharsets.UTF_8));
    return String.format("%c%c %04x", isCompatible(reader, writer) ? 'y' : 'n', reads(reader, writer) ? 'y' : 'n',
        printed.getValue() & 0xffff);
  }

  private static boolean isCompatible(Schema reader, Schema writer) {
    try {
      return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getResult().getIncompatibilities()
          .isEmpty();
    } catch (RuntimeException e) {
      return false;
    }
  }

  private static boolean reads(Schema reader, Schema writer) throws IOException {
    var random = new Random(1);
    // The fast reader of 1.12.1 fails on a valid default: an empty array in a union.
    var datumReader = new GenericDatumReader<Object>(writer, reader, new GenericData().setFastReaderEnabled(false));
    for (int i = 0; i < RECORDS; i++) {
      var out = new ByteArrayOutputStream();
      write(EncoderFactory.get().directBinaryEncoder(out, null), writer, random, 0);
      try {
        datumReader.read(null, DecoderFactory.get().binaryDecoder(out.toByteArray(), null));
      } catch (IOException | RuntimeException | StackOverflowError e) {
        return false;
      }
    }
    return true;
  }

  private static void write(Encoder out, Schema s, Random random, int depth) throws IOException {
    switch (s.getType()) {
      case BOOLEAN -> out.writeBoolean(random.nextBoolean());
      case INT -> out.writeInt(random.nextInt());
      case LONG -> out.writeLong(random.nextLong());
      case FLOAT -> out.writeFloat(random.nextFloat());
      case DOUBLE -> out.writeDouble(random.nextDouble());
      case BYTES, STRING -> out.writeString("text");
      case FIXED -> out.writeFixed(new byte[s.getFixedSize()]);
      case ENUM -> out.writeEnum(random.nextInt(s.getEnumSymbols().size()));
      case RECORD -> {
        for (Schema.Field field : s.getFields()) {
          write(out, field.schema(), random, depth + 1);
        }
      }
      case UNION -> { // The first branch of a generated union ends a recursion.
        int branch = depth > 8 ? 0 : random.nextInt(s.getTypes().size());
        out.writeIndex(branch);
        write(out, s.getTypes().get(branch), random, depth + 1);
      }
      case ARRAY, MAP -> {
        out.writeLong(1);
        if (s.getType() == Schema.Type.MAP) {
          out.writeString("key");
        }
        write(out, s.getType() == Schema.Type.MAP ? s.getValueType() : s.getElementType(), random, depth + 1);
        out.writeLong(0);
      }
      default -> out.writeNull();
    }
  }

  private static String value(Schema s, String text) throws IOException {
    var data = new GenericData();
    List.of(new Conversions.DecimalConversion(), new Conversions.BigDecimalConversion(),
        new Conversions.UUIDConversion(), new TimeConversions.DateConversion(),
        new TimeConversions.TimeMillisConversion(), new TimeConversions.TimeMicrosConversion(),
        new TimeConversions.TimestampMillisConversion(), new TimeConversions.TimestampMicrosConversion(),
        new TimeConversions.TimestampNanosConversion(), new TimeConversions.LocalTimestampMillisConversion(),
        new TimeConversions.LocalTimestampMicrosConversion(), new TimeConversions.LocalTimestampNanosConversion())
        .forEach(data::addLogicalTypeConversion);
    var out = new ByteArrayOutputStream();
    try {
      Object value = switch (s.getLogicalType().getName().split("-")[0]) {
        case "decimal", "big" -> new BigDecimal(text);
        case "uuid" -> UUID.fromString(text);
        case "date" -> LocalDate.parse(text);
        case "time" -> LocalTime.parse(text);
        case "timestamp" -> Instant.parse(text);
        default -> LocalDateTime.parse(text);
      };
      new GenericDatumWriter<Object>(s, data).write(value, EncoderFactory.get().directBinaryEncoder(out, null));
    } catch (RuntimeException e) {
      return "invalid";
    }
    return HexFormat.of().formatHex(out.toByteArray());
  }
}
