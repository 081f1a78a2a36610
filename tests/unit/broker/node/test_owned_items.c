/* The coordinators list what a user owns, and remove only what is idle (broker/services/step/owned_items.h). */
#include "broker/services/step/owned_items.h"
#include "proto/schema/ShareGroupHeartbeat.h"
#include "tests/unit/broker/services/group/group_world.h"
#include "tests/unit/broker/services/transaction/transaction_world.h"

static void start_as_eve(struct group_world *w)
{
    group_world_init(w);
    group_world_topic(w, "t", 100);
    group_world_log_in(w, "eve");
}

static enum err remove_group(struct group_world *w, const char *user, const char *id, int64_t idle_since_ms)
{
    const struct owned_removal in = {SLICE(user), SLICE(id), idle_since_ms, .tombstone_bytes = 100000};

    return err_of_wire(*(int16_t *)group_world_send(w, API_RemoveOwned, 0, &in)->r.out);
}

static enum err remove_id(struct transaction_world *w, const char *user, int64_t idle_since_ms)
{
    const struct owned_removal in = {SLICE(user), SLICE("id"), .idle_since_ms = idle_since_ms};

    return err_of_wire(*(int16_t *)transaction_world_send(w, API_RemoveOwned, 0, &in)->r.out);
}

/* A group stays if it is another user's, has a member, has committed since the given time, or has offsets in an open transaction. */
TEST(owned_items, only_an_idle_group_of_that_user_is_removed)
{
    struct group_request *member;
    struct group_world w;

    start_as_eve(&w);
    group_world_stable(&w, "joined", &member, 1);
    CHECK_EQ(group_world_commit(&w, "idle", "t", 0, 5), 0);
    w.producer = &(struct step_producer){.id = 1};
    CHECK_EQ(group_world_commit(&w, "pending", "t", 0, 5), 0);
    w.producer = NULL;
    CHECK_EQ(remove_group(&w, "eve", "joined", INT64_MAX), E_RESOURCE_NOT_FOUND);
    CHECK_EQ(remove_group(&w, "eve", "pending", INT64_MAX), E_RESOURCE_NOT_FOUND);
    CHECK_EQ(remove_group(&w, "bob", "idle", INT64_MAX), E_RESOURCE_NOT_FOUND);
    CHECK_EQ(remove_group(&w, "eve", "idle", w.now.wall_ms - 1), E_RESOURCE_NOT_FOUND);
    CHECK_EQ(group_world_committed(&w, "idle", "t", 0), 5);
    CHECK_OK(remove_group(&w, "eve", "idle", w.now.wall_ms));
    group_world_failover(&w);
    CHECK_EQ(group_world_committed(&w, "idle", "t", 0), -1);
    group_world_drop(&w);
}

/* A queue commits no offsets. It keeps its position while its workers restart, also on the next coordinator. */
TEST(owned_items, a_share_group_is_used_until_its_last_member_leaves)
{
    struct ShareGroupHeartbeatRequest in = {.group_id = SLICE("queue"), .member_id = SLICE("m")};
    struct slice topic = SLICE("missing");
    struct group_world w;

    start_as_eve(&w);
    in.subscribed_topic_names.v = &topic;
    in.subscribed_topic_names.n = 1;
    for (; in.member_epoch >= -1; in.member_epoch--) {
        group_world_run(&w, 1000);
        CHECK_EQ(
            GROUP_OUT(group_world_send(&w, API_ShareGroupHeartbeat, 1, &in), ShareGroupHeartbeat)->error_code,
            0);
    }
    CHECK_EQ(remove_group(&w, "eve", "queue", w.now.wall_ms - 1), E_RESOURCE_NOT_FOUND);
    group_world_failover(&w);
    CHECK_EQ(remove_group(&w, "eve", "queue", w.now.wall_ms - 1), E_RESOURCE_NOT_FOUND);
    CHECK_OK(remove_group(&w, "eve", "queue", w.now.wall_ms));
    group_world_drop(&w);
}

/* Each tombstone repeats the group's name. So a group with a long one is removed in small steps, also at the memory limit. */
TEST(owned_items, a_large_group_is_removed_in_steps)
{
    struct group_world w;
    const char *id;
    enum err err;
    int steps = 1;

    start_as_eve(&w);
    id = arena_printf(&w.arena, "%032000d", 0);
    for (int i = 0; i < 40; i++)
        CHECK_EQ(group_world_commit(&w, id, "t", i, 5), 0);
    w.config.memory_max = 1;
    groups_configure(w.groups, &w.config);
    while ((err = remove_group(&w, "eve", id, w.now.wall_ms)) == E_REQUEST_TIMED_OUT)
        CHECK(++steps <= 10);
    CHECK_OK(err);
    CHECK_EQ(steps, 10);
    CHECK_EQ(account_used(w.user, ACCOUNT_GROUPS), 0);
    group_world_drop(&w);
}

/* Pages are small, and have each of the user's groups once, although those of earlier pages are removed meanwhile. */
TEST(owned_items, pages_have_each_group_once)
{
    struct owned_page page = {0};
    struct group_world w;
    int listed = 0;

    start_as_eve(&w);
    for (int i = 0; i < 1000; i++) {
        group_world_log_in(&w, i % 10 ? "eve" : "bob");
        CHECK_EQ(group_world_commit(&w, arena_printf(&w.arena, "%01000d", i), "t", 0, 5), 0);
    }
    do {
        page = (struct owned_page){.user = SLICE("eve"), .at = page.at};
        w.next_out = &page;
        (void)group_world_send(&w, API_ListOwned, 0, NULL);
        CHECK(page.items.n <= OWNED_PAGE_BYTES / 1000);
        for (int i = 0; i < page.items.n; i++, listed++)
            CHECK_OK(remove_group(&w, "eve", arena_str(&w.arena, page.items.v[i].name), w.now.wall_ms));
    } while (owned_page_is_full(&page));
    CHECK_EQ(listed, 900);
    group_world_drop(&w);
}

/* A transactional id stays until its last marker is written. Once it is removed, its producer can begin no transaction. */
TEST(owned_items, only_an_idle_transactional_id_of_that_user_is_removed)
{
    struct transaction_world w;
    struct producer p;

    transaction_world_init(&w, 2);
    transaction_world_log_in(&w, "eve");
    p = init_producer(&w, "id", NEW_PRODUCER);
    CHECK_EQ(add_partition(&w, "id", p, 0), 0);
    CHECK_EQ(remove_id(&w, "eve", INT64_MAX), E_RESOURCE_NOT_FOUND);
    w.hold_markers = true;
    p = end_transaction(&w, "id", p, true, 5);
    CHECK_EQ(remove_id(&w, "eve", INT64_MAX), E_RESOURCE_NOT_FOUND);
    transaction_world_write_markers(&w);
    CHECK_EQ(remove_id(&w, "bob", INT64_MAX), E_RESOURCE_NOT_FOUND);
    CHECK_EQ(remove_id(&w, "eve", w.now.wall_ms - 1), E_RESOURCE_NOT_FOUND);
    w.append = E_COORDINATOR_NOT_AVAILABLE;
    CHECK_EQ(remove_id(&w, "eve", w.now.wall_ms), E_COORDINATOR_NOT_AVAILABLE);
    w.append = E_OK;
    CHECK_OK(remove_id(&w, "eve", w.now.wall_ms));
    transaction_world_failover(&w);
    CHECK_EQ(add_partition(&w, "id", p, 0), err_wire(E_INVALID_PRODUCER_ID_MAPPING));
    transaction_world_drop(&w);
}

/* A user's transactional ids come in small pages too, however many there are. */
TEST(owned_items, pages_have_each_transactional_id_once)
{
    struct owned_page page = {0};
    struct transaction_world w;
    int listed = 0;

    transaction_world_init(&w, 2);
    transaction_world_log_in(&w, "eve");
    for (int i = 0; i < 1000; i++)
        CHECK_EQ(init_producer(&w, arena_printf(&w.arena, "%01000d", i), NEW_PRODUCER).error, 0);
    do {
        page = (struct owned_page){.user = SLICE("eve"), .at = page.at};
        w.next_out = &page;
        (void)transaction_world_send(&w, API_ListOwned, 0, NULL);
        CHECK(page.items.n <= OWNED_PAGE_BYTES / 1000);
        listed += page.items.n;
    } while (owned_page_is_full(&page));
    CHECK_EQ(listed, 1000);
    transaction_world_drop(&w);
}
