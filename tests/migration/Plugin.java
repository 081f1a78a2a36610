import java.io.InputStream;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.server.log.remote.storage.*;
import org.apache.kafka.server.policy.CreateTopicPolicy;

/** A policy and a remote storage that do nothing, so that Kafka starts with plug-ins and with tiered storage. */
public class Plugin implements CreateTopicPolicy, RemoteStorageManager {
    public void configure(Map<String, ?> settings) {}
    public void close() {}
    public void validate(RequestMetadata request) {}
    public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int start) { return null; }
    public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int start, int end) { return null; }
    public InputStream fetchIndex(RemoteLogSegmentMetadata segment, IndexType type) { return null; }
    public void deleteLogSegmentData(RemoteLogSegmentMetadata segment) {}
    public Optional<RemoteLogSegmentMetadata.CustomMetadata> copyLogSegmentData(RemoteLogSegmentMetadata segment, LogSegmentData data) {
        return Optional.empty();
    }
}
