/* A node on log directories that Kafka has used, or will use. */
#include "base/trace.h"
#include "log/dir/checkpoint.h"
#include "tests/unit/broker/support/node_world.h"

#define SEGMENT "/data/0/t-0/00000000000000000000.log"
enum { LATEST = -1, EARLIEST = -2, TEXT_SIZE = 256 };

/* The topic t has ten records, and the node is stopped. Kafka has opened the log since. */
static struct node_world *stopped_node(int n_dirs)
{
    struct node_world *w = node_world_new(1, n_dirs, NULL, 0);

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    CHECK_EQ(node_produce(w, "t", 0, &(struct node_batch){.producer_id = -1, .n = 10})->error_code, 0);
    node_world_stop(w);
    CHECK(!sim_file_remove(w->sim, 1, "/data/0/t-0/weir-manifest.1.deleted") || n_dirs > 1);
    return w;
}

static void put_text(struct node_world *w, const char *path, const char *text)
{
    CHECK_OK(sim_file_put(w->sim, 1, path, text, strlen(text)));
}

static char *read_text(struct node_world *w, const char *path, char text[TEXT_SIZE])
{
    size_t len;

    CHECK_OK(sim_file_read(w->sim, 1, path, 0, text, TEXT_SIZE - 1, &len));
    text[len] = 0;
    return text;
}

/* If a topic was created again while Kafka ran, Kafka's log start offset holds, whatever weir-topic-checkpoint says. */
TEST(kafka_directories, a_stale_topic_checkpoint_does_not_count)
{
    struct node_world *w = stopped_node(1);

    put_text(w, "/data/0/" CHECKPOINT_TOPICS, "0\n1\nt 0 12345\n");
    put_text(w, "/data/0/" CHECKPOINT_LOG_START, "0\n1\nt 0 4\n");
    for (int i = 0; i < 2; i++) {
        node_world_start(w);
        CHECK_EQ(node_offset(w, "t", 0, EARLIEST), 4);
        node_world_stop(w);
    }
    CHECK_EQ(sim_file_size(w->sim, 1, "/data/0/weir-from-kafka"), 0);
    node_world_drop(w);
}

/* Kafka leaves no manifest. That is no reason to warn of lost records, even if no other replica can confirm the log. */
TEST(kafka_directories, a_single_replica_from_kafka_causes_no_warning)
{
    struct node_world *w = stopped_node(1);

    put_text(w, "/data/0/" CHECKPOINT_RECOVERY, "0\n1\nt 0 10\n");
    for (int i = 0; i < 2; i++) {
        node_world_start(w);
        CHECK_EQ(node_offset(w, "t", 0, LATEST), 10);
        node_run(w, 5000);
        CHECK_EQ(trace_count(io_trace(w->whole->io), TR_log_believed), 0);
        node_world_stop(w);
    }
    node_world_drop(w);
}

/* After a power cut, a compacted log ends at a gap beyond its manifest, even if a checkpoint looks like Kafka's. */
TEST(kafka_directories, a_checkpoint_of_kafka_excuses_no_gap)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);

    CHECK_EQ(node_topic(w, "t", 1, &(struct node_setting){"cleanup.policy", "compact"}, 1), 0);
    CHECK_EQ(
        node_produce(w, "t", 0, &(struct node_batch){.producer_id = -1, .n = 10, .key = "k"})->error_code, 0);
    node_world_stop(w);
    node_world_start(w);
    node_world_crash(w, SIM_POWER);
    put_text(w, "/data/0/t-0/00000000000000000020.log", "");
    put_text(w, "/data/0/" CHECKPOINT_RECOVERY, "");
    node_world_start(w);
    CHECK_EQ(node_offset(w, "t", 0, LATEST), 10);
    node_world_drop(w);
}

/* Sees the disk when the new partition.metadata gets its name. */
static void check_no_old_offsets(void *w, int node, const char *path)
{
    char text[TEXT_SIZE];

    if (!strstr(path, "t-0/partition.metadata"))
        return;
    CHECK(!strstr(read_text(w, "/data/0/" CHECKPOINT_LOG_START, text), "t 0 4"));
    CHECK(!strstr(read_text(w, "/data/0/" CHECKPOINT_RECOVERY, text), "t 0 10"));
}

static const enum deletion {
    WHILE_RUNNING,
    BEFORE_A_KILL,
    BEFORE_A_POWER_CUT,
    UNNOTICED
} deletions[] = {WHILE_RUNNING, BEFORE_A_KILL, BEFORE_A_POWER_CUT, UNNOTICED};

/* The offsets of a deleted topic leave the checkpoints before a new topic of that name has files. Neither Kafka nor weir applies them to it
 * after a kill. */
TEST_EACH(kafka_directories, a_new_topic_never_meets_the_offsets_of_a_deleted_one, deletions)
{
    struct node_world *w = stopped_node(1);

    put_text(w, "/data/0/" CHECKPOINT_LOG_START, "0\n1\nt 0 4\n");
    if (*row == UNNOTICED)
        put_text(w, "/data/0/t-0/partition.metadata", "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAZA");
    sim_path_hook_set(w->sim, check_no_old_offsets, w);
    node_world_start(w);
    if (*row != UNNOTICED) {
        CHECK_EQ(node_delete_topic(w, "t"), 0);
        CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    }
    if (*row == BEFORE_A_KILL || *row == BEFORE_A_POWER_CUT) {
        node_world_crash(w, *row == BEFORE_A_KILL ? SIM_PROCESS : SIM_POWER);
        node_world_start(w);
    }
    CHECK_EQ(node_produce(w, "t", 0, &(struct node_batch){.producer_id = -1, .n = 6})->error_code, 0);
    node_world_crash(w, SIM_PROCESS);
    node_world_start(w);
    CHECK_EQ(node_offset(w, "t", 0, EARLIEST), 0);
    CHECK_EQ(node_offset(w, "t", 0, LATEST), 6);
    node_world_drop(w);
}

/* No two directories have the same partition in cleaner-offset-checkpoint, not even in the row of the checksum. */
TEST(kafka_directories, cleaner_checkpoints_share_no_row)
{
    struct node_world *w = stopped_node(2);
    char one[TEXT_SIZE], other[TEXT_SIZE];

    *strrchr(read_text(w, "/data/0/" CHECKPOINT_CLEANER, one), ' ') = 0;
    *strrchr(read_text(w, "/data/1/" CHECKPOINT_CLEANER, other), ' ') = 0;
    CHECK(strcmp(one, other) != 0);
    node_world_drop(w);
}

/* Written by Kafka 3.9: the value "v" without a key. */
static const char format_0[] = "\0\0\0\0\0\0\0\0\0\0\0\x0f\xd2\x0c\xbf\xf5\0\0\xff\xff\xff\xff\0\0\0\x01\x76";
static const char format_1[] =
    "\0\0\0\0\0\0\0\0\0\0\0\x17\x52\x48\x8c\x6a\x01\0\0\0\0\0\0\0\0\x05\xff\xff\xff\xff\0\0\0\x01\x76";

/* A node refuses to start on messages in an old format, names the partition, and leaves the files as they are. */
TEST(kafka_directories, old_message_formats_stop_the_start)
{
    const struct slice messages[] = {slice_of(format_0, sizeof(format_0) - 1),
                                     slice_of(format_1, sizeof(format_1) - 1)};
    struct node_world *w = stopped_node(1);

    put_text(w, "/data/0/" CHECKPOINT_CLEANER, "");
    for (int i = 0; i < 2; i++) {
        CHECK_OK(sim_file_put(w->sim, 1, SEGMENT, messages[i].p, messages[i].len));
        CHECK(!node_world_try(w));
        CHECK(strstr(w->whole->text, i ? "t-0 has messages in format 1" : "t-0 has messages in format 0"));
        CHECK_EQ(sim_file_size(w->sim, 1, SEGMENT), messages[i].len);
        CHECK(sim_file_size(w->sim, 1, "/data/0/.kafka_cleanshutdown") > 0);
    }
    node_world_drop(w);
}

static const char *const epochs_after_old_message[] = {"0\n0\n", "0\n1\n5 11\n"};

/* An old message also stops the start if it follows newer batches. Kafka has then forgotten the leader epochs before it. */
TEST_EACH(kafka_directories, an_old_message_after_newer_batches_stops_the_start, epochs_after_old_message)
{
    struct node_world *w = stopped_node(1);
    char bytes[1024];
    size_t len;

    CHECK_OK(sim_file_read(w->sim, 1, SEGMENT, 0, bytes, sizeof(bytes) - sizeof(format_1), &len));
    memcpy(bytes + len, format_1, sizeof(format_1));
    bytes[len + 7] = 10; /* its offset */
    CHECK_OK(sim_file_put(w->sim, 1, SEGMENT, bytes, len + sizeof(format_1) - 1));
    put_text(w, "/data/0/t-0/leader-epoch-checkpoint", *row);
    put_text(w, "/data/0/" CHECKPOINT_CLEANER, "");
    CHECK(!node_world_try(w));
    CHECK(strstr(w->whole->text, "t-0 has messages in format 1"));
    node_world_drop(w);
}

/* A batch with a damaged magic byte is no old message, and doesn't keep the node from starting. */
TEST(kafka_directories, a_damaged_magic_byte_stops_no_start)
{
    struct node_world *w = stopped_node(1);

    CHECK_OK(sim_file_flip(w->sim, 1, SEGMENT, BATCH_MAGIC_AT, 3));
    put_text(w, "/data/0/" CHECKPOINT_CLEANER, "");
    CHECK(node_world_try(w));
    node_world_drop(w);
}
