/* What all responses share: errors, and the beginning and the end of a result. */
#include "sql/client/response.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "sql/syntax/token.h"

const struct doc *sql_response_parse(struct arena *a, struct slice json)
{
    return doc_parse(a, json.p ? json : SLICE(""), &(struct doc_options){.allows_nul = true}, NULL);
}

void sql_response_begin(struct sql_response *r, struct sql_result result)
{
    sql_response_end(r);
    r->result = result;
    r->has_begun = true;
    r->output->begin(r->output, &r->result);
}

void sql_response_end(struct sql_response *r)
{
    if (r->has_begun)
        r->output->end(r->output);
    r->has_begun = false;
}

void sql_response_refuse(struct sql_response *r)
{
    r->has_failed = true;
    sql_fail(r->e, "the response isn't that of a SQL server; check the URL of --server");
}

/* ---- errors ---- */

/* Removes a prefix such as "line 2:15: " from the message, and returns the token of `text` that begins at
 * that place. Returns a null slice if the message names no place. */
static struct slice take_place(struct slice *message, struct slice text)
{
    struct slice rest = *message;
    struct slice word, line_text, column_text;
    int64_t line, column;

    if (!slice_cut(&rest, ' ', &word) || !slice_is(word, "line") || !slice_cut(&rest, ':', &line_text) ||
        !slice_cut(&rest, ':', &column_text) || !rest.p || !slice_int(line_text, 1, INT32_MAX, &line) ||
        !slice_int(column_text, 1, INT32_MAX, &column))
        return SLICE_NULL;
    while (text.len > 0 && line > 1)
        line -= utf8_next(&text) == '\n';
    for (; text.len > 0 && column > 1; column--)
        utf8_next(&text);
    *message = slice_trim(rest);
    return sql_token_peek(text).text;
}

/* The first three digits of ksqlDB's error code are an HTTP status, of which only 503 is worth a retry. */
void sql_response_read_error(struct sql_response *r, const struct doc *error)
{
    struct slice message = doc_string(doc_get(error, "message"));
    const int64_t status = doc_int_or_zero(doc_get(error, "error_code")) / 100;

    if (!message.p) {
        sql_response_refuse(r);
        return;
    }

    const struct slice place = take_place(&message, r->text);

    r->has_failed = true;
    sql_fail_at(r->e, place, "%.*s", STR(message));
    r->e->retriable = status == 503;
}
