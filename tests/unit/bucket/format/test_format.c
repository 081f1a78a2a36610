/* The objects of a bucket: their bytes, their round trips, and damaged or hostile ones. */
#include "bucket/sweep/damage.h"
#include "bucket/sweep/hold.h"
#include "bucket/sweep/state.h"
#include "tests/unit/bucket/hostile_objects.h"
#include "tools/backup/verify.h"

static const char *hex(struct slice s)
{
    char *text = arena_alloc(&w.arena, 2 * s.len + 1);

    for (size_t i = 0; i < s.len; i++)
        (void)snprintf(text + 2 * i, 3, "%02x", s.p[i]);
    return text;
}

static struct object_ref fixed_ref(enum object_kind kind)
{
    return (struct object_ref){
        {kind, {1798824245000, 0x11, 0x12, 0x13, 0x14}, 0x2a0000005f}, 0x80, 0x15, 0x16};
}

/* clang-format off */
#define I4(byte) "000000" #byte
#define I8(byte) "00000000000000" #byte
#define ID(kind) #kind "000001a2d247b708" I8(11) I4(12) I4(13) I4(14) "0000002a0000005f"
#define REF(kind) ID(kind) I4(80) I4(15) I8(16)
#define TOPIC_HEX "07000000000000000000000000000000"
#define RUN_HEX I8(02) I8(04) I8(21) I4(22) I8(23) REF(01)
#define SUMMARY_HEX REF(02) I8(00) I8(02) I8(31) I8(32) I4(01)

#define GOLDEN_PACK_NAME "packs/5f/" ID(01) "c937e8fe"
#define GOLDEN_POINT_NAME "points/0000000042-2027-01-01T17-24-05Z-" ID(05) "3a96b565"
#define GOLDEN_INDEX "0100" TOPIC_HEX I4(00) I8(02) I4(01) I8(04) I8(03) I4(8a) "4aeecbbda11f7e3e" I4(01) I8(05) I8(02) I8(04) I8(05)
#define GOLDEN_PAGE "0100" I4(01) RUN_HEX
#define GOLDEN_CATALOG "0100" TOPIC_HEX I4(06) I8(01) I8(04) I4(01) SUMMARY_HEX I4(01) RUN_HEX I4(01) I4(08) I8(01) I4(01) "70"
#define GOLDEN_POINT "7765697200010005" "0100" ID(05) I4(01) "63" I4(01) "64" I4(09) REF(04) \
    I4(01) TOPIC_HEX I4(06) I8(01) I8(04) I8(05) REF(03) I8(41) I8(42) I8(43) I4(44) I4(45) I4(01) SUMMARY_HEX "89e773cff2f65f8b"
#define SPANS_HEX(epoch) I4(01) I4(epoch) I4(52) I8(53) I8(54)
#define GOLDEN_STATE I4(07) I8(01) I8(02) I8(03) ID(05) SPANS_HEX(50) SPANS_HEX(51) I4(01) I8(61)
#define GOLDEN_HOLD "7765697200010000" "0100" I4(01) "68" "4dc1e24164d7b83e"
#define GOLDEN_PARTIAL "0200" ID(05) I4(01) "63" I4(01) "64" I4(09) REF(04) \
    I4(01) TOPIC_HEX I4(06) I8(01) I8(01) I8(05) NO_REF_HEX I8(41) I8(42) I8(43) I4(44) I4(45) I4(01) SUMMARY_HEX \
    I4(07) I4(01) "77" ID(05) I4(01) I4(00) I4(01) REF(04)
#define NO_REF_HEX "00" I8(00) I8(00) I4(00) I4(00) I4(00) I8(00) I4(00) I4(00) I8(00)
#define GOLDEN_SUMMARY "0200" "01" I4(07) I4(61) I4(01) I4(01) I8(43) I8(62)
#define GOLDEN_GUIDE "01" I8(63) I4(01) "0403" I4(64) I4(01) I8(65) I4(66) I4(67) I4(01) I4(68)
#define GOLDEN_DAMAGE "0100" I4(07) I4(01) I4(01) I8(02) I4(01) ID(02) I4(01) TOPIC_HEX I4(03) I8(04) I4(01) "77"
/* clang-format on */

/* Buckets outlive releases, so these bytes never change. */
BUCKET_TEST(bucket_format, writes_golden_bytes)
{
    struct run packed = sample_run(2, 4, 1), run = {2, 4, 0x21, 0x22, 0x23, fixed_ref(OBJECT_PACK)};
    struct run_page page, summary = {fixed_ref(OBJECT_PAGE), 0, 2, 0x31, 0x32, .n_runs = 1};
    struct tier_catalog catalog = {
        TOPIC_ID, 6, 1, 4, {&summary, 1, 1}, {{&run, 1, 1}}, {&(struct epoch_row){8, 1}, 1, 1}, SLICE("p")};
    struct point_partition partition = {
        TOPIC_ID, 6, 1, 4, 5, fixed_ref(OBJECT_CATALOG), 0x41, 0x42, 0x43, 0x44, .last_digest = 0x45};
    const struct object_id id = fixed_ref(OBJECT_POINT).id;
    struct object_ref snapshot = fixed_ref(OBJECT_SNAPSHOT);
    const struct restore_point point = {id,
                                        id,
                                        SLICE("c"),
                                        SLICE("d"),
                                        9,
                                        {{&snapshot, 1, 1}},
                                        {&partition, 1, 1},
                                        .pages = {&summary, 1, 1}};
    struct object_ref ref;

    CHECK_OK(page_write(&w.call, stamp(), &run, 1, &page));
    CHECK_OK(tier_catalog_write(&w.call, stamp(), &w.arena, &catalog, &ref));
    CHECK_OK(point_write(&w.call, &point, INT64_MAX));
    CHECK_STR(key_of(&run.index.id), CLUSTER "/" GOLDEN_PACK_NAME);
    CHECK_STR(key_of(&id), CLUSTER "/" GOLDEN_POINT_NAME);
    CHECK_STR(hex(copy_of(&page.ref)), GOLDEN_PAGE);
    CHECK_STR(hex(copy_of(&ref)), GOLDEN_CATALOG);
    CHECK_STR(hex(copy_of(&packed.index)), GOLDEN_INDEX);
    CHECK_STR(hex(stored(&id)), GOLDEN_POINT);
}

static const char *hex_between(struct slice object, size_t from, size_t until_end)
{
    return hex(slice_of(object.p + from, object.len - from - until_end));
}

/* So do those of a point that needs version 2, of a receipt, and of the sweeper's list of lost objects. */
BUCKET_TEST(bucket_format, writes_golden_bytes_of_version_2)
{
    enum { SUMMARY_END = OBJECT_HEADER_BYTES + 35 };
    struct object_ref parts[] = {fixed_ref(OBJECT_SNAPSHOT), fixed_ref(OBJECT_SNAPSHOT)};
    struct run_page page = {fixed_ref(OBJECT_PAGE), 0, 2, 0x31, 0x32, 1, {4, 3}};
    struct point_partition partition = {TOPIC_ID, 6, 1, 1, 5, .chain = 0x41, 0x42, 0x43, 0x44, 0x45, true};
    const struct object_id id = fixed_ref(OBJECT_POINT).id, receipt = point_receipt(&id);
    const struct restore_point point = {id,
                                        id,
                                        SLICE("c"),
                                        SLICE("d"),
                                        9,
                                        {{parts, 2, 2}},
                                        {&partition, 1, 1},
                                        {&page, 1, 1},
                                        7,
                                        SLICE("w"),
                                        id,
                                        {{.n_topics = 0x61, .tiered_bytes = 0x62},
                                         {{&(struct topic_name){0x65, 0x66, 0x67}, 1, 1}, 0x64},
                                         true,
                                         0x63,
                                         {{&(uint32_t){0x68}, 1, 1}}}};
    const struct backup_damage damage = {1,
                                         {&(uint64_t){2}, 1, 1},
                                         {&page.ref.id, 1, 1},
                                         {&(struct lost_tier){TOPIC_ID, 3, 4}, 1, 1},
                                         SLICE("w")};

    CHECK(!point_write(&w.call, &point, INT64_MAX) && !damage_write(&w.call, FOUND_BY_AUDIT, 7, &damage));
    CHECK_STR(hex_between(stored(&id), OBJECT_HEADER_BYTES, SEAL_BYTES), GOLDEN_PARTIAL);
    CHECK_STR(hex_between(stored(&receipt), OBJECT_HEADER_BYTES, stored(&receipt).len - SUMMARY_END),
              GOLDEN_SUMMARY);
    CHECK_STR(hex_between(stored(&receipt), SUMMARY_END + SEAL_BYTES, SEAL_BYTES), GOLDEN_GUIDE);
    CHECK_STR(hex_between(s3_server_find(w.server, CLUSTER "/sweep/damage")->content, OBJECT_HEADER_BYTES,
                          SEAL_BYTES),
              GOLDEN_DAMAGE);
}

/* An empty receipt, and a damaged one, cost only the hints. */
BUCKET_TEST(bucket_format, does_without_the_content_of_a_receipt)
{
    struct restore_point point = sample_objects().point;
    const struct object_id receipt = point_receipt(&point.id);
    struct point_summary summary;

    CHECK_OK(point_write(&w.call, &point, INT64_MAX));
    CHECK(!point_read_summary(&w.call, &point.id, &summary) && summary.is_known && summary.n_partitions == 1);
    stored(&receipt).p[20] ^= 1;
    for (int i = 0; i < 2; i++) {
        CHECK(!point_read_summary(&w.call, &point.id, &summary) && !summary.is_known);
        CHECK(!point_read_receipt(&w.call, &w.arena, &point) && !point.receipt.summary.is_known);
        CHECK_OK(sealed_write(&w.call, object_name(&receipt, (char[BUCKET_NAME_MAX]){0}), OBJECT_RECEIPT,
                              SLICE("")));
    }
}

/* When topics are deleted faster than one receipt remembers, the search goes on in an older receipt. */
BUCKET_TEST(bucket_format, finds_a_topic_behind_many_deleted_ones)
{
    struct restore_point point = sample_objects().point;
    struct topic_names *names = &point.receipt.names;
    struct topic_search found;
    struct point_ids points;

    for (uint32_t number = 1; number <= 10; number++, point.id = point_id_after(w.io, stamp(), &point.id)) {
        for (int i = 0; i < DELETED_NAMES_MAX / 2; i++)
            *vector_add(&w.arena, names) =
                topic_name_of(SLICE(arena_printf(&w.arena, "%u-%d", number, i)), TOPIC_ID, number);
        topic_names_settle(names, number);
        CHECK(names->n <= DELETED_NAMES_MAX * 3 / 2 && !point_write(&w.call, &point, INT64_MAX));
    }
    CHECK_OK(points_list(&w.call, &w.arena, &points));
    for (int i = 0; i < 10; i++) {
        CHECK_OK(points_find_topic(&w.call, &points, SLICE(arena_printf(&w.arena, "%d-7", i + 1)), &found));
        CHECK(found.newest == i && found.namesake == -1 && found.n_unknown == 0);
    }
}

static void write_large_snapshot(void)
{
    enum { VALUE_BYTES = 30000, VALUES = SNAPSHOT_PART_BYTES / VALUE_BYTES * 3 / 2 };
    const struct slice value = slice_of(arena_alloc(&w.arena, VALUE_BYTES), VALUE_BYTES);
    struct snapshot_parts parts;
    struct image *read;

    for (int i = 0; i < VALUES; i++) {
        io_random(w.io, value.p, value.len);
        for (size_t k = 0; k < value.len; k++)
            value.p[k] = (uint8_t)(' ' + value.p[k] % 95);
        image_replay(w.image, &w.free_list,
                     &(struct meta_record){RECORD_CONFIG,
                                           .config = {CONFIG_GROUP, SLICE(arena_printf(&w.arena, "%d", i)),
                                                      SLICE("x"), .value = value}});
    }
    image_seal(w.image);
    CHECK(!bucket_snapshot_write(&w.call, stamp(), w.image, &w.arena, &parts) && parts.n == 2);
    CHECK_OK(bucket_snapshot_read(&w.call, &parts, &w.free_list, &read));
    CHECK_EQ(image_hash(read, w.call.heap), image_hash(w.image, w.call.heap));
    image_unref(read, &w.free_list);
    parts.n--;
    CHECK_EQ(bucket_snapshot_read(&w.call, &parts, &w.free_list, &read), E_CORRUPT_MESSAGE);
}

/* Metadata that is too large for one object is stored in several, and needs them all. */
TEST_LONG(bucket_format, stores_a_large_snapshot_in_parts)
{
    with_bucket(write_large_snapshot);
}

/* The bytes of the sweeper's objects never change either. Its state has a random version, which also changes its seal. */
BUCKET_TEST(bucket_format, sweeper_writes_golden_bytes)
{
    enum { UP_TO_VERSION = 18, SEAL = 8 };
    struct epoch_span spans[] = {{0x50, 0x52, 0x53, 0x54}, {0x51, 0x52, 0x53, 0x54}};
    struct sweep_state state = {0,
                                1,
                                2,
                                3,
                                fixed_ref(OBJECT_POINT).id,
                                {{spans, 1, 1}},
                                {{spans + 1, 1, 1}},
                                {{&(uint64_t){0x61}, 1, 1}, 1},
                                7};

    CHECK_OK(sweep_state_write(&w.call, &state));
    CHECK_OK(sweep_hold(&w.call, "h"));
    const struct slice bytes = s3_server_find(w.server, CLUSTER "/sweep/state")->content;
    CHECK_STR(hex(slice_of(bytes.p + UP_TO_VERSION, bytes.len - UP_TO_VERSION - SEAL)), GOLDEN_STATE);
    CHECK_STR(hex(s3_server_find(w.server, CLUSTER "/sweep/hold")->content), GOLDEN_HOLD);
}

/* A misdirected response doesn't give a sweeper the history or the candidates of another cluster. */
BUCKET_TEST(bucket_format, ignores_the_state_of_another_cluster)
{
    struct sweep_state state = {.cluster = 7, .waited_ms = 5};

    CHECK_OK(sweep_state_write(&w.call, &state));
    CHECK_OK(sweep_state_read(&w.call, 7, &w.arena, &state));
    CHECK_EQ(state.waited_ms, 5);
    CHECK_OK(sweep_state_read(&w.call, 9, &w.arena, &state));
    CHECK_EQ(state.waited_ms, 0);
}

/* No name with a flipped bit counts as an object. */
TEST(bucket_format, refuses_damaged_names)
{
    for (int kind = OBJECT_PACK; kind <= OBJECT_DRAFT; kind++) {
        struct object_id id = fixed_ref(kind).id, parsed;
        char name[BUCKET_NAME_MAX];

        CHECK(object_name_parse(object_name(&id, name), &parsed) && object_id_eq(&id, &parsed));
        for (size_t bit = 0; bit < 8 * strlen(object_name(&id, name)); bit++) {
            name[bit / 8] ^= (char)(1 << bit % 8);
            CHECK(!object_name_parse(name, &parsed));
        }
    }
}

/* A pack gives back its runs, also with gaps or without a batch, but none that was abandoned or is out of order. */
BUCKET_TEST(bucket_format, packs_several_runs)
{
    struct pack_writer *pack = pack_writer_new(w.call.heap);
    const struct slice batch = arena_copy(&w.arena, sample_batch(5, 10));
    struct slice got[2];
    struct runs runs = {0};

    pack_begin_run(pack, TOPIC_ID, 0, 1, 0);
    pack_end_run(pack, 3);
    pack_begin_run(pack, TOPIC_ID, 1, 2, 0);
    pack_add_batches(pack, sample_batch(0, 99));
    pack_abandon_run(pack);
    pack_begin_run(pack, TOPIC_ID, 2, 3, 1);
    pack_add_batches(pack, batch);
    pack_end_run(pack, 9);
    CHECK_OK(pack_upload(&w.call, pack, stamp(), &w.arena, &runs));
    CHECK(runs.n == 2 && runs.v[1].first == 1 && runs.v[1].end == 9 && runs.v[1].max_timestamp == 5);
    CHECK_OK(runs_read(&w.call, runs.v, 2, &w.bytes, got));
    CHECK(got[0].len == 0 && slice_eq(got[1], batch));

    pack_begin_run(pack, TOPIC_ID, 0, 1, 5);
    pack_add_batches(pack, batch);
    pack_add_batches(pack, batch);
    pack_end_run(pack, 6);
    CHECK_EQ(pack_upload(&w.call, pack, stamp(), &w.arena, &runs), E_INVALID_REQUEST);
    pack_writer_drop(pack);
}

/* A long catalog moves its runs into pages, and has exactly those from its start on after each trim. */
BUCKET_TEST(bucket_format, pages_and_trims_a_catalog)
{
    static const int64_t STARTS[] = {0, 1, 101, 512, 1100, 1200};
    struct tier_catalog x = {.end = 1200};
    struct object_ref ref;

    for (int i = 0; i < 600; i++)
        *vector_add(&w.arena, &x.tail) =
            (struct run){2 * i, 2 * i + 2, .bytes = 1, .index = fixed_ref(OBJECT_PACK)};
    for (int i = 0; i < 3; i++)
        *vector_add(&w.arena, &x.epochs) = (struct epoch_row){i, 500 * i};
    for (int i = 0; i < 6; i++) {
        CHECK_OK(tier_catalog_trim(&w.call, stamp(), &w.arena, &x, STARTS[i]));
        CHECK_OK(tier_catalog_write(&w.call, stamp(), &w.arena, &x, &ref));
        CHECK_OK(tier_catalog_read(&w.call, &ref, &w.arena, &x));
        CHECK(ref.len < 10000 && use_catalog(&x));
        CHECK_EQ(tier_catalog_bytes(&x), 600 - STARTS[i] / 2);
        CHECK(x.epochs.v[0].epoch == STARTS[i] / 500 && x.epochs.v[0].start == STARTS[i]);
    }
}

/* Points are in the order of their writing, although the clock goes back. One under another's name is refused. */
BUCKET_TEST(bucket_format, orders_points_without_a_clock)
{
    struct restore_point point = sample_objects().point;
    struct point_ids ids;

    for (int i = 0; i < 5; i++) {
        CHECK_OK(point_write(&w.call, &point, INT64_MAX));
        sim_wall_jump(w.sim, 1, -100000);
        point.id = point_id_after(w.io, stamp(), &point.id);
    }
    CHECK_OK(points_list(&w.call, &w.arena, &ids));
    CHECK_EQ(ids.n, 5);
    for (int i = 0; i < 5; i++)
        CHECK_EQ(point_number(&ids.v[i]), i + 1);
    s3_server_put(w.server, key_of(&ids.v[4]), stored(&ids.v[0]));
    CHECK_EQ(point_read(&w.call, &ids.v[4], &w.arena, &point), E_CORRUPT_MESSAGE);
}

/* Behind valid checksums, a changed byte is refused or harmless, and a shortened object is refused. */
BUCKET_TEST(bucket_format, survives_hostile_objects)
{
    const struct sample s = sample_objects();
    struct slice originals[HOSTILE_KINDS];

    make_originals(&s, originals);
    for (int kind = 0; kind < HOSTILE_KINDS; kind++) {
        const struct slice content = originals[kind];

        CHECK(use_hostile(s, kind, content));
        for (size_t i = 0; i < content.len; i++) {
            CHECK(!use_hostile(s, kind, slice_of(content.p, i)));
            for (int mask = 1; mask <= 0x80; mask <<= 7) {
                content.p[i] ^= (uint8_t)mask;
                use_hostile(s, kind, content);
                content.p[i] ^= (uint8_t)mask;
            }
        }
    }
}

/* An object of a later release isn't mistaken for a damaged one. */
BUCKET_TEST(bucket_format, tells_a_newer_version)
{
    struct sample s = sample_objects();
    const struct object_ref ref = replace_content(s.catalog_ref, SLICE("\2new"));

    CHECK_EQ(tier_catalog_read(&w.call, &ref, &w.arena, &s.catalog), E_UNSUPPORTED_VERSION);
}

static const char *losses;

static void note_loss(struct verification *v, struct loss loss)
{
    losses = arena_printf(&w.arena, "%s%d-%d", losses, (int)loss.first, (int)loss.end);
}

static void ignore_progress(struct verification *v)
{
}

static const char *find_losses(const struct restore_point *point)
{
    losses = "";
    CHECK_OK(verify_records(&(struct verification){&w.call, note_loss, ignore_progress, 0}, point));
    return losses;
}

/* A verification notices each damaged byte that a point needs, and names the offsets that it costs. */
BUCKET_TEST(bucket_format, verification_finds_each_damaged_byte)
{
    struct sample s = sample_objects();
    const struct {
        struct object_ref ref;
        const char *lost;
    } rows[] = {{s.runs[0].index, "0-2"}, {s.runs[1].index, "2-4"},          {s.runs[2].index, "4-6"},
                {s.catalog_ref, "0-4"},   {s.catalog.pages.v[0].ref, "0-2"}, {s.point.pages.v[0].ref, "4-6"}};

    CHECK_STR(find_losses(&s.point), "");
    for (int i = 0; i < 6; i++) {
        for (size_t at = OBJECT_HEADER_BYTES; at < rows[i].ref.at + rows[i].ref.len; at++) {
            stored(&rows[i].ref.id).p[at] ^= 1;
            CHECK_STR(find_losses(&s.point), rows[i].lost);
            stored(&rows[i].ref.id).p[at] ^= 1;
        }
    }
    const struct run two_blocks = sample_run(4, 6, BLOCK_BYTES / 2);
    CHECK_OK(page_write(&w.call, stamp(), &two_blocks, 1, &s.point.pages.v[0]));
    stored(&two_blocks.index.id).p[BLOCK_BYTES] ^= 1;
    CHECK_STR(find_losses(&s.point), "5-6");
}
