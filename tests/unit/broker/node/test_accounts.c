/* Users pay for their groups and transactional ids (broker/services/step/owner.h), and none can take the room of the others (base/fairness/growth.h). */
#include "proto/schema/AlterConfigs.h"
#include "proto/schema/AlterShareGroupOffsets.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/ListGroups.h"
#include "proto/schema/ListTransactions.h"
#include "tests/unit/broker/services/group/group_client.h"
#include "tests/unit/broker/services/transaction/transaction_world.h"
#include "tests/unit/broker/support/node_world.h"
#include "tests/unit/broker/support/transaction_requests.h"

enum { LIMIT = 1 << 20 };

static size_t used_by(struct accounts *all, const char *user, enum account_kind kind)
{
    struct account *a = account_open(all, user ? SLICE(user) : SLICE_NULL);
    size_t used = account_used(a, kind);

    account_unref(a);
    return used;
}

/* However many users take all that they get, a super user can still add something, but not beyond the limit. */
TEST(accounts, super_users_have_a_reserve)
{
    size_t used = 0;

    for (int i = 0; i < 100; i++)
        for (struct growth g = {.bytes = 10, .user.rank = USER_ORDINARY}; growth_fits(g, used, LIMIT);
             used += 10)
            g.user.bytes += 10;
    CHECK(growth_fits((struct growth){.bytes = LIMIT / 50, .is_new = true, .user.rank = USER_SUPER}, used,
                      LIMIT));
    CHECK(!growth_fits((struct growth){.bytes = LIMIT / 16, .user.rank = USER_SUPER}, used, LIMIT));
}

/* The header that names an owner has these bytes, and may follow other headers. */
TEST(accounts, golden_header)
{
    struct record r = {.headers = SLICE("\x02x\x02y\x08user\x06tom"), .headers_n = 2};

    CHECK(slice_eq(owner_of_log_record(&r), SLICE("tom")));
    r.headers.len--;
    CHECK(!owner_of_log_record(&r).p);
}

/* ---- groups ---- */

static void groups_init(struct group_world *w)
{
    group_world_init(w);
    w->config.memory_max = LIMIT;
    groups_configure(w->groups, &w->config);
    group_world_topic(w, "a", 8);
}

static size_t groups_of(struct group_world *w, const char *user)
{
    return used_by(w->config.accounts, user, ACCOUNT_GROUPS);
}

static void commit_widely(struct group_world *w)
{
    for (int partition = 0; partition < 100; partition++)
        for (int i = 0; i < 100; i++)
            (void)group_world_commit(w, arena_printf(&w->arena, "eve%d", i), "a", partition, 1);
}

static void commit_in_a_transaction_too(struct group_world *w)
{
    commit_widely(w);
    w->producer = &(const struct step_producer){.id = 1};
    commit_widely(w);
    w->producer = NULL;
}

static void enlarge_subscribed_topic(struct group_world *w)
{
    struct group_client c[100];

    group_world_topic(w, "b", 1);
    for (int i = 0; i < 100; i++) {
        c[i] = (struct group_client){.id = "m", .group = arena_printf(&w->arena, "eve.c%d", i), .topics = 2};
        CHECK_EQ(group_client_heartbeat(w, &c[i]), 0);
    }
    commit_widely(w);
    group_world_topic(w, "b", 30);
    for (int i = 0; i < 100; i++)
        (void)group_client_heartbeat(w, &c[i]);
}

static const struct {
    void (*fill)(struct group_world *w);
} fillings[] = {{commit_widely}, {commit_in_a_transaction_too}, {enlarge_subscribed_topic}};

/* After one user has taken all that it gets, another can create and join groups, also on the next coordinator. */
TEST_EACH(accounts, the_largest_user_leaves_room_for_groups, fillings)
{
    struct group_client c = {.id = "one", .group = "bob.new", .topics = 1};
    struct group_request *joined[2];
    struct group_world w;

    groups_init(&w);
    group_world_log_in(&w, "eve");
    row->fill(&w);
    group_world_failover(&w);
    CHECK(groups_of(&w, "eve") > LIMIT / 4 * 3);
    CHECK_EQ(group_world_commit(&w, "eve.more", "a", 0, 1), err_wire(E_COORDINATOR_NOT_AVAILABLE));
    CHECK_EQ(group_world_commit(&w, "eve0", "a", 0, 2), 0);
    group_world_log_in(&w, "bob");
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    group_world_stable(&w, "bob.classic", joined, 2);
    group_world_drop(&w);
}

/* A coordinator that has loaded more of one user's groups than its limit still serves the others. */
TEST(accounts, a_failover_leaves_room_for_small_users)
{
    struct group_client c = {.id = "one", .group = "bob.new", .topics = 1};
    struct group_world w;

    groups_init(&w);
    group_world_log_in(&w, "eve");
    commit_widely(&w);
    w.config.memory_max = LIMIT / 2;
    group_world_failover(&w);
    CHECK_EQ(group_world_commit(&w, "eve0", "a", 100, 1), err_wire(E_COORDINATOR_NOT_AVAILABLE));
    group_world_log_in(&w, "bob");
    CHECK_EQ(group_client_heartbeat(&w, &c), 0);
    group_world_drop(&w);
}

/* A group belongs to the last user who has written to it, unless that is a super user. Any one of its records says so. */
TEST(accounts, a_group_belongs_to_its_last_writer)
{
    struct group_world w;

    groups_init(&w);
    CHECK_EQ(group_world_commit(&w, "g", "a", 0, 1), 0);
    CHECK(!w.log[0].owner.p && groups_of(&w, NULL) > 0);
    for (const char *const *user = (const char *const[]){"ann", "bob", "admin", NULL}; *user; user++) {
        group_world_log_in(&w, *user);
        CHECK_EQ(group_world_commit(&w, "g", "a", 0, 1), 0);
    }
    CHECK_EQ(groups_of(&w, "bob"), accounts_used(w.config.accounts, ACCOUNT_GROUPS));
    w.log[0] = w.log[w.log_n - 1];
    w.log_n = 1;
    group_world_failover(&w);
    CHECK(groups_of(&w, "bob") > 0 && groups_of(&w, NULL) == 0);
    group_world_drop(&w);
}

/* A user pays for what the next coordinator would load, even if the group's members have shrunk since. */
TEST(accounts, a_classic_group_costs_as_much_as_its_record)
{
    struct group_request *joined;
    struct group_world w;

    groups_init(&w);
    group_world_log_in(&w, "eve");
    group_world_stable(&w, "g", &joined, 1);
    const char *id = joined_member_id(joined);
    joined = JOIN(&w, .group = "g", .id = id);
    (void)group_world_sync(&w, "g", joined, arena_printf(&w.arena, "%0100000d", 0));
    (void)JOIN(&w, .group = "g", .id = id, .topic = "a");
    joined = JOIN(&w, .group = "g", .id = id, .topic = "b"); /* drops the assignment */
    CHECK(groups_of(&w, "eve") > 100000);
    (void)group_world_sync(&w, "g", joined, "small");
    CHECK(groups_of(&w, "eve") < 10000);
    group_world_drop(&w);
}

/* A lower max.new.id.bytes refuses new groups, and leaves existing ones alone. */
TEST(accounts, only_new_groups_need_short_ids)
{
    struct group_client c = {.id = "one", .group = "longer", .topics = 1};
    struct group_world w;

    groups_init(&w);
    CHECK_EQ(group_world_commit(&w, "existing", "a", 0, 1), 0);
    w.config.new_id_max_bytes = 5;
    group_world_failover(&w);
    CHECK_EQ(group_world_commit(&w, "existing", "a", 1, 1), 0);
    CHECK_EQ(group_world_commit(&w, "short", "a", 0, 1), 0);
    CHECK_EQ(group_world_commit(&w, "longer", "a", 0, 1), err_wire(E_INVALID_GROUP_ID));
    CHECK_EQ(GROUP_OUT(JOIN(&w, .group = "longer"), JoinGroup)->error_code, err_wire(E_INVALID_GROUP_ID));
    CHECK_EQ(group_client_heartbeat(&w, &c), err_wire(E_INVALID_GROUP_ID));
    group_world_drop(&w);
}

/* ---- transactional ids ---- */

/* A user who can't add an id any more can still end its transaction. Others begin theirs, also with an id that had no owner. */
TEST(accounts, the_largest_user_leaves_room_for_transactions)
{
    struct transaction_world w;
    struct producer old, open;

    transaction_world_init(&w, 1);
    old = init_producer(&w, "old", NEW_PRODUCER);
    transaction_world_log_in(&w, "eve");
    open = init_producer(&w, "eve", NEW_PRODUCER);
    CHECK_EQ(add_partition(&w, "eve", open, 0), 0);
    for (int i = 0; i < 100; i++)
        CHECK_EQ(init_producer(&w, arena_printf(&w.arena, "%030000d", i), NEW_PRODUCER).error, 0);
    transaction_world_failover(&w);
    w.config.memory_max = heap_used(w.heap) + used_by(w.config.accounts, "eve", ACCOUNT_TRANSACTIONS) / 4;
    transactions_configure(w.ts, &w.config);
    CHECK_EQ(init_producer(&w, "more", NEW_PRODUCER).error, err_wire(E_COORDINATOR_NOT_AVAILABLE));
    CHECK_EQ(end_transaction(&w, "eve", open, true, 3).error, 0);
    transaction_world_log_in(&w, "bob");
    CHECK_EQ(init_producer(&w, "bob", NEW_PRODUCER).error, 0);
    CHECK_EQ(add_partition(&w, "old", old, 0), 0);
    CHECK_EQ(end_transaction(&w, "old", old, true, 3).error, 0);
    CHECK_EQ(used_by(w.config.accounts, NULL, ACCOUNT_TRANSACTIONS), 0);
    transaction_world_drop(&w);
}

/* Transactions of ids from before the accounts don't get the reserve of super users. */
TEST(accounts, ids_without_an_owner_leave_the_reserve)
{
    struct transaction_world w;
    struct producer old;

    transaction_world_init(&w, 1);
    old = init_producer(&w, "old", NEW_PRODUCER);
    for (int i = 0; i < 100; i++)
        CHECK_EQ(init_producer(&w, arena_printf(&w.arena, "%030000d", i), NEW_PRODUCER).error, 0);
    transaction_world_log_in(&w, "eve");
    w.config.memory_max = heap_used(w.heap) + heap_used(w.heap) / 32;
    transactions_configure(w.ts, &w.config);
    CHECK_EQ(add_partition(&w, "old", old, 0), err_wire(E_COORDINATOR_NOT_AVAILABLE));
    transaction_world_drop(&w);
}

/* ---- a whole node ---- */

/* Its client is one user among several. */
static struct node_world *node_with_logins(void)
{
    static const char *const sets[] = {"offsets.topic.num.partitions=1",
                                       "transaction.state.log.num.partitions=1",
                                       "share.coordinator.state.topic.num.partitions=1",
                                       "share.coordinator.state.topic.replication.factor=1",
                                       "share.coordinator.state.topic.min.isr=1",
                                       "queued.max.request.bytes=6000000",
                                       "socket.request.max.bytes=1000000",
                                       "group.initial.rebalance.delay.ms=0"};
    struct node_world *w = node_world_new(1, 1, sets, sizeof(sets) / sizeof(sets[0]));

    account_unref(account_open(w->whole->node->accounts, SLICE("other")));
    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    for (int8_t type = 0; type < 2; type++) {
        struct FindCoordinatorRequest *find = node_in(w, 0, API_FindCoordinator);

        find->key = SLICE("g");
        find->key_type = type;
        (void)node_request(w, 0, 3, find);
    }
    node_run(w, 500);
    return w;
}

static int16_t add_transactional_id(struct node_world *w, int i, int len)
{
    struct InitProducerIdRequest *in = node_in(w, 0, API_InitProducerId);

    in->transactional_id = SLICE(arena_printf(&w->requests[0].arena, "%0*d", len, i));
    in->transaction_timeout_ms = 1000;
    return ((struct InitProducerIdResponse *)node_request(w, 0, 4, in))->error_code;
}

static void add_share_group(struct node_world *w, int i)
{
    struct AlterShareGroupOffsetsRequest *in = node_in(w, 0, API_AlterShareGroupOffsets);
    struct arena *a = &w->requests[0].arena;
    const struct AlterShareGroupOffsetsResponse *out;

    in->group_id = SLICE(arena_printf(a, "%d", i));
    PROTO_ARRAY_NEW(a, AlterShareGroupOffsetsRequest_AlterShareGroupOffsetsRequestTopic, in->topics, 1);
    in->topics.v[0].topic_name = SLICE("t");
    PROTO_ARRAY_NEW(a, AlterShareGroupOffsetsRequest_AlterShareGroupOffsetsRequestPartition,
                    in->topics.v[0].partitions, 1);
    out = node_request(w, 0, 0, in);
    CHECK(!out->error_code && !out->responses.v[0].partitions.v[0].error_code);
}

/* After a restart, all that the three coordinators have stored is in its user's account again. */
TEST(accounts, owners_survive_a_restart)
{
    struct node_world *w = node_with_logins();

    CHECK_EQ(add_transactional_id(w, 0, 1024), 0);
    CHECK_EQ(add_transactional_id(w, 0, 1025), err_wire(E_INVALID_REQUEST));
    add_share_group(w, 0);
    node_world_stop(w);
    node_world_start(w);
    node_run(w, 500);
    for (enum account_kind kind = ACCOUNT_GROUPS; kind <= ACCOUNT_TRANSACTIONS; kind++) {
        CHECK(used_by(w->whole->node->accounts, ANONYMOUS_USER, kind) > 0);
        CHECK_EQ(used_by(w->whole->node->accounts, NULL, kind), 0);
    }
    node_world_drop(w);
}

/* A list that takes several steps has each group and each transactional id once. */
TEST(accounts, long_lists_are_complete)
{
    enum { N = 300 };
    struct node_world *w = node_with_logins();
    const struct ListTransactionsResponse *ids;
    const struct ListGroupsResponse *groups;

    for (int i = 0; i < N; i++) {
        CHECK_EQ(add_transactional_id(w, i, 1), 0);
        add_share_group(w, i);
    }
    groups = node_request(w, 0, 5, node_in(w, 0, API_ListGroups));
    ids = node_request(w, 1, 0, node_in(w, 1, API_ListTransactions));
    CHECK(groups->groups.n == N && ids->transaction_states.n == N);
    for (int i = 0; i < N; i++) {
        struct slice id = SLICE(arena_printf(&w->requests[0].arena, "%d", i));

        CHECK(slice_eq(groups->groups.v[i].group_id, id) &&
              slice_eq(ids->transaction_states.v[i].transactional_id, id));
    }
    node_world_drop(w);
}

static int16_t join_with_long_texts(struct node_world *w, int i)
{
    struct JoinGroupRequest *in = node_in(w, 0, API_JoinGroup);
    struct arena *a = &w->requests[0].arena;

    in->group_id = SLICE(arena_printf(a, "%01024d", i));
    in->protocol_type = SLICE(arena_printf(a, "%04000d", i));
    in->session_timeout_ms = in->rebalance_timeout_ms = 600000;
    PROTO_ARRAY_NEW(a, JoinGroupRequest_JoinGroupRequestProtocol, in->protocols, 1);
    in->protocols.v[0].name = in->protocols.v[0].metadata = SLICE("p");
    return ((struct JoinGroupResponse *)node_request(w, 0, 3, in))->error_code;
}

/* All groups and transactional ids that a user can create fit into one response. */
TEST(accounts, all_ids_can_be_listed)
{
    enum { TOO_MANY = 2000 };
    struct node_world *w = node_with_logins();
    const struct ListTransactionsResponse *ids;
    const struct ListGroupsResponse *groups;
    int n_groups = 0, n_ids = 0;

    while (n_groups < TOO_MANY && join_with_long_texts(w, n_groups) == 0)
        n_groups++;
    while (n_ids < TOO_MANY && add_transactional_id(w, n_ids, 1024) == 0)
        n_ids++;
    CHECK(n_groups > 300 && n_ids > 300);
    groups = node_request(w, 0, 5, node_in(w, 0, API_ListGroups));
    ids = node_request(w, 1, 0, node_in(w, 1, API_ListTransactions));
    CHECK(groups && groups->groups.n == n_groups && ids && ids->transaction_states.n == n_ids);
    node_world_drop(w);
}

/* A user who can create no more transactional ids still works with those that it has. */
TEST(accounts, a_full_list_stops_no_existing_transactional_id)
{
    struct node_world *w = node_with_logins();
    const struct InitProducerIdResponse *out =
        node_request(w, 0, INIT_VERSION, txn_init_request(&w->requests[0], 60000));
    const struct txn_producer p = {out->producer_id, out->producer_epoch};

    CHECK_EQ(node_topic(w, "own", 1, NULL, 0), 0);
    for (int len = 1024; len > 0; len /= 32)
        for (int n = 0; add_transactional_id(w, n, len) == 0; n++)
            CHECK(n < 2000);
    CHECK_EQ(txn_add_error(node_request(w, 0, ADD_VERSION, txn_add_request(&w->requests[0], p, "own"))), 0);
    node_world_drop(w);
}

static int16_t configure_group(struct node_world *w, int id_len)
{
    struct AlterConfigsRequest *in = node_in(w, 0, API_AlterConfigs);
    struct arena *a = &w->requests[0].arena;

    PROTO_ARRAY_NEW(a, AlterConfigsRequest_AlterConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = CONFIG_GROUP;
    in->resources.v[0].resource_name = SLICE(arena_printf(a, "%0*d", id_len, 0));
    PROTO_ARRAY_NEW(a, AlterConfigsRequest_AlterableConfig, in->resources.v[0].configs, 1);
    in->resources.v[0].configs.v[0].name = SLICE("share.auto.offset.reset");
    in->resources.v[0].configs.v[0].value = SLICE("earliest");
    return ((struct AlterConfigsResponse *)node_request(w, 0, 2, in))->responses.v[0].error_code;
}

/* max.new.id.bytes also applies to a group that only a setting names. */
TEST(accounts, settings_need_short_group_ids)
{
    struct node_world *w = node_with_logins();

    CHECK_EQ(configure_group(w, 1024), 0);
    CHECK_EQ(configure_group(w, 1025), err_wire(E_INVALID_REQUEST));
    node_world_drop(w);
}
