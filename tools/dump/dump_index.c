/* Dumps the files beside a segment: offset, time and transaction indexes, and producer snapshots. Offset and
 * time indexes are also compared with the log. */
#include "base/whole_file.h"
#include "log/producers/producers.h"
#include "log/producers/snapshot_files.h"
#include "log/segment/segment.h"
#include "proto/bigend.h"
#include "tools/dump/dump.h"
#include <inttypes.h>
#include <stdlib.h>

enum { FILE_MAX = 1 << 30, TXN_ROW = 34 /* the bytes of an entry of .txnindex */ };

/* An index file, and its log. */
struct index_file {
    struct dump *d;
    const char *path;
    int64_t base; /* the segment's base offset, from the file's name */
    struct bytes rows;
    struct dump_reader log;
    bool has_log;
};

static const char *sibling_path(struct dump *d, const char *path, const char *suffix)
{
    const char *dot = strrchr(path, '.');

    return arena_printf(&d->t->arena, "%.*s%s", (int)(dot - path), path, suffix);
}

/* Reads a whole index whose entries have `row` bytes each. Returns false, after a message, if the file is
 * empty or damaged. The caller closes `x` in either case. */
static bool index_file_open(struct index_file *x, struct dump *d, const char *path, size_t row)
{
    const char *slash = strrchr(path, '/');

    *x = (struct index_file){.d = d, .path = path, .base = atoll(slash ? slash + 1 : path)};
    bytes_init(&x->rows, d->t->heap);
    enum err err = whole_file_read(d->t->io, path, FILE_MAX, &x->rows);
    if (err)
        dump_report_fault(d, "%s can't be read: %s", path, err_text(err));
    else if (x->rows.len == 0)
        rows_printf(&d->t->rows, "%s is empty.\n", path);
    else if (x->rows.len % row)
        dump_report_fault(d, "%s: its size of %zu bytes isn't a multiple of %zu, the size of a row", path,
                          x->rows.len, row);
    return !err && x->rows.len && x->rows.len % row == 0;
}

static bool open_log_of_index(struct index_file *x)
{
    enum err err = dump_open(x->d, &x->log, sibling_path(x->d, x->path, ".log"), INT64_MAX);

    if (err)
        dump_report_fault(x->d, "%s: its log can't be read: %s", x->path, err_text(err));
    x->has_log = true;
    return !err;
}

static void index_file_close(struct index_file *x)
{
    bytes_drop(&x->rows);
    if (x->has_log)
        dump_close(&x->log);
}

/* Reports the result of --index-sanity-check. `rising` is true if the offsets of the entries increase. */
static void report_sanity_check(struct index_file *x, bool rising)
{
    struct rows *r = &x->d->t->rows;

    if (!rising)
        dump_report_fault(x->d, "%s is damaged: its rows aren't in order", x->path);
    row_begin(r, NULL);
    row_str(r, "file", x->path);
    row_bool(r, "sane", rising);
    if (rising)
        row_print(r, "{file} passed sanity check.\n");
    row_end(r);
}

/* ---- .index ---- */

/* Checks that the batch at `position` ends with `offset`, as the index entry claims, and prints the entry. */
static void check_and_print_index_entry(struct index_file *x, int64_t offset, uint32_t position)
{
    struct rows *r = &x->d->t->rows;
    struct batch_view v;
    enum err err = dump_read_batch(&x->log, position, &v);

    if (err)
        dump_report_fault(x->d, "%s: there is no batch at position %u: %s", x->path, position, err_text(err));
    else if (v.last_offset != offset)
        dump_report_fault(x->d, "%s: index offset: %" PRId64 ", log offset: %" PRId64, x->path, offset,
                          v.last_offset);
    if (x->d->verify)
        return;
    row_begin(r, NULL);
    row_int(r, "offset", offset);
    row_int(r, "position", position);
    row_print(r, "offset: {offset} position: {position}\n");
    row_end(r);
}

void dump_index(struct dump *d, const char *path)
{
    struct index_file x;
    bool rising = true;
    uint32_t last = 0;

    if (!index_file_open(&x, d, path, INDEX_ROW) || (!d->sanity && !open_log_of_index(&x))) {
        index_file_close(&x);
        return;
    }
    for (size_t at = 0; at < x.rows.len; at += INDEX_ROW) {
        uint32_t relative = get_be32(x.rows.p + at);

        if (at && relative == 0) /* the rest of the file is preallocated, and unused */
            break;
        rising = rising && (at == 0 || relative > last);
        last = relative;
        if (!d->sanity)
            check_and_print_index_entry(&x, x.base + relative, get_be32(x.rows.p + at + 4));
    }
    if (d->sanity)
        report_sanity_check(&x, rising);
    index_file_close(&x);
}

/* ---- .timeindex ---- */

/* Returns the position in the log from which to search for `offset`: that of the last entry of .index that
 * isn't after the offset. */
static int64_t search_start_position(const struct bytes *index, int64_t base, int64_t offset)
{
    int64_t position = 0;

    for (size_t at = 0; at + INDEX_ROW <= index->len; at += INDEX_ROW) {
        uint32_t relative = get_be32(index->p + at);

        if ((at && relative == 0) || base + relative > offset)
            break;
        position = get_be32(index->p + at + 4);
    }
    return position;
}

/* Returns the greatest timestamp of the batch's records. As in Kafka's tool, the records are read, and the
 * batch's header isn't trusted. */
static int64_t batch_max_timestamp(struct dump *d, const struct batch_view *v)
{
    struct record_iter it;
    struct record r;
    int64_t greatest = -1;

    if (v->attributes & BATCH_APPEND_TIME)
        return v->max_timestamp;
    record_iter_open(&it, d->t->heap, d->codecs, v, d->max_record);
    while (!record_next(&it, &r))
        greatest = max(r.timestamp, greatest);
    record_iter_close(&it);
    return greatest;
}

/* Checks an entry of the time index against the batch that has `offset`, and against the timestamp `before`
 * of the previous entry. Then prints the entry. */
static void check_and_print_time_entry(struct index_file *x, const struct bytes *index, int64_t timestamp,
                                       int64_t offset, int64_t before)
{
    struct rows *r = &x->d->t->rows;
    int64_t at = search_start_position(index, x->base, offset);
    struct batch_view v;
    enum err err;

    while (!(err = dump_read_batch(&x->log, at, &v)) && v.last_offset < offset)
        at += (int64_t)v.len;
    if (err)
        dump_report_fault(x->d, "%s: offset %" PRId64 " isn't in the log", x->path, offset);
    else if (batch_max_timestamp(x->d, &v) != timestamp)
        dump_report_fault(x->d, "%s: index timestamp: %" PRId64 ", log timestamp: %" PRId64, x->path,
                          timestamp, batch_max_timestamp(x->d, &v));
    if (before >= timestamp)
        dump_report_fault(x->d, "%s: index timestamp: %" PRId64 " comes after %" PRId64, x->path, timestamp,
                          before);
    if (x->d->verify)
        return;
    row_begin(r, NULL);
    row_int(r, "timestamp", timestamp);
    row_int(r, "offset", offset);
    row_print(r, "timestamp: {timestamp} offset: {offset}\n");
    row_end(r);
}

void dump_timeindex(struct dump *d, const char *path)
{
    struct index_file x;
    struct bytes index;
    bool rising = true;
    uint32_t last = 0;
    int64_t before = -1;

    bytes_init(&index, d->t->heap);
    if (!index_file_open(&x, d, path, TIME_ROW) || (!d->sanity && !open_log_of_index(&x)))
        goto out;
    if (!d->sanity && whole_file_read(d->t->io, sibling_path(d, path, ".index"), FILE_MAX, &index))
        index.len = 0; /* .index only speeds up the search */
    for (size_t at = 0; at < x.rows.len; at += TIME_ROW) {
        int64_t timestamp = (int64_t)get_be64(x.rows.p + at);
        uint32_t relative = get_be32(x.rows.p + at + 8);

        if (at && relative == 0) /* the rest of the file is preallocated, and unused */
            break;
        rising = rising && (at == 0 || relative > last);
        last = relative;
        if (!d->sanity)
            check_and_print_time_entry(&x, &index, timestamp, x.base + relative, before);
        before = timestamp;
    }
    if (d->sanity)
        report_sanity_check(&x, rising);
out:
    index_file_close(&x);
    bytes_drop(&index);
}

/* ---- .txnindex ---- */

static void print_aborted_transaction(struct rows *r, const uint8_t *p)
{
    row_begin(r, NULL);
    row_int(r, "version", get_be16(p));
    row_int(r, "producerId", (int64_t)get_be64(p + 2));
    row_int(r, "firstOffset", (int64_t)get_be64(p + 10));
    row_int(r, "lastOffset", (int64_t)get_be64(p + 18));
    row_int(r, "lastStableOffset", (int64_t)get_be64(p + 26));
    row_print(
        r, "version: {version} producerId: {producerId} firstOffset: {firstOffset} lastOffset: {lastOffset} "
           "lastStableOffset: {lastStableOffset}\n");
    row_end(r);
}

void dump_txnindex(struct dump *d, const char *path)
{
    struct index_file x;

    if (index_file_open(&x, d, path, TXN_ROW))
        for (size_t at = 0; at < x.rows.len; at += TXN_ROW)
            print_aborted_transaction(&d->t->rows, x.rows.p + at);
    index_file_close(&x);
}

/* ---- .snapshot ---- */

static void print_producer_state(struct rows *r, const struct producer *p)
{
    row_begin(r, NULL);
    row_int(r, "producerId", p->id);
    row_int(r, "producerEpoch", p->epoch);
    row_int(r, "coordinatorEpoch", p->coordinator_epoch);
    row_int(r, "currentTxnFirstOffset", p->txn_first);
    row_label(r, "currentTxnFirstOffset",
              p->txn_first >= 0 ? "OptionalLong[%" PRId64 "]" : "OptionalLong.empty", p->txn_first);
    row_int(r, "lastTimestamp", p->last_timestamp);
    row_int(r, "lastSequence", producer_last_sequence(p));
    row_int(r, "lastOffset", producer_last_offset(p));
    row_print(r,
              "producerId: {producerId} producerEpoch: {producerEpoch} coordinatorEpoch: {coordinatorEpoch} "
              "currentTxnFirstOffset: {currentTxnFirstOffset} lastTimestamp: {lastTimestamp}");
    if (p->n) {
        const struct producer_past *last = &p->past[p->n - 1];

        rows_printf(r,
                    " firstSequence: %d lastSequence: %d lastOffset: %" PRId64
                    " offsetDelta: %d timestamp: %" PRId64,
                    producer_sequence_sub(last->last_sequence, last->offset_delta), last->last_sequence,
                    last->last_offset, last->offset_delta, last->timestamp);
    }
    row_print(r, "\n");
    row_end(r);
}

void dump_snapshot(struct dump *d, const char *path)
{
    struct producers producers;
    struct bytes file;

    producers_init(&producers, d->t->heap, 0);
    bytes_init(&file, d->t->heap);
    enum err err = whole_file_read(d->t->io, path, FILE_MAX, &file);
    if (!err)
        err = snapshot_decode(&producers, bytes_slice(&file));
    if (err)
        dump_report_fault(d, "%s can't be read: %s", path, err_text(err));
    for (uint32_t i = 0; i < producers.n; i++)
        print_producer_state(&d->t->rows, &producers.rows[i]);
    bytes_drop(&file);
    producers_drop(&producers);
}
