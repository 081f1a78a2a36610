import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.UnsupportedVersionException;
import org.apache.kafka.common.message.ApiMessageType;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.MetadataRequestData;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.message.RequestHeaderData;
import org.apache.kafka.common.message.ResponseHeaderData;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.common.protocol.ObjectSerializationCache;
import org.apache.kafka.common.record.internal.BaseRecords;
import org.apache.kafka.common.record.internal.ControlRecordType;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.utils.Utils;

/** Sends requests as they are told, through Kafka's own message classes, and tells the answers.
 *      Raw HOST:PORT HOST:PORT…
 *  A line of input: {"api": …, "version": …, "header": another version for the header, "silent": no answer is expected,
 *  "client": another client id, "batches": whether to tell what a Fetch has read, "connection": the name of another
 *  connection, "from": the address that it comes from, "only": "send" or "receive", for an answer that comes late, "body": fields that differ from their defaults}.
 *  Bytes are base64; "$id:NAME" is the id of a topic on that node.
 *  A line of output: a list with one value a node: the answer, {"closed": true}, {"silent": true}, or {"unsupported": why}
 *  if this version can't say it. */
class Raw {
    static final ObjectMapper JSON = new ObjectMapper();
    static final int WAIT_MS = 2500, SILENCE_MS = 300, LATE_MS = 20000;
    final String host;
    final int port;
    final Map<String, Uuid> ids = new HashMap<>();
    Socket socket;
    int correlation;
    String client = "raw", from = "";

    Raw(String at) {
        host = at.substring(0, at.lastIndexOf(':'));
        port = Integer.parseInt(at.substring(at.lastIndexOf(':') + 1));
    }

    static byte[] write(Message message, short version) {
        ObjectSerializationCache cache = new ObjectSerializationCache();
        ByteBuffer out = ByteBuffer.allocate(message.size(cache, version));
        message.write(new ByteBufferAccessor(out), cache, version);
        return out.array();
    }

    /** null: the connection ended, or the request was only to be sent. */
    ByteBuffer call(ApiMessageType api, short version, short inHeader, byte[] body, boolean silent, String only) throws IOException {
        if (socket == null || socket.isClosed()) {
            socket = from.isEmpty() ? new Socket(host, port) : new Socket(host, port, InetAddress.getByName(from), 0);
            socket.setTcpNoDelay(true);
        }
        socket.setSoTimeout(silent ? SILENCE_MS : only.equals("receive") ? LATE_MS : WAIT_MS);
        byte[] header = write(new RequestHeaderData().setRequestApiKey(api.apiKey()).setRequestApiVersion(inHeader)
            .setCorrelationId(++correlation).setClientId(client), api.requestHeaderVersion(version));
        try {
            if (!only.equals("receive")) {
                ByteBuffer frame = ByteBuffer.allocate(4 + header.length + body.length);
                frame.putInt(header.length + body.length).put(header).put(body);
                socket.getOutputStream().write(frame.array());
            }
            if (only.equals("send")) {
                return null;
            }
            DataInputStream in = new DataInputStream(socket.getInputStream());
            byte[] answer = new byte[in.readInt()];
            in.readFully(answer);
            return ByteBuffer.wrap(answer);
        } catch (SocketTimeoutException e) {
            socket.close(); // Kafka never answers on it again
            throw e;
        } catch (IOException e) {
            socket.close();
            return null;
        }
    }

    /** As a client of this machine's own address sees it. */
    Uuid idOf(String topic) throws IOException {
        if (!from.isEmpty()) {
            return new Raw(host + ":" + port).idOf(topic);
        }
        Uuid known = ids.get(topic);
        if (known != null) {
            return known;
        }
        MetadataRequestData ask = new MetadataRequestData().setAllowAutoTopicCreation(false)
            .setTopics(List.of(new MetadataRequestData.MetadataRequestTopic().setName(topic)));
        ByteBuffer in = call(ApiMessageType.METADATA, (short) 12, (short) 12, write(ask, (short) 12), false, "");
        ByteBufferAccessor from = new ByteBufferAccessor(in);
        new ResponseHeaderData(from, (short) 1);
        Uuid id = new MetadataResponseData(from, (short) 12).topics().iterator().next().topicId();
        ids.put(topic, id);
        return id;
    }

    Object value(Type type, JsonNode node) throws Exception {
        if (node.isNull()) {
            return null;
        }
        if (type instanceof ParameterizedType) {
            List<Object> list = new ArrayList<>();
            for (JsonNode each : node) {
                list.add(value(((ParameterizedType) type).getActualTypeArguments()[0], each));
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
            String text = node.asText();
            return text.startsWith("$id:") ? idOf(text.substring(4)) : Uuid.fromString(text);
        } else if (c == byte[].class) {
            return Base64.getDecoder().decode(node.asText());
        } else if (c == BaseRecords.class) {
            return MemoryRecords.readableRecords(ByteBuffer.wrap(Base64.getDecoder().decode(node.asText())));
        } else if (Collection.class.isAssignableFrom(c)) {
            Type of = ((ParameterizedType) c.getGenericSuperclass()).getActualTypeArguments()[0];
            Method add = c.getMethod("mustAdd", Class.forName("org.apache.kafka.common.utils.ImplicitLinkedHashCollection$Element"));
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

    void fill(Object message, JsonNode fields) throws Exception {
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

    /** What was read: a map for each batch. */
    static List<Map<String, Object>> batches(FetchResponseData response) {
        List<Map<String, Object>> out = new ArrayList<>();
        for (FetchResponseData.FetchableTopicResponse topic : response.responses()) {
            for (FetchResponseData.PartitionData partition : topic.partitions()) {
                for (RecordBatch batch : ((MemoryRecords) partition.records()).batches()) {
                    List<String> records = new ArrayList<>();
                    for (Record record : batch) {
                        records.add(batch.isControlBatch() ? ControlRecordType.parse(record.key()).toString()
                            : new String(Utils.toArray(record.value()), StandardCharsets.UTF_8));
                    }
                    out.add(Map.of("offset", batch.baseOffset(), "producerId", batch.producerId(), "producerEpoch", batch.producerEpoch(),
                        "sequence", batch.baseSequence(), "transactional", batch.isTransactional(), "records", records));
                }
            }
        }
        return out;
    }

    JsonNode ask(JsonNode in) throws Exception {
        ApiMessageType api = ApiMessageType.valueOf(in.get("api").asText().replaceAll("(?<=[a-z])([A-Z])", "_$1").toUpperCase());
        short version = (short) in.get("version").asInt();
        Message request = api.newRequest();
        byte[] body;
        fill(request, in.get("body"));
        try {
            body = write(request, version);
        } catch (UnsupportedVersionException | NullPointerException e) {
            return JSON.createObjectNode().put("unsupported", e.getMessage());
        }
        short header = (short) in.path("header").asInt(version);
        client = in.path("client").asText("raw");
        from = in.path("from").asText();
        try {
            String only = in.path("only").asText();
            ByteBuffer answer = call(api, version, header, body, in.path("silent").asBoolean(), only);
            if (only.equals("send")) {
                return JSON.createObjectNode().put("sent", true);
            } else if (answer == null) {
                return JSON.createObjectNode().put("closed", true);
            }
            ByteBufferAccessor from = new ByteBufferAccessor(answer);
            short as = (short) in.path("answer").asInt(version);
            new ResponseHeaderData(from, api.responseHeaderVersion(as));
            Message response = api.newResponse();
            response.read(from, as);
            Class<?> type = response.getClass();
            ObjectNode out = (ObjectNode) Class.forName(type.getName() + "JsonConverter")
                .getMethod("write", type, short.class, boolean.class).invoke(null, response, as, true);
            if (in.path("batches").asBoolean()) {
                out.set("batches", JSON.valueToTree(batches((FetchResponseData) response)));
            }
            return answer.hasRemaining() ? out.put("left over", answer.remaining()) : out;
        } catch (SocketTimeoutException e) {
            return JSON.createObjectNode().put("silent", true);
        }
    }

    public static void main(String[] args) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, "UTF-8"));
        Map<String, List<Raw>> connections = new HashMap<>();
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            List<JsonNode> out = new ArrayList<>();
            JsonNode request = JSON.readTree(line);
            for (Raw node : connections.computeIfAbsent(request.path("connection").asText(), name -> Arrays.stream(args).map(Raw::new).toList())) {
                try {
                    out.add(node.ask(request));
                } catch (InvocationTargetException e) {
                    throw new RuntimeException(line, e.getCause());
                }
            }
            System.out.println(JSON.writeValueAsString(out));
            System.out.flush();
        }
    }
}
