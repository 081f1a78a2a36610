import com.fasterxml.jackson.databind.*;
import java.io.*;
import java.math.*;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.*;
import java.util.*;
import org.apache.avro.*;
import org.apache.avro.data.TimeConversions.*;
import org.apache.avro.generic.*;
import org.apache.avro.io.*;
import org.apache.avro.util.TimePeriod;

/** Answers the requests of probe.c with Avro's Java library. Instead of "encode" it has "generate", which writes a random record. */
public class AvroOracle {
    static final Random RANDOM = new Random(1);
    static final GenericData LOGICAL = new GenericData();
    static final long DAY_MS = 86_400_000, FIRST_DAY = LocalDate.of(1, 1, 1).toEpochDay(), END_DAY = LocalDate.of(10000, 1, 1).toEpochDay();

    public static void main(String[] args) throws IOException {
        List.of(new Conversions.DecimalConversion(), new Conversions.BigDecimalConversion(), new Conversions.UUIDConversion(),
                new Conversions.DurationConversion(), new DateConversion(), new TimeMillisConversion(), new TimeMicrosConversion(),
                new TimestampMillisConversion(), new TimestampMicrosConversion(), new TimestampNanosConversion(),
                new LocalTimestampMillisConversion(), new LocalTimestampMicrosConversion(), new LocalTimestampNanosConversion())
            .forEach(LOGICAL::addLogicalTypeConversion);
        LOGICAL.setFastReaderEnabled(true); // the other reader crashes on a few recursive schemas
        var json = new ObjectMapper();
        var responses = new ArrayList<Object>();
        for (var requests = json.readerFor(JsonNode.class).<JsonNode>readValues(System.in); requests.hasNext();) {
            var response = new HashMap<String, Object>(Map.of("parsed", false, "ok", false, "result", ""));
            JsonNode request = requests.next();
            try {
                serve(request, response);
            } catch (RuntimeException | IOException e) {
                response.put("why", e.toString());
            }
            responses.add(response);
        }
        json.writeValue(System.out, responses);
    }

    static Schema parse(Schema.Parser parser, JsonNode source, List<Schema> imported) {
        for (JsonNode reference : source.path("imports"))
            imported.add(parse(parser, reference, imported));
        return parser.parse(source.get("text").asText());
    }

    static void serve(JsonNode request, Map<String, Object> response) throws IOException {
        var imported = new ArrayList<Schema>();
        Schema schema = parse(new Schema.Parser(), request.get("schema"), imported);
        Schema writer = request.has("writer") ? parse(new Schema.Parser(), request.get("writer"), imported) : schema;
        String op = request.get("op").asText();
        response.put("parsed", true);
        if (op.equals("print")) {
            response.put("result", schema.toString(imported, false));
        } else if (op.equals("generate")) {
            var out = new ByteArrayOutputStream();
            var factory = new EncoderFactory().configureBlockSize(64);
            Encoder encoder = RANDOM.nextBoolean() ? factory.binaryEncoder(out, null) : factory.blockingBinaryEncoder(out, null);
            new GenericDatumWriter<>(schema).write(generate(schema, 0), encoder);
            encoder.flush();
            response.put("result", HexFormat.of().formatHex(out.toByteArray()));
        } else if (op.equals("decode")) {
            // Avro refuses an array if the rest of the input is too short for it. But Avro takes the size of an item from the reader's
            // schema, and so refuses small ints that are read as doubles. Padding behind a valid record gets past that check.
            int padding = request.path("padding").asInt(0);
            var decoder = DecoderFactory.get().binaryDecoder(HexFormat.of().parseHex(request.get("hex").asText() + "00".repeat(padding)), null);
            response.put("result", plain(new GenericDatumReader<>(writer, schema, LOGICAL).read(null, decoder)));
            decoder.skipFixed(padding);
            if (!decoder.isEnd())
                return;
        } else if (!SchemaCompatibility.checkReaderWriterCompatibility(schema, writer).getType().name().equals("COMPATIBLE")) {
            return;
        }
        response.put("ok", true);
    }

    // ---- random values ----

    @SafeVarargs
    static <T> T pick(T... values) {
        return values[RANDOM.nextInt(values.length)];
    }

    static byte[] bytes(int n) {
        byte[] bytes = new byte[n];
        RANDOM.nextBytes(bytes);
        return bytes;
    }

    static BigDecimal decimal(int precision, int scale) {
        BigInteger end = BigInteger.TEN.pow(precision), any = new BigInteger(RANDOM.nextInt(4 * precision), RANDOM).mod(end);
        BigInteger unscaled = pick(any, any, end.subtract(BigInteger.ONE));
        return new BigDecimal(pick(unscaled, unscaled.negate()), scale);
    }

    static long between(long first, long end) {
        return pick(first, end - 1, RANDOM.nextLong(first, end), RANDOM.nextLong(first, end) / 1000 * 1000);
    }

    static Object generate(Schema s, int depth) {
        LogicalType type = s.getLogicalType();
        if (type instanceof LogicalTypes.Decimal d)
            return Conversions.convertToRawType(decimal(d.getPrecision(), d.getScale()), s, type, new Conversions.DecimalConversion());
        return switch (type == null ? "" : type.getName().replace("local-", "")) {
            case "big-decimal" -> new Conversions.BigDecimalConversion().toBytes(decimal(50, RANDOM.nextInt(-50, 150)), s, type);
            case "date" -> (int) between(FIRST_DAY, END_DAY);
            case "time-millis" -> (int) between(0, DAY_MS);
            case "time-micros" -> between(0, DAY_MS * 1000);
            case "timestamp-millis" -> between(FIRST_DAY * DAY_MS, END_DAY * DAY_MS);
            case "timestamp-micros" -> between(FIRST_DAY * DAY_MS * 1000, END_DAY * DAY_MS * 1000);
            default -> generatePlain(s, depth);
        };
    }

    /** Deep inside, collections are empty and unions take their first branch, which avro_schemas.py never makes recursive. */
    static Object generatePlain(Schema s, int depth) {
        int count = depth > 4 ? 0 : RANDOM.nextInt(4);
        return switch (s.getType()) {
            case NULL -> null;
            case BOOLEAN -> RANDOM.nextBoolean();
            case INT -> pick(RANDOM.nextInt() >> RANDOM.nextInt(32), Integer.MIN_VALUE, Integer.MAX_VALUE);
            case LONG -> pick(RANDOM.nextLong() >> RANDOM.nextInt(64), Long.MIN_VALUE, Long.MAX_VALUE);
            case FLOAT -> pick(Float.intBitsToFloat(RANDOM.nextInt()), RANDOM.nextInt(100) / 10f, pick(Float.NaN, Float.MAX_VALUE, 1 / 0f));
            case DOUBLE -> pick(Double.longBitsToDouble(RANDOM.nextLong()), RANDOM.nextDouble(), pick(3d, Double.MIN_VALUE, -1 / 0d));
            case BYTES -> ByteBuffer.wrap(bytes(RANDOM.nextInt(40)));
            case STRING -> pick("", "A", "NaN", "1.5", "2024-02-29 13:05:00Z", "\"\\\n\0\u00e9\ud83d\ude00");
            case FIXED -> new GenericData.Fixed(s, bytes(s.getFixedSize()));
            case ENUM -> new GenericData.EnumSymbol(s, pick(s.getEnumSymbols().toArray()));
            case UNION -> generate(s.getTypes().get(depth > 4 ? 0 : RANDOM.nextInt(s.getTypes().size())), depth);
            case ARRAY -> Collections.nCopies(count, s.getElementType()).stream().map(item -> generate(item, depth + 1)).toList();
            case MAP -> {
                var map = new HashMap<String, Object>();
                while (count-- > 0)
                    map.put(pick("", "a", "b", "string", "null", "map", "\"\u00e9"), generate(s.getValueType(), depth + 1));
                yield map;
            }
            case RECORD -> {
                var record = new GenericData.Record(s);
                s.getFields().forEach(field -> record.put(field.pos(), generate(field.schema(), depth + 1)));
                yield record;
            }
        };
    }

    // ---- a value that Java has read, in the form that weir promises ----

    static Object shortest(Number real) {
        for (int digits = 1; Double.isFinite(real.doubleValue()); digits++) {
            BigDecimal rounded = new BigDecimal(real.doubleValue(), new MathContext(digits, RoundingMode.HALF_EVEN));
            if (real.equals(Float.valueOf(rounded.toString())) || real.equals(Double.valueOf(rounded.toString())))
                return rounded;
        }
        return real.toString();
    }

    static Object plain(Object value) {
        var members = new HashMap<String, Object>();
        return switch (value) {
            case null -> null;
            case Float _, Double _ -> shortest((Number) value);
            case Number _, Boolean _ -> value;
            case List<?> list -> list.stream().map(AvroOracle::plain).toList();
            case ByteBuffer bytes -> StandardCharsets.ISO_8859_1.decode(bytes).toString();
            case GenericFixed fixed -> plain(ByteBuffer.wrap(fixed.bytes()));
            case LocalDateTime time -> time.toLocalDate() + "T" + plain(time.toLocalTime());
            case LocalTime time -> time + (time.getSecond() + time.getNano() == 0 ? ":00" : "");
            case TimePeriod period -> Map.of("months", period.getMonths(), "days", period.getDays(), "milliseconds", period.getMillis());
            case GenericRecord record -> {
                record.getSchema().getFields().forEach(field -> members.put(field.name(), plain(record.get(field.pos()))));
                yield members;
            }
            case Map<?, ?> map -> {
                map.forEach((key, item) -> members.put(key.toString(), plain(item)));
                yield members;
            }
            default -> value.toString();
        };
    }
}
