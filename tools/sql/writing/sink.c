#include "tools/sql/writing/sink.h"
#include "tools/sql/common/value_text.h"
#include "tools/sql/tables/scan.h"

#define HAS_RESULTS "#has results" /* an empty row of the store */

/* Sets the range of the result's columns that come from `*`. It may be empty. */
static bool find_stars(const struct sql_select *select, int n_columns, int *start, int *end,
                       struct sql_error *e)
{
    *start = *end = 0;
    for (int i = 0; i < select->columns.n; i++) {
        if (!select->columns.v[i].is_star)
            continue;
        if (*end == 0)
            *start = i;
        else if (!select->columns.v[i - 1].is_star)
            return sql_fail_at(e, select->columns.v[i].text, "put this * directly after the other one");
        *end = n_columns - (select->columns.n - 1 - i);
    }
    return true;
}

bool sql_sink_init(struct sql_sink *sink, struct arena *a, const struct sql_statement *statement,
                   const struct sql_continuous_info *info, bool copies_value, struct sql_error *e)
{
    const struct sql_topic_properties *properties = &statement->properties;
    const struct slice place = statement->name_text;
    int stars_start, stars_end;

    if (statement->is_table && !info->has_groups)
        return sql_fail_at(e, place,
                           "this query has no GROUP BY, so its result is a stream; use CREATE STREAM");
    if (!statement->is_table && info->has_groups)
        return sql_fail_at(e, place, "this query aggregates, so its result is a table; use CREATE TABLE");
    if (!find_stars(&statement->select, info->result.n_columns, &stars_start, &stars_end, e))
        return false;
    sink->encoder =
        (struct sql_encoder){.delimiter = properties->is_delimited ? properties->value_delimiter : 0};
    sink->copies_value = copies_value;
    sink->n_keys = info->n_keys;
    sink->key_type = NULL;
    sink->has_written = false;
    for (int i = 0; i < info->result.n_columns && !copies_value; i++) {
        const struct sql_result_column *column = &info->result.columns[i];
        const enum sql_role role = sql_role_of(column->name);
        const bool is_table_key = role == SQL_ROLE_KEY && info->has_groups;

        if ((role != SQL_ROLE_FIELD && role != SQL_ROLE_VALUE && i >= stars_start && i < stars_end) ||
            (is_table_key && column->is_key && info->n_keys == 1))
            continue;
        if (is_table_key || role == SQL_ROLE_PARTITION)
            return sql_fail_at(e, place,
                               "each result has a %s of its own; give that column another name with AS",
                               column->name);
        *vector_add(a, &sink->encoder.columns) =
            (struct sql_encoder_column){.name = column->name, .role = role, .index = i};
    }
    return sql_encoder_check(&sink->encoder, place, e);
}

bool sql_sink_check_topic(struct sql_sink *sink, struct sql_database *d, bool is_new_query,
                          struct sql_error *e)
{
    struct sql_ranges ranges = {0};
    const char *has_results = NULL;
    bool was_written = false;
    int32_t partitions;

    if (!sql_cluster_count_partitions(d->cluster, sink->topic, &partitions, e) ||
        (partitions > 0 && !sql_ranges_find(d, sink->topic, &ranges, e)) ||
        (sink->store->db && !sql_store_get(sink->store, &d->arena, HAS_RESULTS, &has_results, e)))
        return false;
    for (int i = 0; i < ranges.n; i++)
        was_written |= ranges.v[i].end > 0;
    if (is_new_query && sql_ranges_size(&ranges) > 0)
        return sql_fail(
            e,
            "the topic %s has records already, and %s has no state that belongs to them. Write to another "
            "topic, or delete both to start over",
            sink->topic, sink->store->topic);
    if (!is_new_query && (partitions == 0 || (has_results && !was_written)))
        return sql_store_fail_for_good(sink->store, e, "the topic of the results was deleted");
    return true;
}

/* ---- the keys of a table ----
 *
 * Consumers expect the key 7 or acme for a group with that one value. But different groups need different keys, and the number 7 isn't
 * the text '7'. So only the values of one type are written plainly: that of the first group, which the store has in "#key type". Every
 * other group has a JSON array of its values as its key. */

#define KEY_TYPE "#key type"

/* NULL: the value is never written plainly. */
static const char *get_key_type(const struct sql_value *value)
{
    if (value->type == SQL_INTEGER || value->type == SQL_REAL || value->type == SQL_BOOLEAN)
        return "number";
    if (value->type == SQL_NULL || (value->bytes.len > 0 && value->bytes.p[0] == '['))
        return NULL;
    return value->type == SQL_BLOB ? "blob" : "text";
}

static bool encode_group(struct sql_sink *sink, const struct sql_value *values, struct slice *key,
                         struct sql_error *e)
{
    const char *type = sink->n_keys == 1 ? get_key_type(&values[0]) : NULL, *stored;
    struct bytes array = {.heap = sink->scratch->heap};
    struct json json = {.out = &array};

    if (type && !sink->key_type) {
        if (!sql_store_get(sink->store, sink->scratch, KEY_TYPE, &stored, e) ||
            (!stored && !sql_store_put(sink->store, KEY_TYPE, type, e)))
            return false;
        if (!stored || strcmp(stored, type) == 0)
            sink->key_type = type;
    }
    if (type && sink->key_type && strcmp(type, sink->key_type) == 0) {
        *key = sql_encode_bytes(sink->scratch, &values[0]);
        return true;
    }
    json_open(&json, NULL, '[');
    for (int i = 0; i < sink->n_keys; i++)
        sql_value_print_json(&json, NULL, &values[i]);
    json_close(&json, ']');
    *key = arena_copy(sink->scratch, bytes_slice(&array));
    bytes_drop(&array);
    return true;
}

bool sql_sink_write(void *arg, const struct sql_change *change, struct sql_error *e)
{
    struct sql_sink *sink = arg;
    const struct sql_record *input = change->record;
    struct sql_record record = {.partition = -1, .timestamp = change->timestamp};

    if (!sink->has_written && !sql_store_put(sink->store, HAS_RESULTS, "", e))
        return false;
    sink->has_written = true;
    arena_reset(sink->scratch);
    if (input) {
        record = *input;
        if (input->partition >= sink->same_partitions || sql_encoder_has_role(&sink->encoder, SQL_ROLE_KEY))
            record.partition = -1;
    } else if (!encode_group(sink, change->keys, &record.key, e)) {
        return false;
    }
    if (!sink->copies_value)
        record.value = change->row.is_deleted ? SLICE_NULL : SLICE("{}");
    return (change->row.is_deleted ||
            sql_encode(&sink->encoder, sink->scratch, change->row.values, &record, e)) &&
           sql_writer_send(sink->store->writer, sink->topic, &record, e);
}
