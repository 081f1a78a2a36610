/* The store's row "#gaps" has the text of sql_gap_check.accepted. It is missing until the query accepts a gap. */
#include "sql/running/gap.h"
#include "base/check.h"
#include "base/text/text.h"
#include <inttypes.h>
#include <sys/param.h>

#define GAPS_KEY "#gaps"

enum { ACCEPTED_BYTES_MAX = 2000 };

struct gap {
    struct sql_cluster *cluster;
    struct arena *arena;
    VECTOR(const char *) losses; /* what is missing, in words */
    uint64_t hash;
};

struct input {
    const char *topic;
    const struct sql_positions *positions;
    /* What the ids tell. A topic that `weir restore` may have made has the same records in the same places, so it counts as the same. */
    enum { ID_UNKNOWN, ID_SAME, ID_NEW } identity;

    struct sql_offsets starts, ends;
    bool is_new;
    struct sql_positions behind; /* the positions behind the gap */
};

#define add_loss(g, ...) (*vector_add((g)->arena, &(g)->losses) = arena_printf((g)->arena, __VA_ARGS__))

static void add_to_hash(struct gap *g, struct slice bytes)
{
    g->hash = map_hash(g->hash, bytes);
}

/* ---- finding ---- */

/* Sets a flag for each partition that no longer has the last record which the query has read there. */
static bool compare_last_records(struct gap *g, const struct input *in, bool *differs, struct sql_error *e)
{
    const int n = MIN(in->positions->n, in->ends.n);
    struct sql_range *ranges = arena_alloc(g->arena, n * sizeof(*ranges));
    struct sql_record record;
    enum sql_read read = SQL_READ_FAILED;

    for (int i = 0; i < n; i++) {
        const int64_t last = in->positions->v[i].last_offset;

        differs[i] = last >= in->ends.v[i];
        ranges[i] = (struct sql_range){.partition = i};
        if (last >= in->starts.v[i] && !differs[i])
            ranges[i] = (struct sql_range){i, last, last + 1};
    }

    struct sql_reader *reader = sql_reader_open(g->cluster, in->topic, ranges, n, e);

    while (reader && (read = sql_read_record(g->cluster, reader, &record, e)) == SQL_READ_RECORD)
        differs[record.partition] = sql_record_hash(&record) != in->positions->v[record.partition].last_hash;
    sql_reader_close(reader);
    return read == SQL_READ_END;
}

static bool is_new_topic(const struct input *in, const bool *differs)
{
    bool has_read = false, has_changed = in->ends.n < in->positions->n;

    for (int i = 0; i < in->positions->n; i++) {
        has_read |= in->positions->v[i].next_offset > 0;
        has_changed |= differs[i];
    }
    return in->identity != ID_SAME && (has_changed || (in->identity == ID_NEW && has_read));
}

static struct sql_position pass_partition(struct gap *g, const struct input *in, int i, bool differs)
{
    const struct sql_position old = in->positions->v[i];
    const int64_t next = MAX(in->starts.v[i], MIN(old.next_offset, in->ends.v[i]));

    if (differs || next < old.next_offset)
        add_to_hash(g, SLICE(arena_printf(g->arena, "partition %d has changed", i)));
    if (differs)
        add_loss(g,
                 "partition %d of %s no longer has the record at offset %" PRId64 " that the query has read; "
                 "the topic may have been restored, or deleted and created again. The next offset to read "
                 "is %" PRId64,
                 i, in->topic, old.last_offset, next);
    else if (next < old.next_offset)
        add_loss(g,
                 "partition %d of %s ends at offset %" PRId64 ", but the query stands at offset %" PRId64 "; "
                 "the topic may have been restored",
                 i, in->topic, next, old.next_offset);
    else if (next > old.next_offset)
        add_loss(g,
                 "the offsets %" PRId64 " to %" PRId64 " of partition %d of %s were deleted before the "
                 "query could read them",
                 old.next_offset, next - 1, i, in->topic);
    else
        return old;
    return (struct sql_position){.next_offset = next, .last_offset = -1};
}

/* Adds the input's losses to the gap, and fills in the rest of `in`. */
static bool find_losses(struct gap *g, struct input *in, struct sql_error *e)
{
    bool *differs = arena_alloc(g->arena, in->positions->n * sizeof(*differs));

    if (in->positions->n == 0)
        return true;
    if (!sql_cluster_list_offsets(g->cluster, g->arena, in->topic, SQL_LOG_START, &in->starts, e))
        return false;
    if (in->starts.n == 0)
        return sql_fail(e, "the topic %s was deleted. Once it is created again, the query says how to go on",
                        in->topic);
    in->ends =
        (struct sql_offsets){.v = arena_alloc(g->arena, in->starts.n * sizeof(int64_t)), .n = in->starts.n};
    if (!sql_cluster_find_offsets(g->cluster, in->topic, in->ends.n, SQL_LAST_STABLE, in->ends.v, e) ||
        !compare_last_records(g, in, differs, e))
        return false;
    if ((in->is_new = is_new_topic(in, differs)))
        add_loss(g,
                 "the topic %s no longer has the records that the query has read; it may have been deleted "
                 "and created again. All records that it has now are still to be read",
                 in->topic);
    else if (in->ends.n < in->positions->n)
        add_loss(g, "the topic %s has %d partitions, but the query has read %d", in->topic, in->ends.n,
                 in->positions->n);
    for (int i = 0; i < in->ends.n && (in->is_new || i < in->positions->n); i++)
        *vector_add(g->arena, &in->behind) =
            in->is_new ? (struct sql_position){.next_offset = in->starts.v[i], .last_offset = -1}
                       : pass_partition(g, in, i, differs[i]);
    return true;
}

static const char *describe_gap(const struct gap *g)
{
    ASSERT(g->losses.n > 0);
    return g->losses.n == 1 ? g->losses.v[0]
                            : arena_printf(g->arena, "%s (and %d more such loss%s)", g->losses.v[0],
                                           g->losses.n - 1, g->losses.n == 2 ? "" : "es");
}

bool sql_gap_rule_out(struct sql_cluster *c, struct arena *a, const struct sql_definition *d,
                      const struct sql_positions *positions, struct sql_error *e)
{
    struct gap g = {.cluster = c, .arena = a};

    for (int i = 0; i < d->inputs.n; i++)
        if (!find_losses(&g, &(struct input){.topic = d->inputs.v[i]->topic, .positions = &positions[i]}, e))
            return false;
    if (g.losses.n == 0)
        return true;
    sql_fail(e, "%s", describe_gap(&g));
    e->retriable = true;
    return false;
}

/* ---- naming and accepting ---- */

static bool identify_topic(struct sql_gap_check *c, int index, struct input *in, struct sql_error *e)
{
    struct sql_topic_id now;
    struct uuid stored;

    if (!sql_positions_load_id(c->store, c->arena, index, &stored, e) ||
        !sql_cluster_find_topic_id(c->store->cluster, in->topic, SQL_ANY_BROKER, &now, e))
        return false;
    c->topic_ids[index] = now.uuid;
    if (!uuid_is_zero(stored) && !uuid_is_zero(now.uuid))
        in->identity = uuid_eq(stored, now.uuid) || now.may_be_restored ? ID_SAME : ID_NEW;
    return true;
}

/* Invariant 1. It hashes texts, so that servers of any byte order agree. */
static void add_to_name(struct gap *g, const struct input *in, struct uuid id)
{
    add_to_hash(g, in->is_new ? slice_of(id.b, sizeof(id.b))
                              : SLICE(arena_printf(g->arena, "%d partitions remain", in->behind.n)));
    for (int i = 0; i < in->positions->n; i++)
        add_to_hash(g, SLICE(arena_printf(g->arena, "%" PRId64 " %" PRIx64, in->positions->v[i].next_offset,
                                          in->positions->v[i].last_hash)));
}

/* Invariant 2. */
static bool accept_gap(struct sql_gap_check *c, const struct gap *g, const struct input *inputs,
                       struct sql_error *e)
{
    const struct sql_definition *d = c->log->query;
    struct sql_output *output = c->store->output;
    const char *accepted = arena_printf(c->arena, "accepted the gap '%s'", d->accepted_gap);
    const char *newest = arena_printf(c->arena, "'%s': %s", d->accepted_gap, describe_gap(g));

    for (int i = 0; i < d->inputs.n; i++) {
        if (!sql_positions_replace(c->store, c->arena, i, c->positions[i].n, &inputs[i].behind, e) ||
            (inputs[i].is_new && !sql_positions_put_id(c->store, c->arena, i, c->topic_ids[i], e)))
            return false;
        c->positions[i] = inputs[i].behind;
    }
    for (int i = 0; i < g->losses.n; i++)
        sql_processing_log_add(c->log, SQL_PROBLEM_GAP, NULL,
                               arena_printf(c->arena, "%s: %s", accepted, g->losses.v[i]));
    c->accepted =
        c->accepted ? arena_printf(c->arena, "%s. Before that, %.*s", newest, ACCEPTED_BYTES_MAX, c->accepted)
                    : newest;
    if (!sql_store_put(c->store, GAPS_KEY, c->accepted, e) ||
        !sql_processing_log_send(c->log, c->store->writer, e) || !sql_store_commit(c->store, e))
        return false;
    output->notice(output, arena_printf(c->arena, "%s: %s: %s", d->id, accepted, describe_gap(g)));
    return true;
}

bool sql_gap_settle(struct sql_gap_check *c, struct sql_error *e)
{
    const struct sql_definition *d = c->log->query;
    struct input *inputs = arena_alloc(c->arena, d->inputs.n * sizeof(*inputs));
    struct gap g = {.cluster = c->store->cluster, .arena = c->arena};

    if (!sql_store_get(c->store, c->arena, GAPS_KEY, &c->accepted, e))
        return false;
    g.hash = map_hash(0, SLICE(c->accepted ?: d->state_topic));
    for (int i = 0; i < d->inputs.n; i++) {
        inputs[i] = (struct input){.topic = d->inputs.v[i]->topic, .positions = &c->positions[i]};
        if (!identify_topic(c, i, &inputs[i], e) || !find_losses(&g, &inputs[i], e))
            return false;
        add_to_name(&g, &inputs[i], c->topic_ids[i]);
    }
    if (g.losses.n == 0)
        return true;

    const char *name = arena_printf(c->arena, "%0*" PRIx32, SQL_GAP_NAME_LEN, (uint32_t)g.hash);

    if (d->accepted_gap && strcmp(d->accepted_gap, name) == 0)
        return accept_gap(c, &g, inputs, e);
    return sql_store_fail_for_good(
        c->store, e, "%s. To go on and keep the state, %s: RESUME %s ACCEPT GAP '%s'", describe_gap(&g),
        c->is_in_catalog ? "run" : "append to the file", d->id, name);
}
