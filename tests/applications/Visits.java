import java.nio.file.Files;
import java.nio.file.Path;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;

/** Flink SQL: counts the visits of each page in each second, from the topic `visits` into the topic `counted`, exactly once.
 *      Visits BOOTSTRAP [CHECKPOINT]
 *  If there is a file `die`, the process ends after the next checkpoint, before Flink commits the transactions that belong to it. */
class Visits {
    static final Logger CHECKPOINTS = Logger.getLogger("org.apache.flink.runtime.checkpoint.CheckpointCoordinator");

    static final class Killer extends Handler {
        public void publish(LogRecord line) { // the checkpoint is stored; the sinks hear of it when this returns
            if (line.getMessage().startsWith("Completed checkpoint") && Files.exists(Path.of("die")))
                Runtime.getRuntime().halt(137);
        }

        public void flush() {}

        public void close() {}
    }

    public static void main(String[] args) throws Exception {
        Configuration settings = new Configuration();
        settings.setString("parallelism.default", "1");
        settings.setString("execution.checkpointing.interval", "500 ms");
        settings.setString("execution.checkpointing.storage", "filesystem");
        settings.setString("execution.checkpointing.dir", Path.of("checkpoints").toUri().toString());
        settings.setString("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
        settings.setString("restart-strategy.type", "fixed-delay");
        settings.setString("restart-strategy.fixed-delay.attempts", "1000");
        settings.setString("restart-strategy.fixed-delay.delay", "200 ms");
        if (args.length > 1)
            settings.setString("execution.state-recovery.path", args[1]);
        CHECKPOINTS.addHandler(new Killer());
        TableEnvironment sql = TableEnvironment.create(
            EnvironmentSettings.newInstance().inStreamingMode().withConfiguration(settings).build());
        String kafka = "'connector' = 'kafka', 'format' = 'json', 'properties.bootstrap.servers' = '" + args[0] + "'";
        sql.executeSql("CREATE TABLE visits (page STRING, ms BIGINT, seen AS TO_TIMESTAMP_LTZ(ms, 3), WATERMARK FOR seen AS seen) WITH ("
            + kafka + ", 'topic' = 'visits', 'scan.startup.mode' = 'earliest-offset', 'properties.group.id' = 'flink')");
        sql.executeSql("CREATE TABLE counted (page STRING, since BIGINT, visits BIGINT) WITH (" + kafka + ", 'topic' = 'counted',"
            + " 'sink.delivery-guarantee' = 'exactly-once', 'sink.transactional-id-prefix' = 'visits',"
            + " 'properties.transaction.timeout.ms' = '600000')");
        sql.executeSql("INSERT INTO counted SELECT page, MIN(ms), COUNT(*) FROM TABLE(TUMBLE(TABLE visits, DESCRIPTOR(seen),"
            + " INTERVAL '1' SECOND)) GROUP BY page, window_start, window_end").await();
    }
}
