#include "base/check.h"
#include "kafka.h"
#include "proto/schema/KRaftVersionRecord.h"
#include "proto/schema/LeaderChangeMessage.h"
#include "proto/schema/SnapshotFooterRecord.h"
#include "proto/schema/SnapshotHeaderRecord.h"
#include "proto/schema/VotersRecord.h"
#include "tests/sim/node/weir_node.h"
#include <stdlib.h>

enum { PREALLOCATED_INDEX_BYTES = 240 };
static const int64_t TIMESTAMP_MS = 1700000000000;

static struct arena *arena_of(const struct kafka_controller *c)
{
    return &c->kafka->tree->arena;
}

static struct bytes new_bytes(const struct kafka_controller *c)
{
    struct bytes b;

    bytes_init(&b, c->kafka->tree->heap);
    return b;
}

/* Replaces the file durably, and frees the bytes. */
static void put_file(const struct kafka_controller *c, const char *path, struct bytes *content)
{
    (void)sim_file_remove(c->kafka->s, c->id, path);
    ASSERT(sim_file_put(c->kafka->s, c->id, path, content->len ? (const char *)content->p : "",
                        content->len) == E_OK);
    bytes_drop(content);
    *content = new_bytes(c);
}

/* ---- batches ---- */

static struct control_record version_record(const struct kafka_controller *c)
{
    struct KRaftVersionRecord *r = proto_new(&KRaftVersionRecord_type, arena_of(c), 1);

    r->kraft_version = 1;
    return control_record_of(CONTROL_KRAFT_VERSION, &KRaftVersionRecord_type, r, arena_of(c));
}

/* The order of the voters is that of a hash table, so it depends on the writer. */
static struct control_record voters_record(const struct kafka_controller *c, uint32_t voters)
{
    struct arena *a = arena_of(c);
    struct VotersRecord *r = proto_new(&VotersRecord_type, a, 1);
    struct VotersRecord_Voter *v =
        PROTO_ARRAY_NEW(a, VotersRecord_Voter, r->voters, __builtin_popcount(voters));

    for (int i = 0; i < c->kafka->n; i++) {
        int id = 1 + (c->id + i) % c->kafka->n;
        const char *host = arena_printf(a, "10.0.0.%d", id);

        if (!(voters >> id & 1))
            continue;
        v->voter_id = id;
        v->voter_directory_id = c->kafka->v[id].directory_id;
        v->kraft_version_feature.max_supported_version = 1;
        PROTO_ARRAY_NEW(a, VotersRecord_Endpoint, v->endpoints, 1);
        v->endpoints.v[0].name = SLICE("CONTROLLER");
        v->endpoints.v[0].host = SLICE(host);
        v->endpoints.v[0].port = WEIR_NODE_CONTROL_PORT;
        v++;
    }
    return control_record_of(CONTROL_KRAFT_VOTERS, &VotersRecord_type, r, a);
}

static void append_batch(struct kafka_controller *c, struct bytes *batch)
{
    c->log.last = log_tree_add(c->kafka->tree, c->log.last, bytes_slice(batch));
    bytes_drop(batch);
    c->log.last->written_by_kafka = true;
}

static void append_control(struct kafka_controller *c, const struct control_record *v, int n)
{
    struct bytes out = new_bytes(c);

    batches_write_control(&(struct batch_place){c->log.last->end, c->log.epoch, TIMESTAMP_MS}, v, n,
                          arena_of(c), &out);
    append_batch(c, &out);
}

/* The first leader of a dynamic quorum copies the formatted voters into the same batch. */
void kafka_append_leader_change(struct kafka_controller *c, uint32_t votes)
{
    struct arena *a = arena_of(c);
    struct LeaderChangeMessage *m = proto_new(&LeaderChangeMessage_type, a, 1);
    struct control_record v[] = {{0}, version_record(c), voters_record(c, c->log.last->voters)};

    m->leader_id = c->id;
    m->voters.v = proto_new(&LeaderChangeMessage_Voter_type, a, CONTROLLERS_MAX);
    m->granting_voters.v = proto_new(&LeaderChangeMessage_Voter_type, a, CONTROLLERS_MAX);
    for (int id = 1; id <= c->kafka->n; id++) {
        if (c->log.last->voters >> id & 1)
            m->voters.v[m->voters.n++].voter_id = id;
        if (votes >> id & 1)
            m->granting_voters.v[m->granting_voters.n++].voter_id = id;
    }
    v[0] = control_record_of(CONTROL_LEADER_CHANGE, &LeaderChangeMessage_type, m, a);
    append_control(c, v, c->kafka->tree->is_dynamic && c->log.last->end == 0 ? 3 : 1);
}

void kafka_append_voters(struct kafka_controller *c, uint32_t voters)
{
    struct control_record r = voters_record(c, voters);

    sim_note(c->kafka->s, "Kafka's voters become %#x at offset %lld", voters, (long long)c->log.last->end);
    append_control(c, &r, 1);
}

static void write_records(const struct kafka_controller *c, const struct batch_place *at,
                          const struct meta_record *v, int n, struct bytes *out)
{
    size_t *ends = arena_array(arena_of(c), size_t, n);
    struct bytes values = new_bytes(c);

    for (int i = 0; i < n; i++) {
        record_encode(&v[i], &values);
        ends[i] = values.len;
    }
    batches_write_data(at, bytes_slice(&values), ends, n, arena_of(c), out);
    bytes_drop(&values);
}

void kafka_append_records(struct kafka_controller *c, const struct meta_record *v, int n)
{
    struct bytes out = new_bytes(c);

    write_records(c, &(struct batch_place){c->log.last->end, c->log.epoch, TIMESTAMP_MS}, v, n, &out);
    append_batch(c, &out);
}

void kafka_copy_batches(const struct tree_batch *last, int64_t from, struct bytes *out)
{
    if (last->end <= from)
        return;
    kafka_copy_batches(last->previous, from, out);
    bytes_add(out, last->bytes.p, last->bytes.len);
}

/* ---- snapshots ---- */

struct applied_records {
    VECTOR(struct meta_record);
    int transaction_start;
};

/* The model has no image. Its snapshot repeats every record that took effect, which replays to the same metadata. */
static void collect_records(const struct tree_batch *last, struct arena *a, struct applied_records *out)
{
    struct batch_content content;
    size_t used;

    if (!last->previous)
        return;
    collect_records(last->previous, a, out);
    ASSERT(batches_read(last->bytes, a, &content, &used) == E_OK);
    for (int i = 0; !content.is_control && i < content.n; i++) {
        enum record_type type = content.records[i].type;

        if (type == RECORD_BEGIN_TRANSACTION)
            out->transaction_start = out->n;
        else if (type == RECORD_ABORT_TRANSACTION)
            out->n = out->transaction_start;
        else if (type != RECORD_END_TRANSACTION && type != RECORD_NO_OP)
            *vector_add(a, out) = content.records[i];
    }
}

void kafka_write_snapshot(struct kafka_controller *c, struct tree_batch *last)
{
    struct batch_place at = {0, last->epoch, TIMESTAMP_MS};
    struct control_record v[] = {{0}, version_record(c), voters_record(c, last->voters)};
    struct SnapshotHeaderRecord header = {.last_contained_log_timestamp = TIMESTAMP_MS};
    struct SnapshotFooterRecord footer = {0};
    int n = c->kafka->tree->is_dynamic ? 3 : 1;
    struct applied_records records = {0};
    struct bytes out = new_bytes(c);
    struct arena a;

    arena_init(&a, out.heap, SIZE_MAX);
    v[0] = control_record_of(CONTROL_SNAPSHOT_HEADER, &SnapshotHeaderRecord_type, &header, &a);
    batches_write_control(&at, v, n, &a, &out);
    at.base_offset += n;
    collect_records(last, &a, &records);
    if (records.n > 0)
        write_records(c, &at, records.v, records.n, &out);
    at.base_offset += records.n;
    v[0] = control_record_of(CONTROL_SNAPSHOT_FOOTER, &SnapshotFooterRecord_type, &footer, &a);
    batches_write_control(&at, v, 1, &a, &out);
    put_file(c, log_tree_snapshot_path(&a, METADATA_LOG, last->end, last->epoch), &out);
    arena_drop(&a);
}

void kafka_copy_snapshot(struct kafka_controller *c, const struct kafka_controller *leader)
{
    const struct tree_batch *last = leader->log.snapshot;
    const char *path = log_tree_snapshot_path(arena_of(c), METADATA_LOG, last->end, last->epoch);
    struct slice bytes = log_tree_read_file(c->kafka->tree, arena_of(c), leader->id, path);

    ASSERT(bytes.p && sim_file_put(c->kafka->s, c->id, path, bytes.p, bytes.len) == E_OK);
}

/* ---- the directory ---- */

void kafka_format(struct kafka *k, struct log_tree *t, int n)
{
    *k = (struct kafka){.s = t->s, .tree = t, .n = n};
    for (int id = 1; id <= n; id++) {
        struct slice text = log_tree_read_file(t, &t->arena, id, METADATA_DIR "/meta.properties");
        const char *value = strchr(strstr((const char *)text.p, "directory.id"), '=') + 1;

        k->v[id] = (struct kafka_controller){.kafka = k, .id = id};
        ASSERT(uuid_parse(slice_of(value, UUID_TEXT_LEN), &k->v[id].directory_id));
    }
    for (int id = 1; id <= n; id++)
        if (t->is_dynamic && t->root.voters >> id & 1)
            kafka_write_snapshot(&k->v[id], &t->root);
}

struct old_files {
    VECTOR(char *);
    const struct kafka_controller *c;
};

/* Kafka leaves the files alone whose names it doesn't know. */
static void collect_old_file(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct old_files *old = arg;
    const char *name = path + sizeof(METADATA_LOG), *suffix = strrchr(name, '.');

    if (name[0] == '0' && suffix && (strcmp(suffix, ".checkpoint") != 0 || atoll(name) < old->c->log.start))
        *vector_add(arena_of(old->c), old) = arena_str(arena_of(old->c), SLICE(path));
}

/* After a kill, the indexes of the active segment are still preallocated. */
static void write_segments(const struct kafka_controller *c)
{
    struct sim *s = c->kafka->s;
    struct tree_batch *last = c->log.last;
    size_t index_bytes = sim_below(s, 2) ? PREALLOCATED_INDEX_BYTES : 0;
    struct bytes out = new_bytes(c);

    do {
        int64_t from = last->end - 1 - (int64_t)sim_below(s, 200);
        struct tree_batch *before = log_tree_prefix(last, max(from, c->log.start));
        const char *stem = arena_printf(arena_of(c), METADATA_LOG "/%020lld", (long long)before->end);

        kafka_copy_batches(last, before->end, &out);
        put_file(c, arena_printf(arena_of(c), "%s.log", stem), &out);
        for (int i = 0; i < 2; i++) {
            if (index_bytes > 0)
                memset(bytes_more(&out, index_bytes), 0, index_bytes);
            put_file(c, arena_printf(arena_of(c), "%s.%s", stem, i ? "timeindex" : "index"), &out);
        }
        last = before;
        index_bytes = 0;
    } while (last->end > c->log.start);
}

static void print_epochs(const struct tree_batch *last, int64_t start, int later, struct bytes *out)
{
    const struct tree_batch *before = last;

    if (last->end <= start) {
        bytes_printf(out, "0\n%d\n", later);
        return;
    }
    while (before->end > start && before->epoch == last->epoch)
        before = before->previous;
    print_epochs(before, start, later + 1, out);
    bytes_printf(out, "%d %lld\n", last->epoch, (long long)before->end);
}

static void print_quorum_state(const struct kafka_controller *c, struct bytes *out)
{
    const struct kafka *k = c->kafka;
    char directory[UUID_TEXT_LEN + 1];

    bytes_printf(out, "{%s\"leaderId\":%d,\"leaderEpoch\":%d,\"votedId\":%d,",
                 k->tree->is_dynamic ? "" : "\"clusterId\":\"\",", c->log.leader, c->log.epoch, c->log.voted);
    if (k->tree->is_dynamic) {
        uuid_text(k->v[c->log.voted > 0 ? c->log.voted : 0].directory_id, directory);
        bytes_printf(out, "\"votedDirectoryId\":\"%s\",\"data_version\":1}", directory);
        return;
    }
    bytes_printf(out, "\"appliedOffset\":0,\"currentVoters\":[");
    for (int id = 1; id <= k->n; id++)
        bytes_printf(out, "%s{\"voterId\":%d}", id > 1 ? "," : "", id);
    bytes_printf(out, "],\"data_version\":0}");
}

void kafka_write_log(struct kafka_controller *c)
{
    struct old_files old = {.c = c};
    struct bytes out = new_bytes(c);

    sim_files(c->kafka->s, c->id, METADATA_LOG, collect_old_file, &old);
    for (int i = 0; i < old.n; i++)
        ASSERT(sim_file_remove(c->kafka->s, c->id, old.v[i]) == E_OK);
    write_segments(c);
    print_epochs(c->log.last, c->log.start, 0, &out);
    put_file(c, METADATA_LOG "/leader-epoch-checkpoint", &out);
    bytes_printf(&out, "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ");
    put_file(c, METADATA_LOG "/partition.metadata", &out);
    print_quorum_state(c, &out);
    put_file(c, METADATA_LOG "/quorum-state", &out);
}
