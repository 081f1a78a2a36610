/* `weir metadata verify`: checks everything about a metadata log that can be checked.
 *
 *  1. Each batch has the right checksum, and a record for each of its offsets.
 *  2. No offset is missing between batches or between files. Epochs never go down. A segment begins at the
 *     offset in its name.
 *  3. Each record can be decoded, and fits the image that the records before it lead to
 *     (metadata/image_check.h).
 *  4. Each snapshot is complete. It equals the image that the log leads to at the snapshot's offset.
 *  5. image_report_faults() finds nothing wrong with any snapshot, or with the image at the end of the log.
 *     If the log ends inside a transaction, that is only a note.
 *  6. The stamps (quorum/stamp.h) fit the cluster id in the log directory's meta.properties, if there is one.
 *     Before the newest snapshot a wrong one is only a note, because a recovery may have changed the id.
 *
 * Memory: one image and one batch. While a snapshot is compared, its image too. */
#include "log/dir/dir.h"
#include "quorum/stamp.h"
#include "tools/metadata/cmd_metadata.h"
#include <inttypes.h>

const struct flag flags_metadata_verify[] = {FLAGS_METADATA, {0}};

enum { FAULTS_MAX = 1000 }; /* printed one by one; more are only counted */

struct verify {
    struct tool *t;
    struct meta_location place;
    const char *cluster_id; /* NULL: not known */
    /* The offset after the last wrong stamp, so that a run of wrong stamps is reported once. */
    int64_t reported_below;
    struct meta_state state;
    bool has_state; /* the image has all records so far */
    int64_t from;   /* lower offsets are covered by the checkpoint that was loaded */
    int checked;    /* how many checkpoints have been checked */
    int64_t next;   /* the expected base offset of the next batch; -1: any */
    int32_t epoch;  /* of the previous batch */
    int file;       /* the index of the previous batch's file */
    int64_t batches, records, faults, notes;
    const char *where; /* the file to name in faults from image_report_faults() */
};

/* Counts and prints a finding. A `note` is a finding that doesn't make the command fail. */
static void report_fault(struct verify *v, const char *where, const char *what, bool note)
{
    struct rows *r = &v->t->rows;

    if (note)
        v->notes++;
    else
        v->faults++;
    if (v->faults + v->notes > FAULTS_MAX)
        return;
    row_begin(r, NULL);
    row_str(r, note ? "note" : "fault", what);
    row_str(r, "where", where);
    row_print(r, note ? "{where}: note: {note}\n" : "{where}: {fault}\n");
    row_end(r);
}

static void on_image_fault(void *arg, const char *sentence, bool note)
{
    struct verify *v = arg;

    report_fault(v, v->where, sentence, note);
}

/* ---- stamps ---- */

/* Returns the cluster id in the meta.properties one directory above the files, or NULL if there is none. */
static const char *find_cluster_id(struct tool *t, const struct meta_location *place)
{
    struct log_meta meta;
    const struct meta_file *f = place->n_logs > 0 ? place->logs : place->checkpoints;
    const char *slash = strrchr(f->path, '/');
    const int dir_len = slash ? (int)(slash + 1 - f->path) : 0;

    if (f->live || log_meta_read(t->io, arena_printf(&t->arena, "%.*s..", dir_len, f->path), &meta))
        return NULL;
    return arena_str(&t->arena, SLICE(meta.cluster_id));
}

static int64_t newest_snapshot_offset(const struct verify *v)
{
    return v->place.n_checkpoints > 0 ? v->place.checkpoints[v->place.n_checkpoints - 1].offset : 0;
}

static void report_stamp(struct verify *v, const char *where, int64_t offset)
{
    report_fault(v, where,
                 "it is damaged, or was written with another cluster.id than that in meta.properties",
                 offset < newest_snapshot_offset(v));
}

static void check_snapshot_stamps(struct verify *v, const struct meta_file *f)
{
    const struct snapshot_id id = {f->offset, f->epoch};
    struct meta_source *source = meta_open_files(v->t, f, 1, 0);
    struct meta_batch b;
    bool fits = true;

    while (fits && !source->next(source, &b))
        fits = stamps_fit_snapshot(slice_of(b.view.p, b.view.len), v->cluster_id, id, b.position);
    source->close(source);
    if (!fits)
        report_stamp(v, f->path, f->offset);
}

/* Reports the first batch of each run of wrong stamps. A run is reported again where it passes the newest
 * snapshot, because from there on it is a fault and not just a note. */
static void check_log_stamp(struct verify *v, const struct batch_view *b, const char *where)
{
    if (stamps_fit_log(slice_of(b->p, b->len), v->cluster_id))
        return;
    if (b->base_offset != v->reported_below || b->base_offset == newest_snapshot_offset(v))
        report_stamp(v, where, b->base_offset);
    v->reported_below = b->last_offset + 1;
}

/* ---- checkpoints ---- */

static void check_image(struct verify *v, const char *where, struct image *i)
{
    v->where = where;
    if (i->before)
        report_fault(v, where, "it ends inside a transaction, whose changes don't count", true);
    image_report_faults(image_settled(i), v->t->heap, on_image_fault, v);
}

/* Returns true if the log continues from this snapshot, and not from the older one that is loaded. A node
 * that has fetched a snapshot from the leader keeps its own older snapshot, but not the log between the
 * two. */
static bool is_newer_start_of_log(const struct verify *v, const struct meta_file *f)
{
    return f->offset > v->from && v->place.n_logs > 0 && f->offset <= v->place.logs[0].offset;
}

/* Checks a checkpoint by itself, and compares it with the log if that has reached the same offset. The
 * checkpoint at offset 0 is no state of the log: since 4.4, Kafka keeps the first records of a new cluster in
 * it. */
static void check_checkpoint(struct verify *v, const struct meta_file *f)
{
    struct meta_state s;

    meta_state_init(&s, v->t->heap);
    const char *why = meta_load_checkpoint(v->t, f, &s);
    if (why) {
        report_fault(v, f->path, why, false);
        meta_state_drop(&s);
        return;
    }
    check_image(v, f->path, s.draft);
    if (f->offset > 0 && v->cluster_id)
        check_snapshot_stamps(v, f);
    const bool log_is_at_same_offset =
        f->offset > 0 && v->has_state && v->state.draft->offset == f->offset - 1;
    if (log_is_at_same_offset && !v->state.draft->before && !image_equal(v->state.draft, s.draft, v->t->heap))
        report_fault(v, f->path, "it differs from the state that the log has at its offset", false);
    /* If the log's state isn't known, check the following records against this checkpoint. */
    if (!v->has_state || is_newer_start_of_log(v, f)) {
        struct meta_state old = v->state;

        v->state = s;
        s = old;
        v->has_state = true;
        v->from = f->offset;
    }
    meta_state_drop(&s);
}

/* Checks the checkpoints that end before the record at `offset`. */
static void check_checkpoints_before(struct verify *v, int64_t offset)
{
    for (; v->checked < v->place.n_checkpoints && v->place.checkpoints[v->checked].offset <= offset;
         v->checked++)
        check_checkpoint(v, &v->place.checkpoints[v->checked]);
}

/* ---- the log ---- */

/* Returns true if the file's name begins with an offset of 20 digits, as a segment's name does. */
static bool has_offset_in_name(const char *path)
{
    const char *slash = strrchr(path, '/');

    return strspn(slash ? slash + 1 : path, "0123456789") == 20;
}

/* Checks how the batch of the record `i` follows the previous batch, and checks its stamp. */
static void check_batch(struct verify *v, const struct meta_item *i, struct arena *a)
{
    const struct batch_view *b = &i->batch.view;
    const char *where = meta_item_where(i, a);

    if (v->next >= 0 && b->base_offset != v->next)
        report_fault(v, where,
                     arena_printf(a, "found offset %" PRId64 " where %" PRId64 " was expected",
                                  b->base_offset, v->next),
                     false);
    const bool begins_file = v->file != i->batch.file;
    if (begins_file && has_offset_in_name(i->batch.where) &&
        v->place.logs[i->batch.file].offset != b->base_offset)
        report_fault(v, where, "the segment's first offset differs from the offset in its name", false);
    if (b->leader_epoch < v->epoch)
        report_fault(v, where, arena_printf(a, "epoch %d follows epoch %d", b->leader_epoch, v->epoch),
                     false);
    check_log_stamp(v, b, where);
    v->epoch = b->leader_epoch;
    v->next = b->last_offset + 1;
    v->file = i->batch.file;
    v->batches++;
}

static void check_nothing_goes_backwards(struct verify *v, const struct meta_item *i, struct arena *a)
{
    struct meta_record r;
    const char *why = meta_item_record(i, a, &r) ? image_check_regression(v->state.draft, &r, a) : NULL;

    if (why)
        report_fault(v, meta_item_where(i, a), why, false);
}

/* Checks that the record fits the state so far, and applies it. A faulty record is skipped, so that later
 * faults are found too. */
static void check_record(struct verify *v, const struct meta_item *i, struct arena *a)
{
    v->records++;
    check_checkpoints_before(v, i->offset);
    if (!v->has_state || i->offset < v->from)
        return;
    if (i->offset != v->state.draft->offset + 1) {
        v->has_state = false; /* until the next checkpoint is loaded */
        report_fault(v, meta_item_where(i, a),
                     arena_printf(a,
                                  "the state isn't known from here on, because offset %" PRId64 " is missing",
                                  v->state.draft->offset + 1),
                     false);
        return;
    }
    check_nothing_goes_backwards(v, i, a);
    const char *why = meta_state_apply(&v->state, i, a);
    if (why)
        report_fault(v, meta_item_where(i, a), why, false);
    v->state.draft->offset = i->offset;
}

static void check_log(struct verify *v)
{
    struct meta_reader r;
    struct meta_item i;

    meta_reader_open(&r, v->t, meta_open_files(v->t, v->place.logs, v->place.n_logs, 0));
    while (meta_reader_next(&r, &i)) {
        if (i.first)
            check_batch(v, &i, &r.arena);
        check_record(v, &i, &r.arena);
        tool_flush_if_full(v->t);
    }
    if (r.why && r.torn && r.batch.file == v->place.n_logs - 1)
        report_fault(v, r.why, "the log ends inside a batch: it is being written, or was truncated", true);
    else if (r.why)
        report_fault(v, r.why, "the log after it was not read", false);
    meta_reader_close(&r);
}

/* The number of snapshots. The checkpoint at offset 0 isn't one: it only names the first voters. */
static int count_snapshots(const struct verify *v)
{
    int n = v->place.n_checkpoints;

    return v->place.directory && n > 0 && v->place.checkpoints[0].offset == 0 ? n - 1 : n;
}

static void print_summary(struct verify *v)
{
    struct rows *r = &v->t->rows;

    if (v->faults + v->notes > FAULTS_MAX)
        rows_printf(r, "… and %" PRId64 " more\n", v->faults + v->notes - FAULTS_MAX);
    row_begin(r, NULL);
    row_int(r, "batches", v->batches);
    row_int(r, "records", v->records);
    row_int(r, "checkpoints", count_snapshots(v));
    row_int(r, "offset", v->state.draft->offset);
    row_int(r, "faults", v->faults);
    row_int(r, "notes", v->notes);
    row_label(r, "end", "%s", meta_image_position(v->state.draft, &v->t->arena));
    row_print(r, "{batches} batches, {records} records, {checkpoints} snapshots; up to {end}: ");
    row_print(r, v->faults ? "{faults} faults\n" : "no faults\n");
    row_end(r);
}

void cmd_metadata_verify(struct tool *t)
{
    struct verify v = {.t = t, .reported_below = -1, .next = -1, .epoch = -1, .file = -1};

    if (!meta_open(t, &v.place))
        return;
    v.cluster_id = find_cluster_id(t, &v.place);
    meta_state_init(&v.state, t->heap);
    v.has_state = v.place.n_logs && v.place.logs[0].offset == 0;
    check_log(&v);
    check_checkpoints_before(&v, INT64_MAX);
    if (v.has_state && v.place.n_logs)
        check_image(&v, v.place.logs[v.place.n_logs - 1].path, v.state.draft);
    print_summary(&v);
    meta_state_drop(&v.state);
    t->exit = v.faults ? EXIT_FAILED : EXIT_OK;
}
