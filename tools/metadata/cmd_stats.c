/* `weir metadata stats`: counts and sizes of records, topics, partitions and brokers. */
#include "metadata/states.h"
#include "tools/metadata/cmd_metadata.h"

const struct flag flags_metadata_stats[] = {FLAGS_METADATA, {0}};

enum { TYPES_MAX = 64 }; /* about twice the number of record types */

struct type_count {
    const char *name;
    int64_t n, bytes;
};
struct stats {
    struct tool *t;
    struct type_count types[TYPES_MAX];
    int n_types;
    int64_t batches, bytes, records, largest, first, last, first_ms, last_ms;
    int32_t epoch;
    int64_t leaders; /* the number of leader changes */
    /* Counts from the image at the end of the log. */
    int64_t partitions[PARTITION_OFFLINE + 1], replicas[REPLICA_OFFLINE + 1];
    int64_t brokers, fenced, configs;
};

static void count_type(struct stats *s, const char *name, size_t bytes)
{
    int k = 0;

    while (k < s->n_types && strcmp(s->types[k].name, name) != 0)
        k++;
    if (k == TYPES_MAX)
        return;
    if (k == s->n_types) {
        s->types[k] = (struct type_count){.name = arena_str(&s->t->arena, SLICE(name))};
        s->n_types++;
    }
    s->types[k].n++;
    s->types[k].bytes += (int64_t)bytes;
}

static void count_item(struct stats *s, const struct meta_item *i, struct arena *a)
{
    const char *name = meta_item_name(i, a);

    if (i->first) {
        s->batches++;
        s->bytes += (int64_t)i->batch.view.len;
        s->largest = max(s->largest, (int64_t)i->batch.view.len);
    }
    if (s->records++ == 0) {
        s->first = i->offset;
        s->first_ms = i->time_ms;
    }
    s->last = i->offset;
    s->last_ms = i->time_ms;
    s->epoch = i->epoch;
    s->leaders += strcmp(name, "LeaderChange") == 0;
    count_type(s, name, i->value.len);
}

/* Counts the records of the files. Returns false, after a warning, if they can't be read to their end. */
static bool count_log(struct stats *s, const struct meta_file *v, int n)
{
    struct meta_reader r;
    struct meta_item i;

    meta_reader_open(&r, s->t, meta_open_files(s->t, v, n, 0));
    while (meta_reader_next(&r, &i))
        count_item(s, &i, &r.arena);
    if (r.why)
        tool_warn(s->t, "%s; counted up to there", r.why);
    meta_reader_close(&r);
    return !r.why;
}

static void count_image(struct stats *s, const struct image *i)
{
    struct image_topics topics = image_topics_from(i, SLICE_NULL);
    struct image_brokers brokers = image_brokers_all(i);
    const struct image_topic *t;
    const struct image_broker *b;

    while ((t = image_topics_next(&topics))) {
        struct image_partitions w = image_partitions_from(t, 0);
        const struct image_partition *p;

        while ((p = image_partitions_next(&w))) {
            struct ids replicas = partition_replicas(p);

            s->partitions[partition_state(i, p)]++;
            each_value (replica, replicas)
                s->replicas[replica_state(i, p, replica)]++;
        }
    }
    for (; (b = image_brokers_next(&brokers)); s->brokers++)
        s->fenced += b->reg.fenced;
    s->configs = i->configs.count;
}

static void print_image(struct rows *r, const struct stats *s, const struct image *i)
{
    struct arena *a = &s->t->arena;

    row_begin(r, "image");
    row_int(r, "topics", i->topics.count);
    row_int(r, "partitions", i->n_partitions);
    for (int k = PARTITION_NEW; k <= PARTITION_OFFLINE; k++)
        row_int(r, arena_printf(a, "partitions%s", partition_state_name(k)), s->partitions[k]);
    for (int k = REPLICA_NEW; k <= REPLICA_OFFLINE; k++)
        row_int(r, arena_printf(a, "replicas%s", replica_state_name(k)), s->replicas[k]);
    row_int(r, "brokers", s->brokers);
    row_int(r, "fencedBrokers", s->fenced);
    row_int(r, "configs", s->configs);
    row_print(
        r, "image: {topics} topics, {partitions} partitions ({partitionsOnline} Online, {partitionsOffline} "
           "Offline, {partitionsNew} New), replicas {replicasOnline} Online, {replicasOffline} Offline, "
           "{replicasNew} New; {brokers} brokers ({fencedBrokers} fenced), {configs} settings\n");
    row_end(r);
}

/* Prints the statistics. `i` is NULL if no image could be built from the records. */
static void print_stats(const struct stats *s, const struct image *i)
{
    static const struct column columns[] = {
        COLUMN("TYPE", "{type}"), COLUMN("RECORDS", "{records}"), COLUMN("BYTES", "{bytes}"), {0}};
    static const struct layout types = {.columns = columns};
    struct rows *r = &s->t->rows;
    char time[MOMENT_TEXT_LEN + 1];

    row_begin(r, NULL);
    row_int(r, "batches", s->batches);
    row_int(r, "records", s->records);
    row_int(r, "bytes", s->bytes);
    row_int(r, "largestBatch", s->largest);
    row_int(r, "firstOffset", s->first);
    row_int(r, "lastOffset", s->last);
    row_int(r, "firstTimestamp", s->first_ms);
    row_int(r, "lastTimestamp", s->last_ms);
    row_int(r, "epoch", s->epoch);
    row_int(r, "leaderChanges", s->leaders);
    row_label(r, "firstTimestamp", "%s", moment_format(s->first_ms, time));
    row_label(r, "lastTimestamp", "%s", moment_format(s->last_ms, time));
    row_print(r, "{records} records in {batches} batches, {bytes} bytes (the largest {largestBatch})\n");
    if (s->records)
        row_print(r, "offsets {firstOffset} to {lastOffset}, {firstTimestamp} to {lastTimestamp}, epoch "
                     "{epoch}, {leaderChanges} changes of the leader\n");
    if (i)
        print_image(r, s, i);
    rows_begin(r, "types", &types);
    for (int k = 0; k < s->n_types; k++) {
        row_begin(r, NULL);
        row_str(r, "type", s->types[k].name);
        row_int(r, "records", s->types[k].n);
        row_int(r, "bytes", s->types[k].bytes);
        row_end(r);
    }
    rows_end(r);
    row_end(r);
}

void cmd_metadata_stats(struct tool *t)
{
    struct stats s = {.t = t};
    struct image *i = NULL;
    struct meta_location p;
    struct meta_walk w;

    if (!meta_open(t, &p))
        return;
    const struct meta_file *files = p.n_logs ? p.logs : &p.checkpoints[p.n_checkpoints - 1];
    const bool ok = count_log(&s, files, p.n_logs ?: 1);
    /* An image can be built only from a snapshot, or from a log that begins at offset 0. */
    if (ok && (p.n_checkpoints || p.logs[0].offset == 0) && meta_walk_open(&w, t, &p, META_END, false)) {
        i = meta_walk_to(&w, META_END);
        if (i) {
            count_image(&s, i);
            print_stats(&s, i);
            image_unref(i, &w.state.free_list);
        }
        meta_walk_close(&w);
    }
    if (!i)
        print_stats(&s, NULL);
    if (!ok)
        t->exit = EXIT_FAILED;
}
