/* `weir acls`: adds, removes and lists ACLs. */
#include "tools/admin/cmd_acls.h"
#include "metadata/acl.h"
#include "proto/schema/CreateAcls.h"
#include "proto/schema/DeleteAcls.h"
#include "proto/schema/DescribeAcls.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/session.h"
#include <strings.h>

/* clang-format off */
const struct flag flags_acls[] = {
    {"add", 0, FLAG_BOOL, NULL, NULL, NULL, "add ACLs"},
    {"remove", 0, FLAG_BOOL, NULL, NULL, NULL, "remove the ACLs that the other flags describe; `weir acls remove USER` alone removes all of that user"},
    {"list", 0, FLAG_BOOL, NULL, NULL, NULL, "list ACLs: all of them, or those of the named resources"},
    {"topic", 0, FLAG_LIST, "NAME", NULL, NULL, "a topic; '*': all topics"},
    {"group", 0, FLAG_LIST, "NAME", NULL, NULL, "a group; '*': all groups"},
    {"transactional-id", 0, FLAG_LIST, "ID", NULL, NULL, "a transactional id; '*': all transactional ids"},
    {"cluster", 0, FLAG_BOOL, NULL, NULL, NULL, "the cluster as a whole"},
    {"delegation-token", 0, FLAG_LIST, "ID", NULL, NULL, "a delegation token"},
    {"user-principal", 0, FLAG_LIST, "USER", NULL, NULL, "a user for whom others may create delegation tokens"},
    {"resource-pattern-type", 0, FLAG_TEXT, "TYPE", "literal", NULL, "literal: exactly this name; prefixed: all names that begin with it; to list and remove also any, or match: all ACLs that apply to the name"},
    {"operation", 0, FLAG_LIST, "NAME", NULL, NULL, "Read, Write, Create, ..., or All; All is the default, except in `weir acls add`"},
    {"allow-principal", 0, FLAG_LIST, "USER", NULL, NULL, "allow the operation for this user: User:alice; User:'*' is everybody"},
    {"deny-principal", 0, FLAG_LIST, "USER", NULL, NULL, "deny the operation for this user, even if another ACL allows it"},
    {"allow-host", 0, FLAG_LIST, "ADDRESS", NULL, NULL, "--allow-principal applies only to clients from this address, or from a range such as 10.0.0.0/8"},
    {"deny-host", 0, FLAG_LIST, "ADDRESS", NULL, NULL, "--deny-principal applies only to clients from this address, or from a range such as 10.0.0.0/8"},
    {"producer", 0, FLAG_BOOL, NULL, NULL, NULL, "all operations that a producer needs on --topic"},
    {"idempotent", 0, FLAG_BOOL, NULL, NULL, NULL, "with --producer: also what an idempotent producer needs on brokers before Kafka 2.8"},
    {"consumer", 0, FLAG_BOOL, NULL, NULL, NULL, "all operations that a consumer needs on --topic and --group"},
    {"principal", 0, FLAG_LIST, "USER", NULL, NULL, "with --list: only the ACLs of these users"},
    {"force", 0, FLAG_BOOL, NULL, NULL, NULL, "the same as --yes; only `weir acls remove` asks, and --remove never does"},
    FLAG_YES,
    FLAG_CONTROLLERS,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { CODES = 16 }; /* the codes of all operations and pattern types are below this number */

/* A resource, and the ACLs to add to it or remove from it. */
struct resource {
    int8_t type;
    struct slice name;
    int first, n; /* the resource's range in acls.entries */
};

/* The resources and ACLs that the command's flags specify. */
struct acls {
    int8_t pattern;
    bool is_all_of_users; /* no resource is named, and all ACLs of the users are to be removed */
    VECTOR(struct resource) resources;
    acl_entries entries; /* of all resources */
};

/* Returns true if the action is a word, as in `weir acls remove`. Kafka's flags keep Kafka's behaviour. */
static bool is_short_form(const struct tool *t, const char *action)
{
    return flag_given(&t->flags, action) && flag_list(&t->flags, action)->times == 0;
}

/* ---- names ---- */

/* Returns the code for which `name` gives this word, or 0 if there is none. Case doesn't matter, and the word
 * may omit underscores: DescribeConfigs matches DESCRIBE_CONFIGS. */
static int8_t enum_by_name(const char *(*name)(int number), const char *word)
{
    enum { LOWER_CASE_BIT = 0x20 };

    for (int i = 1; i < CODES; i++) {
        const char *a = name(i);
        const char *b = word;

        while (a && *a && *b) {
            if (*a == '_' && *b != '_')
                a++;
            if ((*a | LOWER_CASE_BIT) != (*b | LOWER_CASE_BIT))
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

static void resource_add(struct tool *t, struct acls *s, int8_t type, struct slice name)
{
    *vector_add(&t->arena, &s->resources) = (struct resource){.type = type, .name = name};
}

static void read_resource_flags(struct tool *t, struct acls *s)
{
    static const struct {
        const char *flag;
        int8_t type;
    } of[] = {{"topic", RES_TOPIC},
              {"group", RES_GROUP},
              {"transactional-id", RES_TRANSACTIONAL_ID},
              {"delegation-token", RES_DELEGATION_TOKEN},
              {"user-principal", RES_USER}};

    for (size_t i = 0; i < sizeof(of) / sizeof(of[0]); i++) {
        const struct flag_value *v = flag_list(&t->flags, of[i].flag);

        for (int k = 0; k < v->n; k++)
            resource_add(t, s, of[i].type, SLICE(v->list[k]));
    }
    if (s->pattern == ACL_LITERAL &&
        (flag_given(&t->flags, "cluster") || flag_given(&t->flags, "idempotent")))
        resource_add(t, s, RES_CLUSTER, CLUSTER_NAME);
}

/* ---- which ACLs ---- */

/* Adds an ACL on the resource for each combination of operation, principal and host. `principals` and `hosts`
 * are the names of the flags that list those. Without any host, an ACL applies to all hosts. */
static void entries_add(struct tool *t, struct acls *s, const struct resource *r, const int8_t *ops,
                        int n_ops, const char *principals, const char *hosts, int8_t permission)
{
    const struct flag_value *who = flag_list(&t->flags, principals);
    const struct flag_value *from = flag_list(&t->flags, hosts);

    for (int i = 0; i < who->n; i++)
        for (int k = 0; k < n_ops; k++)
            for (int h = 0; h < max(from->n, 1); h++)
                *vector_add(&t->arena, &s->entries) =
                    (acl_entry){.resource_type = r->type,
                                .resource_name = r->name,
                                .pattern_type = s->pattern,
                                .principal = SLICE(who->list[i]),
                                .host = SLICE(from->n ? from->list[h] : "*"),
                                .operation = ops[k],
                                .permission_type = permission};
}

/* Returns the operations that --producer and --consumer need on a resource of this type, as a bit for
 * each. */
static int role_operations(const struct tool *t, int8_t type)
{
    const bool producer = flag_given(&t->flags, "producer");
    const bool consumer = flag_given(&t->flags, "consumer");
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

/* Stores the operations for the resource in `ops`, and their number in *n: those of --producer and
 * --consumer, or those of --operation, or else All. Returns false after printing an error. */
static bool read_operation_flags(struct tool *t, const struct resource *r, int8_t *ops, int *n)
{
    const struct flag_value *given = flag_list(&t->flags, "operation");
    int need = role_operations(t, r->type);

    *n = 0;
    if (flag_given(&t->flags, "producer") || flag_given(&t->flags, "consumer")) {
        for (int8_t i = 0; i < CODES; i++)
            if (need & 1 << i)
                ops[(*n)++] = i;
        return true;
    }
    if (given->n == 0)
        ops[(*n)++] = OP_ALL;
    for (int i = 0; i < given->n && *n < CODES; i++) {
        ops[*n] = enum_by_name(acl_operation_name, given->list[i]);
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

/* Builds the ACLs of each resource, and drops the resources to which no operation applies, such as a group
 * with only --producer. Returns false after printing an error. */
static bool build_acls_from_flags(struct tool *t, struct acls *s)
{
    int8_t ops[CODES];
    int n = 0;
    int kept = 0;

    each (r, s->resources) {
        if (!read_operation_flags(t, r, ops, &n))
            return false;
        r->first = s->entries.n;
        entries_add(t, s, r, ops, n, "allow-principal", "allow-host", ACL_ALLOW);
        entries_add(t, s, r, ops, n, "deny-principal", "deny-host", ACL_DENY);
        r->n = s->entries.n - r->first;
        if (n > 0)
            s->resources.v[kept++] = *r;
    }
    s->resources.n = kept;
    return true;
}

/* ---- output ---- */

/* The spacing matches kafka-acls.sh. */
#define RESOURCE_TEXT                                                                                        \
    "ACLs for resource `ResourcePattern(resourceType={resourceType|UNKNOWN}, name={resourceName}, "          \
    "patternType={patternType|UNKNOWN})`:"
static const struct layout entry_lines = {
    .line = "\t(principal={principal}, host={host}, operation={operation|UNKNOWN}, "
            "permissionType={permissionType|UNKNOWN})\n"};

static const struct column entry_columns[] = {
    COLUMN("PRINCIPAL", "{principal}"),
    COLUMN("PERMISSION", "{permissionType|UNKNOWN}"),
    COLUMN("OPERATION", "{operation|UNKNOWN}"),
    COLUMN("RESOURCE", "{resourceType|UNKNOWN}"),
    COLUMN("NAME", "{resourceName}"),
    COLUMN("PATTERN", "{patternType|UNKNOWN}"),
    COLUMN("HOST", "{host}"),
    {0},
};
static const struct layout entry_table = {.columns = entry_columns, .empty = "No ACLs.\n"};

/* Prints one ACL. If `heading` isn't NULL, that template is printed first. */
static void print_acl_row(struct rows *r, const acl_entry *a, const char *heading)
{
    row_begin(r, NULL);
    row_str(r, "resourceType", acl_resource_name(a->resource_type));
    row_text(r, "resourceName", a->resource_name);
    row_str(r, "patternType", acl_pattern_name(a->pattern_type));
    row_text(r, "principal", a->principal);
    row_text(r, "host", a->host);
    row_str(r, "operation", acl_operation_name(a->operation));
    row_str(r, "permissionType", acl_permission_name(a->permission_type));
    if (heading)
        row_print(r, heading);
    row_end(r);
}

/* ---- --add ---- */

static void warn_of_resource_name(struct tool *t, const struct resource *r, int8_t pattern)
{
    const char *name = arena_str(&t->arena, r->name);
    const bool means_all = pattern == ACL_LITERAL && strcmp(name, "*") == 0;

    if (strchr(name, '*') && !means_all)
        tool_warn(
            t,
            "weir: warning: the * in \"%s\" is no wildcard; for all names with a certain beginning, give "
            "only that beginning, and --resource-pattern-type prefixed",
            name);
    if (r->type == RES_TOPIC && strchr(name, ','))
        tool_warn(t, "weir: warning: no topic can have the name \"%s\"; repeat --topic for each topic", name);
}

static void warn_of_principals(struct tool *t, const char *flag)
{
    const struct flag_value *who = flag_list(&t->flags, flag);
    const size_t len = strlen("User:");

    for (int i = 0; i < who->n; i++)
        if (strncasecmp(who->list[i], "User:", len) == 0 && strncmp(who->list[i], "User:", len) != 0)
            tool_warn(t, "weir: warning: %s matches no user, because case matters; did you mean User:%s?",
                      who->list[i], who->list[i] + len);
}

/* A cluster accepts any text in an ACL, so a mistake would show only when a client is refused, or isn't. */
static void warn_of_acls_that_cant_match(struct tool *t, const struct acls *s)
{
    each (r, s->resources)
        warn_of_resource_name(t, r, s->pattern);
    warn_of_principals(t, "allow-principal");
    warn_of_principals(t, "deny-principal");
}

static void acls_add(struct tool *t, const struct acls *s)
{
    struct CreateAclsRequest *in = session_request(t, API_CreateAcls);

    if (is_short_form(t, "add"))
        warn_of_acls_that_cant_match(t, s);
    PROTO_ARRAY_NEW(&t->arena, CreateAclsRequest_AclCreation, in->creations, s->entries.n);
    for (int i = 0; i < s->entries.n; i++) {
        const acl_entry *a = &s->entries.v[i];

        in->creations.v[i] = (struct CreateAclsRequest_AclCreation){.resource_type = a->resource_type,
                                                                    .resource_name = a->resource_name,
                                                                    .resource_pattern_type = a->pattern_type,
                                                                    .principal = a->principal,
                                                                    .host = a->host,
                                                                    .operation = a->operation,
                                                                    .permission_type = a->permission_type};
    }
    const struct CreateAclsResponse *out = session_send(t, session_controller_route(t), API_CreateAcls, in);
    for (int i = 0; !t->ended && i < out->results.n; i++)
        if (out->results.v[i].error_code)
            tool_fail(t, "the ACLs can't be added: %s",
                      tool_error_text(t, out->results.v[i].error_code, out->results.v[i].error_message));
    if (t->ended)
        return;
    rows_begin(&t->rows, NULL, &entry_lines);
    each (r, s->resources) {
        for (int k = 0; k < r->n; k++)
            print_acl_row(&t->rows, &s->entries.v[r->first + k], k ? NULL : "Adding " RESOURCE_TEXT " \n ");
        rows_printf(&t->rows, "\n");
    }
    rows_end(&t->rows);
}

/* ---- --remove ---- */

static struct DeleteAclsRequest *build_delete_acls_request(struct tool *t, const struct acls *s)
{
    struct DeleteAclsRequest *in = session_request(t, API_DeleteAcls);
    const struct flag_value *users =
        s->is_all_of_users ? flag_list(&t->flags, "allow-principal") : &(struct flag_value){0};
    int n = 0;

    PROTO_ARRAY_NEW(&t->arena, DeleteAclsRequest_DeleteAclsFilter, in->filters,
                    s->entries.n + s->resources.n + users->n);
    for (int i = 0; i < users->n; i++)
        in->filters.v[n++] =
            (struct DeleteAclsRequest_DeleteAclsFilter){.resource_type_filter = RES_ANY,
                                                        .pattern_type_filter = ACL_ANY_PATTERN,
                                                        .principal_filter = SLICE(users->list[i]),
                                                        .operation = OP_ANY,
                                                        .permission_type = ACL_ANY_PERMISSION};
    each (r, s->resources) {
        struct DeleteAclsRequest_DeleteAclsFilter f = {.resource_type_filter = r->type,
                                                       .resource_name_filter = r->name,
                                                       .pattern_type_filter = s->pattern,
                                                       .operation = OP_ANY,
                                                       .permission_type = ACL_ANY_PERMISSION};

        if (r->n == 0) /* without a principal, remove all ACLs of the resource */
            in->filters.v[n++] = f;
        for (int k = r->first; k < r->first + r->n; k++) {
            f.principal_filter = s->entries.v[k].principal;
            f.host_filter = s->entries.v[k].host;
            f.operation = s->entries.v[k].operation;
            f.permission_type = s->entries.v[k].permission_type;
            in->filters.v[n++] = f;
        }
    }
    in->filters.n = n;
    return in;
}

/* The short form asks before it removes ACLs that the user hasn't spelt out. A word in the wrong place is enough
 * for that: in `weir acls remove --topic orders alice`, alice is a second topic. */
static bool confirm_removal(struct tool *t, const struct acls *s)
{
    const struct flag_value *users = flag_list(&t->flags, "allow-principal");
    const char *names = "";

    if (!is_short_form(t, "remove") || s->entries.n > 0 || flag_given(&t->flags, "force"))
        return true;
    for (int i = 0; i < users->n; i++)
        names = arena_printf(&t->arena, "%s%s%s", names, i ? ", " : "", users->list[i]);
    if (s->is_all_of_users)
        return screen_confirm(t, CONFIRM_REQUIRED, "All ACLs of %s will be removed, also those that deny.",
                              names);
    each (r, s->resources)
        names = arena_printf(&t->arena, "%s%s%s %.*s", names, *names ? ", " : "", acl_resource_name(r->type),
                             STR(r->name));
    return screen_confirm(t, CONFIRM_REQUIRED, "The ACLs of all users will be removed from: %s", names);
}

/* Returns NULL after printing an error. */
static const struct DeleteAclsResponse *send_removal(struct tool *t, const struct acls *s)
{
    const struct DeleteAclsResponse *out =
        session_send(t, session_controller_route(t), API_DeleteAcls, build_delete_acls_request(t, s));

    for (int i = 0; !t->ended && i < out->filter_results.n; i++)
        if (out->filter_results.v[i].error_code)
            tool_fail(t, "the ACLs can't be removed: %s",
                      tool_error_text(t, out->filter_results.v[i].error_code,
                                      out->filter_results.v[i].error_message));
    return t->ended ? NULL : out;
}

bool acls_remove_one(struct tool *t, const acl_entry *a)
{
    struct acls s = {.pattern = a->pattern_type};

    *vector_add(&t->arena, &s.resources) =
        (struct resource){.type = a->resource_type, .name = a->resource_name, .n = 1};
    *vector_add(&t->arena, &s.entries) = *a;
    return send_removal(t, &s) != NULL;
}

static void acls_remove(struct tool *t, const struct acls *s)
{
    const struct DeleteAclsResponse *out = confirm_removal(t, s) ? send_removal(t, s) : NULL;
    int n_removed = 0;

    if (!out)
        return;
    each (filter_result, out->filter_results)
        n_removed += filter_result->matching_acls.n;
    if (n_removed == 0 && is_short_form(t, "remove"))
        tool_warn(
            t, "No ACL was removed, because none has exactly this user, operation and resource. `weir acls "
               "list` shows the ACLs.");

    const bool shows_table = n_removed > 0 && is_short_form(t, "remove");

    if (shows_table)
        rows_printf(&t->rows, "Removed:\n");
    rows_begin(&t->rows, NULL, shows_table ? &entry_table : NULL); /* Kafka's tool prints nothing */
    each (filter_result, out->filter_results)
        each (a, filter_result->matching_acls) {
            const acl_entry entry = {.resource_type = a->resource_type,
                                     .resource_name = a->resource_name,
                                     .pattern_type = a->pattern_type,
                                     .principal = a->principal,
                                     .host = a->host,
                                     .operation = a->operation,
                                     .permission_type = a->permission_type};

            print_acl_row(&t->rows, &entry, NULL);
        }
    rows_end(&t->rows);
}

/* ---- --list ---- */

static acl_entry described_acl(const struct DescribeAclsResponse_DescribeAclsResource *resource,
                               const struct DescribeAclsResponse_AclDescription *a)
{
    return (acl_entry){.resource_type = resource->resource_type,
                       .resource_name = resource->resource_name,
                       .pattern_type = resource->pattern_type,
                       .principal = a->principal,
                       .host = a->host,
                       .operation = a->operation,
                       .permission_type = a->permission_type};
}

/* Prints the ACLs of one principal, or of all if `principal` is NULL, and returns their number. Only Kafka's
 * text has a heading for each resource. */
static int print_described_acls(struct rows *r, const struct DescribeAclsResponse *out, const char *principal,
                                bool has_headings)
{
    int n = 0;

    each (resource, out->resources) {
        int printed = 0;

        each (a, resource->acls) {
            const acl_entry entry = described_acl(resource, a);

            if (!principal || slice_eq(a->principal, SLICE(principal)))
                print_acl_row(r, &entry,
                              printed++ == 0 && has_headings ? "Current " RESOURCE_TEXT "\n" : NULL);
        }
        if (printed && has_headings)
            rows_printf(r, "\n");
        n += printed;
    }
    return n;
}

/* A null `name` asks for the ACLs of all resources of the type. */
static struct client_call *queue_describe(struct tool *t, struct client_route route, int8_t type,
                                          struct slice name, int8_t pattern)
{
    struct DescribeAclsRequest *in = session_request(t, API_DescribeAcls);

    in->resource_type_filter = type;
    in->resource_name_filter = name;
    in->pattern_type_filter = name.p ? pattern : ACL_ANY_PATTERN;
    in->principal_filter = in->host_filter = SLICE_NULL;
    in->operation = OP_ANY;
    in->permission_type = ACL_ANY_PERMISSION;
    return session_queue_call(t, route, API_DescribeAcls, in);
}

bool acls_read_all(struct tool *t, acl_entries *out)
{
    const struct client_call *call = queue_describe(t, client_any(), RES_ANY, SLICE_NULL, ACL_ANY_PATTERN);

    session_wait(t);

    const struct DescribeAclsResponse *all = tool_response_or_fail(t, call);

    if (all && all->error_code)
        tool_fail(t, "the ACLs can't be listed: %s", tool_error_text(t, all->error_code, all->error_message));
    if (!all || t->ended)
        return false;
    each (resource, all->resources)
        each (a, resource->acls)
            *vector_add(&t->arena, out) = described_acl(resource, a);
    return true;
}

int acls_print_of_principal(struct tool *t, const char *principal)
{
    const struct client_call *call = queue_describe(t, client_any(), RES_ANY, SLICE_NULL, ACL_ANY_PATTERN);

    session_wait(t);

    const struct DescribeAclsResponse *out = call->out;

    if (call->err || out->error_code) {
        tool_warn(t, "The ACLs can't be listed: %s",
                  call->err ? tool_call_error_text(t, call)
                            : tool_error_text(t, out->error_code, out->error_message));
        return 0;
    }
    rows_begin(&t->rows, "acls", &entry_table);

    const int n = print_described_acls(&t->rows, out, principal, false);

    rows_end(&t->rows);
    return n;
}

/* Lists the ACLs of the named resources, or of all. Brokers are asked for the ACLs of every principal, and
 * --principal only filters the output. */
static void acls_list(struct tool *t, struct acls *s)
{
    const struct flag_value *only = flag_list(&t->flags, "principal");
    const bool shows_table = is_short_form(t, "list") && screen_is_terminal(t);

    if (s->resources.n == 0)
        resource_add(t, s, RES_ANY, SLICE_NULL);
    const struct client_route route = session_controller_route(t);
    struct client_call **calls = arena_array(&t->arena, struct client_call *, s->resources.n);
    for (int i = 0; i < s->resources.n; i++)
        calls[i] = queue_describe(t, route, s->resources.v[i].type, s->resources.v[i].name, s->pattern);
    session_wait(t);
    for (int i = 0; i < s->resources.n; i++) {
        const struct DescribeAclsResponse *out = tool_response_or_fail(t, calls[i]);

        if (out && out->error_code)
            tool_fail(t, "the ACLs can't be listed: %s",
                      tool_error_text(t, out->error_code, out->error_message));
        if (t->ended)
            return;
    }
    rows_begin(&t->rows, NULL, shows_table ? &entry_table : &entry_lines);
    for (int p = 0; p < max(only->n, 1); p++) {
        if (only->n && !shows_table)
            rows_printf(&t->rows, "ACLs for principal `%s`\n", only->list[p]);
        for (int i = 0; i < s->resources.n; i++)
            (void)print_described_acls(&t->rows, calls[i]->out, only->n ? only->list[p] : NULL, !shows_table);
    }
    rows_end(&t->rows);
}

/* ---- arguments ---- */

/* Kafka's flags ignore a host or an operation that has no principal, and so grant or remove more than was meant.
 * A short form refuses such a flag. */
static void refuse_ignored_flags(struct tool *t)
{
    const bool allows = flag_given(&t->flags, "allow-principal"),
               denies = flag_given(&t->flags, "deny-principal");

    if (!is_short_form(t, "add") && !is_short_form(t, "remove"))
        return;
    if (flag_given(&t->flags, "deny-host") && !denies)
        tool_usage(t,
                   "--deny-host needs --deny-principal User:NAME; a user that is given as a word is allowed");
    else if (flag_given(&t->flags, "allow-host") && !allows)
        tool_usage(t, "--allow-host needs a user to allow");
    else if (!allows && !denies &&
             (flag_given(&t->flags, "operation") || flag_given(&t->flags, "producer") ||
              flag_given(&t->flags, "consumer")))
        tool_usage(t, "--operation, --producer and --consumer need a user, as in `weir acls remove alice "
                      "--operation Read --topic orders`");
}

/* Checks which flags are combined. Returns false after printing an error. */
static bool arguments_check(struct tool *t)
{
#define GIVEN(name) flag_given(&t->flags, name)
    const bool has_principal = GIVEN("allow-principal") || GIVEN("deny-principal");
    const bool has_role = GIVEN("producer") || GIVEN("consumer");

    if (GIVEN("add") + GIVEN("remove") + GIVEN("list") != 1)
        tool_usage(t, "acls needs one of --add, --remove and --list");
    else if (GIVEN("add") && !has_principal)
        tool_usage(t, "--add needs --allow-principal or --deny-principal; in the short form, the user comes "
                      "first: `weir acls add alice --producer --topic orders`");
    else if (GIVEN("list") && (has_principal || has_role))
        tool_usage(t, "--list selects users by --principal, and takes no flags for adding ACLs");
    else if (!GIVEN("list") && GIVEN("principal"))
        tool_usage(t, "--principal is only for --list; use --allow-principal or --deny-principal");
    else if (has_role && (GIVEN("operation") || GIVEN("deny-principal") || GIVEN("deny-host")))
        tool_usage(t, "--producer and --consumer can't be combined with --operation, --deny-principal and "
                      "--deny-host");
    else if (GIVEN("producer") && !GIVEN("topic"))
        tool_usage(t, "--producer needs --topic");
    else if (GIVEN("idempotent") && !GIVEN("producer"))
        tool_usage(t, "--idempotent needs --producer");
    else if (GIVEN("consumer") && !(GIVEN("topic") && GIVEN("group")))
        tool_usage(t, "--consumer needs --topic and --group");
    else
        refuse_ignored_flags(t);
    return !t->ended;
#undef GIVEN
}

static bool check_principal_format(struct tool *t, const char *flag)
{
    const struct flag_value *v = flag_list(&t->flags, flag);

    for (int i = 0; i < v->n; i++)
        if (!strchr(v->list[i], ':')) {
            tool_usage(t, "--%s needs a type and a name, such as User:%s", flag, v->list[i]);
            return false;
        }
    return true;
}

/* In a short form, alice stands for User:alice. The words are the last values of their flag. */
static void complete_principals(struct tool *t)
{
    const struct flag_value *v =
        flag_list(&t->flags, flag_given(&t->flags, "list") ? "principal" : "allow-principal");

    for (int i = max(v->n - t->flags.n_rest, 0); i < v->n; i++)
        if (!strchr(v->list[i], ':'))
            v->list[i] = arena_printf(&t->arena, "User:%s", v->list[i]);
}

/* Returns true for `weir acls remove USER...` without any flag that selects ACLs. */
static bool removes_all_of_users(const struct tool *t)
{
    static const char *const selecting[] = {"operation",      "allow-host", "deny-host",
                                            "deny-principal", "cluster",    "resource-pattern-type"};

    for (size_t i = 0; i < sizeof(selecting) / sizeof(selecting[0]); i++)
        if (flag_given(&t->flags, selecting[i]))
            return false;
    return is_short_form(t, "remove") && flag_given(&t->flags, "allow-principal");
}

/* Kafka's --add takes a missing operation for All. The short form grants only what is spelt out. */
static bool lacks_operation(const struct tool *t)
{
    const struct flags *f = &t->flags;
    const bool names_operation =
        flag_given(f, "operation") || flag_given(f, "producer") || flag_given(f, "consumer");

    return is_short_form(t, "add") && !names_operation;
}

/* Fills `s` from the flags. Returns false after printing an error. */
static bool read_flags(struct tool *t, struct acls *s)
{
    const char *pattern = flag_text(&t->flags, "resource-pattern-type");
    const bool adds = flag_given(&t->flags, "add");
    const bool lists = flag_given(&t->flags, "list");

    complete_principals(t);
    if (!arguments_check(t) || !check_principal_format(t, "allow-principal") ||
        !check_principal_format(t, "deny-principal") || !check_principal_format(t, "principal"))
        return false;
    s->pattern = enum_by_name(acl_pattern_name, pattern);
    if (s->pattern == 0 || (adds && s->pattern < ACL_LITERAL)) {
        tool_usage(t, "--resource-pattern-type must be literal or prefixed%s, not \"%s\"",
                   adds ? "" : ", any or match", pattern);
        return false;
    }
    read_resource_flags(t, s);
    s->is_all_of_users = s->resources.n == 0 && removes_all_of_users(t);
    if (!lists && s->resources.n == 0 && !s->is_all_of_users) {
        tool_usage(t, "acls needs a resource: --topic, --group, --transactional-id or --cluster");
        return false;
    }
    if (lacks_operation(t)) {
        tool_usage(t,
                   "`weir acls add` needs --producer, --consumer or --operation NAME, where NAME may be All");
        return false;
    }
    return lists || build_acls_from_flags(t, s);
}

bool acls_parse_additions(struct tool *t, int argc, char **argv, acl_entries *out)
{
    const struct flags own = t->flags;
    struct acls s = {0};
    struct bytes why;

    bytes_init(&why, t->heap);
    if (!flags_parse(&t->flags, flags_acls, argc, argv, 0, &t->arena, &why))
        tool_usage(t, "%.*s", STR(bytes_slice(&why)));
    else if (read_flags(t, &s))
        each (entry, s.entries)
            *vector_add(&t->arena, out) = *entry;
    bytes_drop(&why);
    t->flags = own;
    return !t->ended;
}

void cmd_acls(struct tool *t)
{
    struct acls s = {0};

    if (!read_flags(t, &s) || !session_begin(t))
        return;
    if (flag_given(&t->flags, "list"))
        acls_list(t, &s);
    else if (flag_given(&t->flags, "add"))
        acls_add(t, &s);
    else
        acls_remove(t, &s);
}
