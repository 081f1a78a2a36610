/* A month of the backup, on the simulator's clock: what it uploads, and what the bucket then holds. The attempts, the pages and the sweeps
 * are the product's own, with the default settings. The test plays the one leader, and a bucket that stores only the size of a pack.
 *
 * Each partition gets 400 kB for each point, as one of the 5,000 partitions of a 20 TB cluster does. To be quick, the test has only a few
 * partitions, and a point every hour. With MONTH_PARTITIONS=30 in the environment it has so many, and a point every minute. */
#include "base/text/text.h"
#include "broker/services/backup/attempt.h"
#include "broker/services/backup/copy.h"
#include "bucket/store/internal.h"
#include "bucket/sweep/sweep.h"
#include "proto/schema/BackupCopy.h"
#include "proto/schema/BackupCut.h"
#include "tests/unit/bucket/sample_bucket.h"
#include <stdlib.h>
#include <unistd.h>

enum { BROKER = 2, RECORD_BYTES = 1000, RECORDS_PER_POINT = 400, TOPIC_PARTITIONS = 2 };
enum { MINUTE_MS = 60000, DAY_MS = 1440 * MINUTE_MS, WEEK_MS = 7 * DAY_MS, DAYS = 30 };
enum { UPLOAD_BYTES_PER_S = 100 << 20 };

static const struct workload {
    const char *name;
    int tables_per_ten;    /* topics that are compacted to a day's records */
    int quiet_per_ten;     /* topics that get one record for each point, and keep it for ever */
    int segments_per_week; /* retention deletes whole segments; 0: single records */
} WORKLOADS[] = {{"a week's retention", 0, 0, 0}, {"with tables, quiet topics and segments", 1, 1, 4}};

static struct {
    const struct workload *load;
    int n_partitions;
    int64_t interval_ms, began_ns;
    struct map objects;
    int64_t stored_bytes, most_stored_bytes, uploaded_bytes, n_puts;
    struct draft draft;
    struct attempt attempt;
    struct sweep_watch watch;
} x;

/* ---- the bucket ---- */

struct object {
    int64_t size;
    struct slice content; /* empty for a pack */
    char name[];
};

static enum err remove_object(struct bucket_call *c, const char *name)
{
    struct object *o = map_remove(&x.objects, SLICE(name));

    x.stored_bytes -= o ? o->size : 0;
    free(o);
    return E_OK;
}

static void store(const char *name, struct slice content, int64_t size)
{
    const size_t name_bytes = strlen(name) + 1;
    struct object *o = malloc(sizeof(*o) + name_bytes + content.len);

    (void)remove_object(NULL, name);
    o->size = size;
    memcpy(o->name, name, name_bytes);
    o->content = slice_copy_to(o->name + name_bytes, content);
    map_put(&x.objects, SLICE(o->name), o);
    x.n_puts++;
    x.uploaded_bytes += size;
    x.stored_bytes += size;
    x.most_stored_bytes = max(x.most_stored_bytes, x.stored_bytes);
}

static enum err put_object(struct bucket_call *c, const char *name, struct slice content)
{
    store(name, content, (int64_t)content.len);
    return E_OK;
}

static enum err get_object(struct bucket_call *c, const char *name, int64_t at, size_t len, struct bytes *to)
{
    const struct object *o = map_get(&x.objects, SLICE(name));

    if (o && (size_t)at < o->content.len)
        bytes_add(to, o->content.p + at, min(len, o->content.len - (size_t)at));
    return o ? E_OK : E_NOENT;
}

static enum err list_objects(struct bucket_call *c, const char *prefix, bucket_list_fn visit, void *arg)
{
    map_each (struct object, o, &x.objects)
        if (slice_starts_with(SLICE(o->name), prefix))
            visit(arg, o->name, o->size);
    return E_OK;
}

static const struct bucket_kind IN_MEMORY = {
    .put = put_object, .get = get_object, .remove = remove_object, .list = list_objects};

/* ---- the leader ---- */

enum kind { USUAL, TABLE, QUIET };

/* The topic's number is in its id. */
static enum kind kind_of(struct uuid topic)
{
    const int n = topic.b[15] % 10;

    return n < x.load->tables_per_ten                           ? TABLE
           : n < x.load->tables_per_ten + x.load->quiet_per_ten ? QUIET
                                                                : USUAL;
}

static int64_t now_ms(void)
{
    return (io_clock(w.io) - x.began_ns) / NS_PER_MS;
}

static int64_t records_in(enum kind kind, int64_t ms)
{
    return (kind == QUIET ? 1 : RECORDS_PER_POINT) * ms / x.interval_ms;
}

static struct BackupCutResponse_Partition mark_log(struct uuid topic, int32_t index)
{
    const enum kind kind = kind_of(topic);
    const int64_t end = records_in(kind, now_ms()), week = records_in(kind, WEEK_MS);
    const int64_t segment = x.load->segments_per_week ? week / x.load->segments_per_week : 1;
    /* The partitions' segments don't roll together. */
    const int64_t phase = segment * ((topic.b[0] + index * 128) % 256) / 256;
    const int64_t start = kind == USUAL ? max((end - week + phase) / segment * segment - phase, 0) : 0;

    return (struct BackupCutResponse_Partition){.topic_id = topic,
                                                .index = index,
                                                .start_offset = start,
                                                .end_offset = end,
                                                .bytes = RECORD_BYTES *
                                                         (kind == TABLE ? min(end, week / 7) : end - start),
                                                .is_trusted = true};
}

static void *serve_cut(const struct BackupCutRequest *in, struct arena *a)
{
    struct BackupCutResponse *out = proto_new(&BackupCutResponse_type, a, 1);
    struct image_topics topics = image_topics_from(w.image, SLICE_NULL);

    if (in->step > CUT_KEEP && in->step != CUT_DATA)
        return out;
    out->partitions.v = arena_array(a, *out->partitions.v, w.image->n_partitions);
    for (const struct image_topic *t; (t = image_topics_next(&topics));)
        for (int32_t i = 0; i < TOPIC_PARTITIONS; i++)
            out->partitions.v[out->partitions.n++] = mark_log(t->id, i);
    return out;
}

struct pack {
    struct object_id id;
    uint32_t size;
};

static void end_pack(struct pack *p)
{
    if (p->size > OBJECT_HEADER_BYTES) {
        store(object_name(&p->id, (char[BUCKET_NAME_MAX]){0}), SLICE(""), p->size);
        io_sleep(w.io, (int64_t)p->size * NS_PER_S / UPLOAD_BYTES_PER_S);
    }
    *p = (struct pack){object_id_new(w.io, OBJECT_PACK, stamp()), OBJECT_HEADER_BYTES};
}

/* As copy.c does, but without its limit on the packs of one request. A table has only its newest records. */
static void *serve_copy(const struct BackupCopyRequest *in, struct arena *a)
{
    enum { INDEX_BYTES = 66, FULL_BYTES = PACK_BYTES - 2 * BLOCK_BYTES };
    struct BackupCopyResponse *out = proto_new(&BackupCopyResponse_type, a, 1);
    struct pack pack = {0};
    struct runs runs = {0};

    end_pack(&pack);
    PROTO_ARRAY_NEW(a, BackupCopyResponse_Result, out->results, in->ranges.n);
    for (const struct BackupCopyRequest_Range *r = in->ranges.v; r < in->ranges.v + in->ranges.n; r++) {
        const int64_t first_record = r->end_offset - mark_log(r->topic_id, r->index).bytes / RECORD_BYTES;

        for (int64_t first = r->start_offset, end; first < r->end_offset; first = end) {
            if (pack.size + RECORD_BYTES > FULL_BYTES ||
                (r->begins_pack && first == r->start_offset && pack.size >= BLOCK_BYTES))
                end_pack(&pack);
            const int64_t from = max(first, first_record);
            end = min(r->end_offset, from + (FULL_BYTES - pack.size) / RECORD_BYTES);
            const uint32_t bytes = (uint32_t)(end - from) * RECORD_BYTES;
            *vector_add(a, &runs) =
                (struct run){first,
                             end,
                             now_ms(),
                             bytes,
                             (uint64_t)r->series,
                             {pack.id, pack.size + bytes, INDEX_BYTES, pack.id.random * (uint64_t)runs.n}};
            pack.size += bytes + INDEX_BYTES;
        }
    }
    end_pack(&pack);
    w.bytes.len = 0;
    runs_encode(runs.v, runs.n, &w.bytes);
    out->runs = arena_copy(a, bytes_slice(&w.bytes));
    return out;
}

/* ---- the month ---- */

static void set_config(struct slice topic, const char *name, const char *value)
{
    image_replay(w.image, &w.free_list,
                 &(struct meta_record){RECORD_CONFIG,
                                       .config = {CONFIG_TOPIC, topic, SLICE(name), .value = SLICE(value)}});
}

static void create_topics(void)
{
    const struct ids ids = {(int32_t[]){BROKER}, 1};

    for (int n = 0; n < x.n_partitions / TOPIC_PARTITIONS; n++) {
        const struct slice name = SLICE(arena_printf(&w.arena, "t%d", n));
        struct uuid id;

        io_random(w.io, id.b, sizeof(id.b));
        id.b[15] = (uint8_t)(n % 10);
        image_replay(w.image, &w.free_list,
                     &(struct meta_record){RECORD_TOPIC, .topic = {.name = name, .topic_id = id}});
        for (int i = 0; i < TOPIC_PARTITIONS; i++)
            image_replay(w.image, &w.free_list,
                         &(struct meta_record){RECORD_PARTITION, .partition = {.topic = id,
                                                                               .index = i,
                                                                               .leader = BROKER,
                                                                               .replicas = ids,
                                                                               .isr = ids,
                                                                               .dirs = {&id, 1}}});
        if (kind_of(id) != USUAL)
            set_config(name, kind_of(id) == TABLE ? "cleanup.policy" : "retention.ms",
                       kind_of(id) == TABLE ? "compact" : "-1");
    }
}

static void write_point(void)
{
    const struct node node = {
        .io = w.io, .heap = w.call.heap, .config = w.config, .id = BROKER, .cluster_id = CLUSTER};
    const struct published metadata = {.image = w.image, .config = w.config};
    struct attempt *a = &x.attempt;

    do {
        *a = (struct attempt){.node = &node,
                              .draft = &x.draft,
                              .bucket = w.call,
                              .began_ns = io_clock(w.io),
                              .n_catching_up = a->hurries ? a->n_catching_up + 1 : 0,
                              .rest_bytes_max = attempt_next_rest_bytes_max(a),
                              .metadata = &metadata,
                              .is_metadata_fresh = true};
        for (enum attempt_need need; (need = attempt_continue(a)) != NEED_NOTHING;) {
            struct node_call *call = &a->leaders.v[0].call;

            if (need == NEED_RESPONSES)
                call->out = call->api_key == API_BackupCut ? serve_cut(call->in, call->arena)
                                                           : serve_copy(call->in, call->arena);
        }
        attempt_drop(a);
        CHECK_STR(a->problem, "");
    } while (a->outcome != ATTEMPT_WRITTEN);
}

static void run_round_of_sweeper(void)
{
    struct sweep s = {.call = &w.call,
                      .cluster_id = CLUSTER,
                      .settings = {DAY_MS, x.interval_ms, WEEK_MS},
                      .watch = &x.watch,
                      .began = io_clock(w.io)};

    CHECK_OK(sweep_survey(&s, w.image) ?: sweep_conclude(&s, w.image));
    sweep_drop(&s);
}

static void judge_month(void)
{
    struct image_topics topics = image_topics_from(w.image, SLICE_NULL);
    double produced = 0, on_disks = 0;
    int64_t n_runs = 0;

    for (const struct image_topic *t; (t = image_topics_next(&topics));)
        for (int32_t i = 0; i < TOPIC_PARTITIONS; i++) {
            produced += (double)mark_log(t->id, i).end_offset * RECORD_BYTES;
            on_disks += (double)mark_log(t->id, i).bytes;
        }
    for (int i = 0; i < x.draft.pages.n; i++)
        n_runs += x.draft.pages.v[i].n_runs;
    if (getenv("MONTH_PARTITIONS"))
        printf("%s, %d partitions: %.0f GB produced, and %.3f times that uploaded in %lld objects; %.0f GB "
               "on the disks, and at most "
               "%.3f times that in the bucket; %lld runs in %d pages\n",
               x.load->name, x.n_partitions, produced / 1e9, (double)x.uploaded_bytes / produced,
               (long long)x.n_puts, on_disks / 1e9, (double)x.most_stored_bytes / on_disks, (long long)n_runs,
               x.draft.pages.n);
    CHECK((double)x.uploaded_bytes <= 1.5 * produced);
    /* The oldest point needs what the disks had a week ago, and all records since. With the grace period that is 45 TB for 20 TB on the
     * disks, and the target is 50 TB. Renewals may add their budget. */
    const double needed = on_disks + produced / DAYS * (7 + 1.75);
    CHECK((double)x.most_stored_bytes <= needed * 50 / 45 * (x.load->tables_per_ten ? 1.25 : 1));
}

static void play_month(void)
{
    const struct bucket_kind *usual_kind = w.call.bucket->kind;

    w.call.bucket->kind = &IN_MEMORY;
    map_init(&x.objects, w.call.heap, 1);
    x.draft.heap = w.call.heap;
    x.began_ns = io_clock(w.io);
    create_topics();
    for (int64_t ms = x.interval_ms; ms <= (int64_t)DAYS * DAY_MS; ms += x.interval_ms) {
        io_sleep(w.io, max(ms - now_ms(), 0) * NS_PER_MS);
        write_point();
        if (ms % (10 * MINUTE_MS) == 0)
            run_round_of_sweeper();
    }
    judge_month();
    draft_close(&x.draft);
    map_each (struct object, o, &x.objects)
        free(o);
    map_drop(&x.objects);
    w.call.bucket->kind = usual_kind;
}

/* A month uploads at most 1.5 times its records, and the bucket has little more than the records of both retention times. */
TEST_LONG_EACH(backup_month, uploads_and_keeps_little_more_than_the_records, WORKLOADS)
{
    const char *size = getenv("MONTH_PARTITIONS");

    if (size)
        alarm(0); /* the runner would take its minutes for a hang */
    x.load = row;
    x.n_partitions = size ? atoi(size) : 20;
    x.interval_ms = size ? MINUTE_MS : 60 * MINUTE_MS;
    with_bucket(play_month);
}
