#include "metadata/image_check.h"
#include "metadata/kinds/tiers.h"
#include "metadata/snapshot.h"
#include "proto/batch.h"
#include "proto/bigend.h"
#include "proto/records/TopicRecord.h"
#include "tests/unit/metadata/meta_world.h"

enum { OLD_MAX = 12 };

/* A sequence of images with random changes, and their hashes. */
struct history {
    struct heap *heap;
    struct free_list g;
    struct arena a;
    struct test_random r;
    struct image *old[OLD_MAX];
    uint64_t hash[OLD_MAX];
    int n;
};

static void history_start(struct history *h, uint64_t seed)
{
    h->heap = heap_new(false);
    free_list_init(&h->g, h->heap);
    arena_init(&h->a, h->heap, SIZE_MAX);
    test_random_init(&h->r, seed);
    h->n = 1;
    h->old[0] = image_new(&h->g);
    image_seal(h->old[0]);
    h->hash[0] = image_hash(h->old[0], h->heap);
}

/* Adds an image that is the newest one plus `records` random records. */
static struct image *history_step(struct history *h, int records)
{
    struct image *draft = image_draft(h->old[h->n - 1], &h->g);

    for (int i = 0; i < records; i++) {
        struct meta_record r;

        random_record(&h->r, draft, &h->a, &r);
        image_replay(draft, &h->g, &r);
    }
    image_seal(draft);
    arena_reset(&h->a);
    h->old[h->n] = draft;
    h->hash[h->n++] = image_hash(draft, h->heap);
    return draft;
}

static void history_end(struct history *h)
{
    for (int i = 0; i < h->n; i++)
        image_unref(h->old[i], &h->g);
    free_list_drain(&h->g);
    arena_drop(&h->a);
    CHECK_EQ(heap_used(h->heap), 0);
    heap_drop(h->heap);
}

static const uint64_t SEEDS[] = {1, 2, 3, 4, 5, 6, 7, 8};

/* A finished metadata image never changes when later images are derived from it and modified. No memory leaks. */
TEST_EACH(image, old_image_never_changes, SEEDS)
{
    struct history h;

    history_start(&h, *row);
    while (h.n < OLD_MAX) {
        (void)history_step(&h, 300);
        for (int i = 0; i < h.n; i++)
            CHECK(image_hash(h.old[i], h.heap) == h.hash[i]);
    }
    history_end(&h);
}

/* Updating the hash of a metadata image from its diff to another image gives the same result as hashing that other image in full. */
TEST_EACH(image, incremental_hash_equals_full_hash, SEEDS)
{
    struct history h;

    history_start(&h, *row);
    while (h.n < OLD_MAX)
        (void)history_step(&h, 100);
    for (int i = 0; i < h.n; i++)
        for (int j = 0; j < h.n; j++)
            CHECK(image_hash_after(h.hash[i], h.old[i], h.old[j], h.heap) == h.hash[j]);
    CHECK(h.hash[0] != h.hash[1]);
    history_end(&h);
}

/* Converting a metadata image to records and replaying them on an empty image gives an equal image. */
TEST_EACH(image, records_replayed_give_the_image, SEEDS)
{
    struct history h;
    struct image *last, *again;
    const struct image_owner *owner;
    struct image_records w;
    struct meta_record r;

    history_start(&h, *row);
    last = history_step(&h, 2000);
    again = image_new(&h.g);
    w = image_records(last);
    while (image_records_next(&w, &r))
        image_replay(again, &h.g, &r);
    CHECK(image_equal(last, again, h.heap));
    CHECK(again->n_partitions == last->n_partitions);
    CHECK(again->owners.count == last->owners.count && last->owners.count > 3);
    for (struct image_owners all = image_owners_all(last); (owner = image_owners_next(&all));)
        CHECK_EQ(image_memory_of(again, owner->user), image_memory_of(last, owner->user));
    image_unref(again, &h.g);
    history_end(&h);
}

static void report_topic(void *arg, const struct image_topic *before, const struct image_topic *after)
{
    bytes_printf(arg, "%c>%c ", before ? before->name.p[0] : '-', after ? after->name.p[0] : '-');
}

/* If a topic id is reused under another name, the diff of the two metadata images reports a deletion and a creation, so that brokers
 * delete the old topic's directories. */
TEST(image, a_reused_id_is_a_deletion_and_a_creation)
{
    const struct meta_record v[] = {
        {.type = RECORD_TOPIC, .topic = {SLICE("a"), {{1}}, .owner = SLICE_NULL}},
        {.type = RECORD_REMOVE_TOPIC, .remove_topic = {{{1}}}},
        {.type = RECORD_TOPIC, .topic = {SLICE("b"), {{1}}, .owner = SLICE_NULL}}};
    struct history h;
    struct bytes reported;

    history_start(&h, 1);
    for (; h.n <= 3; h.n++) {
        h.old[h.n] = image_draft(h.old[h.n - 1], &h.g);
        image_replay(h.old[h.n], &h.g, &v[h.n - 1]);
        image_seal(h.old[h.n]);
    }
    bytes_init(&reported, h.heap);
    image_diff(h.old[1], h.old[3], &(struct image_diff){.topic = report_topic, .arg = &reported});
    CHECK(slice_eq(bytes_slice(&reported), SLICE("a>- ->b ")));
    bytes_drop(&reported);
    history_end(&h);
}

/* ---- apply(diff(a, b), a) == b ---- */

struct patch {
    struct image *draft;
    struct free_list *g;
};

static void apply(struct patch *p, const struct meta_record *r)
{
    image_replay(p->draft, p->g, r);
}

static void patch_feature(void *arg, const struct image_feature *before, const struct image_feature *after)
{
    apply(arg, &(struct meta_record){.type = RECORD_FEATURE,
                                     .feature = {.name = before ? before->name : after->name,
                                                 .feature_level = after ? after->level : 0}});
}

static void patch_broker(void *arg, const struct image_broker *before, const struct image_broker *after)
{
    if (after)
        apply(arg, &(struct meta_record){.type = RECORD_REGISTER_BROKER, .register_broker = after->reg});
    else
        apply(arg, &(struct meta_record){.type = RECORD_UNREGISTER_BROKER,
                                         .unregister_broker = {.broker_id = before->reg.id,
                                                               .broker_epoch = before->reg.epoch}});
}

static void patch_deleted_topic(void *arg, const struct image_topic *before, const struct image_topic *after)
{
    if (!after)
        apply(arg,
              &(struct meta_record){.type = RECORD_REMOVE_TOPIC, .remove_topic = {.topic_id = before->id}});
}

static void patch_topic(void *arg, const struct image_topic *before, const struct image_topic *after)
{
    if (!before)
        apply(arg, &(struct meta_record){.type = RECORD_TOPIC,
                                         .topic = {.name = after->name, .topic_id = after->id}});
}

static void patch_partition(void *arg, const struct image_topic *t, const struct image_partition *before,
                            const struct image_partition *after)
{
    struct meta_record r;

    if (!after)
        return; /* it was deleted with its topic */
    partition_record(t, after, &r);
    apply(arg, &r);
}

static void patch_controller(void *arg, const struct image_controller *before,
                             const struct image_controller *after)
{
    if (!after)
        apply(arg, &(struct meta_record){.type = RECORD_UNREGISTER_CONTROLLER,
                                         .unregister_controller = {.controller_id = before->reg.id}});
    else
        apply(arg,
              &(struct meta_record){.type = RECORD_REGISTER_CONTROLLER, .register_controller = after->reg});
}

static void patch_config(void *arg, const struct image_config *before, const struct image_config *after)
{
    const struct image_config *c = after ? after : before;

    apply(arg, &(struct meta_record){.type = RECORD_CONFIG,
                                     .config = {.resource_type = c->type,
                                                .resource_name = c->resource,
                                                .name = c->name,
                                                .value = after ? after->value : SLICE_NULL}});
}

static void patch_token(void *arg, const struct image_token *before, const struct image_token *after)
{
    if (after)
        apply(arg, &(struct meta_record){.type = RECORD_TOKEN, .token = after->token});
    else
        apply(arg, &(struct meta_record){.type = RECORD_REMOVE_TOKEN,
                                         .remove_token.token_id = before->token.token_id});
}

static void patch_tier(void *arg, const struct image_tier *before, const struct image_tier *after)
{
    if (after)
        apply(arg, &(struct meta_record){.type = RECORD_TIER, .tier = tier_record(after)});
    else
        apply(arg, &(struct meta_record){
                       .type = RECORD_REMOVE_TIER,
                       .remove_tier = {.topic_id = before->topic, .partition_id = before->index}});
}

static void patch_scram(void *arg, const struct image_scram *before, const struct image_scram *after)
{
    if (after)
        apply(arg, &(struct meta_record){.type = RECORD_SCRAM, .scram = after->scram});
    else
        apply(arg, &(struct meta_record){
                       .type = RECORD_REMOVE_SCRAM,
                       .remove_scram = {.name = before->scram.name, .mechanism = before->scram.mechanism}});
}

static void patch_acl(void *arg, const struct image_acl *before, const struct image_acl *after)
{
    if (before)
        apply(arg, &(struct meta_record){.type = RECORD_REMOVE_ACL, .remove_acl.id = before->acl.id});
    if (after)
        apply(arg, &(struct meta_record){.type = RECORD_ACL, .acl = after->acl});
}

static void patch_quota(void *arg, const struct image_quota *before, const struct image_quota *after)
{
    struct meta_record r = {.type = RECORD_QUOTA, .quota = after ? after->quota : before->quota};

    r.quota.remove = !after;
    apply(arg, &r);
}

/* Applying the diff between two metadata images to the first image gives the second. */
TEST_EACH(image, diff_applied_gives_the_other, SEEDS)
{
    struct history h;

    history_start(&h, *row);
    while (h.n < OLD_MAX)
        (void)history_step(&h, h.n % 2 ? 500 : 5);
    for (int i = 1; i < h.n; i++) {
        const struct image *a = image_settled(h.old[i - 1]), *b = image_settled(h.old[i]);
        struct patch p = {.draft = image_draft(a, &h.g), .g = &h.g};
        struct image_diff gone = {.topic = patch_deleted_topic, .arg = &p};
        struct image_diff rest = {.feature = patch_feature,
                                  .broker = patch_broker,
                                  .controller = patch_controller,
                                  .topic = patch_topic,
                                  .partition = patch_partition,
                                  .config = patch_config,
                                  .scram = patch_scram,
                                  .token = patch_token,
                                  .tier = patch_tier,
                                  .acl = patch_acl,
                                  .quota = patch_quota,
                                  .arg = &p};

        image_diff(a, b, &gone); /* deletions first: a new topic may reuse the name */
        image_diff(a, b, &rest);
        p.draft->next_producer_id = b->next_producer_id;
        CHECK(image_equal(p.draft, b, h.heap));
        image_unref(p.draft, &h.g);
    }
    history_end(&h);
}

/* A snapshot that is written incrementally reads back as the metadata at the time it was begun, even if the metadata changes meanwhile. */
TEST_EACH(image, snapshot_round_trips, SEEDS)
{
    struct history h;
    struct image *from, *read;
    struct snapshot_writer w;
    struct snapshot_reader r;
    struct bytes file;
    size_t used, at = 0;

    history_start(&h, *row);
    from = history_step(&h, 1500);
    bytes_init(&file, h.heap);
    snapshot_start(&w, h.heap, from, NULL);
    while (snapshot_write_batch(&w, 37, &file))
        if (h.n < OLD_MAX)
            (void)history_step(&h, 50);
    snapshot_end(&w);
    snapshot_read_start(&r, &h.g);
    for (; at < file.len; at += used)
        CHECK_OK(snapshot_read_batch(&r, slice_of(file.p + at, file.len - at), &used));
    CHECK_OK(snapshot_read_end(&r, 77, 5, &read));
    CHECK(image_equal(read, from, h.heap));
    CHECK(read->offset == 76 && read->epoch == 5);
    image_unref(read, &h.g);
    bytes_drop(&file);
    history_end(&h);
}

/* A truncated snapshot is refused, wherever it ends. */
TEST(image, truncated_snapshot_is_refused)
{
    struct history h;
    struct snapshot_writer w;
    struct bytes file;

    history_start(&h, 5);
    bytes_init(&file, h.heap);
    snapshot_start(&w, h.heap, history_step(&h, 200), NULL);
    while (snapshot_write_batch(&w, 20, &file))
        ;
    snapshot_end(&w);
    for (size_t len = 0; len < file.len; len += 41) {
        struct snapshot_reader r;
        struct image *read = NULL;
        size_t used, at = 0;
        enum err err = E_OK;

        snapshot_read_start(&r, &h.g);
        for (; at < len && !err; at += used)
            err = snapshot_read_batch(&r, slice_of(file.p + at, len - at), &used);
        CHECK(snapshot_read_end(&r, 1, 1, &read) == E_TRUNCATED);
    }
    bytes_drop(&file);
    history_end(&h);
}

/* A snapshot's data batches are compressed with zstd. A compressed batch that claims too many records is refused before memory is
 * allocated for them. */
TEST(image, snapshot_batches_are_compressed_and_bounded)
{
    struct history h;
    struct snapshot_writer w;
    struct bytes file;
    struct batch_view v;
    struct slice rest;
    int packed = 0;

    history_start(&h, 6);
    bytes_init(&file, h.heap);
    snapshot_start(&w, h.heap, history_step(&h, 2000), NULL);
    while (snapshot_write_batch(&w, SNAPSHOT_BATCH_MAX, &file))
        ;
    snapshot_end(&w);
    for (rest = bytes_slice(&file); batch_next(&rest, &v) == E_OK;) {
        struct codec_cache *codecs = codec_cache_new(h.heap);
        struct batch_content c;
        size_t used;

        CHECK_EQ(batch_codec(&v), v.attributes & BATCH_CONTROL ? CODEC_NONE : CODEC_ZSTD);
        if (batch_codec(&v) == CODEC_ZSTD && packed++ == 0) {
            CHECK_EQ(batches_read(slice_of(v.p, v.len), &h.a, &c, &used), E_MALFORMED);
            CHECK_OK(batches_read_packed(slice_of(v.p, v.len), codecs, &h.a, &c, &used));
            put_be32(v.p + 57, BATCHES_PACKED_MAX + 1); /* the count */
            put_be32(v.p + 17, crc32c(0, v.p + 21, v.len - 21));
            CHECK_EQ(batches_read_packed(slice_of(v.p, v.len), codecs, &h.a, &c, &used), E_MALFORMED);
        }
        codec_cache_drop(codecs);
    }
    CHECK(packed > 0);
    arena_reset(&h.a);
    bytes_drop(&file);
    history_end(&h);
}

/* Reads a snapshot that has this batch between its header and its footer. */
static enum err read_with_batch(struct history *h, struct slice batch, char why[REFUSAL_TEXT_MAX])
{
    struct snapshot_writer w;
    struct snapshot_reader r;
    struct image *read;
    struct bytes file;
    enum err err = E_OK;
    size_t used;

    bytes_init(&file, h->heap);
    snapshot_start(&w, h->heap, h->old[0], NULL);
    CHECK(snapshot_write_batch(&w, 1, &file));
    bytes_add(&file, batch.p, batch.len);
    CHECK(!snapshot_write_batch(&w, 1, &file));
    snapshot_end(&w);
    snapshot_read_start(&r, &h->g);
    for (size_t at = 0; at < file.len && !err; at += used)
        err = snapshot_read_batch(&r, slice_of(file.p + at, file.len - at), &used);
    memcpy(why, r.why, sizeof(r.why));
    if (!snapshot_read_end(&r, 1, 1, &read))
        image_unref(read, &h->g);
    bytes_drop(&file);
    return err;
}

static void batch_of(struct history *h, struct meta_record r, struct bytes *out)
{
    struct bytes value;

    bytes_init(&value, h->heap);
    bytes_init(out, h->heap);
    record_encode(&r, &value);
    batches_write_data(&(struct batch_place){0}, bytes_slice(&value), &value.len, 1, &h->a, out);
    bytes_drop(&value);
}

/* A snapshot is refused if it has an invalid record or ends inside a transaction. The error names the invalid record. */
TEST(image, invalid_snapshot_is_refused)
{
    char why[REFUSAL_TEXT_MAX];
    struct history h;
    struct bytes batch;

    history_start(&h, 1);
    batch_of(&h,
             (struct meta_record){.type = RECORD_TOPIC, .topic = {SLICE("../x"), {{1}}, .owner = SLICE_NULL}},
             &batch);
    CHECK_EQ(read_with_batch(&h, bytes_slice(&batch), why), E_MALFORMED);
    CHECK_STR(why, "the TOPIC record at offset 1 is invalid: a topic can't be named ../x");
    bytes_drop(&batch);
    batch_of(&h, (struct meta_record){.type = RECORD_BEGIN_TRANSACTION}, &batch);
    CHECK_EQ(read_with_batch(&h, bytes_slice(&batch), why), E_MALFORMED);
    bytes_drop(&batch);
    history_end(&h);
}

/* A snapshot is refused if a topic has partition 1, but no partition 0. */
TEST(image, snapshot_with_a_gap_between_partitions_is_refused)
{
    const struct meta_record second = {
        .type = RECORD_PARTITION,
        .partition = {.topic = {{1}}, .index = 1, .replicas = {(const int32_t[]){1}, 1}}};
    char why[REFUSAL_TEXT_MAX];
    struct history h;
    struct bytes batches, next;

    history_start(&h, 1);
    batch_of(&h,
             (struct meta_record){.type = RECORD_TOPIC, .topic = {SLICE("t"), {{1}}, .owner = SLICE_NULL}},
             &batches);
    batch_of(&h, second, &next);
    bytes_add(&batches, next.p, next.len);
    CHECK_EQ(read_with_batch(&h, bytes_slice(&batches), why), E_MALFORMED);
    CHECK_STR(why, "topic t has partition 1, but no partition 0");
    bytes_drop(&next);
    bytes_drop(&batches);
    history_end(&h);
}

/* A 2 MB batch that claims two million records is refused before memory is allocated for them, both in a snapshot and in the log. */
TEST(image, a_batch_of_too_many_records_is_refused)
{
    enum { BYTES = 2 << 20 };
    char why[REFUSAL_TEXT_MAX];
    struct history h;
    struct bytes batch;
    struct image *draft;

    history_start(&h, 1);
    batch_of(&h, (struct meta_record){.type = RECORD_NO_OP}, &batch);
    memset(bytes_more(&batch, BYTES), 0, BYTES);
    put_be32(batch.p + 8, (uint32_t)batch.len - BATCH_PREFIX);
    put_be32(batch.p + 57, BYTES); /* the count */
    put_be32(batch.p + 17, crc32c(0, batch.p + 21, batch.len - 21));
    CHECK_EQ(read_with_batch(&h, bytes_slice(&batch), why), E_NOMEM);
    draft = image_draft(h.old[0], &h.g);
    CHECK_EQ(image_replay_batch(draft, &h.g, bytes_slice(&batch), &h.a, why), E_NOMEM);
    CHECK(arena_size(&h.a) < BYTES);
    image_unref(draft, &h.g);
    bytes_drop(&batch);
    history_end(&h);
}

/* A metadata image lists topics in the order of their names, and detects names that collide because they differ only in '.' and '_'. */
TEST(image, names_in_order_and_collisions)
{
    struct history h;
    struct image *i;
    struct image_topics w;
    struct slice before = SLICE_NULL;
    const struct image_topic *t;
    uint32_t n = 0;

    history_start(&h, 9);
    i = history_step(&h, 1000);
    for (w = image_topics_from(i, SLICE_NULL); (t = image_topics_next(&w)); n++) {
        struct slice other = image_name_collision(i, t->name);

        CHECK(!before.p || slice_cmp(before, t->name) < 0);
        before = t->name;
        CHECK(t->name.p[1] != '-' || !other.p);
        CHECK(!other.p ||
              (other.len == t->name.len && other.p[1] != t->name.p[1] && other.p[2] == t->name.p[2]));
        CHECK(image_topic_by_id(i, t->id) == t && image_topic_by_name(i, t->name) == t);
    }
    CHECK_EQ(n, i->topics.count);
    CHECK(n > 10);
    history_end(&h);
}

/* A metadata record that doesn't fit the current metadata is rejected, such as a duplicate topic or the removal of an unknown broker. */
TEST(image, impossible_records_are_refused)
{
    struct heap *h = heap_new(false);
    struct free_list g;
    struct arena a;
    struct image *i;
    struct meta_record r = {.type = RECORD_TOPIC};

    free_list_init(&g, h);
    arena_init(&a, h, SIZE_MAX);
    i = image_new(&g);
    r.topic = (struct TopicRecord){.name = SLICE("../../etc"), .topic_id = {{1}}};
    CHECK(image_check_record(i, &r, &a));
    r.topic.name = SLICE("t");
    CHECK(!image_check_record(i, &r, &a));
    image_replay(i, &g, &r);
    CHECK(image_check_record(i, &r, &a)); /* the topic exists already */
    r = (struct meta_record){.type = RECORD_PARTITION,
                             .partition = {.topic = {{1}},
                                           .index = -1,
                                           .leader = LEADER_NONE,
                                           .replicas = {(const int32_t[]){1}, 1},
                                           .dirs = {(const struct uuid[]){{{1}}}, 1}}};
    CHECK(image_check_record(i, &r, &a));
    r.partition.index = 0;
    r.partition.leader_epoch = INT32_MAX;
    CHECK(image_check_record(i, &r, &a)); /* the next epoch would overflow */
    r.partition.leader_epoch = 0;
    CHECK(!image_check_record(i, &r, &a));
    r = (struct meta_record){.type = RECORD_REMOVE_TOPIC, .remove_topic = {.topic_id = {{2}}}};
    CHECK(image_check_record(i, &r, &a));
    r = (struct meta_record){.type = RECORD_UNREGISTER_BROKER, .unregister_broker = {.broker_id = 1}};
    CHECK(image_check_record(i, &r, &a));
    image_seal(i);
    image_unref(i, &g);
    free_list_drain(&g);
    arena_drop(&a);
    heap_drop(h);
}
