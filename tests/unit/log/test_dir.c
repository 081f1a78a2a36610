/* Checkpoints and the small files at the top of a log directory. */
#include "log/dir/checkpoint.h"
#include "log/dir/dir.h"
#include "log/dir/stray.h"
#include "tests/check.h"
#include "tests/sim/sim.h"
#include "tests/unit/log/log_world.h"

static void on_disk_loop(void (*fn)(struct loop *loop, void *arg))
{
    struct sim *sim = sim_new(3);
    struct io *io = sim_node(sim, 1);

    CHECK(sim_call(sim, io, LOOP_DISK, fn, io));
    sim_drop(sim);
}

static void checkpoints(struct loop *loop, void *arg)
{
    struct io *io = arg;
    struct checkpoint c, d;
    char text[64];
    size_t got;

    (void)loop;
    CHECK_OK(dir_make(io, "d"));
    checkpoint_init(&c, io_heap(io), 1);
    checkpoint_init(&d, io_heap(io), 2);
    CHECK_OK(checkpoint_load(&c, io, "d", CHECKPOINT_HW)); /* a missing file counts as empty */
    checkpoint_set(&c, SLICE("a-b"), 3, 1200);
    checkpoint_set(&c, SLICE("x"), 0, 5);
    checkpoint_set(&c, SLICE("x"), 0, 7);
    checkpoint_set(&c, SLICE("gone"), 1, 7);
    checkpoint_remove(&c, SLICE("gone"), 1);
    CHECK_OK(checkpoint_save(&c, io, "d", CHECKPOINT_HW));
    CHECK_OK(sim_file_read(sim_of(io), 1, "d/replication-offset-checkpoint", 0, text, sizeof text, &got));
    text[got] = 0;
    CHECK_STR(text, "0\n3\na-b 3 1200\nx 0 7\n#crc32c 0 2884264816\n");
    CHECK_OK(checkpoint_load(&d, io, "d", CHECKPOINT_HW));
    CHECK_EQ(checkpoint_get(&d, SLICE("a-b"), 3), 1200);
    CHECK_EQ(checkpoint_get(&d, SLICE("x"), 0), 7);
    CHECK_EQ(checkpoint_get(&d, SLICE("gone"), 1), -1);
    CHECK_OK(sim_file_put(sim_of(io), 1, "d/bad", "0\n2\nx 0 7\n", 10));
    CHECK_EQ(checkpoint_load(&d, io, "d", "bad"), E_MALFORMED);
    checkpoint_drop(&c);
    checkpoint_drop(&d);
}

static void flip_each_checkpoint_bit(struct loop *loop, void *arg)
{
    struct io *io = arg;
    struct checkpoint c;

    CHECK_OK(dir_make(io, "d"));
    checkpoint_init(&c, io_heap(io), 1);
    checkpoint_set(&c, SLICE("t"), 0, 1000);
    checkpoint_set(&c, SLICE("t"), 1, 7);
    CHECK_OK(checkpoint_save(&c, io, "d", CHECKPOINT_HW));
    checkpoint_drop(&c);
    for (int64_t bit = 0; bit < 8 * sim_file_size(sim_of(io), 1, "d/" CHECKPOINT_HW); bit++) {
        int64_t first, second;

        CHECK_OK(sim_file_flip(sim_of(io), 1, "d/" CHECKPOINT_HW, bit / 8, (uint8_t)(1 << bit % 8)));
        checkpoint_init(&c, io_heap(io), 1);
        (void)checkpoint_load(&c, io, "d", CHECKPOINT_HW);
        first = checkpoint_get(&c, SLICE("t"), 0);
        second = checkpoint_get(&c, SLICE("t"), 1);
        CHECK((first == 1000 || first == -1) && (second == 7 || second == -1));
        checkpoint_drop(&c);
        CHECK_OK(sim_file_flip(sim_of(io), 1, "d/" CHECKPOINT_HW, bit / 8, (uint8_t)(1 << bit % 8)));
    }
}

/* An offset checkpoint file is written in Kafka's text format and reads back unchanged. A file with a wrong entry count is rejected. */
TEST(log_dir, checkpoints_round_trip)
{
    on_disk_loop(checkpoints);
}

/* No flipped bit in a checkpoint gives a partition a wrong offset. */
TEST(log_dir, a_damaged_checkpoint_is_not_believed)
{
    on_disk_loop(flip_each_checkpoint_bit);
}

static void load_odd_checkpoints(struct loop *loop, void *arg)
{
    static const char *const texts[] = {"1\n1\nt 0 1000\n",        "0\n1\nt 0 10x0\n", "0\n1\nt 0x 1000\n",
                                        "0\n1\nt 0 -1000\n",       "0\n1\nt 0 \n",     "0\n2\nt 0 1000\n",
                                        "0\n1\nt 0 1000\nt 1 7\n", "0\n1x\nt 0 1000\n"};
    struct io *io = arg;

    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        struct checkpoint c;

        CHECK_OK(sim_file_put(sim_of(io), 1, "d/" CHECKPOINT_HW, texts[i], strlen(texts[i])));
        checkpoint_init(&c, io_heap(io), 1);
        CHECK_EQ(checkpoint_load(&c, io, "d", CHECKPOINT_HW), E_MALFORMED);
        checkpoint_drop(&c);
    }
}

/* Kafka's checkpoints have no checksum. One of another version, or with a damaged number or count, is refused and not misread. */
TEST(log_dir, a_malformed_checkpoint_of_kafka_is_refused)
{
    on_disk_loop(load_odd_checkpoints);
}

static void small_files(struct loop *loop, void *arg)
{
    struct io *io = arg;
    struct log_meta meta = {.cluster_id = "MkU3OEVBNTcwNTJENDM2Qk", .node_id = 4, .directory_id = {{1, 2}}},
                    back;
    struct log_dir_last_run past;
    struct file *lock;

    (void)loop;
    CHECK_OK(dir_make(io, "d"));
    CHECK_EQ(log_meta_read(io, "d", &back), E_NOENT);
    CHECK_OK(log_meta_write(io, "d", &meta));
    CHECK_OK(log_meta_read(io, "d", &back));
    CHECK_STR(back.cluster_id, meta.cluster_id);
    CHECK(back.node_id == 4 && uuid_eq(back.directory_id, meta.directory_id));
    CHECK_OK(sim_file_put(sim_of(io), 1, "d/meta.properties", "version=1\nnode.id=x\n", 20));
    CHECK_EQ(log_meta_read(io, "d", &back), E_MALFORMED);
    CHECK_OK(log_dir_last_run_read(io, "d", &past));
    CHECK(!past.clean && !past.same_boot && past.broker_epoch == -1);
    CHECK_OK(log_dir_mark_running(io, "d", &past));
    CHECK_OK(log_dir_last_run_read(io, "d", &past));
    CHECK(!past.clean && past.same_boot);
    CHECK_OK(log_dir_mark_clean(io, "d", 99, meta.directory_id, true));
    CHECK_OK(log_dir_last_run_read(io, "d", &past));
    CHECK(past.is_complete);
    CHECK_OK(log_dir_mark_clean(io, "d", 99, meta.directory_id, false));
    CHECK_OK(log_dir_last_run_read(io, "d", &past));
    CHECK(!past.is_complete);
    CHECK(past.clean && past.broker_epoch == 99 && uuid_eq(past.incarnation, meta.directory_id));
    CHECK_OK(log_dir_mark_running(io, "d", &past));
    CHECK_OK(log_dir_last_run_read(io, "d", &past));
    CHECK(!past.clean && past.same_boot);
    CHECK_OK(log_dir_lock(io, "d", &lock));
    file_unref(lock);
}

/* meta.properties, the clean-shutdown marker and the boot id read back as written. A malformed meta.properties is rejected. */
TEST(log_dir, small_files_round_trip)
{
    on_disk_loop(small_files);
}

struct name_row {
    const char *name;
    bool ok;
    enum log_dir_kind kind;
    const char *topic;
    int32_t partition;
};

static const struct name_row names[] = {
    {"a-b-12", true, LOG_DIR_LIVE, "a-b", 12},
    {"x-0.0123456789abcdef0123456789abcdef-delete", true, LOG_DIR_DELETE, "x", 0},
    {"x.y-7.0123456789abcdef0123456789abcdef-stray", true, LOG_DIR_STRAY, "x.y", 7},
    {"x-1.0123456789abcdef0123456789abcdef-future", true, LOG_DIR_FUTURE, "x", 1},
    {"x", false, LOG_DIR_LIVE, NULL, 0},
    {"-3", false, LOG_DIR_LIVE, NULL, 0},
    {"x-", false, LOG_DIR_LIVE, NULL, 0},
    {"x-99999999999", false, LOG_DIR_LIVE, NULL, 0},
    {"x-1a", false, LOG_DIR_LIVE, NULL, 0},
};

/* log_dir_parse() extracts the topic, partition and state from a directory name, and rejects other names. */
TEST_EACH(log_dir, partition_directory_names_are_parsed, names)
{
    enum log_dir_kind kind;
    struct slice topic;
    int32_t partition;

    CHECK_EQ(log_dir_parse(row->name, &kind, &topic, &partition), row->ok);
    if (row->ok)
        CHECK(kind == row->kind && partition == row->partition && slice_eq(topic, SLICE(row->topic)));
}

static void long_name(struct loop *loop, void *arg)
{
    struct io *io = arg;
    enum log_dir_kind kind;
    char live[252] = {0};
    char *name;
    struct slice cut;
    int32_t partition;

    (void)loop;
    memset(live, 't', 249);
    memcpy(live + 249, "-7", 3);
    name = log_dir_unique_name(io, live, "-delete");
    CHECK_EQ(strlen(name), 255);
    CHECK(log_dir_parse(name, &kind, &cut, &partition));
    CHECK(kind == LOG_DIR_DELETE && partition == 7);
    heap_free(io_heap(io), name);
}

/* When a partition's directory is renamed for deletion, the longest legal topic name is shortened so that the name fits into 255 bytes and
 * can still be parsed. */
TEST(log_dir, long_topic_name_is_shortened_for_deletion)
{
    on_disk_loop(long_name);
}

static void delete_copy(struct loop *loop, void *arg)
{
    struct io *io = arg;
    char *copy = log_dir_unique_name(io, "a-b-7", "-future");
    char *name = log_dir_unique_name(io, copy, "-delete");
    enum log_dir_kind kind;
    struct slice topic;
    int32_t partition;

    CHECK(log_dir_parse(name, &kind, &topic, &partition));
    CHECK(kind == LOG_DIR_DELETE && slice_eq(topic, SLICE("a-b")) && partition == 7);
    heap_free(io_heap(io), copy);
    heap_free(io_heap(io), name);
}

/* The deleted copy of a move between log directories gets a name that the next start knows, and so removes. */
TEST(log_dir, a_deleted_copy_has_the_name_of_a_deleted_log)
{
    on_disk_loop(delete_copy);
}

struct retry {
    struct log_world w;
    struct sim *sim;
    struct io *io;
};

static void fills_up(struct loop *loop, void *arg)
{
    struct retry *r = arg;
    enum err err = E_OK;

    (void)loop;
    CHECK_OK(world_start(&r->w, r->io));
    CHECK_OK(world_append(&r->w));
    sim_disk_limit(r->sim, 1, 40 * 4096);
    while (!err && r->w.n < WORLD_BATCHES_MAX - 10)
        err = world_append(&r->w);
    CHECK_EQ(err, E_FULL);
    CHECK(r->w.dir->full && !r->w.dir->offline);
    world_verify(&r->w);
    CHECK_EQ(world_append(&r->w), E_FULL);
    sim_disk_limit(r->sim, 1, -1);
}

static void append_again(struct loop *loop, void *arg)
{
    struct retry *r = arg;

    (void)loop;
    CHECK_OK(world_append(&r->w));
    CHECK(!r->w.dir->full);
    world_verify(&r->w);
    CHECK_OK(world_stop(&r->w));
}

/* On a full disk, appends fail with E_FULL and reads still work. Appends succeed again once there is free space. */
TEST(log_dir, appends_resume_after_a_full_disk)
{
    static struct retry r;

    r.sim = sim_new(5);
    r.io = sim_node(r.sim, 1);
    world_config(&r.w);
    CHECK(sim_call(r.sim, r.io, LOOP_DISK, fills_up, &r));
    (void)sim_run(r.sim, NULL, NULL, 2000000000);
    CHECK(sim_call(r.sim, r.io, LOOP_DISK, append_again, &r));
    sim_drop(r.sim);
}

/* Appends resume after a full disk even if the wall clock was set back in the meantime. */
TEST(log_dir, appends_resume_although_the_clock_went_back)
{
    static struct retry r;

    r.sim = sim_new(5);
    r.io = sim_node(r.sim, 1);
    world_config(&r.w);
    CHECK(sim_call(r.sim, r.io, LOOP_DISK, fills_up, &r));
    sim_wall_jump(r.sim, 1, -3600000);
    (void)sim_run(r.sim, NULL, NULL, 2000000000);
    CHECK(sim_call(r.sim, r.io, LOOP_DISK, append_again, &r));
    sim_drop(r.sim);
}

/* A later version may store a cause in a stray's name that this version doesn't know. Such a stray counts as unexplained. */
TEST(log_dir, an_unknown_cause_explains_no_stray)
{
    CHECK_EQ(stray_note_of("t-0.77656972010000000000000007abcdef-stray").cause, STRAY_MOVED);
    CHECK_EQ(stray_note_of("t-0.776569727f0000000000000007abcdef-stray").cause, STRAY_UNEXPLAINED);
}
