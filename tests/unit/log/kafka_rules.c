#include "tests/unit/log/kafka_rules.h"
#include "base/whole_file.h"
#include "log/segment/segment.h"
#include "proto/bigend.h"
#include "tests/unit/log/log_world.h"
#include <stdlib.h>

#define DIR WORLD_DIR "/" WORLD_LOG

struct segment_files {
    int64_t base;
    struct bytes log, index, times;
    bool has_index;
};

struct files {
    struct io *io;
    VECTOR(struct segment_files);
};

static bool read_file(struct io *io, int64_t base, const char *suffix, struct bytes *out)
{
    char path[96];

    (void)snprintf(path, sizeof(path), DIR "/%020lld%s", (long long)base, suffix);
    bytes_init(out, io_heap(io));
    return whole_file_read(io, path, SIZE_MAX, out) == E_OK;
}

static void read_if_segment(void *arg, const char *name, bool is_dir)
{
    struct files *f = arg;
    char *suffix;
    struct segment_files s = {.base = strtoll(name, &suffix, 10)};

    if (strcmp(suffix, ".log") != 0)
        return;
    CHECK(read_file(f->io, s.base, ".log", &s.log));
    s.has_index = read_file(f->io, s.base, ".index", &s.index);
    (void)read_file(f->io, s.base, ".timeindex", &s.times);
    *vector_add(io_heap(f->io), f) = s;
}

static void check_trusted_segment(const struct segment_files *s)
{
    struct slice rest = bytes_slice(&s->log);
    struct batch_view v;
    size_t row = 0;

    while (rest.len > 0) {
        CHECK(!batch_next(&rest, &v) && batch_crc_ok(&v));
        if (row + INDEX_ROW <= s->index.len && get_be32(s->index.p + row + 4) == v.p - s->log.p)
            row += INDEX_ROW;
    }
    CHECK_EQ(row, s->index.len);
    CHECK(s->times.len % TIME_ROW == 0 && (s->times.len > 0 || s->log.len == 0));
}

static void recover_epochs(struct epochs *epochs, const struct segment_files *s)
{
    struct batch_view v;

    for (struct slice rest = bytes_slice(&s->log); !batch_next(&rest, &v) && batch_crc_ok(&v);)
        if (v.leader_epoch > epochs_latest(epochs))
            (void)epochs_assign(epochs, v.leader_epoch, v.base_offset);
}

/* Kafka first recovers the segments without an index. After a crash it then recovers all from the one that has the recovery point. */
static void recover_like_kafka(const struct files *f, struct epochs *epochs)
{
    struct log_dir_last_run past;
    struct checkpoint points;
    int64_t point;

    CHECK_OK(log_dir_last_run_read(f->io, WORLD_DIR, &past));
    checkpoint_init(&points, io_heap(f->io), 1);
    CHECK_OK(checkpoint_load(&points, f->io, WORLD_DIR, CHECKPOINT_RECOVERY));
    point = checkpoint_get(&points, SLICE("events"), 0);
    checkpoint_drop(&points);
    for (int i = 0; i < f->n; i++)
        if (!f->v[i].has_index)
            recover_epochs(epochs, &f->v[i]);
    for (int i = 0; i < f->n; i++)
        if (!past.clean && (i + 1 == f->n || f->v[i + 1].base > point))
            recover_epochs(epochs, &f->v[i]);
        else if (f->v[i].has_index)
            check_trusted_segment(&f->v[i]);
}

void check_kafka_rules(struct io *io, bool after_power_cut)
{
    struct files f = {.io = io};
    struct epochs epochs;
    struct batch_view v;
    int64_t start;
    enum err id_err = log_dir_topic_id(io, WORLD_DIR, WORLD_LOG, &(struct uuid){0});

    CHECK(id_err != E_MALFORMED);
    epochs_init(&epochs, io_heap(io));
    CHECK(epochs_load(&epochs, io, DIR) != E_MALFORMED);
    start = epochs.n > 0 ? epochs.v[0].start : 0; /* retention drops epochs before it drops segments */
    if (dir_list(io, DIR, read_if_segment, &f) == E_OK)
        recover_like_kafka(&f, &epochs);
    for (int i = 0; i < f.n; i++) {
        for (struct slice rest = bytes_slice(&f.v[i].log); !after_power_cut && !batch_next(&rest, &v);) {
            CHECK_OK(id_err);
            if (v.base_offset >= start)
                CHECK_EQ(epochs_at(&epochs, v.base_offset), v.leader_epoch);
        }
        bytes_drop(&f.v[i].log);
        bytes_drop(&f.v[i].index);
        bytes_drop(&f.v[i].times);
    }
    vector_drop(io_heap(io), &f);
    epochs_drop(&epochs);
}
