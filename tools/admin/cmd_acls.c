/* `weir acls`: adds, removes and lists ACLs. */
#include "metadata/acl.h"
#include "tools/cli/commands.h"

/* clang-format off */
const struct flag flags_acls[] = {
    {"add", 0, FLAG_BOOL, NULL, NULL, NULL, "add ACLs"},
    {"remove", 0, FLAG_BOOL, NULL, NULL, NULL, "remove the ACLs that the other flags describe"},
    {"list", 0, FLAG_BOOL, NULL, NULL, NULL, "list ACLs: all of them, or those of the named resources"},
    {"topic", 0, FLAG_LIST, "NAME", NULL, NULL, "a topic; '*': all topics"},
    {"group", 0, FLAG_LIST, "NAME", NULL, NULL, "a group; '*': all groups"},
    {"transactional-id", 0, FLAG_LIST, "ID", NULL, NULL, "a transactional id; '*': all transactional ids"},
    {"cluster", 0, FLAG_BOOL, NULL, NULL, NULL, "the cluster as a whole"},
    {"delegation-token", 0, FLAG_LIST, "ID", NULL, NULL, "a delegation token"},
    {"user-principal", 0, FLAG_LIST, "USER", NULL, NULL, "a user for whom others may create delegation tokens"},
    {"resource-pattern-type", 0, FLAG_TEXT, "TYPE", "literal", NULL, "literal: exactly this name; prefixed: all names that begin with it; to list and remove also any, or match: all ACLs that apply to the name"},
    {"operation", 0, FLAG_LIST, "NAME", NULL, NULL, "Read, Write, Create, ...; the default is All"},
    {"allow-principal", 0, FLAG_LIST, "USER", NULL, NULL, "allow the operation for this user: User:alice; User:'*' is everybody"},
    {"deny-principal", 0, FLAG_LIST, "USER", NULL, NULL, "deny the operation for this user, even if another ACL allows it"},
    {"allow-host", 0, FLAG_LIST, "ADDRESS", NULL, NULL, "--allow-principal applies only to clients from this address"},
    {"deny-host", 0, FLAG_LIST, "ADDRESS", NULL, NULL, "--deny-principal applies only to clients from this address"},
    {"producer", 0, FLAG_BOOL, NULL, NULL, NULL, "all operations that a producer needs on --topic"},
    {"idempotent", 0, FLAG_BOOL, NULL, NULL, NULL, "with --producer: also what an idempotent producer needs on brokers before Kafka 2.8"},
    {"consumer", 0, FLAG_BOOL, NULL, NULL, NULL, "all operations that a consumer needs on --topic and --group"},
    {"principal", 0, FLAG_LIST, "USER", NULL, NULL, "with --list: only the ACLs of these users"},
    {"force", 0, FLAG_BOOL, NULL, NULL, NULL, "has no effect: ACLs are removed without a question"},
    {"bootstrap-controller", 0, FLAG_TEXT, "HOST:PORT", NULL, "asking controllers directly", NULL},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { NUMBERS = 16 };

/* A resource, and the ACLs to add to it or remove from it. */
struct resource {
    int8_t type;
    struct slice name;
    int first, n; /* in acls.v */
};

struct acls {
    int8_t pattern;
    struct resource *resources;
    int n;
    struct AccessControlEntryRecord *v; /* of all resources */
    int n_acls, room;
    struct client_call **calls;
};

/* ---- names ---- */

/* Accepts Read, READ and read, or DescribeConfigs and DESCRIBE_CONFIGS. Returns 0 if there is no such name. */
static int8_t number_of(const char *(*name)(int number), const char *word)
{
    for (int i = 1; i < NUMBERS; i++) {
        const char *a = name(i), *b = word;

        while (a && *a && *b) {
            if (*a == '_' && *b != '_')
                a++;
            if ((*a | 0x20) != (*b | 0x20) && !(*a == '_' && *b == '_'))
                break;
            a++;
            b++;
        }
        if (a && !*a && !*b)
            return (int8_t)i;
    }
    return 0;
}

/* ---- which resources ---- */

static void resource_add(struct acls *s, int8_t type, struct slice name)
{
    s->resources[s->n++] = (struct resource){.type = type, .name = name};
}

static void resources_read(struct tool *t)
{
    static const struct {
        const char *flag;
        int8_t type;
    } of[] = {{"topic", RES_TOPIC},
              {"group", RES_GROUP},
              {"transactional-id", RES_TRANSACTIONAL_ID},
              {"delegation-token", RES_DELEGATION_TOKEN},
              {"user-principal", RES_USER}};
    struct acls *s = t->state;
    int n = 1;

    for (size_t i = 0; i < sizeof(of) / sizeof(of[0]); i++)
        n += flag_list(&t->flags, of[i].flag)->n;
    s->resources = arena_alloc(&t->arena, (size_t)n * sizeof(*s->resources));
    for (size_t i = 0; i < sizeof(of) / sizeof(of[0]); i++) {
        const struct flag_value *v = flag_list(&t->flags, of[i].flag);

        for (int k = 0; k < v->n; k++)
            resource_add(s, of[i].type, SLICE(v->list[k]));
    }
    if (s->pattern == ACL_LITERAL &&
        (flag_given(&t->flags, "cluster") || flag_given(&t->flags, "idempotent")))
        resource_add(s, RES_CLUSTER, CLUSTER_NAME);
}

/* ---- which ACLs ---- */

static void acl_add(struct tool *t, const struct resource *r, const char *who, const char *host,
                    int8_t operation, int8_t permission)
{
    struct acls *s = t->state;

    if (s->n_acls == s->room) {
        struct AccessControlEntryRecord *v = arena_alloc(&t->arena, (size_t)(2 * s->room + 16) * sizeof(*v));

        if (s->room)
            memcpy(v, s->v, (size_t)s->room * sizeof(*v));
        s->v = v;
        s->room = 2 * s->room + 16;
    }
    s->v[s->n_acls++] = (struct AccessControlEntryRecord){.resource_type = r->type,
                                                          .resource_name = r->name,
                                                          .pattern_type = s->pattern,
                                                          .principal = SLICE(who),
                                                          .host = SLICE(host),
                                                          .operation = operation,
                                                          .permission_type = permission};
}

/* Makes an ACL for each combination of operation, principal and host. */
static void acls_add(struct tool *t, const struct resource *r, const int8_t *ops, int n_ops,
                     const char *principals, const char *hosts, int8_t permission)
{
    const struct flag_value *who = flag_list(&t->flags, principals), *from = flag_list(&t->flags, hosts);

    for (int i = 0; i < who->n; i++)
        for (int k = 0; k < n_ops; k++)
            for (int h = 0; h < (from->n ? from->n : 1); h++)
                acl_add(t, r, who->list[i], from->n ? from->list[h] : "*", ops[k], permission);
}

/* The operations that producers and consumers need on a resource, as a bit for each operation. */
static int needed(const struct tool *t, int8_t type)
{
    bool producer = flag_given(&t->flags, "producer"), consumer = flag_given(&t->flags, "consumer");
    int ops = 0;

    if (producer && type == RES_TOPIC)
        ops |= 1 << OP_WRITE | 1 << OP_DESCRIBE | 1 << OP_CREATE;
    if (producer && type == RES_TRANSACTIONAL_ID)
        ops |= 1 << OP_WRITE | 1 << OP_DESCRIBE;
    if (producer && type == RES_CLUSTER && flag_given(&t->flags, "idempotent"))
        ops |= 1 << OP_IDEMPOTENT_WRITE;
    if (consumer && type == RES_TOPIC)
        ops |= 1 << OP_READ | 1 << OP_DESCRIBE;
    if (consumer && type == RES_GROUP)
        ops |= 1 << OP_READ;
    return ops;
}

static bool operations_read(struct tool *t, const struct resource *r, int8_t *ops, int *n)
{
    const struct flag_value *given = flag_list(&t->flags, "operation");
    int need = needed(t, r->type);

    *n = 0;
    if (flag_given(&t->flags, "producer") || flag_given(&t->flags, "consumer")) {
        for (int8_t i = 0; i < NUMBERS; i++)
            if (need & 1 << i)
                ops[(*n)++] = i;
        return true;
    }
    if (given->n == 0)
        ops[(*n)++] = OP_ALL;
    for (int i = 0; i < given->n && *n < NUMBERS; i++) {
        ops[*n] = number_of(acl_operation_name, given->list[i]);
        if (ops[(*n)++] < OP_ALL) {
            tool_usage(
                t,
                "there is no operation %s; the operations are Read, Write, Create, Delete, Alter, Describe, "
                "ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite, All",
                given->list[i]);
            return false;
        }
    }
    return true;
}

static bool acls_read(struct tool *t)
{
    struct acls *s = t->state;
    int8_t ops[NUMBERS];
    int n = 0, kept = 0;

    for (int i = 0; i < s->n; i++) {
        struct resource *r = &s->resources[i];

        if (!operations_read(t, r, ops, &n))
            return false;
        r->first = s->n_acls;
        acls_add(t, r, ops, n, "allow-principal", "allow-host", ACL_ALLOW);
        acls_add(t, r, ops, n, "deny-principal", "deny-host", ACL_DENY);
        r->n = s->n_acls - r->first;
        if (n > 0) /* 0: --producer needs no operation on a group */
            s->resources[kept++] = *r;
    }
    s->n = kept;
    return true;
}

/* ---- output ---- */

static void acl_print(struct tool *t, const struct AccessControlEntryRecord *a)
{
    const char *op = acl_operation_name(a->operation), *permission = acl_permission_name(a->permission_type);

    bytes_printf(&t->out, "\t(principal=%.*s, host=%.*s, operation=%s, permissionType=%s)",
                 (int)a->principal.len, a->principal.p, (int)a->host.len, a->host.p, op ? op : "UNKNOWN",
                 permission ? permission : "UNKNOWN");
}

/* The blanks are those of kafka-acls.sh. */
static void resource_print(struct tool *t, bool added, const struct AccessControlEntryRecord *v, int n)
{
    const char *type = acl_resource_name(v->resource_type), *pattern = acl_pattern_name(v->pattern_type);

    bytes_printf(&t->out,
                 "%s ACLs for resource `ResourcePattern(resourceType=%s, name=%.*s, patternType=%s)`:%s",
                 added ? "Adding" : "Current", type ? type : "UNKNOWN", (int)v->resource_name.len,
                 v->resource_name.p, pattern ? pattern : "UNKNOWN", added ? " \n " : "\n");
    for (int i = 0; i < n; i++) {
        acl_print(t, &v[i]);
        bytes_printf(&t->out, "%s", i + 1 < n ? "\n" : "\n\n");
    }
}

static void acl_json(struct json *j, const struct AccessControlEntryRecord *a)
{
    json_open(j, NULL, '{');
    json_str(j, "resourceType", acl_resource_name(a->resource_type));
    json_text(j, "resourceName", a->resource_name);
    json_str(j, "patternType", acl_pattern_name(a->pattern_type));
    json_text(j, "principal", a->principal);
    json_text(j, "host", a->host);
    json_str(j, "operation", acl_operation_name(a->operation));
    json_str(j, "permissionType", acl_permission_name(a->permission_type));
    json_close(j, '}');
}

static void acls_json(struct tool *t, const struct AccessControlEntryRecord *v, int n)
{
    struct json j = tool_json(t);

    json_open(&j, NULL, '[');
    for (int i = 0; i < n; i++)
        acl_json(&j, &v[i]);
    json_close(&j, ']');
    bytes_printf(&t->out, "\n");
}

/* ---- --add ---- */

static void add_ask(struct tool *t)
{
    struct acls *s = t->state;
    struct CreateAclsRequest *in = tool_request(t, API_CreateAcls);

    PROTO_ARRAY_NEW(&t->arena, CreateAclsRequest_AclCreation, in->creations, s->n_acls);
    for (int i = 0; i < s->n_acls; i++)
        in->creations.v[i] =
            (struct CreateAclsRequest_AclCreation){.resource_type = s->v[i].resource_type,
                                                   .resource_name = s->v[i].resource_name,
                                                   .resource_pattern_type = s->v[i].pattern_type,
                                                   .principal = s->v[i].principal,
                                                   .host = s->v[i].host,
                                                   .operation = s->v[i].operation,
                                                   .permission_type = s->v[i].permission_type};
    s->calls = arena_alloc(&t->arena, sizeof(struct client_call *));
    s->calls[0] = tool_ask(t, client_any(), API_CreateAcls, in);
}

static void add_print(struct tool *t)
{
    const struct acls *s = t->state;
    const struct CreateAclsResponse *out = tool_answer(t, s->calls[0]);

    if (!out)
        return;
    for (int i = 0; i < out->results.n; i++)
        if (out->results.v[i].error_code) {
            tool_fail(t, "the ACLs can't be added: %s",
                      tool_error(t, out->results.v[i].error_code, out->results.v[i].error_message));
            return;
        }
    if (t->json) {
        acls_json(t, s->v, s->n_acls);
        return;
    }
    for (int i = 0; i < s->n; i++)
        resource_print(t, true, &s->v[s->resources[i].first], s->resources[i].n);
}

/* ---- --remove ---- */

static void remove_ask(struct tool *t)
{
    struct acls *s = t->state;
    struct DeleteAclsRequest *in = tool_request(t, API_DeleteAcls);
    int n = 0;

    PROTO_ARRAY_NEW(&t->arena, DeleteAclsRequest_DeleteAclsFilter, in->filters, s->n_acls + s->n);
    for (int i = 0; i < s->n; i++) {
        const struct resource *r = &s->resources[i];
        struct DeleteAclsRequest_DeleteAclsFilter f = {.resource_type_filter = r->type,
                                                       .resource_name_filter = r->name,
                                                       .pattern_type_filter = s->pattern,
                                                       .operation = OP_ANY,
                                                       .permission_type = ACL_ANY_PERMISSION};

        if (r->n == 0) /* without a principal, remove all ACLs of the resource */
            in->filters.v[n++] = f;
        for (int k = r->first; k < r->first + r->n; k++) {
            f.principal_filter = s->v[k].principal;
            f.host_filter = s->v[k].host;
            f.operation = s->v[k].operation;
            f.permission_type = s->v[k].permission_type;
            in->filters.v[n++] = f;
        }
    }
    in->filters.n = n;
    s->calls = arena_alloc(&t->arena, sizeof(struct client_call *));
    s->calls[0] = tool_ask(t, client_any(), API_DeleteAcls, in);
}

static void remove_print(struct tool *t)
{
    const struct acls *s = t->state;
    const struct DeleteAclsResponse *out = tool_answer(t, s->calls[0]);
    struct json j = tool_json(t);

    if (!out)
        return;
    for (int i = 0; i < out->filter_results.n; i++)
        if (out->filter_results.v[i].error_code) {
            tool_fail(
                t, "the ACLs can't be removed: %s",
                tool_error(t, out->filter_results.v[i].error_code, out->filter_results.v[i].error_message));
            return;
        }
    if (!t->json)
        return;
    json_open(&j, NULL, '[');
    for (int i = 0; i < out->filter_results.n; i++)
        for (int k = 0; k < out->filter_results.v[i].matching_acls.n; k++) {
            const struct DeleteAclsResponse_DeleteAclsMatchingAcl *a =
                &out->filter_results.v[i].matching_acls.v[k];

            acl_json(&j, &(struct AccessControlEntryRecord){.resource_type = a->resource_type,
                                                            .resource_name = a->resource_name,
                                                            .pattern_type = a->pattern_type,
                                                            .principal = a->principal,
                                                            .host = a->host,
                                                            .operation = a->operation,
                                                            .permission_type = a->permission_type});
        }
    json_close(&j, ']');
    bytes_printf(&t->out, "\n");
}

/* ---- --list ---- */

static void list_ask(struct tool *t)
{
    struct acls *s = t->state;

    if (s->n == 0)
        resource_add(s, RES_ANY, SLICE_NULL);
    s->calls = arena_alloc(&t->arena, (size_t)s->n * sizeof(struct client_call *));
    for (int i = 0; i < s->n; i++) {
        struct DescribeAclsRequest *in = tool_request(t, API_DescribeAcls);

        in->resource_type_filter = s->resources[i].type;
        in->resource_name_filter = s->resources[i].name;
        in->pattern_type_filter = s->resources[i].name.p ? s->pattern : ACL_ANY_PATTERN;
        in->principal_filter = in->host_filter = SLICE_NULL;
        in->operation = OP_ANY;
        in->permission_type = ACL_ANY_PERMISSION;
        s->calls[i] = tool_ask(t, client_any(), API_DescribeAcls, in);
    }
}

/* Selects the ACLs of one principal. NULL: all ACLs. */
static void list_collect(struct tool *t, const struct DescribeAclsResponse *out, const char *who)
{
    struct acls *s = t->state;

    for (int i = 0; i < out->resources.n; i++) {
        const struct DescribeAclsResponse_DescribeAclsResource *r = &out->resources.v[i];
        int first = s->n_acls;

        for (int k = 0; k < r->acls.n; k++) {
            const struct DescribeAclsResponse_AclDescription *a = &r->acls.v[k];
            struct resource of = {.type = r->resource_type, .name = r->resource_name};

            if (who && !slice_eq(a->principal, SLICE(who)))
                continue;
            s->pattern = r->pattern_type;
            acl_add(t, &of, arena_str(&t->arena, a->principal), arena_str(&t->arena, a->host), a->operation,
                    a->permission_type);
        }
        if (s->n_acls > first && !t->json)
            resource_print(t, false, &s->v[first], s->n_acls - first);
    }
}

static void list_print(struct tool *t)
{
    const struct flag_value *only = flag_list(&t->flags, "principal");
    struct acls *s = t->state;

    for (int p = 0; p < (only->n ? only->n : 1); p++) {
        if (only->n && !t->json)
            bytes_printf(&t->out, "ACLs for principal `%s`\n", only->list[p]);
        for (int i = 0; i < s->n; i++) {
            const struct DescribeAclsResponse *out = tool_answer(t, s->calls[i]);

            if (out && out->error_code)
                tool_fail(t, "the ACLs can't be listed: %s",
                          tool_error(t, out->error_code, out->error_message));
            if (!out || out->error_code)
                return;
            list_collect(t, out, only->n ? only->list[p] : NULL);
        }
    }
    if (t->json)
        acls_json(t, s->v, s->n_acls);
}

/* ---- arguments ---- */

static bool needs(struct tool *t, bool ok, const char *sentence)
{
    if (!ok)
        tool_usage(t, "%s", sentence);
    return ok;
}

static bool arguments_agree(struct tool *t)
{
#define GIVEN(name) flag_given(&t->flags, name)
    bool who = GIVEN("allow-principal") || GIVEN("deny-principal");
    bool roles = GIVEN("producer") || GIVEN("consumer");

    return needs(t, GIVEN("add") + GIVEN("remove") + GIVEN("list") == 1,
                 "acls needs one of --add, --remove and --list") &&
           needs(t, !GIVEN("add") || who, "--add needs --allow-principal or --deny-principal") &&
           needs(t, !GIVEN("list") || (!who && !roles),
                 "--list selects users by --principal, and takes no flags for adding ACLs") &&
           needs(t, GIVEN("list") || !GIVEN("principal"),
                 "--principal is only for --list; use --allow-principal or --deny-principal") &&
           needs(t, !roles || (!GIVEN("operation") && !GIVEN("deny-principal") && !GIVEN("deny-host")),
                 "--producer and --consumer can't be combined with --operation, --deny-principal and "
                 "--deny-host") &&
           needs(t, !GIVEN("producer") || GIVEN("topic"), "--producer needs --topic") &&
           needs(t, !GIVEN("idempotent") || GIVEN("producer"), "--idempotent needs --producer") &&
           needs(t, !GIVEN("consumer") || (GIVEN("topic") && GIVEN("group")),
                 "--consumer needs --topic and --group");
#undef GIVEN
}

static bool principals_ok(struct tool *t, const char *flag)
{
    const struct flag_value *v = flag_list(&t->flags, flag);

    for (int i = 0; i < v->n; i++)
        if (!strchr(v->list[i], ':')) {
            tool_usage(t, "--%s needs a type and a name, such as User:%s", flag, v->list[i]);
            return false;
        }
    return true;
}

void cmd_acls(struct tool *t)
{
    static const tool_step add[] = {add_ask, add_print, NULL}, list[] = {list_ask, list_print, NULL},
                           delete[] = {remove_ask, remove_print, NULL};
    const char *pattern = flag_text(&t->flags, "resource-pattern-type");
    struct acls *s = t->state = arena_alloc(&t->arena, sizeof(*s));
    bool adds = flag_given(&t->flags, "add"), lists = flag_given(&t->flags, "list");

    if (!arguments_agree(t) || !principals_ok(t, "allow-principal") || !principals_ok(t, "deny-principal") ||
        !principals_ok(t, "principal"))
        return;
    s->pattern = number_of(acl_pattern_name, pattern);
    if (s->pattern == 0 || (adds && s->pattern < ACL_LITERAL)) {
        tool_usage(t, "--resource-pattern-type must be literal or prefixed%s, not \"%s\"",
                   adds ? "" : ", any or match", pattern);
        return;
    }
    resources_read(t);
    if (!lists && s->n == 0) {
        tool_usage(t, "acls needs a resource: --topic, --group, --transactional-id or --cluster");
        return;
    }
    if (lists || acls_read(t))
        tool_steps(t, lists ? list : adds ? add : delete);
}
