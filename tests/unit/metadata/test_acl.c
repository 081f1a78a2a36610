/* Compares the authorizer's decisions with a table of Kafka's rules, and with a simple search through all ACLs. */
#include "base/text/ip.h"
#include "cluster_world.h"
#include "metadata/image.h"
#include "proto/schema/CreateAcls.h"
#include "proto/schema/DeleteAcls.h"
#include <time.h>

static const uint8_t CLIENT_IP[16] = {[10] = 0xff, 0xff, 10, 0, 0, 7};

struct acl_text {
    const char *principal, *host;
    int8_t permission, operation, pattern;
    const char *resource;
};

static void add(struct image *i, struct free_list *g, int id, const struct acl_text *t)
{
    struct meta_record r = {.type = RECORD_ACL,
                            .acl = {.id.b = {(uint8_t)id, (uint8_t)(id >> 8)},
                                    .resource_type = RES_TOPIC,
                                    .resource_name = SLICE(t->resource),
                                    .pattern_type = t->pattern,
                                    .principal = SLICE(t->principal),
                                    .host = SLICE(t->host),
                                    .operation = t->operation,
                                    .permission_type = t->permission}};

    image_replay(i, g, &r);
}

static struct acl_question question(const char *user, enum acl_operation op, const char *topic)
{
    return (struct acl_question){.who = {.type = SLICE("User"), .name = SLICE(user)},
                                 .ip = CLIENT_IP,
                                 .operation = op,
                                 .type = RES_TOPIC,
                                 .name = SLICE(topic)};
}

#define ALLOW ACL_ALLOW
#define DENY  ACL_DENY
struct rule {
    struct acl_text acls[3];
    enum acl_operation op;
    const char *topic;
    enum acl_result expected;
};
static const struct rule RULES[] = {
    {{{0}}, OP_READ, "t", ACL_NO_MATCH},
    {{{"User:a", "*", ALLOW, OP_READ, ACL_LITERAL, "t"}}, OP_READ, "t", ACL_ALLOWED},
    {{{"User:a", "*", ALLOW, OP_READ, ACL_LITERAL, "t"}}, OP_WRITE, "t", ACL_NO_MATCH},
    {{{"User:a", "*", ALLOW, OP_READ, ACL_LITERAL, "t"}}, OP_READ, "t2", ACL_NO_MATCH},
    {{{"User:b", "*", ALLOW, OP_READ, ACL_LITERAL, "t"}}, OP_READ, "t", ACL_NO_MATCH},
    {{{"Group:a", "*", ALLOW, OP_READ, ACL_LITERAL, "t"}}, OP_READ, "t", ACL_NO_MATCH},
    {{{"User:*", "*", ALLOW, OP_ALL, ACL_LITERAL, "*"}}, OP_ALTER, "t", ACL_ALLOWED},
    {{{"User:a", "*", ALLOW, OP_READ, ACL_PREFIXED, "t"}}, OP_READ, "t2", ACL_ALLOWED},
    {{{"User:a", "*", ALLOW, OP_READ, ACL_PREFIXED, "t2"}}, OP_READ, "t", ACL_NO_MATCH},
    /* A DENY overrides every ALLOW, whatever its pattern type. */
    {{{"User:a", "*", ALLOW, OP_ALL, ACL_LITERAL, "t"}, {"User:*", "*", DENY, OP_READ, ACL_PREFIXED, "t"}},
     OP_READ,
     "t",
     ACL_DENIED},
    /* Hosts may be written in any form. */
    {{{"User:a", "10.0.0.7", ALLOW, OP_READ, ACL_LITERAL, "t"}}, OP_READ, "t", ACL_ALLOWED},
    {{{"User:a", "::ffff:10.0.0.7", ALLOW, OP_READ, ACL_LITERAL, "t"}}, OP_READ, "t", ACL_ALLOWED},
    {{{"User:a", "10.0.0.8", ALLOW, OP_READ, ACL_LITERAL, "t"}}, OP_READ, "t", ACL_NO_MATCH},
    {{{"User:a", "a host", DENY, OP_READ, ACL_LITERAL, "t"}}, OP_READ, "t", ACL_NO_MATCH},
    {{{"User:a", "10.0.0.0/29", ALLOW, OP_READ, ACL_LITERAL, "t"}}, OP_READ, "t", ACL_ALLOWED},
    {{{"User:a", "10.0.0.0/30", ALLOW, OP_READ, ACL_LITERAL, "t"}}, OP_READ, "t", ACL_NO_MATCH},
    {{{"User:a", "*", ALLOW, OP_READ, ACL_LITERAL, "t"},
      {"User:*", "10.0.0.0/8", DENY, OP_ALL, ACL_LITERAL, "*"}},
     OP_READ,
     "t",
     ACL_DENIED},
    /* An ALLOW implies other operations, a DENY doesn't. */
    {{{"User:a", "*", ALLOW, OP_WRITE, ACL_LITERAL, "t"}}, OP_DESCRIBE, "t", ACL_ALLOWED},
    {{{"User:a", "*", ALLOW, OP_CREATE, ACL_LITERAL, "t"}}, OP_DESCRIBE, "t", ACL_NO_MATCH},
    {{{"User:a", "*", ALLOW, OP_ALTER_CONFIGS, ACL_LITERAL, "t"}}, OP_DESCRIBE_CONFIGS, "t", ACL_ALLOWED},
    {{{"User:a", "*", ALLOW, OP_READ, ACL_LITERAL, "t"}, {"User:a", "*", DENY, OP_WRITE, ACL_LITERAL, "t"}},
     OP_DESCRIBE,
     "t",
     ACL_ALLOWED},
};

/* acl_decide() follows each rule of Kafka's authorizer. */
TEST_EACH(acl, rules_of_kafka, RULES)
{
    struct heap *h = heap_new(true);
    struct acl_question q = question("a", row->op, row->topic);
    struct free_list g;
    struct image *i;

    free_list_init(&g, h);
    i = image_new(&g);
    for (int n = 0; n < 3 && row->acls[n].principal; n++)
        add(i, &g, n + 1, &row->acls[n]);
    CHECK_EQ(acl_decide(i, &q), row->expected);
    heap_drop(h);
}

/* ---- comparison with a search through all ACLs ---- */

static const char *const NAMES[] = {"a",  "ab",  "abc", "abcd", "abd", "b",   "*",
                                    "ba", "abc", "ac",  "a-",   "b-1", "b-2", "bb"};
enum { N_NAMES = sizeof(NAMES) / sizeof(NAMES[0]) };
static const char *const PRINCIPALS[] = {"User:a", "User:b", "User:*"};

static const char *random_name(struct test_random *r, char *buffer)
{
    int n = sprintf(buffer, "%s", NAMES[test_random_below(r, N_NAMES)]);

    if (test_random_below(r, 10) == 0) /* longer than a search key, and with bytes that aren't valid text */
        for (uint64_t more = 395 + test_random_below(r, 12); more > 0; more--)
            n += sprintf(buffer + n, "%c",
                         test_random_below(r, 100) ? 'x' : 0xfe + (int)test_random_below(r, 2));
    return buffer;
}

static enum acl_result decide_by_full_search(const struct image *i, const struct acl_question *q)
{
    enum acl_result result = ACL_NO_MATCH;
    struct image_acls w = image_acls_all(i);
    const struct image_acl *a;

    while ((a = image_acls_next(&w))) {
        struct acl_filter f = {.resource_type = RES_TOPIC,
                               .pattern = ACL_MATCH,
                               .resource = q->name,
                               .operation = (int8_t)q->operation,
                               .permission = ACL_ANY_PERMISSION};

        if (!acl_matches(&f, &a->acl) ||
            (!slice_eq(a->who.name, q->who.name) && !slice_eq(a->who.name, SLICE("*"))))
            continue;
        if (a->acl.permission_type == ACL_DENY)
            return ACL_DENIED;
        result = ACL_ALLOWED;
    }
    return result;
}

static const struct {
    int seed;
} SEEDS[] = {{1}, {2}, {3}, {4}, {5}, {6}, {7}, {8}};

/* The index finds exactly the ACLs that a search through all of them finds. */
TEST_EACH(acl, index_agrees_with_a_full_search, SEEDS)
{
    struct heap *h = heap_new(true);
    struct test_random r;
    struct free_list g;
    struct image *i;
    char buffer[900];

    test_random_init(&r, (uint64_t)row->seed);
    free_list_init(&g, h);
    i = image_new(&g);
    for (int n = 0; n < 40; n++)
        add(i, &g, n,
            &(struct acl_text){.principal = PRINCIPALS[test_random_below(&r, 3)],
                               .host = "*",
                               .permission = test_random_below(&r, 4) ? ACL_ALLOW : ACL_DENY,
                               .operation = OP_READ,
                               .pattern = test_random_below(&r, 2) ? ACL_LITERAL : ACL_PREFIXED,
                               .resource = random_name(&r, buffer)});
    for (int n = 0; n < 2000; n++) {
        struct acl_question q =
            question(test_random_below(&r, 2) ? "a" : "b", OP_READ, random_name(&r, buffer));
        struct acl_filter f = {.resource_type = RES_TOPIC,
                               .pattern = ACL_MATCH,
                               .resource = q.name,
                               .operation = OP_ANY,
                               .permission = ACL_ANY_PERMISSION};
        struct image_acls w = image_acls_all(i);
        const struct image_acl *a;
        bool any = false;

        while ((a = image_acls_next(&w)))
            any |= acl_matches(&f, &a->acl);
        CHECK_EQ(acl_decide(i, &q), decide_by_full_search(i, &q));
        CHECK_EQ(acl_exists(i, RES_TOPIC, q.name), any);
    }
    heap_drop(h);
}

struct any_resource_case {
    struct acl_text acls[3];
    bool allowed;
};
static const struct any_resource_case ANY_RESOURCE_CASES[] = {
    {{{0}}, false},
    {{{"User:a", "*", ALLOW, OP_WRITE, ACL_LITERAL, "t"}}, true},
    {{{"User:a", "*", ALLOW, OP_READ, ACL_LITERAL, "t"}}, false},
    {{{"User:a", "*", ALLOW, OP_WRITE, ACL_LITERAL, "t"}, {"User:a", "*", DENY, OP_WRITE, ACL_LITERAL, "t"}},
     false},
    {{{"User:a", "*", ALLOW, OP_WRITE, ACL_PREFIXED, "t"}, {"User:a", "*", DENY, OP_WRITE, ACL_LITERAL, "t"}},
     true},
    {{{"User:a", "*", ALLOW, OP_WRITE, ACL_PREFIXED, "tt"}, {"User:*", "*", DENY, OP_ALL, ACL_PREFIXED, "t"}},
     false},
    {{{"User:a", "*", ALLOW, OP_WRITE, ACL_LITERAL, "t"}, {"User:*", "*", DENY, OP_WRITE, ACL_LITERAL, "*"}},
     false},
};

/* acl_allows_some() is true if the user may write to at least one topic. Such a user may also get a producer id. */
TEST_EACH(acl, some_resource_is_allowed, ANY_RESOURCE_CASES)
{
    struct heap *h = heap_new(true);
    struct acl_question q = question("a", OP_WRITE, "");
    struct free_list g;
    struct image *i;

    free_list_init(&g, h);
    i = image_new(&g);
    for (int n = 0; n < 3 && row->acls[n].principal; n++)
        add(i, &g, n + 1, &row->acls[n]);
    CHECK_EQ(acl_allows_some(i, &q), row->allowed);
    heap_drop(h);
}

/* ---- CreateAcls and DeleteAcls ---- */

static struct CreateAclsRequest_AclCreation creation(const char *principal, const char *topic)
{
    return (struct CreateAclsRequest_AclCreation){.resource_type = RES_TOPIC,
                                                  .resource_name = SLICE(topic),
                                                  .resource_pattern_type = ACL_LITERAL,
                                                  .principal = SLICE(principal),
                                                  .host = SLICE("*"),
                                                  .operation = OP_READ,
                                                  .permission_type = ACL_ALLOW};
}

/* Repeated requests create an ACL only once. An invalid ACL is refused without affecting the others. */
TEST(acl, created_once_and_deleted_for_each_filter)
{
    struct CreateAclsRequest_AclCreation v[] = {creation("User:a", "t"), creation("User:a", "t"),
                                                creation("a", "t"), creation("User:b", "")};
    struct CreateAclsRequest create = {.creations = {v, 4}};
    struct CreateAclsResponse made = {0};
    struct DeleteAclsRequest_DeleteAclsFilter f[] = {
        {.resource_type_filter = RES_ANY,
         .pattern_type_filter = ACL_ANY_PATTERN,
         .operation = OP_ANY,
         .permission_type = ACL_ANY_PERMISSION},
        {.resource_type_filter = RES_TOPIC,
         .pattern_type_filter = ACL_MATCH,
         .resource_name_filter = SLICE("t"),
         .operation = OP_READ,
         .permission_type = ACL_ANY_PERMISSION},
        {.resource_type_filter = 0},
    };
    struct DeleteAclsRequest delete = {.filters = {f, 3}};
    struct DeleteAclsResponse gone = {0};
    struct ctl_world w;

    ctl_world_start(&w);
    ctl_world_call(&w, decide_create_acls, &create, &made, 3);
    CHECK_EQ(made.results.n, 4);
    CHECK_EQ(made.results.v[0].error_code, 0);
    CHECK_EQ(made.results.v[1].error_code, 0);
    CHECK_EQ(made.results.v[2].error_code, err_wire(E_INVALID_REQUEST));
    CHECK_EQ(made.results.v[3].error_code, err_wire(E_INVALID_REQUEST));
    CHECK_EQ(ctl_image(w.c)->acls.count, 1);
    ctl_world_call(&w, decide_create_acls, &create, &made, 3);
    CHECK_EQ(ctl_image(w.c)->acls.count, 1);
    ctl_world_call(&w, decide_delete_acls, &delete, &gone, 3);
    CHECK_EQ(gone.filter_results.v[0].matching_acls.n, 1);
    CHECK_EQ(gone.filter_results.v[1].matching_acls.n, 1);
    CHECK_EQ(gone.filter_results.v[2].error_code, err_wire(E_INVALID_REQUEST));
    CHECK_EQ(ctl_image(w.c)->acls.count, 0);
    ctl_world_stop(&w);
}

static const struct {
    const char *host;
    int16_t metadata_version;
    enum err expected;
} HOSTS[] = {
    {"10.0.0.0/8", METADATA_VERSION_CIDR - 1, E_UNSUPPORTED_VERSION},
    {"10.0.0.0/8", METADATA_VERSION_CIDR, E_OK},
    {"2001:db8::/32", METADATA_VERSION_CIDR, E_OK},
    {"10.0.0.0/33", METADATA_VERSION_CIDR, E_INVALID_REQUEST},
    {"::/256", METADATA_VERSION_CIDR, E_INVALID_REQUEST},
    {"10.0.0.0/", METADATA_VERSION_CIDR, E_INVALID_REQUEST},
    {"::ffff:10.0.0.0/8", METADATA_VERSION_CIDR, E_INVALID_REQUEST},
};

/* A range of hosts is stored only if it is valid, and if every node understands ranges. */
TEST_EACH(acl, a_range_of_hosts_is_checked, HOSTS)
{
    struct CreateAclsRequest_AclCreation range = creation("User:a", "t");
    struct CreateAclsRequest create = {.creations = {&range, 1}};
    struct CreateAclsResponse made = {0};
    struct cluster c;

    range.host = SLICE(row->host);
    cluster_start_at(&c, row->metadata_version);
    cluster_call(&c, decide_create_acls, &create, &made, 3);
    CHECK_EQ(made.results.v[0].error_code, err_wire(row->expected));
    CHECK_EQ(ctl_image(c.w.c)->acls.count, row->expected == E_OK);
    cluster_stop(&c);
}

static const struct {
    const char *range, *inside, *outside;
} RANGES[] = {
    {"10.1.2.3/15", "10.0.0.0", "10.2.0.0"},
    {"10.1.2.3/32", "10.1.2.3", "10.1.2.2"},
    {"0.0.0.0/0", "255.255.255.255", "::1"},
    {"2001:db8::/33", "2001:db8:7fff::1", "2001:db8:8000::"},
    {"::1/128", "::1", "::"},
    {"::/0", "ffff::", "10.0.0.7"},
};

/* A range has the addresses of its own family that begin with its bits. */
TEST_EACH(acl, a_range_has_the_addresses_with_its_prefix, RANGES)
{
    struct ip_range range;
    uint8_t ip[IP_BYTES];

    CHECK(ip_range_parse(SLICE(row->range), &range));
    CHECK(ip_parse(SLICE(row->inside), ip) && ip_range_has(&range, ip));
    CHECK(ip_parse(SLICE(row->outside), ip) && !ip_range_has(&range, ip));
}

/* One request can create or delete more than a thousand ACLs. The controller splits the work into several steps. */
TEST(acl, one_request_creates_or_deletes_many_acls)
{
    enum { N = 1500 };
    static struct CreateAclsRequest_AclCreation v[N];
    static char names[N][16];
    struct CreateAclsRequest create = {.creations = {v, N}};
    struct CreateAclsResponse made = {0};
    struct DeleteAclsRequest_DeleteAclsFilter f = {.resource_type_filter = RES_ANY,
                                                   .pattern_type_filter = ACL_ANY_PATTERN,
                                                   .operation = OP_ANY,
                                                   .permission_type = ACL_ANY_PERMISSION};
    struct DeleteAclsRequest delete = {.filters = {&f, 1}};
    struct DeleteAclsResponse gone = {0};
    struct ctl_world w;

    for (int i = 0; i < N; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "t%d", i);
        v[i] = creation("User:a", names[i]);
    }
    ctl_world_start(&w);
    ctl_world_call(&w, decide_create_acls, &create, &made, 3);
    CHECK_EQ(ctl_image(w.c)->acls.count, N);
    ctl_world_call(&w, decide_delete_acls, &delete, &gone, 3);
    CHECK_EQ(gone.filter_results.v[0].matching_acls.n, N);
    CHECK_EQ(ctl_image(w.c)->acls.count, 0);
    ctl_world_stop(&w);
}

static const struct {
    const char *text, *same; /* NULL: no address */
} ADDRESSES[] = {
    {"10.0.0.7", "10.0.0.7"},
    {"::ffff:10.0.0.7", "10.0.0.7"},
    {"::1", "0:0:0:0:0:0:0:1"},
    {"::", "0:0:0:0:0:0:0:0"},
    {"2001:DB8::a:0", "2001:db8:0:0:0:0:a:0"},
    {"1:2:3:4:5:6:7:8", "1:2:3:4:5:6:7:8"},
    {"1::", "1:0:0:0:0:0:0:0"},
    {"::ffff:10.0.0.01", "10.0.0.1"},
    {"1:2:3:4:5:6:7", NULL},
    {"1:2:3:4:5:6:7:8:9", NULL},
    {"1::2::3", NULL},
    {"10.0.0", NULL},
    {"10.0.0.256", NULL},
    {"10.0.0.7.", NULL},
    {"", NULL},
    {"host", NULL},
    {"1:", NULL},
    {":1", NULL},
};

/* Addresses are accepted in every form, and written as Java writes them. */
TEST_EACH(ip, reads_and_writes, ADDRESSES)
{
    uint8_t ip[IP_BYTES];
    char text[IP_TEXT_MAX];

    CHECK_EQ(ip_parse(SLICE(row->text), ip), row->same != NULL);
    if (row->same) {
        ip_text(ip, text);
        CHECK_STR(text, row->same);
    }
}

static clock_t decide_once_for_each_acl(int acls)
{
    struct heap *h = heap_new(true);
    struct free_list g;
    struct image *i;
    clock_t from;
    int result = 0;

    free_list_init(&g, h);
    i = image_new(&g);
    for (int n = 0; n < acls; n++) {
        char user[32], topic[32];

        (void)snprintf(user, sizeof(user), "User:u%d", n % 100);
        (void)snprintf(topic, sizeof(topic), "%s-%d", n % 3 ? "orders" : "payments", n / 100);
        add(i, &g, n + 1,
            &(struct acl_text){.principal = user,
                               .host = "*",
                               .permission = ACL_ALLOW,
                               .operation = n % 2 ? OP_READ : OP_WRITE,
                               .pattern = n % 5 ? ACL_LITERAL : ACL_PREFIXED,
                               .resource = topic});
    }
    from = clock();
    for (int n = 0; n < acls; n++) {
        char user[32], topic[32];
        struct acl_question q;

        (void)snprintf(user, sizeof(user), "u%d", n % 100);
        (void)snprintf(topic, sizeof(topic), "orders-%d", n % (acls / 50));
        q = question(user, OP_READ, topic);
        result += acl_decide(i, &q) == ACL_ALLOWED;
    }
    from = clock() - from;
    CHECK(result > 0);
    heap_drop(h);
    return from;
}

/* An authorization check takes about the same time with many ACLs as with few, because it uses an index. */
TEST(acl, authorization_does_not_scan_all_acls)
{
    test_check_linear(decide_once_for_each_acl, 16000, 50);
}
