/* Detects and accepts gaps in a query's input. It keeps these rows in the store. Numbers are in decimal, and
 * I is the number of an input that is a table.
 *
 *   #gaps          the text of sql_gap_check.accepted. It is missing until the query accepts a gap
 *   #results       the id of the results' topic, in base64url. An older state may lack it
 *   #lost          how many results went to earlier topics of that name; missing: none
 *   #complete I    the wall time at which the query last had all of the table's records, or else began to read them. An older state may lack it
 *   #accepted I P  the offset of partition P before which tombstones may be missing, because such a gap was accepted */
#include "sql/running/gap.h"
#include "base/check.h"
#include "base/text/text.h"
#include "sql/running/sink.h"
#include <inttypes.h>

#define GAPS_KEY     "#gaps"
#define RESULTS_KEY  "#results"
#define LOST_KEY     "#lost"
#define COMPLETE_KEY "#complete %d"
#define ACCEPTED_KEY "#accepted %d %d"

enum {
    ACCEPTED_BYTES_MAX = 2000,
    CURRENT_MS = 5000, /* A running query that is less far behind doesn't ask for delete.retention.ms. */
    IDLE_RENEWAL_MS = 60000, /* how often a query without other changes commits a table's row "#complete" */
};

/* All losses that one check has found. */
struct gap {
    struct sql_cluster *cluster;
    struct arena *arena;
    VECTOR(const char *) losses; /* what is missing, in words */
    uint64_t hash;               /* becomes the gap's name */
};

/* What a check knows about one input topic. */
struct input {
    const char *topic;
    const struct sql_positions *positions;
    /* Whether the topic's id is the one that the query has stored. A topic that `weir restore` may have made
     * has the same records in the same places, so it counts as the same. */
    enum { ID_UNKNOWN, ID_SAME, ID_NEW } identity;

    struct sql_offsets starts, ends;
    bool is_new, may_lack_tombstones;
    struct sql_positions behind; /* the positions at which the query goes on if the gap is accepted */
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
    const int n = min(in->positions->n, in->ends.n);
    struct sql_range *ranges = arena_array(g->arena, struct sql_range, n);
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

/* Returns true if the topic was probably deleted and created again after the query had read from it. Without
 * an id to go by, a changed record or a missing partition is taken as the sign. */
static bool is_new_topic(const struct input *in, const bool *differs)
{
    bool has_read = false;
    bool has_changed = in->ends.n < in->positions->n;

    for (int i = 0; i < in->positions->n; i++) {
        has_read |= in->positions->v[i].next_offset > 0;
        has_changed |= differs[i];
    }
    return in->identity != ID_SAME && (has_changed || (in->identity == ID_NEW && has_read));
}

/* Compares the query's position in partition `i` with the offsets that the partition has now, and adds any
 * loss to the gap. Returns the position at which the query can go on. In a partition that was added since the
 * last commit, the query stands at offset 0. */
static struct sql_position pass_partition(struct gap *g, const struct input *in, int i, bool differs)
{
    const struct sql_position old =
        i < in->positions->n ? in->positions->v[i] : (struct sql_position){.last_offset = -1};
    const int64_t next = max(in->starts.v[i], min(old.next_offset, in->ends.v[i]));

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

/* Adds the input's lost records to the gap, and fills in `starts`, `ends`, `is_new` and `behind` of `in`. */
static bool find_losses(struct gap *g, struct input *in, struct sql_error *e)
{
    bool *differs = arena_array(g->arena, bool, in->positions->n);

    if (in->positions->n == 0)
        return true;
    if (!sql_cluster_list_offsets(g->cluster, g->arena, in->topic, SQL_LOG_START, &in->starts, e))
        return false;
    if (in->starts.n == 0)
        return sql_fail(e,
                        "the topic %s was deleted. `weir topics undelete %s` may bring it back. If it is "
                        "created again instead, the query says how to go on",
                        in->topic, in->topic);
    in->ends = (struct sql_offsets){.v = arena_array(g->arena, int64_t, in->starts.n), .n = in->starts.n};
    if (!sql_cluster_find_offsets(g->cluster, in->topic, in->ends.n, SQL_LAST_STABLE, in->ends.v, e) ||
        !compare_last_records(g, in, differs, e))
        return false;
    in->is_new = is_new_topic(in, differs);
    if (in->is_new)
        add_loss(g,
                 "the topic %s no longer has the records that the query has read; it may have been deleted "
                 "and created again. All records that it has now are still to be read",
                 in->topic);
    else if (in->ends.n < in->positions->n)
        add_loss(g, "the topic %s has %d partitions, but the query has read %d", in->topic, in->ends.n,
                 in->positions->n);
    for (int i = 0; i < in->ends.n; i++) {
        struct sql_position next = {.next_offset = in->starts.v[i], .last_offset = -1};

        if (!in->is_new)
            next = pass_partition(g, in, i, i < in->positions->n && differs[i]);
        *vector_add(g->arena, &in->behind) = next;
    }
    return true;
}

static const char *describe_gap(const struct gap *g)
{
    ASSERT(g->losses.n > 0);
    if (g->losses.n == 1)
        return g->losses.v[0];
    return arena_printf(g->arena, "%s (and %d more such loss%s)", g->losses.v[0], g->losses.n - 1,
                        g->losses.n == 2 ? "" : "es");
}

/* Fails with a retriable error, so that the query restarts. Only a starting query can name a gap, because the
 * name comes from the committed positions. */
static bool fail_until_restart(struct sql_error *e, const char *loss)
{
    sql_fail(e, "%s", loss);
    e->retriable = true;
    return false;
}

bool sql_gap_rule_out(struct sql_cluster *c, struct arena *a, const struct sql_definition *d,
                      const struct sql_positions *positions, struct sql_error *e)
{
    struct gap g = {.cluster = c, .arena = a};

    for (int i = 0; i < d->inputs.n; i++)
        if (!find_losses(&g, &(struct input){.topic = d->inputs.v[i]->topic, .positions = &positions[i]}, e))
            return false;
    return g.losses.n == 0 || fail_until_restart(e, describe_gap(&g));
}

/* ---- tombstones ---- */

/* Reads a number from the store. A missing row gives 0, and put_number() stores 0 by deleting the row. */
static bool load_number(struct sql_store *s, struct arena *a, const char *key, int64_t *number,
                        struct sql_error *e)
{
    const char *text;

    *number = 0;
    return sql_store_get(s, a, key, &text, e) &&
           (!text || slice_int(SLICE(text), 0, INT64_MAX, number) ||
            sql_store_fail_for_good(s, e, "the state has an invalid row %s", key));
}

static bool put_number(struct sql_store *s, struct arena *a, const char *key, int64_t number,
                       struct sql_error *e)
{
    return sql_store_put(s, key, number ? arena_printf(a, "%" PRId64, number) : NULL, e);
}

struct unread_ranges {
    VECTOR(struct sql_range);
};

/* Adds a range of offsets in which a lost tombstone would matter. A range from offset 0 doesn't count,
 * because the query then has no key yet that a tombstone could delete. */
static void add_unread(struct arena *a, struct unread_ranges *unread, struct sql_range range)
{
    if (range.start > 0 && range.start < range.end)
        *vector_add(a, unread) = range;
}

/* Sets *loss to a description if the `unread` ranges may have lost a tombstone, and else to NULL. That is so
 * if a tombstone of the age `age_ms`, which no record in the ranges exceeds, can have expired, and an offset
 * is missing that no accepted gap covers. */
static bool find_lost_tombstones(struct sql_store *s, struct arena *a, int input, const char *topic,
                                 const struct unread_ranges *unread, int64_t age_ms, const char **loss,
                                 struct sql_error *e)
{
    bool may_expire = false;

    *loss = NULL;
    if (unread->n > 0 && !sql_cluster_may_expire_tombstones(s->cluster, a, topic, age_ms, &may_expire, e))
        return false;
    for (int i = 0; may_expire && !*loss && i < unread->n; i++) {
        struct sql_range range = unread->v[i];
        int64_t accepted;
        bool has_all;

        if (!load_number(s, a, arena_printf(a, ACCEPTED_KEY, input, range.partition), &accepted, e))
            return false;
        range.start = max(range.start, accepted);
        if (!sql_cluster_has_all_offsets(s->cluster, topic, range, &has_all, e))
            return false;
        if (!has_all)
            *loss = arena_printf(
                a,
                "compaction has removed unread records of %s while the query was behind for longer than "
                "the topic's delete.retention.ms. If tombstones were among them, their keys stay in the "
                "query's state and results until they are deleted again",
                topic);
    }
    return true;
}

/* Adds a loss to the gap if compaction may have removed tombstones of this table that a starting query hasn't
 * read. Call it after find_losses(). */
static bool check_tombstones(struct gap *g, struct sql_store *s, int input, struct input *in,
                             struct sql_error *e)
{
    struct unread_ranges unread = {0};
    const char *loss;
    int64_t complete_ms;

    if (!load_number(s, g->arena, arena_printf(g->arena, COMPLETE_KEY, input), &complete_ms, e))
        return false;
    for (int i = 0; complete_ms && !in->is_new && i < in->behind.n; i++)
        add_unread(g->arena, &unread, (struct sql_range){i, in->behind.v[i].next_offset, in->ends.v[i]});
    if (!find_lost_tombstones(s, g->arena, input, in->topic, &unread,
                              sql_cluster_wall_ms(g->cluster) - complete_ms, &loss, e))
        return false;
    in->may_lack_tombstones = loss != NULL;
    if (loss) {
        add_loss(g, "%s", loss);
        add_to_hash(g, SLICE("tombstones"));
    }
    return true;
}

/* Notes in the store that the user has accepted the table's lost tombstones. That covers all offsets that the
 * table has now, so that a short delete.retention.ms doesn't stop the query again while it catches up. A new
 * topic starts with nothing accepted. */
static bool accept_tombstones(struct sql_store *s, struct arena *a, int input, const struct input *in,
                              struct sql_error *e)
{
    if (!in->may_lack_tombstones && !in->is_new)
        return true;
    for (int i = 0; i < max(in->ends.n, in->positions->n); i++)
        if (!put_number(s, a, arena_printf(a, ACCEPTED_KEY, input, i),
                        in->is_new || i >= in->ends.n ? 0 : in->ends.v[i], e))
            return false;
    return put_number(s, a, arena_printf(a, COMPLETE_KEY, input), sql_cluster_wall_ms(s->cluster), e);
}

/* The check runs after the records were read, which is safe: an offset that exists now also existed then. */
bool sql_gap_watch_tombstones(struct sql_store *s, struct arena *a, int input, const char *topic,
                              const struct sql_positions *saved, const struct sql_merge *merge,
                              struct sql_error *e)
{
    const struct sql_positions current = sql_merge_positions(merge, a, input);
    const int64_t now_ms = sql_cluster_wall_ms(s->cluster);
    const int64_t complete_ms = sql_merge_complete_ms(merge, input);
    const char *key = arena_printf(a, COMPLETE_KEY, input);
    const char *loss = NULL;
    struct unread_ranges passed = {0};
    bool has_begun = false;
    int64_t stored_ms;

    for (int i = 0; i < current.n; i++) {
        has_begun |= current.v[i].next_offset > 0;
        if (i < saved->n)
            add_unread(a, &passed, (struct sql_range){i, saved->v[i].next_offset, current.v[i].next_offset});
    }
    if (!load_number(s, a, key, &stored_ms, e))
        return false;
    if (!stored_ms)
        return !has_begun || put_number(s, a, key, now_ms, e);
    if (now_ms - stored_ms >= CURRENT_MS &&
        !find_lost_tombstones(s, a, input, topic, &passed, now_ms - stored_ms, &loss, e))
        return false;
    if (loss)
        return fail_until_restart(e, loss);

    /* A query that has read nothing new renews the time only seldom, because that costs a commit. */
    const int64_t renewal_ms = passed.n > 0 ? 1 : IDLE_RENEWAL_MS;
    if (complete_ms - stored_ms < renewal_ms)
        return true;
    return put_number(s, a, key, complete_ms, e);
}

/* ---- results ---- */

/* Adds a loss to the gap if the results' topic was created again after the query had written to it. Also
 * changes the store's rows to describe the present topic. Those changes are committed only if there is no
 * gap, or if the gap is accepted. */
static bool check_results(struct gap *g, struct sql_gap_check *c, struct sql_error *e)
{
    const struct sql_source *sink = c->log->query->sink;
    const bool has_id = !uuid_is_zero(c->results_id.uuid);
    char id[UUID_TEXT_LEN + 1];
    struct sql_offsets ends;
    const char *stored;
    int64_t lost;

    uuid_text(c->results_id.uuid, id);
    if (!sql_store_get(c->store, c->arena, RESULTS_KEY, &stored, e) ||
        !load_number(c->store, c->arena, LOST_KEY, &lost, e) ||
        !sql_cluster_list_offsets(g->cluster, c->arena, sink->topic, SQL_LAST_STABLE, &ends, e))
        return false;

    if (has_id && stored && strcmp(id, stored) == 0)
        return true;
    if (has_id && !sql_store_put(c->store, RESULTS_KEY, id, e))
        return false;

    const bool has_other_id = has_id && stored && !c->results_id.may_be_restored;
    const bool was_never_written = ends.n > 0 && ends.sum == 0;
    const bool is_new = has_other_id || was_never_written;

    if (!is_new || c->written == lost)
        return true;
    add_loss(
        g, "the topic %s was deleted and created again, so it lacks the results that the query has written%s",
        sink->topic, sink->is_table ? "; a key comes back only with its next change" : "");
    add_to_hash(g, SLICE(id));
    return put_number(c->store, c->arena, LOST_KEY, c->written, e) &&
           sql_store_put(c->store, SQL_PARTITIONS_KEY, NULL, e);
}

/* ---- naming and accepting ---- */

/* Looks up the id of the input's topic, and compares it with the stored id to set in->identity. */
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

/* Adds the input's positions and its topic's fate to the gap's name (invariant 1). Numbers are hashed as
 * text, so that servers of any byte order agree. */
static void add_to_name(struct gap *g, const struct input *in, struct uuid id)
{
    if (in->is_new)
        add_to_hash(g, slice_of(id.b, sizeof(id.b)));
    else
        add_to_hash(
            g, SLICE(arena_printf(g->arena, "%d partitions remain", min(in->behind.n, in->positions->n))));
    each (position, *in->positions)
        add_to_hash(g, SLICE(arena_printf(g->arena, "%" PRId64 " %" PRIx64, position->next_offset,
                                          position->last_hash)));
}

/* Moves the query's positions past the gap, and records the gap in the processing log and in the store, all
 * in one transaction (invariant 2). */
static bool accept_gap(struct sql_gap_check *c, const struct gap *g, const struct input *inputs,
                       struct sql_error *e)
{
    const struct sql_definition *d = c->log->query;
    struct sql_output *output = c->store->output;
    const char *accepted = arena_printf(c->arena, "accepted the gap '%s'", d->accepted_gap);
    const char *newest = arena_printf(c->arena, "'%s': %s", d->accepted_gap, describe_gap(g));

    for (int i = 0; i < d->inputs.n; i++) {
        if (!sql_positions_replace(c->store, c->arena, i, c->positions[i].n, &inputs[i].behind, e))
            return false;
        if (inputs[i].is_new && !sql_positions_put_id(c->store, c->arena, i, c->topic_ids[i], e))
            return false;
        if (d->inputs.v[i]->is_table && !accept_tombstones(c->store, c->arena, i, &inputs[i], e))
            return false;
        c->positions[i] = inputs[i].behind;
    }
    each_value (loss, g->losses)
        sql_processing_log_add(c->log, SQL_PROBLEM_GAP, NULL,
                               arena_printf(c->arena, "%s: %s", accepted, loss));
    if (c->accepted)
        c->accepted =
            arena_printf(c->arena, "%s. Before that, %.*s", newest, ACCEPTED_BYTES_MAX, c->accepted);
    else
        c->accepted = newest;
    if (!sql_store_put(c->store, GAPS_KEY, c->accepted, e) ||
        !sql_processing_log_send(c->log, c->store->writer, e) || !sql_store_commit(c->store, e))
        return false;
    output->notice(output, arena_printf(c->arena, "%s: %s: %s", d->id, accepted, describe_gap(g)));
    return true;
}

bool sql_gap_settle(struct sql_gap_check *c, struct sql_error *e)
{
    const struct sql_definition *d = c->log->query;
    struct input *inputs = arena_array(c->arena, struct input, d->inputs.n);
    struct gap g = {.cluster = c->store->cluster, .arena = c->arena};

    if (!sql_store_get(c->store, c->arena, GAPS_KEY, &c->accepted, e))
        return false;
    g.hash = map_hash(0, SLICE(c->accepted ?: d->state_topic));
    for (int i = 0; i < d->inputs.n; i++) {
        inputs[i] = (struct input){.topic = d->inputs.v[i]->topic, .positions = &c->positions[i]};
        if (!identify_topic(c, i, &inputs[i], e) || !find_losses(&g, &inputs[i], e) ||
            (d->inputs.v[i]->is_table && !check_tombstones(&g, c->store, i, &inputs[i], e)))
            return false;
        add_to_name(&g, &inputs[i], c->topic_ids[i]);
    }
    if (!check_results(&g, c, e))
        return false;
    if (g.losses.n == 0)
        return true;

    const char *name = arena_printf(c->arena, "%0*" PRIx32, SQL_GAP_NAME_LEN, (uint32_t)g.hash);

    if (d->accepted_gap && strcmp(d->accepted_gap, name) == 0)
        return accept_gap(c, &g, inputs, e);
    return sql_store_fail_for_good(
        c->store, e, "%s. To go on and keep the state, %s: RESUME %s ACCEPT GAP '%s'", describe_gap(&g),
        c->is_in_catalog ? "run" : "append to the file", d->id, name);
}
