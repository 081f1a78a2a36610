/* Groups that move between weir's coordinator and Kafka's. tests/migration/test_coordinators.py does that with a live Kafka. */
#include "group_client.h"
#include "proto/bigend.h"
#include "proto/schema/DeleteGroups.h"

enum { GROUP_RECORD = 3, TOPICS_RECORD = 4, HASH_AT = 9 /* in the value of a GROUP_RECORD */ };

static const struct group_log_entry *last_record(const struct group_world *w, uint16_t type)
{
    int i = w->log_n - 1;

    while (i >= 0 && get_be16(w->log[i].key.p) != type)
        i--;
    CHECK(i >= 0);
    return &w->log[i];
}

static void set_rack(struct group_world *w, struct slice rack)
{
    const struct meta_record r = {.type = RECORD_REGISTER_BROKER, .register_broker = {.id = 1, .rack = rack}};
    struct image *old = w->image;

    w->image = image_draft(old, &w->free_list);
    image_replay(w->image, &w->free_list, &r);
    image_seal(w->image);
    groups_adopt_image(w->groups, w->image);
    image_unref(old, &w->free_list);
}

static const struct {
    const char *rack;
    int64_t hash; /* as Kafka 4.4.0 has computed it */
} hashes[] = {{NULL, -7517470916151093123}, {"z\xc3\xbcrich", -1663875595701189029}};

/* A group stores the same hash of its topics as in Kafka, and keeps its epoch when a coordinator loads that. */
TEST_EACH(kafka_records, topics_have_kafkas_hash, hashes)
{
    struct group_client c = {.id = "one", .topics = 3};
    struct group_world w;

    group_world_init(&w);
    set_rack(&w, row->rack ? SLICE(row->rack) : SLICE_NULL);
    group_world_topic(&w, "b", 2);
    group_world_topic(&w, "a", 6);
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    CHECK_EQ((int64_t)get_be64(last_record(&w, GROUP_RECORD)->value.p + HASH_AT), row->hash);
    group_world_failover(&w);
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    CHECK_EQ(c.epoch, 2);
    group_world_drop(&w);
}

/* A deleted consumer group leaves a tombstone for the record in which Kafka 4.0 has its topics. */
TEST(kafka_records, deletion_covers_the_record_of_kafka_4_0)
{
    struct group_client c = {.id = "one", .topics = 1};
    struct slice id = SLICE("g");
    const struct DeleteGroupsRequest in = {.groups_names = {&id, 1}};
    struct group_world w;

    group_world_init(&w);
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    group_world_run(&w, w.config.timing[PROTOCOL_CONSUMER].session_timeout_ms);
    (void)group_world_send(&w, API_DeleteGroups, 2, &in);
    CHECK(!last_record(&w, TOPICS_RECORD)->value.p);
    CHECK(last_record(&w, TOPICS_RECORD) < last_record(&w, GROUP_RECORD));
    group_world_drop(&w);
}

/* Offsets in each version that Kafka has ever written are loaded. */
TEST(kafka_records, offsets_of_all_versions_are_loaded)
{
    static const struct {
        uint8_t key_type, version, value_len;
    } forms[] = {{0, 0, 20}, {1, 0, 20}, {1, 1, 28}, {1, 2, 20}, {1, 3, 24}};
    struct group_world w;

    group_world_init(&w);
    for (uint8_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
        uint8_t key[] = {0, forms[i].key_type, 0, 1, 'g', 0, 1, 't', 0, 0, 0, i};
        uint8_t value[28] = {[1] = forms[i].version, [9] = 42};

        CHECK_OK(groups_replay(w.groups, slice_of(key, sizeof(key)), slice_of(value, forms[i].value_len),
                               SLICE_NULL));
        CHECK_EQ(group_world_committed(&w, "g", "t", i), 42);
    }
    group_world_drop(&w);
}

/* An offset that release 0.1.0 has stored under an id with invalid UTF-8 is found under the repaired id, as in Kafka. */
TEST(kafka_records, stored_ids_are_repaired)
{
    uint8_t key[] = {0, 1, 0, 1, 0xfc, 0, 1, 't', 0, 0, 0, 0}, value[20] = {[9] = 42};
    struct group_world w;

    group_world_init(&w);
    CHECK_OK(groups_replay(w.groups, slice_of(key, sizeof(key)), slice_of(value, sizeof(value)), SLICE_NULL));
    CHECK_EQ(group_world_committed(&w, "\xef\xbf\xbd", "t", 0), 42);
    group_world_drop(&w);
}
