/* Which quota applies to a client, and how long the client has to wait. */
#include "meta_world.h"
#include "metadata/quota.h"
#include "proto/schema/AlterClientQuotas.h"

static void set(struct image *i, struct free_list *g, const char *user, const char *client, double value)
{
    struct meta_record r = {.type = RECORD_QUOTA, .quota = {.name = SLICE(QUOTA_PRODUCE), .value = value}};
    struct {
        const char *name;
        struct quota_part *to;
    } parts[] = {{user, &r.quota.of[QUOTA_USER]}, {client, &r.quota.of[QUOTA_CLIENT]}};

    for (int n = 0; n < 2; n++)
        if (parts[n].name)
            *parts[n].to = *parts[n].name ? (struct quota_part){QUOTA_NAMED, SLICE(parts[n].name)}
                                          : (struct quota_part){.how = QUOTA_DEFAULT};
    image_replay(i, g, &r);
}

/* Entities in the order of their precedence, the lowest first. "" is the default entity; NULL: the quota doesn't name this part. */
static const struct order {
    const char *user, *client;
    bool of_user, of_client_id;
} ORDER[] = {{NULL, "", false, true}, {NULL, "c", false, true}, {"", NULL, true, false},
             {"", "", true, true},    {"", "c", true, true},    {"u", NULL, true, false},
             {"u", "", true, true},   {"u", "c", true, true}};

/* If several quotas for users, client ids or their defaults match a client, the most specific one applies, in Kafka's order of
 * precedence. */
TEST(quota, precedence_is_as_in_kafka)
{
    struct quota_client c = {SLICE("u"), SLICE("c")}, other = {SLICE("v"), SLICE("d")};
    struct heap *h = heap_new(true);
    struct quota_limit limit;
    struct free_list g;
    struct image *i;

    free_list_init(&g, h);
    i = image_new(&g);
    CHECK(!quota_of_client(i, &c, QUOTA_PRODUCE, &limit));
    for (int n = 0; n < 8; n++) {
        set(i, &g, ORDER[n].user, ORDER[n].client, n + 1);
        CHECK(quota_of_client(i, &c, QUOTA_PRODUCE, &limit));
        CHECK_EQ((int)limit.per_second, n + 1);
        CHECK(limit.of_user == ORDER[n].of_user && limit.of_client_id == ORDER[n].of_client_id);
    }
    CHECK(quota_of_client(i, &other, QUOTA_PRODUCE, &limit) && limit.per_second == 4);
    CHECK(!quota_of_client(i, &c, QUOTA_FETCH, &limit));
    heap_drop(h);
}

/* A quota that Kafka's controllers have stored applies to its IPv6 address, however the address was written. */
TEST(quota, ipv6_address_matches_in_any_notation)
{
    const struct quota_part addresses[] = {
        {.how = QUOTA_DEFAULT}, {QUOTA_NAMED, SLICE("host")}, {QUOTA_NAMED, SLICE("2001:DB8::01")}};
    struct heap *h = heap_new(true);
    struct quota_limit limit;
    struct free_list g;
    struct image *i;

    free_list_init(&g, h);
    i = image_new(&g);
    set(i, &g, "u", NULL, 9);
    set(i, &g, NULL, "c", 9);
    for (int n = 0; n < 3; n++)
        image_replay(
            i, &g,
            &(struct meta_record){
                .type = RECORD_QUOTA,
                .quota = {.of[QUOTA_IP] = addresses[n], .name = SLICE(QUOTA_CONNECTS), .value = n + 1}});
    CHECK(quota_of_ip(i, SLICE("2001:db8:0:0:0:0:0:1"), QUOTA_CONNECTS, &limit) && limit.per_second == 3);
    CHECK(quota_of_ip(i, SLICE("2001:db8:0:0:0:0:0:2"), QUOTA_CONNECTS, &limit) && limit.per_second == 1);
    heap_drop(h);
}

static const struct {
    double used, per_second;
    int64_t elapsed_ms;
    int32_t delay_ms;
} DELAYS[] = {{0, 100, 10000, 0},        {1000, 100, 10000, 0},    {1001, 100, 10000, 10},
              {2000, 100, 10000, 10000}, {2000, 100, 10500, 9500}, {1e30, 1, 10000, INT32_MAX}};

/* The throttle delay is just long enough to bring the client's average rate down to its quota. */
TEST_EACH(quota, delay_brings_the_average_back, DELAYS)
{
    CHECK_EQ(quota_delay_ms(row->used, row->per_second, row->elapsed_ms), row->delay_ms);
}

/* A token bucket allows its burst plus one request at once. After that it limits the client to the quota's rate. */
TEST(quota, bucket_holds_the_rate_after_its_burst)
{
    struct quota_bucket b = {0};
    int taken = 0;

    for (int64_t now = 1; now < 100000; now += 10) {
        quota_bucket_fill(&b, 5, 10, now);
        if (b.tokens < 0)
            continue;
        b.tokens -= 3;
        taken += 3;
    }
    CHECK(taken >= 5 * 110 && taken <= 5 * 110 + 6);
    CHECK(quota_bucket_delay_ms(&b, 5) <= 600);
}

/* ---- AlterClientQuotas ---- */

struct alteration {
    const char *type, *name; /* NULL: the default */
    const char *key;
    double value;
    enum err err;
};
static const struct alteration ALTERATIONS[] = {{"user", "u", QUOTA_PRODUCE, 1024, E_OK},
                                                {"user", NULL, QUOTA_REQUESTS, 12.5, E_OK},
                                                {"client-id", "c", QUOTA_MUTATIONS, 0.5, E_OK},
                                                {"ip", "10.0.0.7", QUOTA_CONNECTS, 3, E_OK},
                                                {"ip", "::1", QUOTA_CONNECTS, 3, E_OK},
                                                {"ip", "nowhere", QUOTA_CONNECTS, 3, E_INVALID_REQUEST},
                                                {"ip", "10.0.0.7", QUOTA_PRODUCE, 3, E_INVALID_REQUEST},
                                                {"user", "u", QUOTA_CONNECTS, 3, E_INVALID_REQUEST},
                                                {"user", "u", QUOTA_PRODUCE, 0, E_INVALID_REQUEST},
                                                {"user", "u", QUOTA_PRODUCE, 1.5, E_INVALID_REQUEST},
                                                {"user", "u", "no_such", 1, E_INVALID_REQUEST},
                                                {"group", "u", QUOTA_PRODUCE, 1, E_INVALID_REQUEST}};

/* AlterClientQuotas sets and removes a valid quota, and refuses an invalid one. */
TEST_EACH(quota, valid_quota_is_set_and_removed, ALTERATIONS)
{
    struct AlterClientQuotasRequest_EntityData entity = {SLICE(row->type),
                                                         row->name ? SLICE(row->name) : SLICE_NULL};
    struct AlterClientQuotasRequest_OpData op = {.key = SLICE(row->key), .value = row->value};
    struct AlterClientQuotasRequest_EntryData e = {.entity = {&entity, 1}, .ops = {&op, 1}};
    struct AlterClientQuotasRequest in = {.entries = {&e, 1}};
    struct AlterClientQuotasResponse out = {0};
    struct ctl_world w;

    ctl_world_start(&w);
    ctl_world_call(&w, decide_alter_client_quotas, &in, &out, 1);
    CHECK_EQ(out.entries.v[0].error_code, err_wire(row->err));
    CHECK_EQ(ctl_image(w.c)->quotas.count, row->err == E_OK);
    op.remove = true;
    ctl_world_call(&w, decide_alter_client_quotas, &in, &out, 1);
    CHECK_EQ(ctl_image(w.c)->quotas.count, 0);
    ctl_world_stop(&w);
}
