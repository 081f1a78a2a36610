/* `weir delete-records`: deletes records before the offsets that a JSON file names, as Kafka's tool does. */
#include "tools/cli/commands.h"
#include "tools/cli/partitions_file.h"
#include "tools/cli/screen.h"
#include <inttypes.h>

/* clang-format off */
const struct flag flags_delete_records[] = {
    {"offset-json-file", 0, FLAG_TEXT, "FILE", NULL, NULL, "{\"partitions\": [{\"topic\": \"t\", \"partition\": 0, \"offset\": 5}], \"version\": 1}; -1: up to the end"},
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

struct deletions {
    struct named_partitions of;
    struct client_call **calls; /* one each */
};

static void ask(struct tool *t)
{
    struct deletions *s = t->state;

    if (!t->json)
        bytes_printf(&t->out, "Executing records delete operation\n");
    s->calls = arena_alloc(&t->arena, ((size_t)s->of.n + 1) * sizeof(*s->calls));
    for (int i = 0; i < s->of.n; i++) {
        const struct named_partition *p = &s->of.v[i];
        struct DeleteRecordsRequest *in = tool_request(t, API_DeleteRecords);

        in->timeout_ms = 30000;
        PROTO_ARRAY_NEW(&t->arena, DeleteRecordsRequest_DeleteRecordsTopic, in->topics, 1);
        in->topics.v[0].name = p->topic;
        PROTO_ARRAY_NEW(&t->arena, DeleteRecordsRequest_DeleteRecordsPartition, in->topics.v[0].partitions,
                        1);
        in->topics.v[0].partitions.v[0].partition_index = p->partition;
        in->topics.v[0].partitions.v[0].offset = p->offset;
        s->calls[i] = tool_ask(t, client_leader(p->topic, p->partition), API_DeleteRecords, in);
    }
}

/* Returns NULL and the first remaining offset, or why no records were deleted. */
static const char *result(struct tool *t, const struct client_call *call, int64_t *low)
{
    const struct DeleteRecordsResponse *out;

    if (call->err == E_UNKNOWN_TOPIC_OR_PARTITION)
        return tool_error(t, err_wire(call->err), SLICE_NULL);
    out = tool_answer(t, call);
    if (!out || out->topics.n != 1 || out->topics.v[0].partitions.n != 1)
        return "no answer";
    *low = out->topics.v[0].partitions.v[0].low_watermark;
    int16_t code = out->topics.v[0].partitions.v[0].error_code;
    return code ? tool_error(t, code, SLICE_NULL) : NULL;
}

static void print(struct tool *t)
{
    const struct deletions *s = t->state;
    struct json j = tool_json(t);

    if (t->json)
        json_open(&j, NULL, '[');
    else
        bytes_printf(&t->out, "Records delete operation completed:\n");
    for (int i = 0; i < s->of.n; i++) {
        int64_t low = -1;
        const char *why = result(t, s->calls[i], &low);

        if (why)
            t->exit = EXIT_FAILED;
        if (t->json) {
            json_open(&j, NULL, '{');
            json_text(&j, "topic", s->of.v[i].topic);
            json_int(&j, "partition", s->of.v[i].partition);
            json_int(&j, "lowWatermark", low);
            json_str(&j, "error", why);
            json_close(&j, '}');
            continue;
        }
        bytes_printf(&t->out, "partition: %.*s-%d\t", (int)s->of.v[i].topic.len, s->of.v[i].topic.p,
                     s->of.v[i].partition);
        if (why)
            bytes_printf(&t->out, "error: %s\n", why);
        else
            bytes_printf(&t->out, "low_watermark: %" PRId64 "\n", low);
    }
    if (t->json) {
        json_close(&j, ']');
        bytes_printf(&t->out, "\n");
    }
}

void cmd_delete_records(struct tool *t)
{
    static const tool_step steps[] = {ask, print, NULL};
    struct deletions *s = arena_alloc(&t->arena, sizeof(*s));
    const char *path = flag_text(&t->flags, "offset-json-file");

    t->state = s;
    if (!path)
        tool_usage(t, "--offset-json-file FILE is missing; it says which records to delete");
    else if (partitions_file_read(t, path, true, &s->of) &&
             screen_confirm(t, "Records of %d partition%s will be deleted.", s->of.n,
                            s->of.n == 1 ? "" : "s"))
        tool_steps(t, steps);
}
