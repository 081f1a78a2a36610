/* Partition P of input I has the row "#position I P". Its value is next_offset and last_offset in decimal, and last_hash in hex, with blanks between
 * them. The row "#topic I" has the id of their topic, in base64url. It is missing if no id was ever known. */
#include "sql/running/positions.h"
#include <inttypes.h>
#include <stdio.h>

#define POSITION_KEY "#position %d %d"
#define TOPIC_KEY    "#topic %d"

static bool fail_replaced(const struct sql_store *s, const char *topic, struct sql_error *e)
{
    return sql_store_fail_for_good(s, e,
                                   "the topic %s no longer has the records that the query has read; it "
                                   "may have been deleted and created again",
                                   topic);
}

static bool load_id(struct sql_store *s, struct arena *a, int input, struct uuid *id, struct sql_error *e)
{
    const char *text;

    *id = (struct uuid){0};
    return sql_store_get(s, a, arena_printf(a, TOPIC_KEY, input), &text, e) &&
           (!text || uuid_parse(SLICE(text), id) ||
            sql_store_fail_for_good(s, e, "the state has an invalid topic id"));
}

bool sql_positions_find_id(struct sql_store *s, struct arena *a, int input, const char *topic,
                           const struct sql_positions *positions, struct uuid *id, struct sql_error *e)
{
    struct sql_topic_id now;
    struct uuid stored;

    if (!load_id(s, a, input, &stored, e) ||
        !sql_cluster_find_topic_id(s->cluster, topic, SQL_ANY_BROKER, &now, e))
        return false;
    *id = now.uuid;
    if (uuid_is_zero(stored) || uuid_is_zero(*id) || uuid_eq(stored, *id) || now.may_be_restored)
        return true;
    for (int i = 0; i < positions->n; i++)
        if (positions->v[i].next_offset > 0)
            return fail_replaced(s, topic, e);
    return true;
}

bool sql_positions_confirm_id(struct sql_store *s, struct arena *a, int input, const char *topic,
                              struct uuid id, struct sql_error *e)
{
    struct sql_topic_id now;
    struct uuid stored;
    char text[UUID_TEXT_LEN + 1];

    if (!load_id(s, a, input, &stored, e) ||
        !sql_cluster_find_topic_id(s->cluster, topic, SQL_ANY_BROKER, &now, e))
        return false;
    if (!uuid_is_zero(now.uuid) && !uuid_eq(now.uuid, id)) {
        sql_fail(e, "the topic %s has a new id", topic);
        e->retriable = true; /* the next start decides, from what is committed */
        return false;
    }
    uuid_text(id, text);
    return uuid_is_zero(id) || uuid_eq(stored, id) ||
           sql_store_put(s, arena_printf(a, TOPIC_KEY, input), text, e);
}

/* Where ids can't decide, the last record that was read in each partition identifies the topic. */
static bool check_last_records(struct sql_store *s, const char *topic, const struct sql_positions *positions,
                               const struct sql_range *ranges, struct sql_error *e)
{
    struct sql_reader *reader = sql_reader_open(s->cluster, topic, ranges, positions->n, e);
    struct sql_record record;
    enum sql_read read = SQL_READ_FAILED;

    while (reader && (read = sql_read_record(s->cluster, reader, &record, e)) == SQL_READ_RECORD)
        if (sql_record_hash(&record) != positions->v[record.partition].last_hash)
            break;
    sql_reader_close(reader);
    return read == SQL_READ_RECORD ? fail_replaced(s, topic, e) : read == SQL_READ_END;
}

bool sql_positions_check(struct sql_store *s, struct arena *a, const char *topic,
                         const struct sql_positions *positions, struct sql_error *e)
{
    const int n = positions->n;
    int64_t *starts = arena_alloc(a, n * sizeof(*starts)), *ends = arena_alloc(a, n * sizeof(*ends));
    struct sql_range *last_records = arena_alloc(a, n * sizeof(*last_records));
    int32_t partitions;

    if (n == 0)
        return true;
    if (!sql_cluster_count_partitions(s->cluster, topic, &partitions, e))
        return false;
    if (partitions < n)
        return fail_replaced(s, topic, e);
    if (!sql_cluster_find_offsets(s->cluster, topic, n, SQL_LOG_START, starts, e) ||
        !sql_cluster_find_offsets(s->cluster, topic, n, SQL_LAST_STABLE, ends, e))
        return false;
    for (int i = 0; i < n; i++) {
        const struct sql_position *p = &positions->v[i];

        if (p->last_offset >= ends[i])
            return fail_replaced(s, topic, e);
        if (p->next_offset < starts[i])
            return sql_store_fail_for_good(s, e,
                                           "the offsets %" PRId64 " to %" PRId64 " of partition %d of %s "
                                           "were deleted before the query could read them",
                                           p->next_offset, starts[i] - 1, i, topic);
        last_records[i] = (struct sql_range){.partition = i};
        if (p->last_offset >= starts[i])
            last_records[i] = (struct sql_range){i, p->last_offset, p->last_offset + 1};
    }
    return check_last_records(s, topic, positions, last_records, e);
}

bool sql_positions_load(struct sql_store *s, struct arena *a, int input, struct sql_positions *saved,
                        struct sql_error *e)
{
    const char *text;

    *saved = (struct sql_positions){0};
    while (sql_store_get(s, a, arena_printf(a, POSITION_KEY, input, saved->n), &text, e)) {
        if (!text)
            return true;

        struct sql_position *p = vector_add(a, saved);

        if (sscanf(text, "%" SCNd64 " %" SCNd64 " %" SCNx64, &p->next_offset, &p->last_offset,
                   &p->last_hash) != 3)
            return sql_store_fail_for_good(s, e, "the state has an invalid position");
    }
    return false;
}

bool sql_positions_save(struct sql_store *s, struct arena *a, int input, const struct sql_positions *current,
                        struct sql_positions *saved, struct sql_error *e)
{
    bool ok = true;

    for (int i = 0; ok && i < current->n; i++) {
        const struct sql_position *p = &current->v[i];
        char key[40], value[64];

        if (i == saved->n)
            vector_add(a, saved);
        else if (saved->v[i].next_offset == p->next_offset)
            continue;
        saved->v[i] = *p;
        snprintf(key, sizeof(key), POSITION_KEY, input, i);
        snprintf(value, sizeof(value), "%" PRId64 " %" PRId64 " %" PRIx64, p->next_offset, p->last_offset,
                 p->last_hash);
        ok = sql_store_put(s, key, value, e);
    }
    return ok;
}
