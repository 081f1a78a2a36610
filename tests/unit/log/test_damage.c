/* Disk corruption affects only the damaged batches. Reading them returns E_CORRUPT_MESSAGE, and the rest of the log and of its directory
 * stays available. */
#include "log/read.h"
#include "log/sync.h"
#include "tests/unit/log/log_world.h"
#include <inttypes.h>
#include <stdlib.h>

enum { BATCHES = 34, BATCHES_MAX = BATCHES + 4, LINES_MAX = 64, INDEX_BYTES = 1024 };

struct run {
    struct log_world w;
    struct sim *sim;
    struct io *io;
    void (*fn)(struct run *r);
    char path[BATCHES_MAX][96]; /* the segment file of each batch */
    int64_t at[BATCHES_MAX];    /* its start and end position in that file */
    int64_t end[BATCHES_MAX];
    int bad, bad_n;   /* the first damaged batch, and how many there are */
    bool must_detect; /* log_read() must detect the damage */
    bool checkpoints; /* sync the log and write the recovery checkpoint before the crash */
    char lines[LINES_MAX][256];
    int n_lines;
};

static void capture_line(void *arg, int node, struct slice line)
{
    struct run *r = arg;

    (void)node;
    if (r->n_lines < LINES_MAX)
        (void)snprintf(r->lines[r->n_lines++], sizeof(r->lines[0]), "%.*s", STR(line));
}

/* Returns how many captured log lines contain `text`. */
static int count_lines(const struct run *r, const char *text)
{
    int n = 0;

    for (int i = 0; i < r->n_lines; i++)
        n += strstr(r->lines[i], text) != NULL;
    return n;
}

static void run_one(struct loop *loop, void *arg)
{
    struct run *r = arg;

    (void)loop;
    r->fn(r);
}

static void run_step(struct run *r, void (*fn)(struct run *r))
{
    r->fn = fn;
    CHECK(sim_call(r->sim, r->io, LOOP_DISK, run_one, r));
}

/* Records the file and position of each batch from `from` on. Call it before damaging them. */
static void locate_batches(struct run *r, int from)
{
    const struct log_limits limits = {.up_to = INT64_MAX, .max_bytes = 1, .min_one = true};
    struct log_world *w = &r->w;
    int64_t base = 0;

    for (int i = from; i < w->n; i++) {
        struct log_range range;

        CHECK_OK(world_read(w->log, w->base[i], &limits, &range));
        if (range.at == 0)
            base = w->base[i];
        (void)snprintf(r->path[i], sizeof(r->path[i]), WORLD_DIR "/" WORLD_LOG "/%020" PRId64 ".log", base);
        r->at[i] = range.at;
        r->end[i] = range.at + (int64_t)range.first_len;
        log_range_drop(&range);
    }
}

static void fill(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    for (int i = 0; i < BATCHES; i++)
        CHECK_OK(world_append(&r->w));
    locate_batches(r, 0);
}

static void fill_and_stop(struct run *r)
{
    fill(r);
    CHECK_OK(world_stop(&r->w));
}

static void drop(struct run *r)
{
    world_drop(&r->w);
}

static struct run *run_new(void (*first)(struct run *r))
{
    struct run *r = calloc(1, sizeof *r);

    r->sim = sim_new(1);
    r->io = sim_node(r->sim, 1);
    r->bad_n = 0;
    sim_log_hook_set(r->sim, capture_line, r);
    world_config(&r->w);
    if (first)
        run_step(r, first);
    return r;
}

static void run_end(struct run *r)
{
    sim_drop(r->sim);
    free(r);
}

static void flip(struct run *r, int batch, int64_t at, uint8_t bits)
{
    CHECK_OK(sim_file_flip(r->sim, 1, r->path[batch], r->at[batch] + at, bits));
}

/* ---- checking reads ---- */

static void check_intact_batch(struct run *r, int i, const struct log_range *range)
{
    struct bytes want;
    uint8_t *got;
    size_t n;

    CHECK_EQ(range->base_offset, r->w.base[i]);
    CHECK_EQ(range->at, r->at[i]);
    world_batch(io_heap(r->io), i, r->w.base[i], &want);
    got = heap_alloc(io_heap(r->io), want.len);
    CHECK_OK(file_read(range->file, range->at, got, want.len, &n));
    CHECK(n == want.len && range->len >= n);
    CHECK(memcmp(got, want.p, 12) == 0 && memcmp(got + 16, want.p + 16, n - 16) ==
                                              0); /* skips the leader epoch, which the CRC doesn't cover */
    heap_free(io_heap(r->io), got);
    bytes_drop(&want);
}

static bool is_bad(const struct run *r, int i)
{
    return i >= r->bad && i < r->bad + r->bad_n;
}

static void check_read(struct run *r, int i, int64_t offset)
{
    const struct log_limits limits = {.up_to = log_end(r->w.log), .max_bytes = 400, .min_one = true};
    struct log_range range;
    enum err err = world_read(r->w.log, offset, &limits, &range);

    if (!is_bad(r, i)) {
        CHECK_OK(err);
        check_intact_batch(r, i, &range);
    } else if (r->must_detect || err) {
        CHECK_EQ(err, E_CORRUPT_MESSAGE);
    } else {
        CHECK_EQ(range.at, r->at[i]); /* the consumer detects this damage by the CRC */
    }
    log_range_drop(&range);
}

/* Checks that every undamaged batch can be found by each of its offsets and by its timestamp. */
static void check_readable(struct run *r)
{
    struct log_world *w = &r->w;

    for (int i = 0; i < w->n; i++) {
        struct log_at at;

        for (int64_t o = w->base[i]; o < w->base[i + 1]; o++)
            check_read(r, i, o);
        at = world_search(w->log, world_time(i), log_end(w->log));
        if (!is_bad(r, i))
            CHECK_EQ(at.offset, w->base[i]);
    }
    CHECK_EQ(log_end(w->log), w->base[w->n]);
    CHECK(!w->dir->offline);
}

/* Reads as a serving loop does, from a cold disk. */
static void start_and_read(struct run *r)
{
    r->w.never_wait = true;
    CHECK_OK(world_start(&r->w, r->io));
    r->w.never_wait = false;
    sim_cache_drop(r->sim, 1, "/" WORLD_DIR);
    check_readable(r);
    CHECK_OK(world_stop(&r->w));
}

static void start_and_stop(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    CHECK_EQ(log_end(r->w.log), r->w.base[BATCHES]);
    CHECK_OK(world_stop(&r->w));
}

/* ---- one bit ---- */

struct place {
    int batch;
    const char *what;
};

static const struct place places[] = {{0, "the first"},
                                      {5, "in an old segment"},
                                      {BATCHES - 3, "in the last segment"},
                                      {BATCHES - 1, "the last"}};

/* True if header byte `at` belongs to the last offset delta, or to a field before the CRC. A reader's CRC check doesn't find these. */
static bool is_framing_byte(int at)
{
    return at <= BATCH_MAGIC_AT || (at >= 23 && at < 27);
}

/* True if a walk needs header byte `at` to find the next batch: the length, the last offset delta and the count. */
static bool leads_to_next_batch(int at)
{
    return (at >= 8 && at < BATCH_PREFIX) || (at >= 23 && at < 27) || at >= 57;
}

/* A flipped bit in a batch header affects only that batch, if the header or the index still leads to the next one.
 * The other batches stay readable, and after a clean shutdown the log
 * keeps its end offset. */
TEST_LONG_EACH(damage, flipped_header_bit_affects_only_its_batch, places)
{
    for (int at = 0; at < BATCH_HEAD; at++)
        for (int bit = 0; bit < (is_framing_byte(at) ? 8 : 1); bit++) {
            struct run *r = run_new(NULL);

            if (leads_to_next_batch(at))
                r->w.config.index_interval_bytes = 1;
            run_step(r, fill_and_stop);
            r->bad = row->batch;
            r->bad_n = 1;
            r->must_detect = is_framing_byte(at);
            flip(r, row->batch, at, (uint8_t)(1 << bit));
            run_step(r, start_and_read);
            run_step(r, start_and_read);
            run_end(r);
        }
}

static void fill_with_producers(struct run *r)
{
    r->w.idempotent = true;
    fill_and_stop(r);
}

static void start_and_check_producers(struct run *r)
{
    const struct producers *p;

    CHECK_OK(world_start(&r->w, r->io));
    p = log_producers(r->w.log);
    CHECK_EQ(p->open_n, 0);
    for (uint32_t i = 0; i < p->n; i++)
        CHECK(p->rows[i].epoch == 0 && p->rows[i].id <= 4);
    world_drop(&r->w);
}

/* When the producers are rebuilt from the headers, a flipped bit there opens no transaction, fences no producer, and invents none. */
TEST(damage, flipped_header_bit_misleads_no_producer)
{
    enum { ATTRIBUTES_END = 23, PRODUCER_ID_END = 51, PRODUCER_EPOCH_END = 53 };
    static const int field_ends[] = {ATTRIBUTES_END, PRODUCER_ID_END, PRODUCER_EPOCH_END};

    for (int i = 0; i < 3; i++) {
        struct run *r = run_new(fill_with_producers);

        /* Without the index, the producers are rebuilt from the start. */
        CHECK_OK(sim_file_remove(r->sim, 1, WORLD_DIR "/" WORLD_LOG "/00000000000000000000.index"));
        flip(r, BATCHES - 3, field_ends[i] - 1, BATCH_TRANSACTIONAL);
        run_step(r, start_and_check_producers);
        run_end(r);
    }
}

/* If zeros end within a header, that batch keeps its CRC and has offset 0. It isn't served as the log's first batch. */
TEST(damage, zeroed_offset_does_not_hide_the_damage)
{
    struct run *r = run_new(fill_and_stop);
    uint8_t byte;
    size_t got;

    for (int64_t at = 0; at < r->at[2] + (int64_t)sizeof(int64_t); at++) {
        CHECK_OK(sim_file_read(r->sim, 1, r->path[0], at, &byte, 1, &got));
        flip(r, 0, at, byte);
    }
    r->bad_n = 3;
    r->must_detect = true;
    run_step(r, start_and_read);
    run_end(r);
}

/* A batch whose offset is wrong isn't taken for the first good one after a damaged batch. */
TEST(damage, wrong_offset_after_a_damaged_batch_is_found)
{
    enum { LAST_OFFSET_BYTE = 7 };
    struct run *r = run_new(fill_and_stop);

    flip(r, 2, BATCH_HEAD, 1);
    flip(r, 3, LAST_OFFSET_BYTE, 2);
    r->bad = 2;
    r->bad_n = 2;
    r->must_detect = true;
    run_step(r, start_and_read);
    run_end(r);
}

static const uint8_t offset_bits[] = {1, 2, 4, 8};
/* The same if the damaged batch has lost its header, so that only the following batch shows the right offset. */
TEST_EACH(damage, wrong_offset_after_a_lost_header_is_found, offset_bits)
{
    enum { LAST_OFFSET_BYTE = 7 };

    for (int bad = 1; bad <= 4; bad++) {
        struct run *r = run_new(fill_and_stop);

        flip(r, bad, BATCH_MAGIC_AT, 8);
        flip(r, bad + 1, LAST_OFFSET_BYTE, *row);
        r->bad = bad;
        r->bad_n = 2;
        r->must_detect = true;
        run_step(r, start_and_read);
        run_end(r);
    }
}

/* A batch whose offset has risen is found even if the next header, which would contradict it, is damaged too. */
TEST(damage, wrong_offset_before_a_damaged_batch_is_found)
{
    enum { LAST_OFFSET_BYTE = 7 };
    struct run *r = run_new(fill_and_stop);

    flip(r, 2, LAST_OFFSET_BYTE, 4);
    flip(r, 3, BATCH_MAGIC_AT, 8);
    r->bad = 2;
    r->bad_n = 2;
    r->must_detect = true;
    run_step(r, start_and_read);
    run_end(r);
}

static void read_again(struct run *r)
{
    check_readable(r);
    check_readable(r);
}

/* A corrupt batch in a segment is logged once, with the partition, the file, the position, and the offsets. */
TEST(damage, is_logged_once_with_its_location)
{
    struct run *r = run_new(fill);
    char line[300];

    r->bad = 5;
    r->bad_n = 1;
    r->must_detect = true;
    flip(r, 5, BATCH_MAGIC_AT, 1);
    run_step(r, read_again);
    (void)snprintf(line, sizeof line, "%s: %s is damaged from position %d to %d", WORLD_LOG, r->path[5],
                   (int)r->at[5], (int)r->end[5]);
    CHECK_EQ(count_lines(r, line), 1);
    (void)snprintf(line, sizeof line, "offsets %d to %d can't be read", (int)r->w.base[5],
                   (int)r->w.base[6] - 1);
    CHECK_EQ(count_lines(r, line), 1);
    CHECK_EQ(count_lines(r, "damaged"), 1);
    run_step(r, drop);
    run_end(r);
}

/* ---- the last segment ---- */

static void restart_and_append(struct run *r)
{
    struct log_world *w = &r->w;
    char name[96];

    CHECK_OK(world_start(w, r->io));
    CHECK_EQ(log_end(w->log), w->base[BATCHES]);
    check_readable(r);
    (void)snprintf(name, sizeof name, WORLD_DIR "/" WORLD_LOG "/%020" PRId64 ".log", w->base[BATCHES]);
    CHECK_EQ(sim_file_size(r->sim, 1, name), 0);
    CHECK_OK(world_append(w));
    locate_batches(r, BATCHES);
    CHECK(sim_file_size(r->sim, 1, name) > 0);
    CHECK_OK(world_sync(w, LOG_SYNC_DATA));
    world_drop(w);
}

static const enum sim_crash crashes[] = {SIM_PROCESS, SIM_POWER};

/* If startup after a clean shutdown finds a corrupt batch in the last segment, it doesn't truncate the log, nor does a later crash
 * recovery. The batches after the corrupt one stay readable. */
TEST_EACH(damage, no_truncation_after_a_clean_shutdown, crashes)
{
    for (int bad = BATCHES - 4; bad < BATCHES; bad++) {
        struct run *r = run_new(NULL);
        int64_t size;

        r->w.config.index_interval_bytes =
            1 << 20; /* startup scans the last segment from its last index entry on */
        run_step(r, fill_and_stop);
        size = sim_file_size(r->sim, 1, r->path[bad]);
        r->bad = bad;
        r->bad_n = 1;
        r->must_detect = true;
        flip(r, bad, BATCH_MAGIC_AT, 1);
        run_step(r, restart_and_append);
        CHECK_EQ(count_lines(r, "damaged"), 1);
        sim_crash(r->sim, 1, *row);
        r->io = sim_node(r->sim, 1);
        run_step(r, start_and_read);
        CHECK_EQ(sim_file_size(r->sim, 1, r->path[bad]), size);
        run_end(r);
    }
}

static void end_missing(struct run *r)
{
    struct log_world *w = &r->w;

    CHECK_OK(world_start(w, r->io));
    CHECK_EQ(log_end(w->log), w->base[BATCHES]);
    CHECK_OK(world_stop(w));
}

/* If the last batches are unreadable or missing from the file, the log keeps its checkpointed end offset. */
TEST(damage, log_keeps_its_checkpointed_end_offset)
{
    struct run *r = run_new(fill_and_stop);
    uint8_t bytes[4096];
    size_t len;

    r->bad = BATCHES - 3;
    r->bad_n = 3;
    r->must_detect = true;
    for (int i = r->bad; i < BATCHES; i++)
        flip(r, i, 9, 0x10);
    run_step(r, restart_and_append);
    run_end(r);
    r = run_new(fill_and_stop);
    CHECK_OK(sim_file_read(r->sim, 1, r->path[BATCHES - 1], 0, bytes, sizeof bytes, &len));
    CHECK_OK(sim_file_put(r->sim, 1, r->path[BATCHES - 1], bytes, (size_t)r->at[BATCHES - 1]));
    r->w.n--;
    run_step(r, end_missing);
    CHECK_EQ(count_lines(r, "can't be read"), 1);
    run_end(r);
}

static void restart_without_checkpoint(struct run *r)
{
    struct log_world *w = &r->w;

    CHECK_OK(path_remove(r->io, WORLD_DIR "/" CHECKPOINT_RECOVERY));
    CHECK_OK(world_start(w, r->io));
    CHECK_EQ(log_end(w->log), w->base[BATCHES]);
    CHECK_OK(world_append(w));
    locate_batches(r, BATCHES);
    CHECK_OK(world_stop(w));
}

/* If the last segment is unreadable and the checkpoint is lost too, the log continues in a new segment. */
TEST(damage, log_continues_after_an_unreadable_segment)
{
    struct run *r = run_new(fill_and_stop);

    for (r->bad = BATCHES; strcmp(r->path[r->bad - 1], r->path[BATCHES - 1]) == 0; r->bad--)
        flip(r, r->bad - 1, BATCH_MAGIC_AT, 1);
    run_step(r, restart_without_checkpoint);
    run_end(r);
}

/* ---- crashes ---- */

static void fill_and_sync(struct run *r)
{
    fill(r);
    if (r->checkpoints) {
        CHECK_OK(world_sync(&r->w, LOG_SYNC_ALL));
        CHECK_OK(world_checkpoint(&r->w));
    }
    CHECK_OK(log_release_files(r->w.log)); /* so that each segment has index files */
    world_drop(&r->w);
}

/* Crash recovery doesn't mistake a corrupt batch for an interrupted write if the batch was fsynced or valid batches follow it. It reports
 * the corruption instead of truncating the log there. */
TEST_EACH(damage, is_not_mistaken_for_a_torn_write, crashes)
{
    static const int bytes[] = {BATCH_MAGIC_AT, BATCH_HEAD + 5};

    for (int i = 0; i < 4; i++) {
        struct run *r = run_new(NULL);

        r->checkpoints = i % 2 || *row == SIM_POWER;
        run_step(r, fill_and_sync);
        r->bad = BATCHES - 2;
        r->bad_n = 1;
        r->must_detect = i < 2 || !r->checkpoints; /* recovery checks the records only after the checkpoint */
        flip(r, r->bad, bytes[i / 2], 4);
        sim_crash(r->sim, 1, *row);
        r->io = sim_node(r->sim, 1);
        run_step(r, start_and_read);
        CHECK_EQ(count_lines(r, "damaged"), 1);
        run_end(r);
    }
}

static void remove_segment_file(struct run *r)
{
    CHECK_OK(path_remove(r->io, r->path[r->bad]));
    CHECK_OK(dir_sync(r->io, WORLD_DIR "/" WORLD_LOG));
}

struct missing {
    int batch; /* a batch in the file to delete */
    bool checkpoints;
};

static const struct missing missing_files[] = {{0, true}, {14, true}, {14, false}, {BATCHES - 1, true}};

static void start_without(struct run *r)
{
    struct log_world *w = &r->w;
    const struct log_limits limits = {.up_to = INT64_MAX, .max_bytes = 1, .min_one = true};
    struct log_range range;

    CHECK_OK(world_start(w, r->io));
    CHECK(!w->dir->offline);
    for (int i = 0; i < BATCHES; i++) {
        enum err err = world_read(w->log, w->base[i], &limits, &range);

        if (strcmp(r->path[i], r->path[r->bad]) != 0) {
            CHECK_OK(err);
            check_intact_batch(r, i, &range);
        }
        log_range_drop(&range);
    }
    if (r->checkpoints || strcmp(r->path[BATCHES - 1], r->path[r->bad]) != 0)
        CHECK_EQ(log_end(w->log), w->base[BATCHES]);
    w->base[BATCHES] = log_end(w->log);
    CHECK_OK(world_append(w));
    CHECK_OK(world_stop(w));
}

/* If a .log file is missing after a crash, its offsets are logged. The other segments stay readable, and the log accepts appends. */
TEST_EACH(damage, missing_segment_file_is_logged, missing_files)
{
    struct run *r = run_new(NULL);

    r->checkpoints = row->checkpoints;
    run_step(r, fill_and_sync);
    sim_crash(r->sim, 1, SIM_PROCESS);
    r->io = sim_node(r->sim, 1);
    r->bad = row->batch;
    run_step(r, remove_segment_file);
    run_step(r, start_without);
    CHECK_EQ(count_lines(r, "were on disk and are missing"), 1);
    CHECK_EQ(count_lines(r, ".log is missing"), row->checkpoints);
    run_end(r);
}

/* ---- indexes ---- */

static void start_retain_and_read(struct run *r)
{
    int removed;

    CHECK_OK(world_start(&r->w, r->io));
    CHECK_OK(log_apply_retention(r->w.log, world_time(BATCHES), log_end(r->w.log), &removed));
    CHECK_EQ(removed, 0);
    check_readable(r);
    CHECK_OK(world_stop(&r->w));
}

static const char *const indexes[] = {".index", ".timeindex"};

static void index_path(const struct run *r, int batch, const char *end, char path[96])
{
    (void)snprintf(path, 96, "%.*s%s", (int)(strlen(r->path[batch]) - strlen(".log")), r->path[batch], end);
}

/* A flipped bit in an index never causes a wrong result: lookups by offset and time stay correct, and retention deletes nothing early. */
TEST_LONG_EACH(damage, flipped_index_bit_causes_no_wrong_result, indexes)
{
    struct run *r = run_new(fill_and_stop);
    uint8_t bytes[INDEX_BYTES];
    char path[96];
    size_t len;

    index_path(r, 0, *row, path);
    CHECK_OK(sim_file_read(r->sim, 1, path, 0, bytes, INDEX_BYTES, &len));
    CHECK(len > 30);
    r->w.config.retention_ms = world_time(BATCHES) - world_time(0);
    for (size_t i = 0; i < 8 * len; i++) {
        bytes[i / 8] ^= (uint8_t)(1 << i % 8);
        CHECK_OK(sim_file_put(r->sim, 1, path, bytes, len));
        bytes[i / 8] ^= (uint8_t)(1 << i % 8);
        run_step(r, start_retain_and_read);
    }
    run_end(r);
}

static void fill_with_transactions(struct run *r)
{
    r->w.transactions = true;
    r->w.config.segment_bytes = 1 << 20;
    r->w.config.index_interval_bytes = 500;
    fill_and_stop(r);
}

static void start_and_verify(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    world_verify_aborted(&r->w, 0, (size_t)r->at[BATCHES - 1]);
    CHECK_OK(world_stop(&r->w));
}

/* A fetch lists every aborted transaction in its range, even if .index has a flipped bit. The index limits the search for them. */
TEST(damage, flipped_index_bit_hides_no_aborted_transaction)
{
    struct run *r = run_new(fill_with_transactions);
    uint8_t bytes[INDEX_BYTES];
    char path[96];
    size_t len;

    index_path(r, 0, ".index", path);
    CHECK_OK(sim_file_read(r->sim, 1, path, 0, bytes, INDEX_BYTES, &len));
    for (size_t i = 0; i < len; i++) {
        bytes[i] ^= 0x10;
        CHECK_OK(sim_file_put(r->sim, 1, path, bytes, len));
        bytes[i] ^= 0x10;
        run_step(r, start_and_verify);
    }
    run_end(r);
}

/* If the index files of two segments are swapped, lookups stay correct and both indexes are rebuilt. */
TEST_EACH(damage, swapped_indexes_are_rebuilt, indexes)
{
    struct run *r = run_new(fill_and_stop);
    char path[2][96];
    uint8_t bytes[2][INDEX_BYTES], now[INDEX_BYTES];
    size_t len[2], n;

    for (int i = 0; i < 2; i++) {
        index_path(r, i * (BATCHES - 1), *row, path[i]);
        CHECK_OK(sim_file_read(r->sim, 1, path[i], 0, bytes[i], INDEX_BYTES, &len[i]));
    }
    for (int i = 0; i < 2; i++)
        CHECK_OK(sim_file_put(r->sim, 1, path[i], bytes[!i], len[!i]));
    run_step(r, start_retain_and_read);
    CHECK_EQ(count_lines(r, "which were missing or wrong"), 2);
    for (int i = 0; i < 2; i++) {
        CHECK_OK(sim_file_read(r->sim, 1, path[i], 0, now, INDEX_BYTES, &n));
        CHECK(n == len[i] && memcmp(now, bytes[i], n) == 0);
    }
    run_step(r, start_retain_and_read);
    CHECK_EQ(count_lines(r, "which were missing or wrong"), 2);
    run_end(r);
}

/* ---- truncation, retention, partition.metadata ---- */

static void truncate_inside_damage(struct run *r)
{
    struct log_world *w = &r->w;

    CHECK_OK(world_start(w, r->io));
    CHECK_OK(log_truncate(w->log, w->base[r->bad]));
    CHECK_EQ(log_end(w->log), w->base[r->bad]);
    w->n = r->bad;
    r->bad_n = 0;
    CHECK_OK(world_append(w));
    check_readable(r);
    CHECK_OK(world_stop(w));
}

/* Truncating at a damaged batch removes it, and the log continues from there. */
TEST(damage, truncation_removes_a_damaged_batch)
{
    struct run *r = run_new(fill_and_stop);

    r->bad = 5;
    r->bad_n = 1;
    flip(r, 5, BATCH_MAGIC_AT, 1);
    run_step(r, truncate_inside_damage);
    run_end(r);
}

static void truncate_after_damage(struct run *r)
{
    struct log_world *w = &r->w;

    CHECK_OK(world_start(w, r->io));
    w->n = r->bad + 1;
    CHECK_OK(log_truncate(w->log, w->base[w->n]));
    CHECK_EQ(log_end(w->log), w->base[w->n]);
    CHECK_OK(world_append(w));
    r->at[w->n - 1] = 0; /* new records don't follow damage in its file */
    check_readable(r);
    CHECK_OK(world_stop(w));
}

/* Truncating right after a damaged batch keeps that batch, and the log ends at the requested offset. */
TEST(damage, truncation_after_a_damaged_batch_keeps_it)
{
    enum { MAX_TIMESTAMP_AT = 35 };
    struct run *r = run_new(fill_and_stop);

    r->bad = 5;
    r->bad_n = 1;
    flip(r, 5, MAX_TIMESTAMP_AT, 1);
    run_step(r, truncate_after_damage);
    run_end(r);
}

static void retain_all(struct run *r)
{
    struct log_world *w = &r->w;
    int removed;

    w->config.retention_ms = 1;
    CHECK_OK(world_start(w, r->io));
    CHECK_OK(log_apply_retention(w->log, world_time(BATCHES), log_end(w->log), &removed));
    CHECK(removed > 2);
    CHECK_EQ(log_start(w->log), log_end(w->log));
    CHECK_OK(world_stop(w));
}

/* Retention deletes a completely unreadable segment together with its neighbours. */
TEST(damage, unreadable_segment_does_not_block_retention)
{
    struct run *r = run_new(fill_and_stop);

    for (int i = 0; strcmp(r->path[i], r->path[0]) == 0; i++)
        flip(r, i, BATCH_MAGIC_AT, 1);
    run_step(r, retain_all);
    run_end(r);
}

static void retain_without_manifest(struct run *r)
{
    const struct log_limits limits = {.up_to = INT64_MAX, .max_bytes = 1, .min_one = true};
    struct log_world *w = &r->w;
    struct log_range range;
    int removed, second = 0, third;

    while (strcmp(r->path[second], r->path[0]) == 0)
        second++;
    for (third = second; strcmp(r->path[third], r->path[second]) == 0;)
        third++;
    CHECK(second > 2);
    world_remove_manifest(w);
    w->config.retention_ms = 1;
    CHECK_OK(world_start(w, r->io));
    CHECK_EQ(world_read(w->log, w->base[1], &limits, &range), E_CORRUPT_MESSAGE);
    CHECK_OK(log_apply_retention(w->log, world_time(second), log_end(w->log), &removed));
    CHECK_EQ(removed, 0);
    CHECK_OK(log_apply_retention(w->log, world_time(third), log_end(w->log), &removed));
    CHECK_EQ(removed, 2);
    CHECK_OK(world_stop(w));
}

/* Without a manifest, nothing tells the age of a damaged batch. So its segment doesn't expire before the next segment. */
TEST(damage, a_damaged_batch_may_be_the_newest_of_its_segment)
{
    struct run *r = run_new(fill_and_stop);

    flip(r, 1, BATCH_MAGIC_AT, 1);
    run_step(r, retain_without_manifest);
    run_end(r);
}

/* A flipped bit in partition.metadata doesn't make the partition appear to belong to another topic. */
TEST(damage, corrupt_partition_metadata_keeps_the_partition)
{
    const char *path = WORLD_DIR "/" WORLD_LOG "/partition.metadata";
    struct run *r = run_new(fill_and_stop);
    uint8_t bytes[100], now[100];
    size_t len, n;

    CHECK_OK(sim_file_read(r->sim, 1, path, 0, bytes, sizeof bytes, &len));
    for (size_t i = 0; i < 8 * len; i++) {
        CHECK_OK(sim_file_flip(r->sim, 1, path, (int64_t)i / 8, (uint8_t)(1 << i % 8)));
        run_step(r, i % 50 ? start_and_stop : start_and_read);
        CHECK_OK(sim_file_read(r->sim, 1, path, 0, now, sizeof now, &n));
        if (n != len || memcmp(now, bytes, n) != 0) /* not rewritten, so it still names the right topic */
            CHECK_OK(sim_file_put(r->sim, 1, path, bytes, len));
    }
    run_end(r);
}
