/* The files that a node writes at its first start. tests/wire/quorum_fresh.def keeps a reference copy, which later versions must be able
 * to read. */
#include "metadata/voters.h"
#include "proto/batch.h"
#include "quorum/entries.h"
#include "quorum/quorum_state.h"
#include "quorum/stored_batches.h"
#include "tests/unit/quorum/quorum_world.h"
#include <stdlib.h>

struct fresh_file {
    const char *name;
    const char *hex;
};

static const struct fresh_file fresh[] = {
#define FRESH(name, hex) {name, hex},
#include "tests/wire/quorum_fresh.def"
#undef FRESH
};
enum { FRESH_N = sizeof(fresh) / sizeof(fresh[0]) };

static size_t unhex(const char *hex, uint8_t *out, size_t capacity)
{
    size_t n = 0;

    for (; *hex; hex += *hex == ' ' ? 1 : 2) {
        char pair[3] = {hex[0], hex[1]};

        if (*hex == ' ')
            continue;
        CHECK(n < capacity);
        out[n++] = (uint8_t)strtoul(pair, NULL, 16);
    }
    return n;
}

/* Zeroes all that depends on the clock: the timestamps, the CRCs that cover them, and the time index. */
static void without_time(const char *name, uint8_t *p, size_t len)
{
    struct slice rest = slice_of(p, len);
    struct batch_view v;

    if (strstr(name, ".timeindex"))
        memset(p, 0, len);
    if (!strstr(name, ".log"))
        return;
    while (!batch_next(&rest, &v)) {
        CHECK(batch_crc_ok(&v));
        memset(v.p + 17, 0, 4);
        memset(v.p + 27, 0, 16);
    }
    CHECK_EQ(rest.len, 0);
}

struct comparison {
    struct quorum_world *w;
    int n;
};

static void compare_file(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct comparison *c = arg;
    const char *name = strrchr(path, '/') + 1;
    uint8_t got[4096], want[4096];
    size_t len = 0, n = 0;

    if (strstr(name, ".next")) /* only reserves space */
        return;
    if (strcmp(name, STORED_BATCHES_FILE) ==
        0) /* depends on the clock; test_stored_batches.c has its bytes */
        return;
    CHECK(!is_dir && size <= (int64_t)sizeof(got));
    CHECK_OK(sim_file_read(c->w->sim, WORLD_NODE, path, 0, got, (size_t)size, &len));
    for (int i = 0; i < FRESH_N; i++)
        if (strcmp(fresh[i].name, name) == 0)
            n = unhex(fresh[i].hex, want, sizeof(want));
    without_time(name, got, len);
    without_time(name, want, n);
    CHECK(slice_eq(slice_of(got, len), slice_of(want, n)));
    c->n++;
}

/* A controller's first start writes a metadata log directory that matches the golden files byte for byte. */
TEST(initial_files, a_new_directory_matches_the_golden_files)
{
    struct comparison c = {0};
    struct quorum_world w;

    c.w = &w;
    qworld_init(&w, 1);
    CHECK(qworld_start(&w) && qworld_up(&w) && qworld_stop(&w));
    sim_files(w.sim, WORLD_NODE, WORLD_LOG, compare_file, &c);
    CHECK_EQ(c.n, FRESH_N);
    qworld_drop(&w);
}

/* A controller starts on the golden files of a new metadata log. It leads in the next epoch and appends after the three existing
 * records. */
TEST(initial_files, a_node_starts_on_the_golden_files)
{
    struct quorum_world w;

    qworld_init(&w, 2);
    for (int i = 0; i < FRESH_N; i++) {
        uint8_t bytes[4096];
        char path[256];
        size_t n = unhex(fresh[i].hex, bytes, sizeof(bytes));

        (void)snprintf(path, sizeof(path), "%s/%s", WORLD_LOG, fresh[i].name);
        CHECK_OK(sim_file_put(w.sim, WORLD_NODE, path, bytes, n));
    }
    CHECK(qworld_start(&w) && qworld_up(&w));
    CHECK_EQ(w.epoch, 3);
    CHECK_EQ(w.next, 4);
    CHECK(w.committed->offset >=
          2); /* raft reports the commit of its barrier, entry 3, with its first state */
    CHECK(qworld_stop(&w));
    qworld_drop(&w);
}

/* The first batch of a new metadata log is the Raft configuration of epoch 1. It lists one voter, with server id node.id + 1 and its
 * directory id. */
TEST(initial_files, the_first_batch_is_the_configuration)
{
    struct heap *h = heap_new(false);
    struct batch_content c;
    struct voters voters;
    uint8_t bytes[4096];
    struct arena a;
    size_t n = 0, used;

    arena_init(&a, h, SIZE_MAX);
    for (int i = 0; i < FRESH_N; i++)
        if (strstr(fresh[i].name, ".log"))
            n = unhex(fresh[i].hex, bytes, sizeof(bytes));
    CHECK_OK(batches_read(slice_of(bytes, n), &a, &c, &used));
    CHECK(c.base_offset == 0 && c.last_offset == 1 && c.epoch == 1 && is_voters_batch(&c));
    CHECK_OK(voters_read(&c, &a, &voters));
    CHECK_EQ(voters.n, 1);
    CHECK_EQ(voters.v[0].server_id, WORLD_NODE_ID + 1);
    CHECK(voters.v[0].directory_id.b[0] == 1 && voters.v[0].directory_id.b[15] == 16);
    CHECK_OK(batches_read(slice_of(bytes + used, n - used), &a, &c, &used));
    CHECK(c.base_offset == 2 && c.epoch == 2 && c.is_control && c.control[0].type == CONTROL_LEADER_CHANGE);
    arena_drop(&a);
    heap_drop(h);
}

/* Writes the snapshot of an empty image with these voters, compares it with `hex`, and reads the voters back. */
static void check_snapshot(struct voters voters, const char *hex)
{
    struct heap *h = heap_new(false);
    struct snapshot_writer writer;
    struct snapshot_reader reader;
    struct image *image;
    struct free_list g;
    struct bytes out;
    uint8_t want[1024];
    size_t n = unhex(hex, want, sizeof(want)), used;

    free_list_init(&g, h);
    bytes_init(&out, h);
    image = image_new(&g);
    image->epoch = 3;
    image->append_ms = 0x019b76daa800;
    image_seal(image);
    voters.index = 7;
    voters.configuration_index = 2;
    snapshot_start(&writer, h, image, &voters);
    while (snapshot_write_batch(&writer, 1, &out))
        ;
    snapshot_end(&writer);
    image_unref(image, &g);
    CHECK(slice_eq(bytes_slice(&out), slice_of(want, n)));

    snapshot_read_start(&reader, &g);
    for (size_t at = 0; at < n; at += used)
        CHECK_OK(snapshot_read_batch(&reader, slice_of(want + at, n - at), &used));
    CHECK_OK(snapshot_read_end(&reader, 10, 3, &image));
    CHECK(reader.voters.index == 7 && reader.voters.configuration_index == 2 && reader.voters.n == voters.n);
    for (int i = 0; i < voters.n; i++) {
        const struct voter *got = &reader.voters.v[i], *v = &voters.v[i];

        CHECK(got->node == v->node && got->server_id == v->server_id && got->role == v->role);
        CHECK(memcmp(&got->endpoint, &v->endpoint, sizeof(v->endpoint)) == 0);
    }
    image_unref(image, &g);
    bytes_drop(&out);
    free_list_drain(&g);
    heap_drop(h);
}

static const struct voter node_4 = {
    .server_id = 5, .node = 4, .directory_id = {{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}}};

/* A snapshot of a quorum with static voters matches its golden bytes. The voters are stored in a tagged field of the KRaftVersion
 * record, and there is no KRaftVoters record. */
TEST(initial_files, a_snapshot_with_fixed_voters_has_these_bytes)
{
    check_snapshot(
        (struct voters){.n = 1, .v = {node_4}},
        "00000000 00000000 0000005f 00000003 02e8f0ee b6002000 00000000 00019b76 daa80000 00019b76 daa800ff "
        "ffffffff ffffffff ffffffff ff000000 015a0000 00080000 00034600 00000001 9b76daa8 000280e0 01080000 "
        "00000000 000781e0 01080000 00000000 00020000 00000000 00000100 00006400 00000302 9b43b698 00200000 "
        "00000000 019b76da a8000000 019b76da a800ffff ffffffff ffffffff ffffffff 00000001 64000000 08000000 "
        "05500000 00000180 e0011f02 00000004 00000005 01020304 05060708 090a0b0c 0d0e0f10 00010100 00000000 "
        "00000000 00000200 00003f00 00000302 e0f18d01 00200000 00000000 019b76da a8000000 019b76da a800ffff "
        "ffffffff ffffffff ffffffff 00000001 1a000000 08000000 04060000 0000");
}

/* A snapshot of a dynamic quorum matches its golden bytes. Its KRaftVoters record lists the voter and omits a node that is still
 * catching up. */
TEST(initial_files, a_snapshot_with_dynamic_voters_has_these_bytes)
{
    const struct voter joining = {
        .server_id = 0x40000001, .node = 6, .directory_id = {{9}}, .role = VOTER_STANDBY};
    struct voters voters = {.n = 2, .kraft_version = 1, .v = {node_4, joining}};

    voters.v[0].endpoint = voter_endpoint_of(SLICE("C"), SLICE("h"), 9093);
    check_snapshot(
        voters,
        "00000000 00000000 0000005f 00000003 02e8f0ee b6002000 00000000 00019b76 daa80000 00019b76 daa800ff "
        "ffffffff ffffffff ffffffff ff000000 015a0000 00080000 00034600 00000001 9b76daa8 000280e0 01080000 "
        "00000000 000781e0 01080000 00000000 00020000 00000000 00000100 0000b700 00000302 0142884c 00200000 "
        "00010000 019b76da a8000000 019b76da a800ffff ffffffff ffffffff ffffffff 00000002 a6010000 00080000 "
        "00059001 00000001 0180e001 3f030000 00040000 00050102 03040506 0708090a 0b0c0d0e 0f100002 43026823 "
        "85000000 00064000 00010900 00000000 00000000 00000000 00000101 01000000 00600000 02080000 00064c00 "
        "00020000 00040102 03040506 0708090a 0b0c0d0e 0f100202 43026823 85000000 00010000 00000000 00000000 "
        "00030000 003f0000 000302e0 f18d0100 20000000 00000001 9b76daa8 00000001 9b76daa8 00ffffff ffffffff "
        "ffffffff ffffff00 0000011a 00000008 00000004 06000000 00");
}

/* Decoding the quorum state file, which holds the epoch and the vote, fails if any one bit is flipped or the file is truncated. */
TEST(quorum_state, every_flipped_bit_is_seen)
{
    const struct quorum_state s = {.epoch = 2147483647, .voted_id = -1};
    struct heap *h = heap_new(false);
    struct quorum_state back;
    struct bytes b;

    bytes_init(&b, h);
    quorum_state_encode(&s, &b);
    CHECK_OK(quorum_state_decode(bytes_slice(&b), &back));
    CHECK(back.epoch == 2147483647 && back.voted_id == -1);
    for (size_t bit = 0; bit < b.len * 8; bit++) {
        b.p[bit / 8] ^= (uint8_t)(1 << bit % 8);
        CHECK_EQ(quorum_state_decode(bytes_slice(&b), &back), E_CORRUPT_MESSAGE);
        b.p[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    for (size_t len = 0; len < b.len; len++)
        CHECK_EQ(quorum_state_decode(slice_of(b.p, len), &back), E_CORRUPT_MESSAGE);
    bytes_drop(&b);
    heap_drop(h);
}

static void read_too_many_voters(struct loop *loop, void *arg)
{
    struct io *io = arg;

    for (int n = VOTERS_MAX; n <= VOTERS_MAX + 1; n++) {
        struct bytes text = {.heap = io_heap(io)};
        struct {
            struct takeover_permission permission;
            int32_t spare; /* takes an overflow, so that the check below sees it */
        } out;
        int32_t epoch;

        bytes_printf(&text, "{\"leaderEpoch\":6,\"currentVoters\":[");
        for (int id = 1; id <= n; id++)
            bytes_printf(&text, "{\"voterId\":%d}%s", id, id < n ? "," : "]}");
        CHECK_OK(sim_file_put(sim_of(io), 1, "d/quorum-state", text.p, text.len));
        CHECK_EQ(kafka_state_read(io, "d", &epoch, &out.permission) == E_OK, n == VOTERS_MAX);
        bytes_drop(&text);
    }
}

/* Kafka's quorum-state is refused if it names more voters than weir can have. */
TEST(quorum_state, too_many_voters_of_kafka_are_refused)
{
    struct sim *sim = sim_new(1);
    struct io *io = sim_node(sim, 1);

    CHECK(sim_call(sim, io, LOOP_DISK, read_too_many_voters, io));
    sim_drop(sim);
}

/* A configuration that names one node twice would give that node two votes. */
TEST(quorum_state, a_node_is_only_one_voter)
{
    struct heap *heap = heap_new(true);
    struct voters v = {
        .n = 2,
        .kraft_version = 1,
        .v = {{.server_id = 1, .directory_id = {{1}}}, {.server_id = 2, .directory_id = {{2}}}}};
    struct arena a;

    arena_init(&a, heap, SIZE_MAX);
    for (v.v[1].node = 0; v.v[1].node <= 1; v.v[1].node++) {
        struct bytes batch = {.heap = heap};
        struct entries log;

        voters_write_batch(&(struct batch_place){.epoch = 1}, &v, &a, &batch);
        entries_init(&log, heap);
        CHECK_EQ(entries_read(&log, bytes_slice(&batch), 0),
                 v.v[1].node == v.v[0].node ? E_MALFORMED : E_EOF);
    }
    heap_drop(heap);
}
