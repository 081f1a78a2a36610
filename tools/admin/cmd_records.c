/* `weir delete-records`: deletes records before the offsets that a JSON file names, as Kafka's tool does. */
#include "tools/cli/commands.h"
#include "tools/cli/partitions_file.h"
#include "tools/cli/screen.h"
#include "tools/client/session.h"

/* clang-format off */
const struct flag flags_delete_records[] = {
    {"offset-json-file", 0, FLAG_TEXT, "FILE", NULL, NULL, "a file such as {\"partitions\": [{\"topic\": \"t\", \"partition\": 0, \"offset\": 5}], \"version\": 1}; -1: up to the end"},
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { TIMEOUT_MS = 30000 };

static struct client_call *queue_delete_records(struct tool *t, const struct named_partition *p)
{
    struct DeleteRecordsRequest *in = session_request(t, API_DeleteRecords);

    in->timeout_ms = TIMEOUT_MS;
    PROTO_ARRAY_NEW(session_arena(t), DeleteRecordsRequest_DeleteRecordsTopic, in->topics, 1);
    in->topics.v[0].name = p->topic;
    PROTO_ARRAY_NEW(session_arena(t), DeleteRecordsRequest_DeleteRecordsPartition, in->topics.v[0].partitions,
                    1);
    in->topics.v[0].partitions.v[0].partition_index = p->partition;
    in->topics.v[0].partitions.v[0].offset = p->offset;
    return session_queue_call(t, client_leader(p->topic, p->partition), API_DeleteRecords, in);
}

static bool retry_if_leader_moved(struct tool *t, const struct client_call *call)
{
    const struct DeleteRecordsResponse *out = call->out;

    return !call->err && out->topics.n == 1 && out->topics.v[0].partitions.n == 1 &&
           session_retry_if_leader_moved(t, out->topics.v[0].partitions.v[0].error_code);
}

/* Returns NULL and the first remaining offset, or why no records were deleted. */
static const char *deletion_result(struct tool *t, const struct client_call *call, int64_t *low)
{
    const struct DeleteRecordsResponse *out;

    if (call->err == E_UNKNOWN_TOPIC_OR_PARTITION)
        return tool_error_text(t, err_wire(call->err), SLICE_NULL);
    out = tool_response_or_fail(t, call);
    if (!out || out->topics.n != 1 || out->topics.v[0].partitions.n != 1)
        return "no response";
    *low = out->topics.v[0].partitions.v[0].low_watermark;
    int16_t code = out->topics.v[0].partitions.v[0].error_code;
    return code ? tool_error_text(t, code, SLICE_NULL) : NULL;
}

static void records_delete(struct tool *t, const struct named_partitions *partitions)
{
    struct client_call **calls = arena_alloc(session_arena(t), ((size_t)partitions->n + 1) * sizeof(*calls));
    struct rows *r = &t->rows;

    for (int i = 0; i < partitions->n; i++)
        calls[i] = queue_delete_records(t, &partitions->v[i]);
    session_wait(t);
    for (int i = 0; i < partitions->n; i++)
        if (retry_if_leader_moved(t, calls[i]))
            return;
    rows_printf(r, "Records delete operation completed:\n");
    rows_begin(r, NULL, NULL);
    for (int i = 0; i < partitions->n; i++) {
        int64_t low = -1;
        const char *why = deletion_result(t, calls[i], &low);

        if (why)
            t->exit = EXIT_FAILED;
        row_begin(r, NULL);
        row_text(r, "topic", partitions->v[i].topic);
        row_int(r, "partition", partitions->v[i].partition);
        row_int(r, "lowWatermark", low);
        row_str(r, "error", why);
        row_print(r, "partition: {topic}-{partition}\t");
        row_print(r, why ? "error: {error}\n" : "low_watermark: {lowWatermark}\n");
        row_end(r);
    }
    rows_end(r);
}

void cmd_delete_records(struct tool *t)
{
    const char *path = flag_text(&t->flags, "offset-json-file");
    struct named_partitions partitions = {0};

    if (!path)
        tool_usage(t, "--offset-json-file FILE is missing; it says which records to delete");
    if (t->ended || !partitions_file_read(t, path, true, &partitions) ||
        !screen_confirm(t, CONFIRM_AT_TERMINAL, "Records of %d partition%s will be deleted.", partitions.n,
                        partitions.n == 1 ? "" : "s") ||
        !session_begin(t))
        return;
    rows_printf(&t->rows, "Executing records delete operation\n");
    do
        records_delete(t, &partitions);
    while (session_should_repeat(t));
}
