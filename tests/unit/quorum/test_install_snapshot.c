/* A node crashes while it replaces its log with the leader's snapshot. */
#include "base/whole_file.h"
#include "quorum/quorum_files.h"
#include "tests/unit/log/fault_sweep.h"

enum { OLD_END = 16, OLD_EPOCH = 1, NEW_EPOCH = 2 };

static const struct quorum_settings SETTINGS = {
    .dir = "/meta", .observes = true, .segment_bytes = 300, .segment_ms = INT32_MAX};
static const struct voters VOTERS = {.n = 1, .kraft_version = 1, .v[0] = {.server_id = 2, .node = 1}};

struct installation {
    struct snapshot_id id;
    struct quorum_files files;
    int64_t old_bytes;
};

static void load_files(struct quorum_files *files, struct io *io)
{
    struct quorum_state state;
    struct image *image;

    quorum_files_init(files, io, &SETTINGS);
    CHECK_OK(quorum_files_load(files, &(struct voters){0}, &image, &state));
}

/* Writes an empty snapshot elsewhere, and copies it as a fetch would. */
static void fetch_snapshot(struct quorum_files *files, struct snapshot_id id)
{
    struct heap *heap = io_heap(files->io);
    struct image *image = image_new(&files->free_list);
    struct metadata_snapshot_writer writer;
    char name[SNAPSHOT_NAME_LEN + 1];
    struct bytes bytes;

    image->offset = id.offset - 1;
    image->epoch = id.epoch;
    image_seal(image);
    metadata_snapshot_start(&writer, files->io, SETTINGS.dir, SETTINGS.cluster_id, id, image, &VOTERS);
    for (bool more = true; more;)
        CHECK_OK(metadata_snapshot_write_next(&writer, &more));
    metadata_snapshot_end(&writer);
    metadata_snapshot_name(id, name);
    bytes_init(&bytes, heap);
    CHECK_OK(whole_file_read(files->io, path_join(heap, SETTINGS.dir, name), INT32_MAX, &bytes));
    CHECK_OK(
        metadata_snapshot_part_write(files->io, files->path, id, 0, (int64_t)bytes.len, bytes_slice(&bytes)));
}

static void write_old_log(struct sweep *s)
{
    struct installation *i = s->arg;

    CHECK_OK(dir_make(s->io, SETTINGS.dir));
    CHECK_OK(dir_sync(s->io, "/"));
    load_files(&i->files, s->io);
    while (log_end(i->files.log) < OLD_END)
        CHECK_OK(quorum_files_append_voters(&i->files, &VOTERS, OLD_EPOCH, 1));
    fetch_snapshot(&i->files, i->id);
}

static void install(struct sweep *s)
{
    struct installation *i = s->arg;

    s->err = quorum_files_install(&i->files, i->id);
}

static void check_next_start(struct sweep *s)
{
    struct installation *i = s->arg;

    if (!s->acted)
        load_files(&i->files, s->io);
    CHECK_EQ(log_start(i->files.log), i->files.newest.offset);
    if (i->files.newest.offset > 0)
        CHECK_EQ(log_end(i->files.log), i->id.offset);
    else /* the log is first truncated before a batch that spans the end of the snapshot */
        CHECK(log_end(i->files.log) >= OLD_END || log_end(i->files.log) >= i->id.offset - 1);
}

/* After a power cut at any step, the node starts with either the old log or the snapshot, wherever that ends. */
TEST_LONG(install_snapshot, a_power_cut_leaves_the_old_log_or_the_snapshot)
{
    for (int64_t end = 2; end <= OLD_END + 2; end++) {
        struct installation i = {.id = {end, NEW_EPOCH}};

        CHECK(sweep_run(&(struct sweep_case){write_old_log, install, check_next_start, &i}, SIM_CRASH_POWER,
                        (uint64_t)end) > 10);
    }
}

static void write_log_up_to_snapshot(struct sweep *s)
{
    struct installation *i = s->arg;

    write_old_log(s);
    CHECK_EQ(log_end(i->files.log), i->id.offset);
    i->old_bytes = log_size(i->files.log);
}

static void check_kept_log_is_whole(struct sweep *s)
{
    struct installation *i = s->arg;

    if (!s->acted)
        load_files(&i->files, s->io);
    if (log_start(i->files.log) < i->id.offset)
        CHECK_EQ(log_size(i->files.log), i->old_bytes);
}

/* A takeover's snapshot ends where the log does, so Kafka would keep that log and serve it. A power cut therefore leaves no gap in it. */
TEST_LONG(install_snapshot, a_log_that_reaches_the_snapshot_never_gets_a_gap)
{
    struct installation i = {.id = {OLD_END, OLD_EPOCH}};
    const struct sweep_case takeover = {write_log_up_to_snapshot, install, check_kept_log_is_whole, &i};

    for (uint64_t seed = 1; seed <= 10; seed++)
        CHECK(sweep_run(&takeover, SIM_CRASH_POWER, seed) > 10);
}
