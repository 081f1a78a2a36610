import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.lang.reflect.Method;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.UnsupportedVersionException;
import org.apache.kafka.common.message.ApiMessageType;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.RequestHeaderData;
import org.apache.kafka.common.message.ResponseHeaderData;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.common.protocol.ObjectSerializationCache;
import org.apache.kafka.common.record.internal.BaseRecords;
import org.apache.kafka.common.record.internal.ControlRecordType;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.utils.Utils;

/** Writes requests and reads responses with Kafka's own message classes. protocol.py drives it.
 *
 * A line of input is a JSON object: api, version, body (the fields that differ from their defaults; bytes are base64), clientId, port,
 * from (the local address), connection (any name), timeoutMs, and mode:
 *     ask      sends the request and reads its response
 *     send     only sends it
 *     receive  only reads its response
 *     probe    sends a request that should get no response, and then ApiVersions to find out whether it got one
 * A line of output is the response, with error codes by name, or {"outcome": what happened instead}. */
class Requests {
    static final ObjectMapper JSON = new ObjectMapper();
    static final int REQUEST = 1, PROBE = 2; // correlation ids
    static final Map<String, Socket> SOCKETS = new HashMap<>();

    static byte[] write(Message message, short version) {
        ObjectSerializationCache cache = new ObjectSerializationCache();
        ByteBuffer out = ByteBuffer.allocate(message.size(cache, version));
        message.write(new ByteBufferAccessor(out), cache, version);
        return out.array();
    }

    static Object value(Type type, JsonNode node) throws Exception {
        if (node.isNull()) {
            return null;
        }
        if (type instanceof ParameterizedType generic) {
            List<Object> list = new ArrayList<>();
            for (JsonNode each : node) {
                list.add(value(generic.getActualTypeArguments()[0], each));
            }
            return list;
        }
        Class<?> c = (Class<?>) type;
        if (c == String.class) {
            return node.asText();
        } else if (c == boolean.class) {
            return node.asBoolean();
        } else if (c == byte.class || c == Byte.class) {
            return (byte) node.asInt();
        } else if (c == short.class || c == Short.class) {
            return (short) node.asInt();
        } else if (c == int.class || c == Integer.class) {
            return node.asInt();
        } else if (c == long.class || c == Long.class) {
            return node.asLong();
        } else if (c == double.class) {
            return node.asDouble();
        } else if (c == Uuid.class) {
            return Uuid.fromString(node.asText());
        } else if (c == byte[].class) {
            return Base64.getDecoder().decode(node.asText());
        } else if (c == ByteBuffer.class) {
            return ByteBuffer.wrap(Base64.getDecoder().decode(node.asText()));
        } else if (c == BaseRecords.class) {
            return MemoryRecords.readableRecords(ByteBuffer.wrap(Base64.getDecoder().decode(node.asText())));
        } else if (Collection.class.isAssignableFrom(c)) {
            Type of = ((ParameterizedType) c.getGenericSuperclass()).getActualTypeArguments()[0];
            Method add = c.getMethod("mustAdd", Class.forName("org.apache.kafka.common.utils.internals.ImplicitLinkedHashCollection$Element"));
            Object out = c.getConstructor().newInstance();
            for (JsonNode each : node) {
                add.invoke(out, value(of, each));
            }
            return out;
        }
        Object out = c.getConstructor().newInstance();
        fill(out, node);
        return out;
    }

    static void fill(Object message, JsonNode fields) throws Exception {
        for (String name : (Iterable<String>) fields::fieldNames) {
            String setter = "set" + Character.toUpperCase(name.charAt(0)) + name.substring(1);
            Method found = null;
            for (Method m : message.getClass().getMethods()) {
                found = m.getName().equals(setter) && m.getParameterCount() == 1 ? m : found;
            }
            if (found == null) {
                throw new IllegalArgumentException(message.getClass() + " has no " + name);
            }
            found.invoke(message, value(found.getGenericParameterTypes()[0], fields.get(name)));
        }
    }

    /** The converter to JSON leaves out the records of a Fetch. This adds their batches. */
    static void addBatches(FetchResponseData response, JsonNode json) {
        List<JsonNode> partitions = json.findParents("partitionIndex");
        for (FetchResponseData.FetchableTopicResponse topic : response.responses()) {
            for (FetchResponseData.PartitionData partition : topic.partitions()) {
                ObjectNode target = (ObjectNode) partitions.remove(0);
                if (partition.records() == null) {
                    continue;
                }
                for (RecordBatch batch : ((MemoryRecords) partition.records()).batches()) {
                    List<String> values = new ArrayList<>();
                    for (Record record : batch) {
                        values.add(batch.isControlBatch() ? ControlRecordType.parse(record.key()).toString()
                            : new String(Utils.toArray(record.value()), StandardCharsets.UTF_8));
                    }
                    ObjectNode out = target.withArrayProperty("batches").addObject().put("offset", batch.baseOffset());
                    if (batch.hasProducerId()) {
                        out.put("producerId", batch.producerId()).put("epoch", batch.producerEpoch()).put("sequence", batch.baseSequence());
                    }
                    out.put("transactional", batch.isTransactional()).set("values", JSON.valueToTree(values));
                }
            }
        }
    }

    static void nameErrors(JsonNode json) {
        for (Map.Entry<String, JsonNode> field : json.properties()) {
            short code = field.getValue().shortValue();
            if (field.getKey().matches("errorCode|.*ErrorCode") && Errors.forCode(code).code() == code) {
                field.setValue(JSON.valueToTree(Errors.forCode(code).name()));
            }
        }
        json.forEach(Requests::nameErrors);
    }

    static JsonNode outcome(String text) {
        return JSON.createObjectNode().put("outcome", text);
    }

    static void send(Socket socket, ApiMessageType api, short version, int correlationId, String clientId, byte[] body) throws IOException {
        byte[] header = write(new RequestHeaderData().setRequestApiKey(api.apiKey()).setRequestApiVersion(version)
            .setCorrelationId(correlationId).setClientId(clientId), api.requestHeaderVersion(version));
        int size = header.length + body.length;
        socket.getOutputStream().write(ByteBuffer.allocate(4 + size).putInt(size).put(header).put(body).array());
    }

    static JsonNode receive(Socket socket, ApiMessageType api, short version) throws Exception {
        DataInputStream in = new DataInputStream(socket.getInputStream());
        byte[] frame = new byte[in.readInt()];
        in.readFully(frame);
        ByteBuffer bytes = ByteBuffer.wrap(frame);
        if (bytes.getInt(0) == PROBE) {
            return outcome("no response, and the connection goes on");
        }
        ByteBufferAccessor reader = new ByteBufferAccessor(bytes);
        if (new ResponseHeaderData(reader, api.responseHeaderVersion(version)).correlationId() != REQUEST) {
            return outcome("wrong correlation id");
        }
        Message response = api.newResponse();
        response.read(reader, version);
        Class<?> type = response.getClass();
        ObjectNode json = (ObjectNode) Class.forName(type.getName() + "JsonConverter")
            .getMethod("write", type, short.class, boolean.class).invoke(null, response, version, false);
        if (response instanceof FetchResponseData fetched) {
            addBatches(fetched, json);
        }
        nameErrors(json);
        return bytes.hasRemaining() ? json.put("bytesLeftOver", bytes.remaining()) : json;
    }

    static JsonNode handle(JsonNode in) throws Exception {
        ApiMessageType api = ApiMessageType.valueOf(in.get("api").asText().replaceAll("(?<=[a-z])([A-Z])", "_$1").toUpperCase());
        short version = in.get("version").shortValue();
        String mode = in.get("mode").asText(), clientId = in.get("clientId").asText(), connection = in.get("connection").asText();
        Message request = api.newRequest();
        fill(request, in.get("body"));
        byte[] body;
        try {
            body = write(request, version);
        } catch (UnsupportedVersionException | NullPointerException e) {
            return outcome("can't be written in this version");
        }
        Socket socket = SOCKETS.get(connection);
        if (socket == null || socket.isClosed()) {
            socket = new Socket("127.0.0.1", in.get("port").asInt(), InetAddress.getByName(in.get("from").asText()), 0);
            socket.setTcpNoDelay(true);
            SOCKETS.put(connection, socket);
        }
        socket.setSoTimeout(in.get("timeoutMs").asInt());
        try {
            if (!mode.equals("receive")) {
                send(socket, api, version, REQUEST, clientId, body);
            }
            if (mode.equals("probe")) {
                send(socket, ApiMessageType.API_VERSIONS, (short) 0, PROBE, clientId, new byte[0]);
            }
            return mode.equals("send") ? outcome("sent") : receive(socket, api, version);
        } catch (IOException e) {
            socket.close();
            return outcome(e instanceof SocketTimeoutException ? "no response, and the connection hangs" : "the connection is closed");
        }
    }

    public static void main(String[] args) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            System.out.println(JSON.writeValueAsString(handle(JSON.readTree(line))));
        }
    }
}
