/* Prints the batches and records of segments (.log) and of metadata snapshots (.checkpoint). */
#include "log/producers/producers.h"
#include "log/set_aside.h"
#include "tools/dump/dump.h"
#include <inttypes.h>
#include <stdlib.h>

struct walk {
    struct dump *d;
    const char *path;
    int64_t at;          /* the file position of the batch */
    int64_t last_offset; /* of the previous record; -1 before the first record */
};

static const char *timestamp_type_name(const struct batch_view *v)
{
    return v->attributes & BATCH_APPEND_TIME ? "LogAppendTime" : "CreateTime";
}

static int32_t sequence_at(const struct batch_view *v, int32_t delta)
{
    return v->base_sequence < 0 ? -1 : producer_sequence_add(v->base_sequence, delta);
}

static void print_batch_header(struct walk *w, const struct batch_view *v, bool valid)
{
    struct rows *r = &w->d->t->rows;

    row_str(r, "file", w->path);
    row_int(r, "position", w->at);
    row_int(r, "size", (int64_t)v->len);
    row_int(r, "baseOffset", v->base_offset);
    row_int(r, "lastOffset", v->last_offset);
    row_int(r, "count", v->count);
    row_int(r, "leaderEpoch", v->leader_epoch);
    row_int(r, "producerId", v->producer_id);
    row_int(r, "producerEpoch", v->producer_epoch);
    row_int(r, "baseSequence", v->base_sequence);
    row_label(r, "lastSequence", "%d", sequence_at(v, v->last_offset_delta));
    row_bool(r, "transactional", v->attributes & BATCH_TRANSACTIONAL);
    row_bool(r, "control", v->attributes & BATCH_CONTROL);
    row_label(r, "deleteHorizon",
              v->attributes & BATCH_DELETE_HORIZON ? "OptionalLong[%" PRId64 "]" : "OptionalLong.empty",
              v->base_timestamp);
    row_str(r, "timestampType", timestamp_type_name(v));
    row_int(r, "maxTimestamp", v->max_timestamp);
    row_str(r, "codec", codec_name(batch_codec(v)));
    row_int(r, "crc", v->crc);
    row_bool(r, "valid", valid);
    row_print(r,
              "baseOffset: {baseOffset} lastOffset: {lastOffset} count: {count} baseSequence: {baseSequence} "
              "lastSequence: {lastSequence} producerId: {producerId} producerEpoch: {producerEpoch} "
              "partitionLeaderEpoch: {leaderEpoch} isTransactional: {transactional} isControl: {control} "
              "deleteHorizonMs: {deleteHorizon} position: {position} {timestampType}: {maxTimestamp} "
              "size: {size} magic: 2 compresscodec: {codec} crc: {crc} isvalid: {valid}\n");
}

/* Returns the slice's length, or -1 for null. */
static int64_t size_or_minus_one(struct slice s)
{
    return s.p ? (int64_t)s.len : -1;
}

static void print_header_keys(const struct record *r, struct bytes *out)
{
    struct slice rest = r->headers, key, value;
    const char *comma = "";
    bool bad;

    while (record_header_next(&rest, &key, &value, &bad)) {
        bytes_printf(out, "%s%.*s", comma, STR(key));
        comma = ",";
    }
}

/* Adds the record's key and value to the output row, decoded as the flags say. The text form begins with a
 * blank, which the JSON fields leave out. */
static void print_record_content(struct dump *d, const struct record *record, bool control)
{
    struct rows *r = &d->t->rows;

    d->text.len = 0;
    if (control) {
        dump_control(record->key, record->value, &d->arena, &d->text);
        row_text(r, "control", slice_of(d->text.p + 1, d->text.len - 1));
        row_print(r, d->skip_metadata ? "" : " {control}");
    } else if (d->decoder != DUMP_STRINGS) {
        dump_payload(d, record, &d->text);
        row_text(r, "decoded", slice_of(d->text.p + 1, d->text.len - 1));
        row_print(r, " {decoded}");
    } else if (d->data) {
        row_binary(r, "key", record->key);
        row_binary(r, "value", record->value);
        dump_payload(d, record, rows_text_buffer(r));
    }
}

static void print_record(struct dump *d, const struct batch_view *v, const struct record *record)
{
    struct rows *r = &d->t->rows;
    bool control = v->attributes & BATCH_CONTROL;

    row_begin(r, NULL);
    row_int(r, "offset", record->offset);
    row_int(r, "timestamp", record->timestamp);
    row_int(r, "keySize", size_or_minus_one(record->key));
    row_int(r, "valueSize", size_or_minus_one(record->value));
    row_int(r, "sequence", sequence_at(v, record->offset_delta));
    if (!d->skip_metadata) {
        row_print(r,
                  "| offset: {offset} {timestampType}: {timestamp} keySize: {keySize} valueSize: {valueSize} "
                  "sequence: {sequence} headerKeys: [");
        print_header_keys(record, rows_text_buffer(r));
        row_print(r, "]");
    } else if (d->data && !control) {
        row_print(r, "|");
    }
    print_record_content(d, record, control);
    row_print(r, "\n");
    row_end(r);
}

static void reset_arena_and_flush_if_full(struct dump *d)
{
    arena_reset(&d->arena);
    tool_flush_if_full(d->t);
}

static void check_and_print_records(struct walk *w, const struct batch_view *v)
{
    struct record_iter it;
    struct record r;
    enum err err;

    rows_begin(&w->d->t->rows, "records", NULL);
    record_iter_open(&it, w->d->t->heap, w->d->codecs, v, w->d->max_record);
    while (!(err = record_next(&it, &r))) {
        if (w->last_offset >= 0 && r.offset != w->last_offset + 1)
            dump_report_fault(w->d, "%s: offset %" PRId64 " is followed by %" PRId64, w->path, w->last_offset,
                              r.offset);
        w->last_offset = r.offset;
        print_record(w->d, v, &r);
        /* Flush after each record, because a small compressed batch may have millions of records. */
        reset_arena_and_flush_if_full(w->d);
    }
    record_iter_close(&it);
    rows_end(&w->d->t->rows);
    if (err != E_EOF)
        dump_report_fault(w->d, "%s: the records of the batch at offset %" PRId64 " can't be read: %s",
                          w->path, v->base_offset, err_text(err));
}

static void check_and_print_batch(struct walk *w, const struct batch_view *v)
{
    bool valid = batch_crc_ok(v);

    row_begin(&w->d->t->rows, NULL);
    print_batch_header(w, v, valid);
    if (!valid)
        dump_report_fault(w->d, "%s: the checksum of the batch at offset %" PRId64 " is wrong", w->path,
                          v->base_offset);
    if (w->d->deep && valid)
        check_and_print_records(w, v);
    row_end(&w->d->t->rows);
    reset_arena_and_flush_if_full(w->d);
}

/* Prints the start offset, which is taken from the file's name. */
static void start_offset_print(struct dump *d, const char *path)
{
    struct set_aside_file aside;
    const char *slash = strrchr(path, '/');
    const char *name = slash ? slash + 1 : path;
    const char *dash = strchr(name, '-'); /* a snapshot's name is OFFSET-EPOCH.checkpoint */

    if (strcmp(name, "bootstrap.checkpoint") == 0 || strcmp(name, "weir-bootstrap.checkpoint") == 0)
        rows_printf(&d->t->rows, "KRaft bootstrap snapshot\n");
    else if (strstr(name, ".checkpoint"))
        rows_printf(&d->t->rows, "Snapshot end offset: %lld, epoch: %d\n", atoll(name),
                    dash ? atoi(dash + 1) : 0);
    else
        rows_printf(&d->t->rows, "Log starting offset: %lld\n",
                    set_aside_parse(name, &aside) ? (long long)aside.first_offset : atoll(name));
}

void dump_log(struct dump *d, const char *path)
{
    struct walk w = {.d = d, .path = path, .last_offset = -1};
    struct dump_reader r;
    struct batch_view v;
    enum err err = dump_open(d, &r, path, d->max_bytes);

    if (!err)
        start_offset_print(d, path);
    while (!err && !(err = dump_read_batch(&r, w.at, &v))) {
        check_and_print_batch(&w, &v);
        w.at += (int64_t)v.len;
    }
    /* If --max-bytes differs from its default, the last batch may be cut off, which is no fault of the
     * file. */
    if (r.file && err != E_EOF && d->max_bytes == INT32_MAX) {
        rows_printf(&d->t->rows, "Found %" PRId64 " invalid bytes at the end of %s\n", r.size - w.at,
                    strrchr(path, '/') ? strrchr(path, '/') + 1 : path);
        dump_report_fault(d, "%s: there is no batch at position %" PRId64 ": %s", path, w.at, err_text(err));
    } else if (!r.file) {
        dump_report_fault(d, "%s can't be read: %s", path, err_text(err));
    }
    dump_close(&r);
}
