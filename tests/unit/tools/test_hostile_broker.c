/* Runs commands in the simulator against a broker that sends nonsensical responses (hostile_broker.h). */
#include "bucket/format/point.h"
#include "bucket/format/snapshot.h"
#include "metadata/features.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/DeleteRecords.h"
#include "proto/schema/DescribeCluster.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/DescribeLogDirs.h"
#include "proto/schema/DescribeProducers.h"
#include "proto/schema/DescribeQuorum.h"
#include "proto/schema/DescribeTopicPartitions.h"
#include "proto/schema/ListGroups.h"
#include "proto/schema/ListPartitionReassignments.h"
#include "proto/schema/Metadata.h"
#include "proto/schema/NodeLoad.h"
#include "proto/schema/ReadReplica.h"
#include "proto/schema/RestoreMetadata.h"
#include "proto/schema/RestoreRecords.h"
#include "proto/schema/ShareAcknowledge.h"
#include "proto/schema/ShareFetch.h"
#include "proto/schema/ShareGroupHeartbeat.h"
#include "tests/sim/io/sim_impl.h"
#include "tests/unit/config/config_world.h"
#include "tests/unit/tools/hostile_broker.h"
#include "tools/cli/commands.h"
#include <stdlib.h>

enum { TOOL_NODE = 2, SLOW_NODE = 3, WORDS_MAX = 24, SEEDS = 60, RESPONSES_MAX = 20000 };

static const struct {
    const char *path, *text;
} FILES[] = {
    {"/users", "t\n  --topic t\n"},
    {"/moves", "{\"version\":1,\"partitions\":[{\"topic\":\"t\",\"partition\":0,\"replicas\":[1,2],"
               "\"log_dirs\":[\"any\",\"/d\"]}]}"},
    {"/names", "{\"version\":1,\"topics\":[{\"topic\":\"t\"}]}"},
    {"/offsets", "{\"version\":1,\"partitions\":[{\"topic\":\"t\",\"partition\":0,\"offset\":5}]}"},
    {"/ends", "{\"version\":1,\"partitions\":[{\"topic\":\"t\",\"partition\":0,\"offset\":-1},"
              "{\"topic\":\"t\",\"partition\":1,\"offset\":-1}]}"},
    {"/topics", "[{\"topic\":\"t\",\"configs\":{\"retention.ms\":\"5\"},\"partitions\":[{\"partition\":0,"
                "\"replicas\":[0,1]},{\"partition\":1,\"replicas\":[0,1]}]}]"},
};

struct command_run {
    struct sim *sim;
    struct hostile_broker *broker;
    struct tool_world world;
    struct tool tool;
    bool terminal;
    void (*prepare)(struct command_run *r); /* runs before the command; may be NULL */
    int argc;
    char *argv[WORDS_MAX];
    char words[512];
    char error[512];     /* the last line on stderr */
    const char *awaited; /* words on stdout; NULL once they were printed */
};

static void on_write(void *arg, int fd, struct slice bytes)
{
    struct command_run *r = arg;

    if (fd == 1 && r->awaited && bytes.len && memmem(bytes.p, bytes.len, r->awaited, strlen(r->awaited)))
        r->awaited = NULL;
    if (fd == 2)
        snprintf(r->error, sizeof(r->error), "%.*s", STR(bytes));
}

static ssize_t try_write(void *arg, struct slice bytes)
{
    return (ssize_t)bytes.len;
}

static int terminal_size(void *arg)
{
    return ((struct command_run *)arg)->terminal ? 100 : 0;
}

static bool read_line(void *arg, char *to, size_t size)
{
    snprintf(to, size, "y\n");
    return ((struct command_run *)arg)->terminal;
}

static const char *no_variable(void *arg, const char *name)
{
    return NULL;
}

static void interruptible(void *arg)
{
}

static void check_progress(const struct command_run *r)
{
    CHECK(r->broker->responses < RESPONSES_MAX && sim_now(r->sim) < 3600 * NS_PER_S);
}

/* Lets the other loops run. The command runs on a DISK loop, which the simulator suspends during a slow name lookup. */
static void yield(void *arg)
{
    struct command_run *r = arg;
    struct addr found;
    int n;

    check_progress(r);
    CHECK_OK(addr_resolve(r->tool.io, "node3", 1, &found, 1, &n));
}

static void command_start(struct loop *loop, void *arg)
{
    struct command_run *r = arg;

    if (r->prepare)
        r->prepare(r);
    command_run(&r->tool, r->argc, r->argv);
}

static bool loops_have_stopped(void *arg)
{
    const struct command_run *r = arg;

    check_progress(r);
    return !r->tool.running || r->tool.net->stopped;
}

/* Returns the exit code, and checks that the command ends and frees its memory. */
static int run_command(struct command_run *r, struct hostile_broker *broker, const char *line)
{
    struct io *io;

    r->sim = sim_new(1);
    r->broker = broker;
    r->world = (struct tool_world){.write = on_write,
                                   .try_write = try_write,
                                   .terminal_lines = terminal_size,
                                   .terminal_columns = terminal_size,
                                   .read_line = read_line,
                                   .env = no_variable,
                                   .interruptible = interruptible,
                                   .yield = yield,
                                   .arg = r};
    snprintf(r->words, sizeof(r->words), "weir %s", line);
    for (char *rest = r->words; rest;)
        r->argv[r->argc++] = strsep(&rest, " ");
    hostile_broker_start(broker, r->sim);
    io = sim_node(r->sim, TOOL_NODE);
    for (size_t i = 0; i < sizeof(FILES) / sizeof(FILES[0]); i++)
        CHECK_OK(sim_file_put(r->sim, TOOL_NODE, FILES[i].path, FILES[i].text, strlen(FILES[i].text)));
    sim_name(r->sim, SLOW_NODE, E_OK, NS_PER_S / 20);
    tool_init(&r->tool, io, &r->world);
    CHECK(sim_call(r->sim, io, LOOP_DISK, command_start, r));
    CHECK(sim_run(r->sim, loops_have_stopped, r, 3600 * NS_PER_S));
    tool_flush(&r->tool);
    tool_end(&r->tool);
    sim_run(r->sim, NULL, NULL, NS_PER_S);
    sim_exit(r->sim, TOOL_NODE);
    sim_drop(r->sim);
    return r->tool.exit;
}

#define BROKER     " -b " HOSTILE_ADDRESS
#define CONTROLLER " --bootstrap-controller " HOSTILE_ADDRESS
#define ID         "AQEBAQEBAQEBAQEBAQEBAQ"

/* `report` is missing, because it reads and writes files of the real machine. */
static const struct {
    const char *line;
} COMMANDS[] = {
    {"topics --list" BROKER},
    {"topics --describe" BROKER},
    {"topics describe t" BROKER},
    {"topics --describe --topic t --under-min-isr-partitions" BROKER},
    {"topics --describe --topic-id " ID BROKER},
    {"topics --create --topic t" BROKER},
    {"topics --alter --topic t --partitions 3" BROKER},
    {"topics --alter --topic t --partitions 3 --replica-assignment 0,1,2" BROKER},
    {"topics --delete --topic t.*" BROKER},
    {"configs --describe --entity-type topics" BROKER},
    {"configs --describe --all --entity-type brokers" BROKER},
    {"configs --describe --entity-type groups" BROKER},
    {"configs --describe --entity-type client-metrics" BROKER},
    {"client-metrics --describe" BROKER},
    {"client-metrics --list" BROKER},
    {"client-metrics --alter --name m --metrics a" BROKER},
    {"configs --describe --broker 0" BROKER},
    {"configs --describe --entity-type users" BROKER},
    {"configs --alter --topic t --add-config a=b --delete-config retention.ms" BROKER},
    {"configs --alter --topic t --add-config retention.bytes=0,retention.ms=1,cleanup.policy=delete" BROKER},
    {"configs --alter --broker-logger 0 --add-config retention.ms=INFO" BROKER},
    {"configs --alter --user t --add-config producer_byte_rate=5 --delete-config t" BROKER},
    {"configs --alter --user t --delete-config SCRAM-SHA-256" BROKER},
    {"configs --describe --entity-type brokers" CONTROLLER},
    {"configs --alter --broker-logger 0 --delete-config t" CONTROLLER},
    {"users" BROKER},
    {"users describe t" BROKER},
    {"users delete t" BROKER},
    {"users track /users --prune" BROKER},
    {"quotas" BROKER},
    {"quotas delete t" BROKER},
    {"topics list --sizes" BROKER},
    {"acls list t" BROKER},
    {"acls remove t" BROKER},
    {"acls --list" BROKER},
    {"acls --add --topic t --producer --allow-principal User:t" BROKER},
    {"acls --remove --force --topic t" BROKER},
    {"groups --list" BROKER},
    {"streams-groups --group t --describe --verbose" BROKER},
    {"streams-groups --group t --describe --members --verbose" BROKER},
    {"streams-groups --group t --delete --delete-all-internal-topics" BROKER},
    {"streams-groups --group t --delete-offsets --all-input-topics" BROKER},
    {"streams-groups --group t --reset-offsets --all-input-topics --to-earliest --execute" BROKER},
    {"consumer-groups --list --state" BROKER},
    {"consumer-groups --describe --all-groups" BROKER},
    {"consumer-groups --describe --group t --members --verbose" BROKER},
    {"consumer-groups --describe --group t --state" BROKER},
    {"consumer-groups --reset-offsets --group t --topic t --shift-by 5 --execute" BROKER},
    {"consumer-groups --reset-offsets --all-groups --all-topics --by-duration PT1H --execute" BROKER},
    {"consumer-groups --delete --group t" BROKER},
    {"consumer-groups --delete-offsets --group t --topic t" BROKER},
    {"share-groups --list --state" BROKER},
    {"share-groups --describe --group t --verbose" BROKER},
    {"share-groups --describe --group t --members" BROKER},
    {"share-groups --reset-offsets --group t --topic t --to-current --execute" BROKER},
    {"share-groups --delete --group t" BROKER},
    {"share-groups --delete-offsets --group t --topic t" BROKER},
    {"share-consume --group t --topic t --timeout-ms 2000 --max-messages 5 --reject-message-on-error" BROKER},
    {"transactions list" BROKER},
    {"transactions describe --transactional-id t" BROKER},
    {"transactions describe-producers --topic t --partition 0" BROKER},
    {"transactions find-hanging --topic t" BROKER},
    {"transactions abort --topic t --partition 0 --start-offset 1" BROKER},
    {"transactions forceTerminateTransaction --transactional-id t" BROKER},
    {"topics list-deleted" BROKER},
    {"topics purge --all --yes" BROKER},
    {"topics undelete t --accept-loss" BROKER},
    {"get-offsets --topic t.*" BROKER},
    {"delete-records --offset-json-file /offsets" BROKER},
    {"leader-election --election-type preferred --all-topic-partitions" BROKER},
    {"leader-election --election-type unclean --topic t --partition 0" BROKER},
    {"status" BROKER},
    {"top --once" BROKER},
    {"cost" BROKER},
    {"events" BROKER},
    {"accounts" BROKER},
    {"accounts --user u" BROKER},
    {"accounts --user u --remove-idle --yes" BROKER},
    {"scrub" BROKER},
    {"scrub --accept-missing-starts --yes" BROKER},
    {"scrub --topic t --partition 0 --skip 0-5 --yes" BROKER},
    {"drain 1 --dry-run" BROKER},
    {"drain 1 --cancel --yes" BROKER},
    {"apply --export" BROKER},
    {"apply /topics --prune --yes" BROKER},
    {"check --num-records 3 --timeout 2" BROKER},
    {"e2e-latency --topic t --num-records 2 --producer-acks all --record-size 5" BROKER},
    {"features describe" BROKER},
    {"features upgrade --release-version 4.3" BROKER},
    {"features disable --feature kraft.version" CONTROLLER},
    {"metadata-quorum describe --status" BROKER},
    {"metadata-quorum describe --replication --human-readable" CONTROLLER},
    {"metadata-quorum remove-controller --controller-id 1 --controller-directory-id " ID CONTROLLER},
    {"cluster resize 1 --dry-run" BROKER},
    {"cluster replace 1 --with b --dry-run" BROKER},
    {"cluster cluster-id" BROKER},
    {"cluster list-endpoints" CONTROLLER},
    {"cluster unregister --id 1" BROKER},
    {"reassign-partitions --list" CONTROLLER},
    {"reassign-partitions --generate --topics-to-move-json-file /names --broker-list 0,1,2" BROKER},
    {"reassign-partitions --execute --additional --throttle 5 --reassignment-json-file /moves" BROKER},
    {"reassign-partitions --verify --reassignment-json-file /moves" BROKER},
    {"reassign-partitions --cancel --reassignment-json-file /moves" BROKER},
    {"reassign-partitions --balance --dry-run" BROKER},
    {"reassign-partitions --replication-factor 2 --dry-run" BROKER},
    {"schemas list" BROKER},
    {"roll --exec true --dry-run" BROKER},
    {"roll --before-stop 0 --timeout 2" BROKER},
    {"migrate check" BROKER},
    {"migrate status" BROKER},
    {"migrate status" CONTROLLER},
    {"migrate run --dry-run --timeout 1" BROKER},
    {"log-dirs --describe" BROKER},
    {"log-dirs --strays --remove --yes" BROKER},
    {"api-versions" BROKER},
    {"metadata dump" CONTROLLER},
    {"restore --yes --bucket file:///bucket" BROKER},
    {"restore --yes --require-empty --bucket file:///bucket" BROKER},
    {"bucket reattach --yes --bucket file:///bucket" CONTROLLER},
};

/* No response from a broker makes a command crash, hang or leak memory, whether it prints plain text, to a terminal, or JSON. */
TEST_EACH(hostile_broker, no_response_crashes_a_command, COMMANDS)
{
    static const uint32_t one_in[] = {4, 10, 30, 100};
    int responses = 0;

    for (int seed = 0; seed < SEEDS; seed++) {
        struct hostile_broker broker = {.one_in = one_in[seed % 4]};
        struct command_run run = {.terminal = seed % 3 == 1};
        char line[256];

        test_random_init(&broker.random, (uint64_t)seed);
        snprintf(line, sizeof(line), "%s%s", row->line, seed % 3 == 2 ? " --json" : "");
        run_command(&run, &broker, line);
        responses += broker.responses;
    }
    if (responses < SEEDS)
        test_fail(__FILE__, __LINE__, "weir %s sends no request", row->line);
}

static char point_label[2 * BUCKET_NAME_MAX];

/* Its topic t has five offsets, whose records are compacted away. */
static void write_point(struct command_run *r)
{
    const struct ids one = {(int32_t[]){1}, 1};
    const struct uuid id = {{7}};
    struct small_world settings = {0};
    const struct config *config = small_config(&settings, "bucket.url=file:///bucket\n");
    struct bucket_call c = {.heap = settings.heap};
    struct restore_point point = {.id = point_id_after(r->tool.io, (struct object_stamp){0}, NULL),
                                  .cluster_id = SLICE(ID)};
    struct pack_writer *pack = pack_writer_new(c.heap);
    struct free_list free_list;
    struct runs runs = {0};

    CHECK_OK(dir_make(r->tool.io, "/bucket"));
    c.bucket = bucket_open(r->tool.io, config, ID, c.why);
    free_list_init(&free_list, c.heap);
    struct image *image = image_new(&free_list);
    image_replay(image, &free_list,
                 &(struct meta_record){.type = RECORD_FEATURE, .feature = {SLICE(FEATURE_METADATA), 25}});
    image_replay(image, &free_list,
                 &(struct meta_record){.type = RECORD_TOPIC, .topic = {.name = SLICE("t"), .topic_id = id}});
    image_replay(image, &free_list,
                 &(struct meta_record){
                     .type = RECORD_PARTITION,
                     .partition = {.topic = id, .replicas = one, .isr = one, .dirs = {&id, 1}, .leader = 1}});
    image_seal(image);
    pack_begin_run(pack, id, 0, 9, 0);
    pack_end_run(pack, 5);
    *vector_add(c.heap, &point.partitions) = (struct point_partition){.topic = id, .end = 5, .chain = 9};
    CHECK_OK(pack_upload(&c, pack, point.id.stamp, &r->tool.arena, &runs));
    CHECK_OK(page_write(&c, point.id.stamp, runs.v, 1, vector_add(c.heap, &point.pages)));
    CHECK_OK(bucket_snapshot_write(&c, point.id.stamp, image, &r->tool.arena, &point.snapshot));
    CHECK_OK(point_write(&c, &point, INT64_MAX));
    snprintf(point_label, sizeof(point_label), ID "/%s", object_name(&point.id, (char[BUCKET_NAME_MAX]){0}));
    bucket_close(c.bucket);
    heap_drop(c.heap);
}

/* Without this, a restore would end at its first requests. */
static void play_along_with_restore(int16_t key, void *response, struct arena *a)
{
    struct RestoreMetadataResponse *metadata = response;
    struct RestoreRecordsResponse *records = response;

    if (key == API_RestoreMetadata) {
        metadata->point = SLICE(point_label);
        for (int i = 0; i < metadata->topics.n; i++)
            metadata->topics.v[i].point = metadata->point;
    } else if (key == API_RestoreRecords && records->partitions.n > 0) {
        records->partitions.v->is_complete |= records->partitions.v->next_offset == 2;
    } else if (key == API_ReadReplica) {
        ((struct ReadReplicaResponse *)response)->log_end_offset = 0;
    }
}

/* The same holds in every step of a restore. */
TEST(hostile_broker, no_response_crashes_a_restore)
{
    int finished = 0;

    for (int seed = 0; seed < 5 * SEEDS; seed++) {
        struct hostile_broker broker = {.one_in = 20U << seed % 4, .edit = play_along_with_restore};
        struct command_run run = {.prepare = write_point, .awaited = "Topics opened"};

        test_random_init(&broker.random, (uint64_t)seed);
        run_command(&run, &broker, "restore --yes --bucket file:///bucket" BROKER);
        finished += !run.awaited;
    }
    CHECK(finished > 0);
}

static void never_the_last_page(int16_t key, void *response, struct arena *a)
{
    struct DescribeTopicPartitionsResponse *out = response;

    if (key != API_DescribeTopicPartitions)
        return;
    out->next_cursor = arena_alloc(a, sizeof(*out->next_cursor));
    out->next_cursor->topic_name = SLICE("t");
}

/* If a broker's paging cursor never advances, `topics --describe` fails instead of looping forever. */
TEST(hostile_broker, endless_pagination_is_an_error)
{
    struct hostile_broker broker = {.edit = never_the_last_page};
    struct command_run run = {0};

    CHECK_EQ(run_command(&run, &broker, "topics --describe" BROKER), EXIT_FAILED);
    CHECK(broker.responses < 10);
}

static int refusals_left;

static void refuse_as_former_leader(int16_t key, void *response, struct arena *a)
{
    struct DeleteRecordsResponse *deleted = response;
    struct DescribeProducersResponse *described = response;
    int16_t code = refusals_left > 0 ? err_wire(E_NOT_LEADER_OR_FOLLOWER) : 0;

    if (key == API_DeleteRecords) {
        deleted->topics.n = deleted->topics.v[0].partitions.n = 1;
        deleted->topics.v[0].partitions.v[0].error_code = code;
        refusals_left--;
    } else if (key == API_DescribeProducers) {
        described->topics.n = described->topics.v[0].partitions.n = 1;
        described->topics.v[0].partitions.v[0].error_code = code;
        refusals_left--;
    }
}

static const struct {
    const char *line;
} ASK_LEADERS[] = {
    {"delete-records --offset-json-file /offsets" BROKER},
    {"transactions describe-producers --topic t --partition 0" BROKER},
};

/* A command asks again if the partition's leader has just changed, as Kafka's tools do. */
TEST_EACH(hostile_broker, commands_retry_after_a_leader_change, ASK_LEADERS)
{
    struct hostile_broker broker = {.edit = refuse_as_former_leader};
    struct command_run run = {0};

    refusals_left = 2;
    CHECK_EQ(run_command(&run, &broker, row->line), EXIT_OK);
    CHECK_EQ(refusals_left, -1);
}

static void refuse_with_two_partitions(int16_t key, void *response, struct arena *a)
{
    refuse_as_former_leader(key, response, a);
    if (key != API_Metadata)
        return;
    struct MetadataResponse_MetadataResponseTopic *topic = ((struct MetadataResponse *)response)->topics.v;
    const struct MetadataResponse_MetadataResponsePartition first = topic->partitions.v[0];
    PROTO_ARRAY_NEW(a, MetadataResponse_MetadataResponsePartition, topic->partitions, 2);
    topic->partitions.v[0] = topic->partitions.v[1] = first;
    topic->partitions.v[1].partition_index = 1;
}

/* The offset -1 means the end. If it were sent again for a partition that has succeeded, it would delete newer records too. */
TEST(hostile_broker, delete_records_repeats_only_the_partitions_that_failed)
{
    struct hostile_broker broker = {.edit = refuse_with_two_partitions};
    struct command_run run = {0};

    refusals_left = 1;
    CHECK_EQ(run_command(&run, &broker, "delete-records --offset-json-file /ends" BROKER), EXIT_OK);
    CHECK_EQ(1 - refusals_left, 3); /* requests: one for each partition, and one retry */
}

static bool has_move_ended;

/* t-0 moves from broker 0 to broker 1. The move ends just when the command asks for the list of moves. */
static void end_the_move(int16_t key, void *response, struct arena *a)
{
    static const int32_t both[] = {1, 0};
    struct MetadataResponse *metadata = response;

    if (key == API_ListPartitionReassignments) {
        ((struct ListPartitionReassignmentsResponse *)response)->topics.n = 0;
        has_move_ended = true;
    } else if (key == API_Metadata && metadata->topics.n > 0) {
        struct MetadataResponse_MetadataResponsePartition *p = metadata->topics.v[0].partitions.v;

        metadata->topics.n = metadata->topics.v[0].partitions.n = 1;
        p->replica_nodes.v = p->isr_nodes.v = (int32_t *)both;
        p->replica_nodes.n = p->isr_nodes.n = has_move_ended ? 1 : 2;
        p->leader_id = 1;
    } else if (key == API_DescribeLogDirs) {
        struct DescribeLogDirsResponse *dirs = response;

        for (int i = 0; i < dirs->results.n; i++)
            dirs->results.v[i].usable_bytes = dirs->results.v[i].total_bytes = INT32_MAX;
    }
}

/* During a move, a partition has its old and its new replicas. A plan doesn't take them all for lasting ones if the move has just ended. */
TEST(hostile_broker, a_plan_counts_the_replicas_of_a_move_that_has_just_ended)
{
    struct hostile_broker broker = {.edit = end_the_move};
    struct command_run run = {0};

    has_move_ended = false;
    CHECK_EQ(run_command(&run, &broker, "drain 1 --dry-run" BROKER), EXIT_OK);
}

static const char *advertised_host;

static void advertise_host(int16_t key, void *response, struct arena *a)
{
    struct DescribeClusterResponse *cluster = response;
    struct DescribeQuorumResponse *quorum = response;

    if (key == API_DescribeCluster) {
        cluster->brokers.v[0].broker_id = 77;
        cluster->brokers.v[0].host = SLICE(advertised_host);
        cluster->brokers.v[0].is_fenced = true;
    } else if (key == API_DescribeQuorum) {
        quorum->topics.n = quorum->topics.v[0].partitions.n = 1;
        struct DescribeQuorumResponse_PartitionData *q = quorum->topics.v[0].partitions.v;
        q->leader_id = q->current_voters.v[0].replica_id;
        q->current_voters.v[0].last_fetch_timestamp = 1;
    }
}

static const struct {
    const char *host;
} HOSTS[] = {{"a;false"}, {"$(false)"}, {"a b"}, {"a\nfalse"}, {"a'"}, {"-oProxyCommand"}, {"root@a"}};

/* A broker can't smuggle a command or an option into --exec by its host name. */
TEST_EACH(hostile_broker, a_special_host_name_never_reaches_the_shell, HOSTS)
{
    struct hostile_broker broker = {.edit = advertise_host};
    struct command_run run = {0};

    advertised_host = row->host;
    CHECK_EQ(run_command(&run, &broker, "roll --nodes 77 --exec false{host}" BROKER), EXIT_FAILED);
    CHECK(strstr(run.error, "special meaning in a shell") != NULL);
}

static void exceed_limits(int16_t key, void *response, struct arena *a)
{
    static int32_t replicas[65];
    struct MetadataResponse *metadata = response;
    struct DescribeQuorumResponse *quorum = response;
    struct ListGroupsResponse *groups = response;

    if (key == API_Metadata && metadata->topics.n > 0) {
        struct MetadataResponse_MetadataResponsePartition *p = metadata->topics.v[0].partitions.v;

        p->partition_index = 65536;
        p->replica_nodes.v = replicas;
        p->replica_nodes.n = 65;
    } else if (key == API_DescribeQuorum) {
        quorum->topics.n = quorum->topics.v[0].partitions.n = 1;
        PROTO_ARRAY_NEW(a, DescribeQuorumResponse_ReplicaState,
                        quorum->topics.v[0].partitions.v[0].current_voters, 99);
    } else if (key == API_ListGroups) {
        PROTO_ARRAY_NEW(a, ListGroupsResponse_ListedGroup, groups->groups, 50001);
    } else if (key == API_DescribeLogDirs) {
        ((struct DescribeLogDirsResponse *)response)->error_code = err_wire(E_UNKNOWN_SERVER_ERROR);
    }
}

static const struct {
    const char *words;
} LIMITS[] = {{"replicas of a partition"},
              {"has 99 voters"},
              {"being reassigned"},
              {"a gap in its partition numbers"},
              {"more than 50000 groups"},
              {"doesn't describe its log directories"},
              {"min.insync.replicas of a topic can't be read"}};

/* `weir migrate check` reports what no small real cluster can show: sizes beyond weir's limits, odd topics, and missing responses. */
TEST_EACH(hostile_broker, migrate_check_reports_an_extreme_cluster, LIMITS)
{
    struct hostile_broker broker = {.edit = exceed_limits};
    struct command_run run = {.awaited = row->words};

    CHECK_EQ(run_command(&run, &broker, "migrate check" BROKER), EXIT_FAILED);
    CHECK(!run.awaited);
}

static void elect_late(int16_t key, void *response, struct arena *a)
{
    if (key == API_DescribeCluster)
        ((struct DescribeClusterResponse *)response)->controller_id = refusals_left-- > 0 ? -1 : 1;
}

/* Just after the controllers have started, `weir migrate status` waits for their election instead of reporting an outage. */
TEST(hostile_broker, migrate_status_waits_for_an_election)
{
    struct hostile_broker broker = {.edit = elect_late};
    struct command_run run = {.awaited = "Controller 1 leads"};

    refusals_left = 3;
    CHECK_EQ(run_command(&run, &broker, "migrate status" CONTROLLER), EXIT_OK);
    CHECK(!run.awaited);
}

static int samples_fetched;

/* Lets `weir cost` get as far as its samples: the broker runs weir, and its topics are worth advice. */
static void with_costly_topics(int16_t key, void *response, struct arena *a)
{
    samples_fetched += key == API_Fetch;
    if (key == API_ApiVersions) {
        struct ApiVersionsResponse *out = response;

        PROTO_ARRAY_NEW(a, ApiVersionsResponse_SupportedFeatureKey, out->supported_features, 1);
        out->supported_features.v[0].name = SLICE(FEATURE_WEIR);
        out->supported_features.v[0].max_version = WEIR_VERSION;
    } else if (key == API_NodeLoad) {
        each (cost, ((struct NodeLoadResponse *)response)->costs) {
            cost->is_topic = !cost->is_topic;
            cost->name = SLICE("t");
        }
    } else if (key == API_DescribeConfigs) {
        each (result, ((struct DescribeConfigsResponse *)response)->results)
            for (int i = 0; i < min(result->configs.n, 2); i++) {
                result->configs.v[i].name = i ? SLICE("retention.ms") : SLICE("compression.type");
                result->configs.v[i].value = i ? SLICE("-1") : SLICE("producer");
            }
    }
}

/* No rate, size, offset or batch makes `weir cost` crash, hang or leak memory. */
TEST(hostile_broker, no_figure_crashes_cost)
{
    samples_fetched = 0;
    for (int seed = 0; seed < 2 * SEEDS; seed++) {
        struct hostile_broker broker = {.one_in = seed % 2 ? 20 : 100, .edit = with_costly_topics};
        struct command_run run = {0};

        test_random_init(&broker.random, (uint64_t)seed);
        run_command(&run, &broker, "cost --price-traffic 1 --price-disk 1" BROKER);
    }
    CHECK(samples_fetched > 0);
}

static void without_cost(int16_t key, void *response, struct arena *a)
{
    with_costly_topics(key, response, a);
    if (key == API_NodeLoad)
        ((struct NodeLoadResponse *)response)->observed_ms = -1;
}

/* A broker of 0.4.0 responds without the bytes by zone. `weir cost` doesn't take that for a broker without traffic. */
TEST(hostile_broker, cost_names_a_broker_of_an_older_release)
{
    struct hostile_broker broker = {.edit = without_cost};
    struct command_run run = {.awaited = "its version of weir doesn't count bytes by zone"};

    CHECK_EQ(run_command(&run, &broker, "cost" BROKER), EXIT_FAILED);
    CHECK(!run.awaited);
}

static void without_scrub(int16_t key, void *response, struct arena *a)
{
    struct ApiVersionsResponse *out = response;

    for (int i = 0; key == API_ApiVersions && i < out->api_keys.n; i++)
        if (out->api_keys.v[i].api_key == API_Scrub)
            out->api_keys.v[i] = out->api_keys.v[--out->api_keys.n];
}

/* Apache Kafka lacks the API Scrub, so `weir scrub` says that it needs weir. */
TEST(hostile_broker, scrub_needs_weir)
{
    struct hostile_broker broker = {.edit = without_scrub};
    struct command_run run = {0};

    CHECK_EQ(run_command(&run, &broker, "scrub" BROKER), EXIT_FAILED);
    CHECK(strstr(run.error, "needs weir") != NULL);
}

static void settings_twice(int16_t key, void *response, struct arena *a)
{
    struct DescribeConfigsResponse *out = response;
    struct DescribeConfigsResponse_DescribeConfigsResult first;

    if (key == API_ListPartitionReassignments)
        ((struct ListPartitionReassignmentsResponse *)response)->topics.n = 0;
    if (key != API_DescribeConfigs)
        return;
    first = out->results.v[0];
    PROTO_ARRAY_NEW(a, DescribeConfigsResponse_DescribeConfigsResult, out->results, 2);
    out->results.v[0] = out->results.v[1] = first;
}

/* `weir apply` succeeds even if the DescribeConfigs response lists a topic twice. */
TEST(hostile_broker, apply_accepts_duplicate_settings)
{
    struct hostile_broker broker = {.edit = settings_twice};
    struct command_run run = {0};

    CHECK_EQ(run_command(&run, &broker, "apply /topics --yes" BROKER), EXIT_OK);
}

/* If the first response (ApiVersions) claims a huge size, the client fails instead of allocating a buffer and waiting for the
 * bytes. */
TEST(hostile_broker, oversized_first_response_is_rejected)
{
    struct hostile_broker broker = {.claimed_len = 500 << 20};
    struct command_run run = {0};

    CHECK_EQ(run_command(&run, &broker, "topics --list" BROKER), EXIT_FAILED);
    CHECK(strstr(run.error, "doesn't speak Kafka's protocol"));
}

static int acknowledgements;

/* The first heartbeat, fetch and acknowledgement fail. Each later fetch acquires one record. */
static void fail_each_share_request_once(int16_t key, void *response, struct arena *a)
{
    struct ShareGroupHeartbeatResponse *heartbeat = response;
    struct ShareFetchResponse *fetched = response;

    if (key == API_ShareGroupHeartbeat && refusals_left == 2) {
        heartbeat->error_code = err_wire(E_FENCED_MEMBER_EPOCH);
        refusals_left--;
    } else if (key == API_ShareFetch) {
        fetched->error_code = refusals_left-- > 0 ? err_wire(E_SHARE_SESSION_NOT_FOUND) : 0;
        fetched->responses.n = fetched->responses.v[0].partitions.n = 1;
        PROTO_ARRAY_NEW(a, ShareFetchResponse_AcquiredRecords,
                        fetched->responses.v[0].partitions.v[0].acquired_records, 1);
        fetched->responses.v[0].partitions.v[0].acquired_records.v[0].last_offset = 9;
    } else if (key == API_ShareAcknowledge && acknowledgements++ == 0) {
        ((struct ShareAcknowledgeResponse *)response)->error_code = err_wire(E_INVALID_SHARE_SESSION_EPOCH);
    }
}

/* `share-consume` goes on after it was fenced and has lost its session. It warns that a record may come again. */
TEST(hostile_broker, share_consume_recovers)
{
    struct hostile_broker broker = {.edit = fail_each_share_request_once};
    struct command_run run = {0};

    refusals_left = 2;
    acknowledgements = 0;
    CHECK_EQ(run_command(&run, &broker, "share-consume --topic t --max-messages 2 --json" BROKER), EXIT_OK);
    CHECK(strstr(run.error, "may be delivered again") != NULL);
    CHECK_EQ(acknowledgements, 3); /* the last one closes the session */
}
