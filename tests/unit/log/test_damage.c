/* What a disk damages costs what was damaged: readers of those records get E_CORRUPT_MESSAGE, and all else of the log, of its
 * partition and of its directory is served. */
#include "tests/unit/log/log_world.h"
#include <inttypes.h>
#include <stdlib.h>

enum { BATCHES = 34, BATCHES_MAX = BATCHES + 4, HEARD_MAX = 64, INDEX_BYTES = 1024 };

struct run {
    struct log_world w;
    struct sim *sim;
    struct io *io;
    void (*fn)(struct run *r);
    char path[BATCHES_MAX][96]; /* where each batch lies … */
    int64_t at[BATCHES_MAX];    /* … and from where to where */
    int64_t end[BATCHES_MAX];
    int bad, bad_n;   /* the first damaged batch, and how many there are */
    bool must_tell;   /* they aren't given to readers as if they were whole */
    bool checkpoints; /* all is on disk, and the checkpoint says so */
    char heard[HEARD_MAX][256];
    int n_heard;
};

static void hear(void *arg, int node, struct slice line)
{
    struct run *r = arg;

    (void)node;
    if (r->n_heard < HEARD_MAX)
        (void)snprintf(r->heard[r->n_heard++], sizeof(r->heard[0]), "%.*s", (int)line.len, (char *)line.p);
}

/* How many lines say this. */
static int heard(const struct run *r, const char *text)
{
    int n = 0;

    for (int i = 0; i < r->n_heard; i++)
        n += strstr(r->heard[i], text) != NULL;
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

/* Where batches lie, as the log tells while they are whole. */
static void places_find(struct run *r, int from)
{
    const struct log_limits limits = {.up_to = INT64_MAX, .max_bytes = 1, .min_one = true};
    struct log_world *w = &r->w;
    int64_t base = 0;

    for (int i = from; i < w->n; i++) {
        struct log_range range;

        CHECK_OK(log_read(w->log, w->base[i], &limits, &range));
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
    places_find(r, 0);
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
    sim_ear_set(r->sim, hear, r);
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

/* ---- what readers see ---- */

static void good_one(struct run *r, int i, const struct log_range *range)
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
    CHECK(memcmp(got, want.p, 12) == 0 &&
          memcmp(got + 16, want.p + 16, n - 16) == 0); /* an epoch has no checksum */
    heap_free(io_heap(r->io), got);
    bytes_drop(&want);
}

static bool is_bad(const struct run *r, int i)
{
    return i >= r->bad && i < r->bad + r->bad_n;
}

static void reads(struct run *r, int i, int64_t offset)
{
    const struct log_limits limits = {.up_to = log_end(r->w.log), .max_bytes = 400, .min_one = true};
    struct log_range range;
    enum err err = log_read(r->w.log, offset, &limits, &range);

    if (!is_bad(r, i)) {
        CHECK_OK(err);
        good_one(r, i, &range);
    } else if (r->must_tell || err) {
        CHECK_EQ(err, E_CORRUPT_MESSAGE);
    } else {
        CHECK_EQ(range.at, r->at[i]); /* the checksum is the reader's to see */
    }
    log_range_drop(&range);
}

/* All but the damaged batch is there, by each offset and by its time. */
static void served(struct run *r)
{
    struct log_world *w = &r->w;

    for (int i = 0; i < w->n; i++) {
        struct log_at at;

        for (int64_t o = w->base[i]; o < w->base[i + 1]; o++)
            reads(r, i, o);
        at = world_search(w->log, world_time(i), log_end(w->log));
        if (!is_bad(r, i))
            CHECK_EQ(at.offset, w->base[i]);
    }
    CHECK_EQ(log_end(w->log), w->base[w->n]);
    CHECK(!w->dir->offline);
}

static void start_and_read(struct run *r)
{
    CHECK_OK(world_start(&r->w, r->io));
    served(r);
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

/* By offset, length, format or number of offsets a reader could be led astray. */
static bool leads_astray(int at)
{
    return at < 12 || at == BATCH_MAGIC_AT || (at >= 23 && at < 27);
}

/* One wrong bit anywhere in a batch's head costs that batch: readers of others, before and behind it, see nothing of it, and
 * after an orderly stop the log goes on where it ended. */
TEST_EACH(damage, one_bit_of_a_head_costs_one_batch, places)
{
    for (int at = 0; at < BATCH_HEAD; at++)
        for (int bit = 0; bit < (leads_astray(at) ? 8 : 1); bit++) {
            struct run *r = run_new(fill_and_stop);

            r->bad = row->batch;
            r->bad_n = at < 12 || at >= 16; /* a wrong epoch is no harm to records */
            r->must_tell = leads_astray(at);
            flip(r, row->batch, at, (uint8_t)(1 << bit));
            run_step(r, start_and_read);
            run_step(r, start_and_read);
            run_end(r);
        }
}

static void read_again(struct run *r)
{
    served(r);
    served(r);
}

/* The log says once what is damaged: the partition, the file, the position, and where readers can go on. */
TEST(damage, it_is_said_once_and_where)
{
    struct run *r = run_new(fill);
    char line[300];

    r->bad = 5;
    r->bad_n = 1;
    r->must_tell = true;
    flip(r, 5, BATCH_MAGIC_AT, 1);
    run_step(r, read_again);
    (void)snprintf(line, sizeof line, "%s: %s is damaged from position %d to %d", WORLD_LOG, r->path[5],
                   (int)r->at[5], (int)r->end[5]);
    CHECK_EQ(heard(r, line), 1);
    (void)snprintf(line, sizeof line, "at offset %d and can continue at %d", (int)r->w.base[5],
                   (int)r->w.base[6]);
    CHECK_EQ(heard(r, line), 1);
    CHECK_EQ(heard(r, "damaged"), 1);
    run_step(r, drop);
    run_end(r);
}

/* ---- the last segment ---- */

static void go_on(struct run *r)
{
    struct log_world *w = &r->w;
    char name[96];

    CHECK_OK(world_start(w, r->io));
    CHECK_EQ(log_end(w->log), w->base[BATCHES]);
    served(r);
    (void)snprintf(name, sizeof name, WORLD_DIR "/" WORLD_LOG "/%020" PRId64 ".log", w->base[BATCHES]);
    CHECK_EQ(sim_file_size(r->sim, 1, name), 0);
    CHECK_OK(world_append(w));
    places_find(r, BATCHES);
    CHECK(sim_file_size(r->sim, 1, name) > 0);
    CHECK_OK(world_sync(w, LOG_SYNC_DATA));
    world_drop(w);
}

static const enum sim_crash crashes[] = {SIM_PROCESS, SIM_POWER};

/* After an orderly stop nothing is cut: what is right behind the damage is served, new records begin a segment at the end that
 * was stored, and so it stays after a crash. */
TEST_EACH(damage, an_orderly_stop_leaves_nothing_to_cut, crashes)
{
    for (int bad = BATCHES - 4; bad < BATCHES; bad++) {
        struct run *r = run_new(NULL);
        int64_t size;

        r->w.config.index_interval_bytes =
            1 << 20; /* a start looks at the last segment from the last index row on */
        run_step(r, fill_and_stop);
        size = sim_file_size(r->sim, 1, r->path[bad]);
        r->bad = bad;
        r->bad_n = 1;
        r->must_tell = true;
        flip(r, bad, BATCH_MAGIC_AT, 1);
        run_step(r, go_on);
        CHECK_EQ(heard(r, "damaged"), 1);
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

/* Where the last batches aren't readable, or the file ends too early, the end is the one that was stored. */
TEST(damage, the_end_is_where_it_was_stored)
{
    struct run *r = run_new(fill_and_stop);
    uint8_t bytes[4096];
    size_t len;

    r->bad = BATCHES - 3;
    r->bad_n = 3;
    r->must_tell = true;
    for (int i = r->bad; i < BATCHES; i++)
        flip(r, i, 9, 0x10);
    run_step(r, go_on);
    run_end(r);
    r = run_new(fill_and_stop);
    CHECK_OK(sim_file_read(r->sim, 1, r->path[BATCHES - 1], 0, bytes, sizeof bytes, &len));
    CHECK_OK(sim_file_put(r->sim, 1, r->path[BATCHES - 1], bytes, (size_t)r->at[BATCHES - 1]));
    r->w.n--;
    run_step(r, end_missing);
    CHECK_EQ(heard(r, "were on disk and are missing"), 1);
    run_end(r);
}

static void go_on_without_checkpoint(struct run *r)
{
    struct log_world *w = &r->w;

    CHECK_OK(path_remove(r->io, WORLD_DIR "/" CHECKPOINT_RECOVERY));
    CHECK_OK(world_start(w, r->io));
    CHECK_EQ(log_end(w->log), w->base[r->bad] + 1);
    w->n = r->bad;
    w->base[w->n] = log_end(w->log);
    CHECK_OK(world_append(w));
    places_find(r, r->bad);
    CHECK_OK(world_stop(w));
}

/* If nothing in the last segment can be read, and the checkpoint is lost too, the log goes on in a new segment. */
TEST(damage, a_log_goes_on_behind_an_unreadable_segment)
{
    struct run *r = run_new(fill_and_stop);

    for (r->bad = BATCHES; strcmp(r->path[r->bad - 1], r->path[BATCHES - 1]) == 0; r->bad--)
        flip(r, r->bad - 1, BATCH_MAGIC_AT, 1);
    run_step(r, go_on_without_checkpoint);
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
    world_drop(&r->w);
}

/* A crash tears what was being written. What was on disk before, or whole batches follow, is damaged and no end: also in its
 * records, which the start checks there. */
TEST_EACH(damage, a_crash_makes_it_no_end, crashes)
{
    static const int bytes[] = {BATCH_MAGIC_AT, BATCH_HEAD + 5};

    for (int i = 0; i < 4; i++) {
        struct run *r = run_new(NULL);

        r->checkpoints = i % 2 || *row == SIM_POWER;
        run_step(r, fill_and_sync);
        r->bad = BATCHES - 2;
        r->bad_n = 1;
        r->must_tell = i < 2 || !r->checkpoints; /* then the scan looks at its records */
        flip(r, r->bad, bytes[i / 2], 4);
        sim_crash(r->sim, 1, *row);
        r->io = sim_node(r->sim, 1);
        run_step(r, start_and_read);
        CHECK_EQ(heard(r, "damaged"), 1);
        run_end(r);
    }
}

static void file_lose(struct run *r)
{
    CHECK_OK(path_remove(r->io, r->path[r->bad]));
    CHECK_OK(dir_sync(r->io, WORLD_DIR "/" WORLD_LOG));
}

struct missing {
    int batch; /* of the file that is gone */
    bool checkpoints;
};

static const struct missing gone[] = {{0, false}, {14, false}, {BATCHES - 1, false}, {BATCHES - 1, true}};

static void start_without(struct run *r)
{
    struct log_world *w = &r->w;
    const struct log_limits limits = {.up_to = INT64_MAX, .max_bytes = 1, .min_one = true};
    struct log_range range;

    CHECK_OK(world_start(w, r->io));
    CHECK(!w->dir->offline);
    for (int i = 0; i < BATCHES; i++) {
        enum err err = log_read(w->log, w->base[i], &limits, &range);

        if (strcmp(r->path[i], r->path[r->bad]) != 0) {
            CHECK_OK(err);
            good_one(r, i, &range);
        }
        log_range_drop(&range);
    }
    if (r->checkpoints || strcmp(r->path[BATCHES - 1], r->path[r->bad]) != 0)
        CHECK_EQ(log_end(w->log), w->base[BATCHES]);
    w->base[BATCHES] = log_end(w->log);
    CHECK_OK(world_append(w));
    CHECK_OK(world_stop(w));
}

/* A .log that is missing after a crash is said by name; the other segments are served, and the partition goes on. */
TEST_EACH(damage, a_missing_file_is_said, gone)
{
    struct run *r = run_new(NULL);

    r->checkpoints = row->checkpoints;
    run_step(r, fill_and_sync);
    sim_crash(r->sim, 1, SIM_PROCESS);
    r->io = sim_node(r->sim, 1);
    r->bad = row->batch;
    run_step(r, file_lose);
    run_step(r, start_without);
    CHECK_EQ(heard(r, strrchr(r->path[row->batch], '/') + 1), 1);
    CHECK_EQ(heard(r, ".log is missing"), 1);
    run_end(r);
}

/* ---- indexes ---- */

static void start_and_look(struct run *r)
{
    int removed;

    CHECK_OK(world_start(&r->w, r->io));
    CHECK_OK(log_retain(r->w.log, world_time(BATCHES), log_end(r->w.log), &removed));
    CHECK_EQ(removed, 0);
    served(r);
    CHECK_OK(world_stop(&r->w));
}

static const char *const indexes[] = {".index", ".timeindex"};

static void index_path(const struct run *r, int batch, const char *end, char path[96])
{
    (void)snprintf(path, 96, "%.*s%s", (int)(strlen(r->path[batch]) - strlen(".log")), r->path[batch], end);
}

/* A wrong bit in an index is never a wrong answer: offsets and times are found as ever, and retention takes nothing too
 * early. */
TEST_EACH(damage, a_wrong_bit_of_an_index_is_no_wrong_answer, indexes)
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
        run_step(r, start_and_look);
    }
    run_end(r);
}

/* Nor is the index of another segment, which is replaced by a right one. */
TEST_EACH(damage, a_swapped_index_is_made_again, indexes)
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
    run_step(r, start_and_look);
    CHECK_EQ(heard(r, "which were missing or wrong"), 2);
    for (int i = 0; i < 2; i++) {
        CHECK_OK(sim_file_read(r->sim, 1, path[i], 0, now, INDEX_BYTES, &n));
        CHECK(n == len[i] && memcmp(now, bytes[i], n) == 0);
    }
    run_step(r, start_and_look);
    CHECK_EQ(heard(r, "which were missing or wrong"), 2);
    run_end(r);
}

/* ---- what else a log does ---- */

static void cut_into(struct run *r)
{
    struct log_world *w = &r->w;

    CHECK_OK(world_start(w, r->io));
    CHECK_OK(log_truncate(w->log, w->base[r->bad + 1] - 1));
    CHECK_EQ(log_end(w->log), w->base[r->bad]);
    w->n = r->bad;
    r->bad_n = 0;
    CHECK_OK(world_append(w));
    served(r);
    CHECK_OK(world_stop(w));
}

/* A cut that meets damage takes all of that, and the log goes on from there. */
TEST(damage, a_cut_takes_it_along)
{
    struct run *r = run_new(fill_and_stop);

    r->bad = 5;
    r->bad_n = 1;
    flip(r, 5, BATCH_MAGIC_AT, 1);
    run_step(r, cut_into);
    run_end(r);
}

static void cut_behind(struct run *r)
{
    struct log_world *w = &r->w;

    CHECK_OK(world_start(w, r->io));
    w->n = r->bad + 1;
    CHECK_OK(log_truncate(w->log, w->base[w->n]));
    CHECK_EQ(log_end(w->log), w->base[w->n]);
    CHECK_OK(world_append(w));
    served(r);
    CHECK_OK(world_stop(w));
}

/* A cut may find that the last batch it leaves is damaged. The log ends there all the same. */
TEST(damage, a_cut_behind_it_ends_the_log_there)
{
    enum { MAX_TIMESTAMP_AT = 35 };
    struct run *r = run_new(fill_and_stop);

    r->bad = 5;
    r->bad_n = 1;
    flip(r, 5, MAX_TIMESTAMP_AT, 1);
    run_step(r, cut_behind);
    run_end(r);
}

static void retain_all(struct run *r)
{
    struct log_world *w = &r->w;
    int removed;

    w->config.retention_ms = 1;
    CHECK_OK(world_start(w, r->io));
    CHECK_OK(log_retain(w->log, world_time(BATCHES), log_end(w->log), &removed));
    CHECK(removed > 2);
    CHECK_EQ(log_start(w->log), log_end(w->log));
    CHECK_OK(world_stop(w));
}

/* A segment in which nothing is readable any more goes with its neighbours: it doesn't hold up retention. */
TEST(damage, retention_goes_on)
{
    struct run *r = run_new(fill_and_stop);

    for (int i = 0; strcmp(r->path[i], r->path[0]) == 0; i++)
        flip(r, i, BATCH_MAGIC_AT, 1);
    run_step(r, retain_all);
    run_end(r);
}

/* A damaged partition.metadata doesn't make its partition another topic's. */
TEST(damage, a_topic_keeps_its_partition)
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
        if (n != len || memcmp(now, bytes, n) != 0) /* what it says is right */
            CHECK_OK(sim_file_put(r->sim, 1, path, bytes, len));
    }
    run_end(r);
}
