/* The board's record has the JSON of assignment.c as its value. That is no status report, so readers of
 * reports skip the record. */
#include "sql/service/board.h"
#include "base/text/text.h"

enum { WAIT_MS = 100, FIRST_READ_MS = 30000 };

struct sql_board {
    struct sql_cluster *cluster;
    struct sql_reporter *reporter;
    struct arena arena;
    const char *service_id, *topic, *key;
    struct sql_reader *reader; /* NULL before the first read, and after a failure */
    struct bytes last;         /* the latest assignment that was read */
    /* The assignment that this member has written last. The member builds on it before the record comes back
     * from the topic. After `sent_until_ms`, the record counts as lost. */
    struct bytes sent;
    int64_t sent_until_ms;
};

struct sql_board *sql_board_new(struct heap *heap, struct sql_cluster *c, struct sql_reporter *reporter,
                                const char *service_id, const char *group)
{
    struct sql_board *b = heap_alloc(heap, sizeof(*b));

    *b = (struct sql_board){
        .cluster = c, .reporter = reporter, .service_id = service_id, .last.heap = heap, .sent.heap = heap};
    arena_init(&b->arena, heap, SIZE_MAX);
    b->topic = sql_report_topic(&b->arena, service_id);
    b->key = arena_printf(&b->arena, "#assignment %s", group);
    return b;
}

void sql_board_drop(struct sql_board *b)
{
    struct heap *heap = b->arena.heap;

    sql_reader_close(b->reader);
    bytes_drop(&b->last);
    bytes_drop(&b->sent);
    arena_drop(&b->arena);
    heap_free(heap, b);
}

/* Reads the records that the reader has now, and keeps the last assignment among them. Returns the reader's
 * first result that is no record. */
static enum sql_read take_records(struct sql_board *b, struct sql_error *e)
{
    struct sql_record record;
    enum sql_read read;

    while ((read = sql_reader_next(b->reader, &record, e)) == SQL_READ_RECORD)
        if (slice_is(record.key, b->key)) {
            b->last.len = 0;
            bytes_add(&b->last, record.value.p, record.value.len);
            if (slice_eq(record.value, bytes_slice(&b->sent)))
                b->sent_until_ms = 0;
        }
    return read;
}

/* Opens the reader, and waits until it has read the whole topic, so that no member acts on an outdated
 * assignment. */
static bool read_from_start(struct sql_board *b, struct arena *a, struct sql_error *e)
{
    const int64_t deadline_ms = sql_cluster_monotonic_ms(b->cluster) + FIRST_READ_MS;
    struct sql_range range = {.end = SQL_NO_END};
    enum sql_read read;

    if (!sql_reports_create_topic(b->cluster, a, b->service_id, e) ||
        !sql_cluster_find_offsets(b->cluster, b->topic, 1, SQL_LOG_START, &range.start, e))
        return false;
    b->reader = sql_reader_open(b->cluster, b->topic, &range, 1, e);
    if (!b->reader)
        return false;
    while ((read = take_records(b, e)) == SQL_READ_WAIT) {
        if (sql_cluster_is_interrupted(b->cluster))
            return sql_fail_interrupted(e);
        if (sql_cluster_monotonic_ms(b->cluster) > deadline_ms)
            return sql_fail(e, "the topic %s can't be read to its end", b->topic);
        sql_cluster_wait(b->cluster, WAIT_MS);
    }
    return read != SQL_READ_FAILED;
}

static bool read_news(struct sql_board *b, struct sql_error *e)
{
    enum sql_read read;

    while ((read = take_records(b, e)) == SQL_READ_CAUGHT_UP)
        continue;
    return read != SQL_READ_FAILED;
}

static struct slice get_newest(const struct sql_board *b)
{
    return bytes_slice(sql_cluster_monotonic_ms(b->cluster) < b->sent_until_ms ? &b->sent : &b->last);
}

bool sql_board_read(struct sql_board *b, struct arena *a, struct sql_assignment *last, struct sql_error *e)
{
    bool ok;

    if (b->reader)
        ok = read_news(b, e);
    else
        ok = read_from_start(b, a, e);
    if (ok) {
        *last = sql_assignment_load(a, get_newest(b));
        return true;
    }
    sql_reader_close(b->reader);
    b->reader = NULL;
    return false;
}

/* The first member writes the assignment for all. */
static bool is_writer(const struct sql_assignment *assignment, const char *member_id)
{
    return assignment->members.n > 0 && strcmp(assignment->members.v[0], member_id) == 0;
}

void sql_board_post(struct sql_board *b, const char *member_id, const struct sql_assignment *next)
{
    struct bytes text = {.heap = b->arena.heap};

    if (!is_writer(next, member_id))
        return;
    sql_assignment_save(&text, next);
    if (slice_eq(bytes_slice(&text), get_newest(b))) {
        bytes_drop(&text);
        return;
    }
    sql_reporter_send_record(b->reporter, b->key, bytes_slice(&text));
    bytes_drop(&b->sent);
    b->sent = text;
    b->sent_until_ms = sql_cluster_monotonic_ms(b->cluster) + SQL_REPORT_INTERVAL_MS;
}
