/* PRINT: a topic's records as text, or else as hexadecimal digits. */
#include "sql/formats/codec.h"
#include "sql/statements/statements.h"
#include <stdio.h>

enum { PROGRESS_MS = 100 };

struct printer {
    struct sql_run *run;
    struct sql_decoder *decoder;
    struct arena scratch;
};

static struct sql_value text_or_hex(struct arena *a, struct sql_value text, struct slice bytes)
{
    if (text.kind != SQL_NULL || !bytes.p)
        return text;

    char *hex = strcpy(arena_alloc(a, 2 * bytes.len + sizeof("0x")), "0x");

    for (size_t i = 0; i < bytes.len; i++)
        sprintf(hex + 2 + 2 * i, "%02x", bytes.p[i]);
    return SQL_BYTES_VALUE(SQL_STRING, SLICE(hex));
}

/* A record that can't be decoded is printed too, in hexadecimal digits. Only an interruption fails. */
static bool print_record(struct printer *p, const struct sql_record *record)
{
    struct sql_run *r = p->run;
    struct sql_value decoded[SQL_PSEUDO_COLUMNS] = {0};
    bool is_tombstone;

    arena_reset(&p->scratch);
    if (!sql_decode(p->decoder, record, &p->scratch, decoded, &is_tombstone, r->e) && r->e->interrupted)
        return false;

    const struct sql_value values[] = {
        SQL_INTEGER_VALUE(SQL_BIGINT, record->timestamp),
        SQL_INTEGER_VALUE(SQL_INTEGER, record->partition),
        SQL_INTEGER_VALUE(SQL_BIGINT, record->offset),
        text_or_hex(&p->scratch, decoded[SQL_ROWKEY_TEXT], record->key),
        text_or_hex(&p->scratch, decoded[SQL_ROWVALUE_TEXT], record->value),
    };

    r->output->row(r->output, &(struct sql_row){.values = values});
    return true;
}

/* Prints every INTERVALth record, until the LIMIT is reached or the user interrupts. */
static bool print_records(struct printer *p, struct sql_reader *reader)
{
    struct sql_run *r = p->run;
    const int64_t interval = r->statement->interval > 0 ? r->statement->interval : 1;
    struct sql_progress progress = {.total = -1};

    for (int64_t printed = 0, due_ms = 0; printed != r->statement->limit;) {
        struct sql_record record;
        const enum sql_read read = sql_reader_next(reader, &record, r->e);

        if (read == SQL_READ_FAILED || read == SQL_READ_END)
            return read == SQL_READ_END;
        if (sql_cluster_is_interrupted(r->cluster))
            return sql_fail_interrupted(r->e);
        if (read == SQL_READ_RECORD && progress.records++ % interval == 0) {
            if (!print_record(p, &record))
                return false;
            printed++;
        }
        if (read == SQL_READ_WAIT || sql_cluster_monotonic_ms(r->cluster) >= due_ms) {
            r->output->progress(r->output, &progress);
            due_ms = sql_cluster_monotonic_ms(r->cluster) + PROGRESS_MS;
        }
        if (read == SQL_READ_WAIT)
            sql_cluster_wait(r->cluster, PROGRESS_MS);
    }
    return true;
}

static struct sql_reader *open_reader(struct sql_run *r, const char *topic)
{
    VECTOR(struct sql_range) ranges = {0};
    struct sql_offsets starts;

    if (!sql_cluster_list_offsets(r->cluster, r->arena, topic,
                                  r->statement->from_beginning ? SQL_LOG_START : SQL_LAST_STABLE, &starts,
                                  r->e))
        return NULL;
    for (int32_t i = 0; i < starts.n; i++)
        *vector_add(r->arena, &ranges) = (struct sql_range){i, starts.v[i], SQL_NO_END};
    return sql_reader_open(r->cluster, topic, ranges.v, ranges.n, r->e);
}

bool sql_run_print(struct sql_run *r)
{
    const struct sql_result_column columns[] = {
        {"ROWTIME", sql_type_of(SQL_BIGINT), .is_time = true},
        {"ROWPARTITION", .type = sql_type_of(SQL_INTEGER)},
        {"ROWOFFSET", .type = sql_type_of(SQL_BIGINT)},
        {"KEY", .type = sql_type_of(SQL_STRING)},
        {"VALUE", .type = sql_type_of(SQL_STRING)},
    };
    const struct sql_result result = {columns, sizeof(columns) / sizeof(*columns), .is_continuous = true};
    const bool is_used[SQL_PSEUDO_COLUMNS] = {[SQL_ROWKEY_TEXT] = true, [SQL_ROWVALUE_TEXT] = true};
    const char *topic = sql_find_topic(r, r->statement->name);
    const struct sql_source source = {
        .name = topic, .topic = topic, .is_undeclared = true, .shows_tombstones = true};

    if (!topic || !sql_check_right(r, SQL_RIGHT_READ, topic))
        return false;
    struct sql_reader *reader = open_reader(r, topic);

    if (!reader)
        return false;

    struct printer p = {.run = r, .decoder = sql_decoder_new(r->session->heap, r->cluster, &source, is_used)};

    arena_init(&p.scratch, r->session->heap, SIZE_MAX);
    r->output->begin(r->output, &result);
    const bool ok = print_records(&p, reader);
    r->output->end(r->output);
    arena_drop(&p.scratch);
    sql_decoder_drop(p.decoder);
    sql_reader_close(reader);
    return ok;
}
