/* `weir dump` prints the files of a log as text. This file checks the flags and passes each file to its
 * reader (dump.h). */
#include "base/reason.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/dump/dump.h"

#define NO_JAVA "weir can't run Java classes; use --print-data-log"

/* clang-format off */
const struct flag flags_dump[] = {
    {"files", 0, FLAG_TEXT, "FILE,FILE", NULL, NULL, "the files to print: .log, .index, .timeindex, .txnindex, .snapshot or .checkpoint"},
    {"print-data-log", 0, FLAG_BOOL, NULL, NULL, NULL, "print keys and values, too"},
    {"deep-iteration", 0, FLAG_BOOL, NULL, NULL, NULL, "print records, not only batches"},
    {"skip-record-metadata", 0, FLAG_BOOL, NULL, NULL, NULL, "print only the keys and values of records"},
    {"verify-index-only", 0, FLAG_BOOL, NULL, NULL, NULL, "check indexes, and print only errors"},
    {"index-sanity-check", 0, FLAG_BOOL, NULL, NULL, NULL, "check only whether indexes are complete"},
    {"max-bytes", 0, FLAG_NUMBER, "BYTES", "2147483647", NULL, "read only this number of bytes of a log"},
    {"max-message-size", 0, FLAG_NUMBER, "BYTES", "5242880", NULL, "the maximum size of a record"},
    {"cluster-metadata-decoder", 0, FLAG_BOOL, NULL, NULL, NULL, "decode the values as metadata records"},
    {"offsets-decoder", 0, FLAG_BOOL, NULL, NULL, NULL, "decode the records as those of __consumer_offsets"},
    {"transaction-log-decoder", 0, FLAG_BOOL, NULL, NULL, NULL, "decode the records as those of __transaction_state"},
    {"share-group-state-decoder", 0, FLAG_BOOL, NULL, NULL, NULL, "decode the records as those of __share_group_state"},
    {"remote-log-metadata-decoder", 0, FLAG_BOOL, NULL, NULL, "weir has no such topic", NULL},
    {"key-decoder-class", 0, FLAG_MAYBE, "CLASS", "", NO_JAVA, NULL},
    {"value-decoder-class", 0, FLAG_MAYBE, "CLASS", "", NO_JAVA, NULL},
    FLAGS_TOOL,
    {0},
};
/* clang-format on */

enum { READ_AHEAD = 1 << 18 };

void dump_report_fault(struct dump *d, const char *fmt, ...)
{
    char text[1024];

    FORMAT_ARGUMENTS(text, fmt);
    tool_warn(d->t, "%s", text);
    d->faults++;
}

enum err dump_open(struct dump *d, struct dump_reader *r, const char *path, int64_t end)
{
    *r = (struct dump_reader){.heap = d->t->heap};
    bytes_init(&r->buf, r->heap);
    enum err err = file_open(d->t->io, path, 0, &r->file);
    if (err)
        return err;
    err = file_size(r->file, &r->size);
    if (err) {
        file_unref(r->file);
        r->file = NULL;
        return err;
    }
    r->size = min(r->size, end);
    return E_OK;
}

void dump_close(struct dump_reader *r)
{
    bytes_drop(&r->buf);
    if (r->file)
        file_unref(r->file);
}

/* Returns at least `len` bytes from position `at`, or the rest of the file if it is shorter. */
static enum err window_read(struct dump_reader *r, int64_t at, size_t len, struct slice *out)
{
    size_t want = max(len, READ_AHEAD), got = 0;
    enum err err = E_OK;

    if (at < r->buf_at || at + (int64_t)len > r->buf_at + (int64_t)r->buf.len) {
        if ((int64_t)want > r->size - at)
            want = (size_t)(r->size - at);
        r->buf.len = 0;
        err = file_read(r->file, at, bytes_more(&r->buf, want), want, &got);
        r->buf.len = err ? 0 : got;
        r->buf_at = at;
    }
    *out = slice_of(r->buf.p + (at - r->buf_at), r->buf.len - (size_t)(at - r->buf_at));
    return err;
}

enum err dump_read_batch(struct dump_reader *r, int64_t at, struct batch_view *v)
{
    struct slice bytes;
    enum err err = at >= r->size ? E_EOF : window_read(r, at, BATCH_HEAD, &bytes);

    if (!err)
        err = batch_head(bytes, v);
    if (!err && (int64_t)v->len > r->size - at)
        err = E_TRUNCATED;
    if (!err && r->batch_max && v->len > r->batch_max)
        err = E_NOMEM;
    if (!err)
        err = window_read(r, at, v->len, &bytes);
    return err ? err : batch_view(bytes, v);
}

static void file_dump(struct dump *d, const char *path)
{
    static const struct {
        const char *suffix;
        void (*run)(struct dump *d, const char *path);
    } kinds[] = {{".log", dump_log},           {".checkpoint", dump_log},
                 {".index", dump_index},       {".timeindex", dump_timeindex},
                 {".txnindex", dump_txnindex}, {".snapshot", dump_snapshot}};
    size_t len = strlen(path);

    rows_printf(&d->t->rows, "Dumping %s\n", path);
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        size_t n = strlen(kinds[i].suffix);

        if (len > n && strcmp(path + len - n, kinds[i].suffix) == 0) {
            kinds[i].run(d, path);
            return;
        }
    }
    dump_report_fault(
        d,
        "%s can't be dumped: its name must end in .log, .checkpoint, .index, .timeindex, .txnindex or "
        ".snapshot",
        path);
}

static enum dump_decoder decoder_from_flags(const struct flags *f)
{
    if (flag_given(f, "cluster-metadata-decoder"))
        return DUMP_METADATA;
    if (flag_given(f, "offsets-decoder"))
        return DUMP_OFFSETS;
    if (flag_given(f, "transaction-log-decoder"))
        return DUMP_TRANSACTIONS;
    if (flag_given(f, "share-group-state-decoder"))
        return DUMP_SHARE;
    return DUMP_STRINGS;
}

void cmd_dump(struct tool *t)
{
    struct dump d = {.t = t,
                     .verify = flag_given(&t->flags, "verify-index-only"),
                     .sanity = flag_given(&t->flags, "index-sanity-check"),
                     .skip_metadata = flag_given(&t->flags, "skip-record-metadata"),
                     .max_bytes = flag_number(&t->flags, "max-bytes"),
                     .max_record = (size_t)flag_number(&t->flags, "max-message-size"),
                     .decoder = decoder_from_flags(&t->flags)};
    const char *files = flag_text(&t->flags, "files");

    t->raw = screen_is_redirected(t) && flag_given(&t->flags, "print-data-log");
    if (!files) {
        tool_usage(t, "--files FILE,FILE is missing");
        return;
    }
    d.data = flag_given(&t->flags, "print-data-log") || d.decoder != DUMP_STRINGS;
    d.deep = d.data || flag_given(&t->flags, "deep-iteration");
    d.codecs = codec_cache_new(t->heap);
    arena_init(&d.arena, t->heap, SIZE_MAX);
    bytes_init(&d.text, t->heap);
    t->world->interruptible(t->world->arg);
    char *rest = arena_str(&t->arena, SLICE(files));
    for (char *path; (path = strsep(&rest, ","));)
        file_dump(&d, path + strspn(path, " "));
    bytes_drop(&d.text);
    arena_drop(&d.arena);
    codec_cache_drop(d.codecs);
    t->exit = d.faults ? EXIT_FAILED : EXIT_OK;
}
