/* `weir metadata dump`: every metadata record, one for each line. */
#include "tools/metadata/cmd_metadata.h"
#include <inttypes.h>

/* clang-format off */
const struct flag flags_metadata_dump[] = {
    {"from", 0, FLAG_NUMBER, "OFFSET", "0", NULL, "the first offset to print"},
    {"to", 0, FLAG_NUMBER, "OFFSET", "9223372036854775807", NULL, "the last offset to print"},
    {"type", 0, FLAG_TEXT, "NAME", NULL, NULL, "only records of this type: TOPIC_RECORD, or topic"},
    {"batches", 0, FLAG_BOOL, NULL, NULL, NULL, "also print a line for each batch"},
    FLAGS_METADATA,
    {0},
};
/* clang-format on */

/* True if --type selects this record type. "topic" is short for "TOPIC_RECORD". */
static bool is_type_selected(const char *wanted, const char *name)
{
    size_t len = strlen(wanted);

    return !wanted[0] ||
           (strncasecmp(wanted, name, len) == 0 && (!name[len] || strcmp(name + len, "_RECORD") == 0));
}

/* Prints one record. `data` is a scratch buffer for the JSON of the record's fields. */
static void print_record(struct rows *r, const struct meta_item *i, const char *name, struct arena *a,
                         struct bytes *data)
{
    char time[MOMENT_TEXT_LEN + 1];

    data->len = 0;
    meta_item_json(i, a, data);
    row_begin(r, NULL);
    row_int(r, "offset", i->offset);
    row_int(r, "epoch", i->epoch);
    row_int(r, "timestamp", i->time_ms);
    row_str(r, "type", name);
    if (!i->is_control)
        row_int(r, "version", i->message.version);
    row_json(r, "data", bytes_slice(data));
    row_label(r, "timestamp", "%s", moment_format(i->time_ms, time));
    row_print(r, "{offset}  epoch {epoch}  {timestamp}  {type} {data}\n");
    row_end(r);
}

static void print_batch(struct tool *t, const struct meta_item *i)
{
    const struct batch_view *v = &i->batch.view;
    const char *control = v->attributes & BATCH_CONTROL ? ", control" : "";
    const char *codec = batch_codec(v) ? codec_name(batch_codec(v)) : "";

    rows_printf(&t->rows,
                "batch %" PRId64 "-%" PRId64 "  epoch %d  %d records, %zu bytes%s%s%s, position %" PRId64
                " of %s\n",
                v->base_offset, v->last_offset, v->leader_epoch, v->count, v->len, control,
                batch_codec(v) ? ", " : "", codec, i->batch.position, i->batch.where);
}

static void dump_records(struct tool *t, const struct meta_file *v, int n)
{
    const int64_t from = flag_number(&t->flags, "from");
    const int64_t to = flag_number(&t->flags, "to");
    const char *type = flag_text(&t->flags, "type");
    bool batches = flag_given(&t->flags, "batches");
    struct meta_reader r;
    struct meta_item i;
    struct bytes data;

    bytes_init(&data, t->heap);
    meta_reader_open(&r, t, meta_open_files(t, v, n, from));
    while (meta_reader_next(&r, &i) && i.offset <= to) {
        const char *name = meta_item_name(&i, &r.arena);

        if (i.first && batches)
            print_batch(t, &i);
        if (i.offset < from || !is_type_selected(type ? type : "", name))
            continue;
        print_record(&t->rows, &i, name, &r.arena, &data);
        tool_flush_if_full(t);
    }
    if (r.why)
        tool_fail(t, "%s", r.why);
    meta_reader_close(&r);
    bytes_drop(&data);
}

void cmd_metadata_dump(struct tool *t)
{
    struct meta_location p;

    if (!meta_open(t, &p))
        return;
    /* If a running cluster's log begins after a snapshot, a dump from offset 0 shows that snapshot first. */
    const bool follows_snapshot =
        p.n_logs && p.n_checkpoints && p.logs[0].live && p.logs[0].offset == p.checkpoints[0].offset;
    if (follows_snapshot && flag_number(&t->flags, "from") == 0)
        dump_records(t, p.checkpoints, 1);
    if (t->ended)
        return;
    if (p.n_logs)
        dump_records(t, p.logs, p.n_logs);
    else
        dump_records(t, &p.checkpoints[p.n_checkpoints - 1], 1);
}
