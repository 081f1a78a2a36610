/* A start reads the newest intact snapshot, then every batch after it. The log is checked from the snapshot's
 * offset on; everything before it was synced before the snapshot got its name.
 *
 *  1. The first configuration is on disk before weir-quorum-state. So weir-quorum-state without a log means
 *     that the log was lost.
 *  2. weir-quorum-state names an epoch before the first batch of that epoch is written.
 *  3. What was recovered is synced before it is reported. Only an incomplete last append is truncated
 *     (log/recovery/torn.h). A damaged batch may have been acknowledged, so it stops the start, with file and
 *     position.
 *  4. Two snapshots are kept, since one may be damaged. The log before the older one may be deleted.
 *  5. A voter doesn't start if its log ends before the offset up to which it was synced. The missing part may
 *     have been committed because this voter had it, and perhaps no other node has it. */
#include "quorum/quorum_files.h"
#include "base/check.h"
#include "base/compression/codec.h"
#include "base/trace.h"
#include "base/whole_file.h"
#include "log/dir/dir.h"
#include "log/dir/reserve.h"
#include "log/read.h"
#include "log/sync.h"
#include "quorum/quorum_state.h"
#include "quorum/stamp.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define COPY_NAME METADATA_LOG_NAME "/weir"
#define HAS_WRONG_STAMP                                                                                      \
    "is damaged, or was written with another cluster.id. See \"The metadata is damaged\" in "                \
    "troubleshooting.md."
enum {
    FILES_MAX = 8,              /* the most files of the log that stay open */
    INDEX_PAGES_MAX = 8,        /* the most pages of the log's indexes that are cached */
    METADATA_SNAPSHOT_KEPT = 2, /* rule 4 */
    FIRST_EPOCH = 1,
    CHECK_READERS_MIN = 4 /* see check_snapshot_if_read_often() */
};

/* ---- weir-log-end ---- */

/* `weir-log-end` holds the end offset of the metadata log. Without that number, a log that has lost its last
 * part would look like a shorter log.
 *
 *     00000000000000000065 0a1b2c3d      the next offset, and the CRC-32C of its digits
 *
 * The offset 0 means that the log is about to restart after a snapshot that came from a leader.
 *
 * 1. Everything before the offset was synced. The offset is raised after each sync of the log, and lowered,
 *    durably, before the log is truncated.
 * 2. No acknowledgement waits for the sync of a raise. So the offset is exact after a killed process, and may
 *    be an older one after a power cut.
 * 3. Each write finds the file by its name. Open files take writes even if the disk has lost their names, and
 *    the next start must notice that.
 * 4. Only the bytes of that one line are read, so each write repairs any damage. */

#define END_FILE "weir-log-end"
enum { DIGITS = 20, LINE_LEN = DIGITS + 1 + 8 + 1 };

static struct slice format_end_offset_line(char line[LINE_LEN + 1], int64_t at)
{
    (void)snprintf(line, LINE_LEN + 1, "%0*" PRId64, DIGITS, at);
    (void)snprintf(line + DIGITS, LINE_LEN + 1 - DIGITS, " %08" PRIx32 "\n", crc32c(0, line, DIGITS));
    return slice_of(line, LINE_LEN);
}

/* Returns the offset in the line, or -1 if the line is damaged. Formatting the offset again checks the CRC
 * and the layout at once. */
static int64_t parse_end_offset_line(struct slice text)
{
    char line[LINE_LEN + 1];

    if (text.len != LINE_LEN)
        return -1;
    memcpy(line, text.p, LINE_LEN);
    line[LINE_LEN] = 0;
    const int64_t at = strtoll(line, NULL, 10);

    return at >= 0 && slice_eq(format_end_offset_line(line, at), text) ? at : -1;
}

/* Reads weir-log-end into d->reached. A missing or damaged file is no error, and gives -1. */
static enum err end_file_read(struct quorum_files *d)
{
    char *path = path_join(io_heap(d->io), d->path, END_FILE);
    char line[LINE_LEN];
    size_t len = 0;
    struct file *file;
    enum err err = file_open(d->io, path, 0, &file);

    if (!err) {
        err = file_read(file, 0, line, sizeof(line), &len);
        file_unref(file);
    }
    d->reached = err ? -1 : parse_end_offset_line(slice_of(line, len));
    heap_free(io_heap(d->io), path);
    return quorum_files_record_error(d, err == E_NOENT ? E_OK : err, "reading " END_FILE);
}

/* Opens weir-log-end anew by its name (rule 3). If that fails, for example because the process has no file
 * descriptor left, the file that is already open has to do. */
static enum err end_file_reopen(struct quorum_files *d)
{
    char *path = path_join(io_heap(d->io), d->path, END_FILE);
    struct file *file;
    const enum err err = file_open(d->io, path, FILE_WRITE | FILE_CREATE, &file);

    heap_free(io_heap(d->io), path);
    if (err)
        return d->end_file ? E_OK : err;
    if (d->end_file)
        file_unref(d->end_file);
    d->end_file = file;
    return E_OK;
}

static enum err end_file_write(struct quorum_files *d, int64_t at, bool sync)
{
    char line[LINE_LEN + 1];
    struct slice text = format_end_offset_line(line, at);
    enum err err = end_file_reopen(d);

    if (!err)
        err = file_write(d->end_file, 0, &text, 1);
    if (err || !sync)
        return err;
    err = file_sync(&d->end_file, 1);
    if (err)
        return err;
    return dir_sync(d->io, d->path); /* the file may be new */
}

/* Writes `at` to weir-log-end. A lower offset is synced at once (rule 1), and a higher one isn't (rule 2). */
static enum err save_log_end_offset(struct quorum_files *d, int64_t at)
{
    const bool lowers = at < d->reached || at == 0;
    enum err err = E_OK;

    if (!d->err && at != d->reached)
        err = end_file_write(d, at, lowers);
    if (err == E_FULL && !lowers) /* the file keeps the last offset, which the log still reaches */
        return d->err;
    if (!err)
        d->reached = at;
    return quorum_files_record_error(d, err, "writing " END_FILE);
}

static enum err save_stored_batches(struct quorum_files *d, bool sync)
{
    if (d->err)
        return d->err;
    return quorum_files_record_error(d, stored_batches_save(&d->stored, d->path, sync),
                                     "writing " STORED_BATCHES_FILE);
}

void quorum_files_sync_end(struct quorum_files *d)
{
    enum err err = E_OK;

    if (!save_stored_batches(d, true) && d->reached > 0)
        err = end_file_write(d, d->reached, true);
    /* A full disk is no error here, because the log still reaches the older offset in the file. */
    (void)quorum_files_record_error(d, err == E_FULL ? E_OK : err, "syncing " END_FILE);
}

/* ---- the entries of the log ---- */

enum { READ_BYTES = 1 << 20 }; /* the size of one read of the log at a start */

/* Reads batches from `offset` on into `out`, and keeps those that the list d->stored confirms. The batches
 * are copied into memory, where the disk can't change them after that check. Only a start reads beyond the
 * list, and gets unconfirmed batches. */
static enum err read_batches(struct quorum_files *d, int64_t offset, const struct log_limits *limits,
                             struct bytes *out)
{
    struct log_range range;
    enum err err = log_read(d->log, offset, limits, &range);

    out->len = 0;
    if (err || range.len == 0)
        return err;
    err = file_read(range.file, range.at, bytes_more(out, range.len), range.len, &out->len);
    log_range_drop(&range);
    if (err || !stored_batches_has(&d->stored, offset))
        return err;
    out->len = stored_batches_confirm(&d->stored, offset, bytes_slice(out));
    if (out->len > 0)
        return E_OK;
    log_note_damage(d->log, (struct offset_range){offset, offset + 1});
    return E_CORRUPT_MESSAGE;
}

/* Reads the next batches from the log and adds them to `out`. */
static enum err read_more_entries(struct quorum_files *d, struct entries *out, struct bytes *buf,
                                  int32_t epoch)
{
    struct log_limits limits = {.up_to = log_end(d->log), .max_bytes = READ_BYTES, .min_one = true};
    const int64_t at = entries_end(out);
    enum err err = read_batches(d, at, &limits, buf);

    if (err)
        return err;
    if (!stored_batches_has(&d->stored, at))
        stored_batches_add(&d->stored, bytes_slice(buf));
    err = entries_read(out, bytes_slice(buf), epoch);
    if (entries_end(out) == at) /* the log has a batch here, so finding none is damage too */
        return err == E_EOF ? E_CORRUPT_MESSAGE : err;
    return err == E_EOF || err == E_TRUNCATED ? E_OK : err; /* the last batch may continue after the range */
}

/* Fails if an entry's stamp shows that the batch belongs to another cluster, offset or epoch (stamp.h). */
static enum err check_stamps(struct quorum_files *d, const struct entries *log)
{
    char what[200];

    for (int i = 0; i < log->n; i++) {
        if (stamps_fit_log(log->v[i].batch, d->settings->cluster_id))
            continue;
        (void)snprintf(what, sizeof(what), "the batch at offset %" PRId64 " " HAS_WRONG_STAMP,
                       entries_offset(log, log->first + i));
        return quorum_files_record_error(d, E_INCONSISTENT_CLUSTER_ID, what);
    }
    return E_OK;
}

enum err quorum_files_read_entries(struct quorum_files *d, int32_t epoch, struct entries *out)
{
    enum err err = E_OK;
    char what[80];
    struct bytes buf;

    bytes_init(&buf, out->heap);
    while (!err && entries_end(out) < log_end(d->log)) {
        err = read_more_entries(d, out, &buf, epoch);
        if (!err)
            epoch = out->v[out->n - 1].epoch;
    }
    bytes_drop(&buf);
    (void)snprintf(what, sizeof(what), "reading the metadata log at offset %" PRId64, entries_end(out));
    if (quorum_files_record_error(d, err, what))
        return d->err;
    return check_stamps(d, out);
}

/* ---- errors, and what opening needs ---- */

enum err quorum_files_record_error(struct quorum_files *d, enum err err, const char *what)
{
    if (!err || d->err)
        return d->err;
    const struct log_dir *dir = log_env_dir(d->env, d->settings->dir);
    char *file = NULL;

    d->err = err;
    /* The log has only one error code for a failed disk. The operator needs the real cause, and the file. */
    if (err == E_KAFKA_STORAGE_ERROR && dir->offline) {
        d->err = dir->why;
        file = d->log ? log_active_file(d->log) : NULL;
    }
    snprintf(d->what, sizeof(d->what), "%s: %s", file ? file : d->path, what);
    heap_free(io_heap(d->io), file);
    return d->err;
}

void quorum_files_init(struct quorum_files *d, struct io *io, const struct quorum_settings *settings)
{
    struct log_env_config env = {.io = io,
                                 .silent = true,
                                 .syncs_before_roll = true, /* Kafka wouldn't notice a gap */
                                 .files_max = FILES_MAX,
                                 .index_pages_max = INDEX_PAGES_MAX,
                                 .producer_expiration_ms = INT64_MAX};

    *d = (struct quorum_files){
        .io = io, .settings = settings, .name = METADATA_LOG_NAME, .reached = -1, .stored.io = io};
    d->path = path_join(io_heap(io), settings->dir, METADATA_LOG_NAME);
    d->codecs = codec_cache_new(io_heap(io));
    env.codecs = d->codecs;
    d->env = log_env_new(&env);
    free_list_init(&d->free_list, io_heap(io));
    log_config_init(&d->config);
    d->config.segment_bytes = (int32_t)min(settings->segment_bytes, INT32_MAX);
    d->config.segment_ms = settings->segment_ms;
    d->config.retention_bytes = settings->retention_bytes;
    d->config.retention_ms = settings->retention_ms;
    d->config.file_delete_delay_ms = 0; /* nobody else reads these files */
    d->config.durable = true;
}

/* ---- existing files ---- */

/* Creates the log's directory. The parent is synced even if the directory exists, because the last process
 * may have ended before that sync. */
static enum err make_directory(struct quorum_files *d)
{
    char *parent = heap_str(io_heap(d->io), slice_of(d->path, (size_t)(strrchr(d->path, '/') - d->path)));
    enum err err = dir_make(d->io, d->path);

    if (!err || err == E_EXISTS)
        err = dir_sync(d->io, parent);
    heap_free(io_heap(d->io), parent);
    return err;
}

/* If Kafka has used the directory last, a controller fails, and a broker moves to the subdirectory weir/.
 * Kafka's files are left alone, because they may end with batches that haven't committed, and Kafka may start
 * on them again. */
static enum err avoid_kafka_files(struct quorum_files *d)
{
    const enum err err = kafka_state_owner(d->io, d->path, &d->kafka_state);
    const bool belongs_to_weir = d->kafka_state == KAFKA_STATE_NONE || d->kafka_state == KAFKA_STATE_WEIR;

    if (err || d->takes_over || belongs_to_weir)
        return quorum_files_record_error(d, err, "looking for Kafka's " KAFKA_STATE_FILE);
    if (!d->settings->observes)
        return quorum_files_record_error(
            d, E_UNSUPPORTED_VERSION,
            "this metadata log belongs to Apache Kafka. To move this controller to weir, run `weir migrate "
            "take-over --config FILE`, and start it again.");
    heap_free(io_heap(d->io), d->path);
    d->name = COPY_NAME;
    d->path = path_join(io_heap(d->io), d->settings->dir, COPY_NAME);
    return E_OK;
}

/* Returns true if the error means that a file's contents are damaged, and not that the disk has failed. */
static bool is_format_error(enum err err)
{
    return err == E_CORRUPT_MESSAGE || err == E_TRUNCATED || err == E_MALFORMED ||
           err == E_UNSUPPORTED_FOR_MESSAGE_FORMAT;
}

enum err quorum_files_load_snapshot(struct quorum_files *d, struct snapshot_id id, bool part,
                                    struct image **image, struct voters *voters)
{
    enum err err = metadata_snapshot_load(d->io, d->path, d->settings->cluster_id, id, part, &d->free_list,
                                          image, voters);
    const bool needs_raft_indexes = !d->settings->observes && !d->takes_over;

    if (err || !needs_raft_indexes || voters_have_raft_place(voters))
        return err;
    image_unref(*image, &d->free_list);
    *image = NULL;
    return E_INCONSISTENT_VOTER_SET;
}

/* Loads the newest intact snapshot, and sets newer damaged snapshots aside. *image stays NULL if there is no
 * intact snapshot. */
static enum err load_newest_snapshot(struct quorum_files *d, struct image **image)
{
    char name[SNAPSHOT_NAME_LEN + 1];
    struct metadata_snapshot_list list;
    enum err err = metadata_snapshot_list_read(d->io, d->path, &list);

    *image = NULL;
    for (int i = 0; i < list.n && !err; i++) {
        err = quorum_files_load_snapshot(d, list.v[i], false, image, &d->voters);
        if (!err) {
            d->newest = list.v[i];
            return E_OK;
        }
        if (err == E_INCONSISTENT_VOTER_SET)
            return quorum_files_record_error(d, E_UNSUPPORTED_VERSION, KAFKA_STATE_MISSING);
        /* This snapshot isn't set aside, because the node's cluster.id may be what is wrong. */
        if (err == E_INCONSISTENT_CLUSTER_ID)
            return quorum_files_record_error(d, err, "the newest snapshot " HAS_WRONG_STAMP);
        *image = NULL;
        d->voters = (struct voters){0};
        if (!is_format_error(err) || d->takes_over) /* in a takeover, Kafka may be able to read the file */
            return err;
        metadata_snapshot_name(list.v[i], name);
        TRACE(d->io, metadata_snapshot_damaged, name, err_text(err));
        err = metadata_snapshot_rename(d->io, d->path, list.v[i], "", ".damaged");
    }
    return err;
}

/* Returns true if the newest snapshot came from the leader, and the process ended before the log was
 * restarted after that snapshot. The old log may then have other entries up to the snapshot's end, and its
 * last entry there isn't of the snapshot's epoch. */
static bool log_predates_snapshot(const struct quorum_files *d)
{
    if (log_start(d->log) >= d->newest.offset)
        return false;
    const struct epoch_end e = log_epoch_end(d->log, d->newest.epoch);

    return e.epoch != d->newest.epoch || e.end < d->newest.offset;
}

/* Returns the offset that a voter's log must reach, because the voter has acknowledged everything before it.
 * Returns 0 for an observer, which can fetch missing batches again. */
static int64_t required_end_offset(const struct quorum_files *d, const struct quorum_state *state)
{
    const bool has_yet_to_join = d->settings->joins && state->epoch == 0;
    const bool observes = d->settings->observes || state->removed_index > 0 || has_yet_to_join;
    const bool was_restarting_log = d->reached == 0;

    if (observes || was_restarting_log)
        return 0;
    return max(d->reached, d->newest.offset);
}

/* Writes the batches after weir-log-end again, in place. Their sync may have failed in a process that
 * couldn't truncate them any more. Such batches are only in the page cache, which takes them for written, so
 * no later sync would store them. */
static enum err rewrite_unsynced_batches(struct quorum_files *d)
{
    const struct log_limits limits = {.up_to = log_end(d->log), .max_bytes = INT32_MAX, .min_one = true};
    int64_t offset = max(d->reached, d->newest.offset);
    enum err err = E_OK;

    while (!err && offset < limits.up_to) {
        struct log_range r;

        err = log_read(d->log, offset, &limits, &r);
        if (err || r.len == 0)
            break;
        struct slice batch = {.p = heap_alloc(io_heap(d->io), r.first_len)};

        err = file_read(r.file, r.at, batch.p, r.first_len, &batch.len);
        if (!err)
            err = file_write(r.file, r.at, &batch, 1);
        if (!err && r.len == r.first_len) /* the last batch of its segment */
            err = file_sync(&r.file, 1);
        offset = r.first_end;
        heap_free(io_heap(d->io), batch.p);
        log_range_drop(&r);
    }
    return err;
}

/* Makes the open log continue the newest snapshot. A log that the snapshot replaces is restarted. Returns
 * E_OFFSET_OUT_OF_RANGE if records are missing between the snapshot and the log. */
static enum err join_log_to_snapshot(struct quorum_files *d)
{
    if (log_end(d->log) < d->newest.offset || log_predates_snapshot(d)) {
        const enum err err = log_restart_at(d->log, d->newest.offset, io_wall_ms(d->io));

        if (err)
            return err;
    }
    return log_start(d->log) > d->newest.offset ? E_OFFSET_OUT_OF_RANGE : E_OK;
}

/* Opens the log after the newest snapshot, checks that the log reaches as far as it must, and syncs it (rules
 * 3 and 5 at the top of this file). */
static enum err open_log(struct quorum_files *d, const struct quorum_state *state)
{
    static const struct uuid topic_id = {.b[15] = 1}; /* Kafka's id for the metadata topic */
    struct log_start from = {.recovery_point = d->newest.offset, .start = -1, .is_metadata = true};

    /* Kafka may have truncated the log since weir wrote weir-log-end, so that file is reset. */
    if (d->takes_over && d->kafka_state == KAFKA_STATE_KAFKA && save_log_end_offset(d, 0))
        return d->err;
    d->least = required_end_offset(d, state);
    from.synced = d->gives_up ? 0 : d->least;
    enum err err = log_open(d->env, log_env_dir(d->env, d->settings->dir), d->name, &topic_id, &d->config,
                            &from, &d->log);

    if (err)
        d->lacks = err == E_OFFSET_OUT_OF_RANGE;
    else
        d->lacks = log_end(d->log) < d->least;
    if (!err)
        err = join_log_to_snapshot(d);
    if (!err && !d->takes_over) /* a takeover replaces the log */
        err = stored_batches_load(&d->stored, d->path, d->log, d->newest.offset);
    if (!err && d->reached > 0)
        err = rewrite_unsynced_batches(d);
    if (!err)
        err = log_sync(&d->log, 1, LOG_SYNC_DATA); /* a snapshot syncs the indexes below it */
    if (quorum_files_record_error(
            d, err, d->lacks ? "looking for all of the metadata log" : "opening the metadata log"))
        return d->err;
    if (d->lacks) /* weir-log-end must go on showing the loss until recover.c has finished */
        return E_OK;
    if (log_end(d->log) == 0 && d->reached <= 0) /* a new log has no end to record */
        return E_OK;
    return save_log_end_offset(d, log_end(d->log));
}

/* ---- the configuration ---- */

enum err quorum_files_append_voters(struct quorum_files *d, const struct voters *voters, int32_t epoch,
                                    int64_t now_ms)
{
    struct batch_place at = {.base_offset = log_end(d->log), .epoch = epoch, .now_ms = now_ms};
    struct bytes out;
    struct arena a;

    bytes_init(&out, io_heap(d->io));
    arena_init(&a, io_heap(d->io), SIZE_MAX);
    voters_write_batch(&at, voters, &a, &out);
    stamp_log_batches(bytes_slice(&out), d->settings->cluster_id);
    enum err err = quorum_files_append(d, bytes_slice(&out));

    if (!err)
        err = quorum_files_sync(d);
    arena_drop(&a);
    bytes_drop(&out);
    return err;
}

/* Writes the first batch of a new log, which lists the voters. Each voter writes this batch by itself, and
 * all must write the same bytes. The voters have no common clock, so the batch's timestamp is 0 if there are
 * several voters. The barrier after that batch has the time when the cluster began. */
static enum err begin_log(struct quorum_files *d, const struct voters *first)
{
    int64_t now_ms = first->n > 1 ? 0 : io_wall_ms(d->io);

    d->voters = *first;
    return quorum_files_record_error(d, quorum_files_append_voters(d, first, FIRST_EPOCH, now_ms),
                                     "writing the first configuration");
}

/* ---- loading ---- */

enum err quorum_files_write_state(struct quorum_files *d, const struct quorum_state *state)
{
    return quorum_files_record_error(d, quorum_state_write(d->io, d->path, state),
                                     "writing weir-quorum-state");
}

/* Reads weir-quorum-state and writes it again. After a killed process or a failed sync, the file may be only
 * in the page cache, and this node is about to repeat the vote in it. On a full disk the start waits, because
 * the next epoch couldn't be written either. Without that file, this may be the first start, so the directory
 * is created. */
static enum err state_load(struct quorum_files *d, struct quorum_state *state, bool *exists)
{
    enum err err = quorum_state_read(d->io, d->path, state);

    *exists = err == E_OK;
    if (*exists)
        return quorum_files_write_state(d, state);
    if (err != E_NOENT)
        return quorum_files_record_error(d, err, "reading weir-quorum-state");
    return quorum_files_record_error(d, make_directory(d), "making the metadata log's directory");
}

enum err quorum_files_load(struct quorum_files *d, const struct voters *first, struct image **image,
                           struct quorum_state *state)
{
    bool has_state_file;

    *image = NULL;
    *state = (struct quorum_state){.voted_id = -1};
    quorum_files_check_reserve(d);
    if (d->err || avoid_kafka_files(d) || state_load(d, state, &has_state_file))
        return d->err;
    if (quorum_files_record_error(d, load_newest_snapshot(d, image), "loading a checkpoint"))
        return d->err;
    if (end_file_read(d) || open_log(d, state))
        return d->err;
    if (log_end(d->log) > 0 || d->takes_over)
        return E_OK;
    if (has_state_file) /* the log was lost: rule 1 at the top of this file */
        return quorum_files_record_error(d, E_CORRUPT_MESSAGE,
                                         "looking for the metadata log that belongs to weir-quorum-state");
    if (first->n > 0)
        return begin_log(d, first);
    return E_OK;
}

/* ---- records ---- */

enum err quorum_files_append(struct quorum_files *d, struct slice bytes)
{
    struct log_append a = {.bytes = bytes, .origin = LOG_FROM_LEADER, .now_ms = io_wall_ms(d->io)};

    if (d->err)
        return d->err;
    stored_batches_add(&d->stored, bytes); /* first, because a full disk may take only some of the batches */
    enum err err = log_append(d->log, &a);

    if (err == E_FULL && !d->on_reserve) { /* release the reserve, and try again without the log's back-off */
        quorum_files_check_reserve(d);
        log_directory(d->log)->full_retry_ms = a.now_ms;
        err = log_append(d->log, &a);
    }
    if (err == E_FULL)
        return err;
    return quorum_files_record_error(d, err, "appending to the metadata log");
}

void quorum_files_check_reserve(struct quorum_files *d)
{
    if (!d->err)
        (void)quorum_files_record_error(
            d, log_reserve_update(d->io, d->settings->dir, d->settings->reserve_releases, &d->on_reserve),
            "checking the reserved disk space");
}

enum err quorum_files_sync(struct quorum_files *d)
{
    /* After a failed sync, the batches are only in the page cache. They are removed, so that the next start
     * doesn't take them for stored. */
    if (!d->err &&
        quorum_files_record_error(d, log_sync(&d->log, 1, LOG_SYNC_DATA), "syncing the metadata log"))
        log_truncate_unsynced(d->log);
    if (save_stored_batches(d, false))
        return d->err;
    return save_log_end_offset(d, log_end(d->log));
}

enum err quorum_files_truncate(struct quorum_files *d, int64_t offset)
{
    if (d->err || offset >= log_end(d->log))
        return d->err;
    if (offset < d->reached && save_log_end_offset(d, offset))
        return d->err;
    return quorum_files_record_error(d, log_truncate(d->log, offset), "truncating the metadata log");
}

/* Removes the batch that begins before `offset` and ends after it, if there is one, and all later batches.
 * `offset` is the end of a fetched snapshot, so such a batch can't have committed. A start checks the log
 * from the snapshot's end on, and would take that batch for damage. */
static enum err truncate_batch_across(struct quorum_files *d, int64_t offset)
{
    struct log_range r;

    if (d->err || offset <= log_start(d->log) || offset >= log_end(d->log))
        return d->err;
    const enum err err =
        log_read(d->log, offset, &(struct log_limits){.up_to = log_end(d->log), .min_one = true}, &r);

    if (err)
        return quorum_files_record_error(d, err, "reading the metadata log");
    const int64_t base = r.len > 0 ? r.base_offset : offset;

    log_range_drop(&r);
    if (base < offset)
        return quorum_files_truncate(d, base);
    return E_OK;
}

/* The next start can continue after a crash at any step: weir-log-end is 0 until the log has been restarted,
 * so any log end is accepted. */
enum err quorum_files_install(struct quorum_files *d, struct snapshot_id id)
{
    if (truncate_batch_across(d, id.offset) || save_log_end_offset(d, 0) ||
        quorum_files_record_error(d, metadata_snapshot_part_finish(d->io, d->path, id),
                                  "renaming the leader's snapshot"))
        return d->err;
    d->newest = id;
    return quorum_files_restart_log(d);
}

enum err quorum_files_restart_log(struct quorum_files *d)
{
    if (save_log_end_offset(d, 0) ||
        quorum_files_record_error(d, log_restart_at(d->log, d->newest.offset, io_wall_ms(d->io)),
                                  "restarting the metadata log after the leader's snapshot"))
        return d->err;
    return save_log_end_offset(d, d->newest.offset);
}

/* ---- snapshots ---- */

/* Makes the snapshot that was just written the newest one. Then deletes old snapshots, and the part of the
 * log that only those snapshots needed. */
static enum err prune_after_snapshot(struct quorum_files *d)
{
    const int64_t now_ms = io_wall_ms(d->io);
    int64_t oldest;
    int removed;

    d->newest = d->writer.id;
    d->snapshot_readers = 0;
    stored_batches_forget_old(&d->stored, d->newest.offset);
    TRACE(d->io, metadata_snapshot_written, (long long)d->newest.offset, d->newest.epoch);
    enum err err = metadata_snapshot_prune(d->io, d->path, METADATA_SNAPSHOT_KEPT, &oldest);

    if (!err && oldest > 0)
        err = log_apply_retention(d->log, now_ms, oldest, &removed);
    stored_batches_forget_deleted(&d->stored, log_start(d->log));
    (void)log_env_run_due(d->env, now_ms); /* removes the files of the deleted segments */
    return err;
}

enum err quorum_files_snapshot_step(struct quorum_files *d, struct snapshot_id id, const struct image *image,
                                    const struct voters *voters, bool *more)
{
    enum err err = d->err;

    *more = false;
    if (!err && d->on_reserve) /* the reserve is kept for the log */
        err = E_FULL;
    if (!err && !d->writing) { /* the log that the snapshot covers must be on disk first, with its indexes */
        ASSERT(image->sealed && id.offset <= log_synced(d->log));
        d->writing = true;
        metadata_snapshot_start(&d->writer, d->io, d->path, d->settings->cluster_id, id, image, voters);
        err = log_sync(&d->log, 1, LOG_SYNC_ALL);
    }
    if (!err)
        err = metadata_snapshot_write_next(&d->writer, more);
    if (!err && !*more)
        err = prune_after_snapshot(d);
    if (!err && *more)
        return E_OK;

    /* The snapshot has ended: it is complete, postponed, or has failed. */
    *more = false;
    if (d->writing)
        metadata_snapshot_end(&d->writer);
    d->writing = false;
    if (err == E_FULL && !d->err) {
        TRACE(d->io, metadata_snapshot_postponed, err_text(err));
        return E_OK;
    }
    return quorum_files_record_error(d, err, "writing a checkpoint");
}

/* ---- reads, for observers and for tools ---- */

/* Returns the log's latest epoch that isn't above `epoch`, and the offset at which that epoch ends. A
 * reader's disk may have made up a later epoch than this log has. log_epoch_end() would find no end for such
 * an epoch, but a response can show a divergence only with an end offset. */
static struct epoch_end find_epoch_up_to(const struct log *log, int32_t epoch)
{
    const int32_t latest = epochs_latest(log_epochs(log));

    return log_epoch_end(log, min(epoch, latest));
}

/* Returns true if the reader has another batch before its offset than this log. That is known only of
 * committed batches, because later ones may still be replaced. Also sets r->ours_epoch and r->ours_end. */
static bool has_reader_diverged(const struct log *log, struct quorum_read *r)
{
    if (r->last_epoch < 0 || r->offset > r->committed || r->offset <= log_start(log))
        return false;
    const struct epoch_end ours = find_epoch_up_to(log, r->last_epoch);

    r->ours_epoch = ours.epoch;
    r->ours_end = ours.end;
    return epochs_at(log_epochs(log), r->offset - 1) != r->last_epoch;
}

/* Like has_reader_diverged(), for a reader that truncates its own log, such as a Kafka broker. Only the
 * leader serves such a reader, so the whole log counts, and not only the committed part. */
static bool has_tail_diverged(const struct log *log, struct quorum_read *r)
{
    struct epoch_end ours = find_epoch_up_to(log, r->last_epoch);

    if (r->offset == 0 || r->last_epoch < 0)
        return false;
    if (ours.end <= log_start(log)) { /* this log has only later epochs, so the snapshot must tell */
        r->needs_snapshot = r->last_epoch < r->newest.epoch;
        ours = (struct epoch_end){.epoch = r->newest.epoch, .end = r->newest.offset};
    }
    r->ours_epoch = ours.epoch;
    r->ours_end = ours.end;
    return ours.epoch != r->last_epoch || ours.end < r->offset;
}

int64_t quorum_files_log_start(const struct quorum_files *d)
{
    const int64_t first = d->stored.n > 0 ? d->stored.v[0].offsets.first : log_end(d->log);

    return max(first, log_start(d->log));
}

static enum err read_log(struct quorum_files *d, struct quorum_read *r)
{
    const struct log *log = d->log;
    struct log_limits limits = {.up_to = r->committed, .max_bytes = r->max_bytes, .min_one = true};

    r->log_start = quorum_files_log_start(d);
    r->end = log_end(log);
    if (r->truncates)
        r->diverges = has_tail_diverged(log, r);
    else
        r->diverges = has_reader_diverged(log, r);
    /* A reader may have got batches from another voter that this node doesn't know to be committed yet. */
    const bool is_reader_ahead = r->offset > r->committed && r->offset <= r->end;

    if (r->diverges || is_reader_ahead)
        return E_OK;
    if (r->offset < r->log_start)
        return E_OFFSET_OUT_OF_RANGE;
    return read_batches(d, r->offset, &limits, &r->batches);
}

/* Sets r->range to the requested piece of a snapshot's file. The range holds the file even after
 * E_POSITION_OUT_OF_RANGE. */
static enum err read_snapshot(struct quorum_files *d, struct quorum_read *r)
{
    struct file *file;
    enum err err = metadata_snapshot_open(d->io, d->path, r->snapshot, &file);

    if (err)
        return err;
    err = file_size(file, &r->size);
    if (err) {
        file_unref(file);
        return err;
    }
    const int64_t rest = r->offset < 0 ? 0 : r->size - r->offset;

    r->range = (struct log_range){.file = file, .at = r->offset};
    if (rest <= 0)
        return E_POSITION_OUT_OF_RANGE;
    r->range.len = min((size_t)rest, r->max_bytes);
    return E_OK;
}

/* Counts a new reader of the newest snapshot, and checks the file for the 4th, 8th, 16th… reader. A lagging
 * voter can get a snapshot only from the leader, and begins again and again if the file is damaged. So a
 * damaged file stops this node: another node then leads, and the next start sets the file aside. */
static void check_snapshot_if_read_often(struct quorum_files *d)
{
    struct image *image = NULL;
    struct voters voters;
    const uint64_t readers = ++d->snapshot_readers;
    const bool is_power_of_two = (readers & (readers - 1)) == 0;

    if (readers < CHECK_READERS_MIN || !is_power_of_two)
        return;
    const enum err err = quorum_files_load_snapshot(d, d->newest, false, &image, &voters);

    if (!err)
        image_unref(image, &d->free_list);
    free_list_drain(&d->free_list);
    const bool is_damaged = is_format_error(err) || err == E_INCONSISTENT_CLUSTER_ID || err == E_IO;
    const bool is_missing = err == E_NOENT || err == E_SNAPSHOT_NOT_FOUND;

    if (is_damaged || is_missing)
        (void)quorum_files_record_error(d, err, "reading the newest snapshot for another node");
}

void quorum_files_read(struct quorum_files *d, struct quorum_read *r)
{
    if (d->err || !d->log) {
        r->err = E_KAFKA_STORAGE_ERROR;
        return;
    }
    const bool begins_snapshot = r->is_snapshot && r->offset == 0;

    if (begins_snapshot && d->newest.offset > 0 && r->snapshot.offset == d->newest.offset)
        check_snapshot_if_read_often(d);
    r->newest = d->newest;
    if (r->is_snapshot)
        r->err = read_snapshot(d, r);
    else
        r->err = read_log(d, r);
    /* The request's loop sends the range, and must find it in the page cache. */
    if (!r->err && r->range.len > 0)
        r->err = file_warm(r->range.file, r->range.at, r->range.len);
    if (r->err) {
        log_range_drop(&r->range);
        bytes_drop(&r->batches);
    }
    if (r->err == E_KAFKA_STORAGE_ERROR || r->err == E_CORRUPT_MESSAGE)
        (void)quorum_files_record_error(d, r->err, "reading the metadata log");
}

/* ---- closing ---- */

enum err quorum_files_close(struct quorum_files *d)
{
    struct log *log = d->log;

    ASSERT(!d->writing);
    if (!d->env) /* the files are closed already */
        return d->err;
    d->log = NULL; /* quorum_files_record_error() must not use the log any more */
    if (log && d->err) {
        log_abandon(log);
    } else if (log) {
        const int64_t end = log_end(log);
        const bool has_end_to_record = end > 0 || d->reached > 0;

        if (!quorum_files_record_error(d, log_close(log), "closing the metadata log") && has_end_to_record)
            (void)save_log_end_offset(d, end); /* an error is in d->err */
    }
    if (d->stored.file)
        (void)save_stored_batches(d, true);
    stored_batches_drop(&d->stored);
    if (d->end_file)
        file_unref(d->end_file);
    ASSERT(!d->free_list.first);
    log_env_drop(d->env);
    d->env = NULL;
    codec_cache_drop(d->codecs);
    heap_free(io_heap(d->io), d->path);
    return d->err;
}
