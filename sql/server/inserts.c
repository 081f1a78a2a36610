/* POST /inserts-stream: the first line of the body names a stream or a table, and each further line is a row.
 * The response acknowledges each row once the brokers have acknowledged it. The response ends with the body,
 * or with the first row that fails.
 *
 * The rows that have arrived together are one INSERT. So each batch finds the target and checks the caller's
 * rights anew.
 *
 * While the body goes on, nothing here waits for the client to read. Many clients read only after they have
 * sent all, and with HTTP/2 the client's permission to send more may be queued behind its rows.
 * Acknowledgements that wait take no memory, because a count stands for them. */
#include "base/text/text.h"
#include "sql/server/rest.h"

enum {
    BATCH_ROWS = 1000,
    PIECE_ROWS = 2000, /* The acknowledgements of so many rows have about HTTP_PIECE bytes. */
    /* A request whose body ends within this time is an ordinary one, like that for a single row. Any other
     * request takes a place among the push queries. */
    ENDLESS_AFTER_MS = SQL_BODY_WAIT_MS,
};

struct inserts {
    struct sql_job *job;
    struct bytes input;
    struct slice unread; /* the part of `input` that isn't inserted yet */
    bool has_all_input;
    struct slice target;
    bool is_array; /* The response is one JSON array, and not a line for each row. */
    int64_t n_written, n_acknowledged;
    struct sql_error error;
    bool lacks_place; /* The request was ended because too many endless requests are running. */
};

/* ---- the response ---- */

static struct json open_item(struct inserts *in, const char *status)
{
    struct json j = {.out = &in->job->out};

    if (in->is_array)
        bytes_printf(j.out, in->n_acknowledged == 0 ? "[" : ",");
    json_open(&j, NULL, '{');
    json_str(&j, "status", status);
    json_int(&j, "seq", in->n_acknowledged);
    return j;
}

static void close_item(const struct inserts *in, struct json *j)
{
    json_close(j, '}');
    if (!in->is_array)
        bytes_add(j->out, "\n", 1);
}

static bool owes_acknowledgements(const struct inserts *in)
{
    return in->n_acknowledged < in->n_written;
}

static void send_acknowledgements(struct inserts *in)
{
    for (int i = 0; i < PIECE_ROWS && owes_acknowledgements(in); i++, in->n_acknowledged++) {
        struct json j = open_item(in, "ok");

        close_item(in, &j);
    }
    sql_job_flush(in->job);
}

static void acknowledge_without_waiting(struct inserts *in)
{
    while (owes_acknowledgements(in) && !sql_job_is_client_behind(in->job))
        send_acknowledgements(in);
    sql_job_flush(in->job);
}

/* Turns in->error into a REST error. `code` is used if the error is neither a denial nor retriable. */
static struct sql_rest_error describe_error(struct inserts *in, int code)
{
    struct sql_rest_error error = sql_rest_describe_error(in->job, &in->error, SLICE_NULL);

    if (error.code == SQL_REST_BAD_REQUEST)
        error.code = code;
    return error;
}

static void report_failed_row(struct inserts *in)
{
    const struct sql_rest_error error =
        describe_error(in, in->lacks_place ? SQL_REST_TOO_MANY_PUSH_QUERIES : SQL_REST_BAD_REQUEST);
    struct json j = open_item(in, "error");

    json_str(&j, "@type", "generic_error");
    json_int(&j, "error_code", error.code);
    json_str(&j, "message", error.message);
    close_item(in, &j);
}

/* ---- the request ---- */

/* Waits briefly for more of the body, and appends it to the unread bytes. Fails if those are already too long
 * for one line. */
static bool receive(struct inserts *in)
{
    if (in->unread.len > SQL_REST_BODY_MAX)
        return sql_fail(&in->error, "a line may have at most %d bytes", SQL_REST_BODY_MAX);
    if (in->unread.len > 0)
        memmove(in->input.p, in->unread.p, in->unread.len);
    in->input.len = in->unread.len;
    in->has_all_input = !sql_job_take_body(in->job, &in->input, owes_acknowledgements(in));
    in->unread = bytes_slice(&in->input);
    acknowledge_without_waiting(in);
    return !sql_cluster_is_interrupted(in->job->cluster) || sql_fail_interrupted(&in->error);
}

/* Takes the next line that isn't empty from the received bytes. The body's last line needs no line feed.
 * Returns false if no line is complete, or if the next one is too long. */
static bool take_line(struct inserts *in, struct slice *line)
{
    for (struct slice rest = in->unread; rest.len > 0 && slice_cut(&rest, '\n', line);) {
        const bool has_end = line->len < in->unread.len || in->has_all_input;

        if (!has_end || line->len > SQL_REST_BODY_MAX)
            break;
        in->unread = rest;
        if (slice_trim(*line).len > 0)
            return true;
    }
    return false;
}

/* Inserts all complete lines that have arrived, in batches of up to BATCH_ROWS. */
static bool insert_lines(struct inserts *in)
{
    struct arena a;
    bool ok = true;

    arena_init(&a, in->job->arena.heap, SIZE_MAX);
    for (struct slice line; ok && take_line(in, &line); arena_reset(&a)) {
        struct sql_json_rows rows = {0};

        do
            *vector_add(&a, &rows) = line;
        while (rows.n < BATCH_ROWS && take_line(in, &line));
        ok = sql_engine_insert_json(in->job->engine, &a, in->target, &rows, &in->error);
        in->n_written += rows.n_written;
        acknowledge_without_waiting(in);
    }
    arena_drop(&a);
    return ok;
}

/* Inserts rows as they arrive. Returns true at the end of the body, and false at the first error. */
static bool insert_rows(struct inserts *in, int64_t began_ms)
{
    while (insert_lines(in)) {
        if (in->has_all_input && in->unread.len == 0)
            return true;
        if (!in->has_all_input && sql_cluster_monotonic_ms(in->job->cluster) - began_ms >= ENDLESS_AFTER_MS &&
            !sql_job_begin_endless_response(in->job, &in->error)) {
            in->lacks_place = true;
            break;
        }
        if (!receive(in))
            break;
    }
    return false;
}

/* Reads the body's first line, and checks that the caller may insert into the target that it names. If this
 * returns false, the response already has the error. */
static bool read_target(struct inserts *in, int64_t began_ms)
{
    struct slice line = SLICE("");
    bool ok = true;

    while (ok && !take_line(in, &line) && !(in->has_all_input && in->unread.len == 0)) {
        if (sql_cluster_monotonic_ms(in->job->cluster) - began_ms < HTTP_PIECE_MS)
            ok = receive(in);
        else
            ok = sql_fail(&in->error, "the first line of the body hasn't arrived in time");
    }
    if (!ok)
        return sql_rest_fail(in->job, describe_error(in, SQL_REST_BAD_REQUEST));
    if (!sql_rest_read_target(in->job, line, &in->target))
        return false;
    return sql_engine_insert_json(in->job->engine, &in->job->arena, in->target, &(struct sql_json_rows){0},
                                  &in->error) ||
           sql_rest_fail(in->job, describe_error(in, SQL_REST_BAD_STATEMENT));
}

void sql_rest_inserts_stream(struct sql_job *job)
{
    struct inserts in = {.job = job, .input.heap = job->arena.heap, .is_array = !sql_rest_accepts_lines(job)};
    const int64_t began_ms = sql_cluster_monotonic_ms(job->cluster);

    if (read_target(&in, began_ms)) {
        job->type = in.is_array ? "application/json" : SQL_REST_DELIMITED;
        const bool ok = insert_rows(&in, began_ms);

        if (!in.has_all_input)
            sql_job_drop_body(job);
        while (owes_acknowledgements(&in))
            send_acknowledgements(&in);
        if (!ok)
            report_failed_row(&in);
        if (in.is_array)
            bytes_printf(&job->out, ok && in.n_acknowledged == 0 ? "[]" : "]");
    }
    bytes_drop(&in.input);
}
