/* In the query's state, partition P of input I has the row "#position I P". The row's value is next_offset
 * and last_offset in decimal, and last_hash in hex, with blanks between them. The row "#topic I" has the id
 * of the input's topic, in base64url; that row is missing if no id was ever known. */
#include "sql/running/positions.h"
#include <inttypes.h>
#include <stdio.h>

#define POSITION_KEY "#position %d %d"
#define TOPIC_KEY    "#topic %d"

bool sql_positions_load_id(struct sql_store *s, struct arena *a, int input, struct uuid *id,
                           struct sql_error *e)
{
    const char *text;

    *id = (struct uuid){0};
    return sql_store_get(s, a, arena_printf(a, TOPIC_KEY, input), &text, e) &&
           (!text || uuid_parse(SLICE(text), id) ||
            sql_store_fail_for_good(s, e, "the state has an invalid topic id"));
}

bool sql_positions_put_id(struct sql_store *s, struct arena *a, int input, struct uuid id,
                          struct sql_error *e)
{
    char text[UUID_TEXT_LEN + 1];

    uuid_text(id, text);
    return sql_store_put(s, arena_printf(a, TOPIC_KEY, input), uuid_is_zero(id) ? NULL : text, e);
}

bool sql_positions_confirm_id(struct sql_store *s, struct arena *a, int input, const char *topic,
                              struct uuid id, struct sql_error *e)
{
    struct sql_topic_id now;
    struct uuid stored;

    if (!sql_positions_load_id(s, a, input, &stored, e) ||
        !sql_cluster_find_topic_id(s->cluster, topic, SQL_ANY_BROKER, &now, e))
        return false;
    if (!uuid_is_zero(now.uuid) && !uuid_eq(now.uuid, id)) {
        sql_fail(e, "the topic %s has a new id", topic);
        e->retriable = true; /* The next start decides from the committed state whether this is a gap. */
        return false;
    }
    return uuid_is_zero(id) || uuid_eq(stored, id) || sql_positions_put_id(s, a, input, id, e);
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

bool sql_positions_replace(struct sql_store *s, struct arena *a, int input, int n_before,
                           const struct sql_positions *positions, struct sql_error *e)
{
    for (int i = positions->n; i < n_before; i++)
        if (!sql_store_put(s, arena_printf(a, POSITION_KEY, input, i), NULL, e))
            return false;
    return sql_positions_save(s, a, input, positions, &(struct sql_positions){0}, e);
}
