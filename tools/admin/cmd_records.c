/* `weir delete-records`: deletes records before the offsets that a JSON file names, as Kafka's tool does. */
#include "proto/schema/DeleteRecords.h"
#include "tools/cli/commands.h"
#include "tools/cli/partitions_file.h"
#include "tools/cli/screen.h"
#include "tools/client/doomed_records.h"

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

struct deletion {
    const struct named_partition *of;
    struct client_call *call;
    /* The result is final. Such a deletion must not be sent again when others are retried, because the offset
     * -1 would delete the records that have arrived since. */
    bool settled;
    int64_t low;       /* the first remaining offset */
    const char *error; /* NULL if the records were deleted */
};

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

static void read_result(struct tool *t, struct deletion *d)
{
    d->settled = true;
    if (d->call->err == E_UNKNOWN_TOPIC_OR_PARTITION) {
        d->error = tool_error_text(t, err_wire(d->call->err), SLICE_NULL);
        return;
    }
    const struct DeleteRecordsResponse *out = tool_response_or_fail(t, d->call);
    if (!out || out->topics.n != 1 || out->topics.v[0].partitions.n != 1) {
        d->error = "no response";
        return;
    }
    int16_t code = out->topics.v[0].partitions.v[0].error_code;
    d->low = out->topics.v[0].partitions.v[0].low_watermark;
    d->error = code ? tool_error_text(t, code, SLICE_NULL) : NULL;
    d->settled = code != err_wire(E_NOT_LEADER_OR_FOLLOWER);
}

/* Sends the deletions that aren't settled, and schedules a retry if the leader of one has changed. */
static void send_deletions(struct tool *t, struct deletion *v, int n)
{
    bool all_settled = true;

    for (struct deletion *d = v; d < v + n; d++)
        if (!d->settled)
            d->call = queue_delete_records(t, d->of);
    session_wait(t);
    for (struct deletion *d = v; d < v + n; d++) {
        if (!d->settled)
            read_result(t, d);
        all_settled &= d->settled;
    }
    if (!all_settled && !t->ended)
        (void)session_schedule_retry(t); /* when the time is over, the last errors are printed */
}

static void print_results(struct tool *t, const struct deletion *v, int n)
{
    struct rows *r = &t->rows;

    rows_printf(r, "Records delete operation completed:\n");
    rows_begin(r, NULL, NULL);
    for (const struct deletion *d = v; d < v + n; d++) {
        if (d->error)
            t->exit = EXIT_FAILED;
        row_begin(r, NULL);
        row_text(r, "topic", d->of->topic);
        row_int(r, "partition", d->of->partition);
        row_int(r, "lowWatermark", d->low);
        row_str(r, "error", d->error);
        row_print(r, "partition: {topic}-{partition}\t");
        row_print(r, d->error ? "error: {error}\n" : "low_watermark: {lowWatermark}\n");
        row_end(r);
    }
    rows_end(r);
}

static void delete_records(struct tool *t, const struct named_partitions *partitions)
{
    struct deletion *v = arena_array(&t->arena, struct deletion, partitions->n + 1);

    for (int i = 0; i < partitions->n; i++)
        v[i] = (struct deletion){.of = &partitions->v[i], .low = -1};
    rows_printf(&t->rows, "Executing records delete operation\n");
    do
        send_deletions(t, v, partitions->n);
    while (session_should_repeat(t));
    print_results(t, v, partitions->n);
}

static bool confirm_deletion(struct tool *t, const struct named_partitions *partitions)
{
    struct positions before = {0};

    each (p, *partitions)
        *vector_add(&t->arena, &before) = (struct position){
            .topic = p->topic, .partition = p->partition, .leader = NO_PARTITION, .offset = p->offset};
    doomed_show_records(t, &before);
    return screen_confirm(t, CONFIRM_AT_TERMINAL, "Records of %d partition%s will be deleted.", partitions->n,
                          partitions->n == 1 ? "" : "s");
}

void cmd_delete_records(struct tool *t)
{
    const char *path = flag_text(&t->flags, "offset-json-file");
    struct named_partitions partitions = {0};

    if (!path)
        tool_usage(t, "--offset-json-file FILE is missing; it says which records to delete");
    if (t->ended || !partitions_file_read(t, path, true, &partitions) || !session_begin(t) ||
        !confirm_deletion(t, &partitions))
        return;
    delete_records(t, &partitions);
}
