#include "tools/client/settings.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include <stdlib.h>

enum operation { OP_SET, OP_DELETE, OP_APPEND, OP_SUBTRACT };

static const char *owner_text(struct tool *t, int type, struct slice of)
{
    if (of.len == 0)
        return "the cluster";
    return arena_printf(&t->arena, "%s %.*s", type == SETTING_TOPIC ? "topic" : "broker", STR(of));
}

/* Queues one request with the `n` changes in `v`, which all belong to the same topic or broker. A change with
 * a null value deletes its setting. */
static struct client_call *queue_setting_changes(struct tool *t, const struct setting_change *v, int n,
                                                 enum operation op, bool validate_only)
{
    struct IncrementalAlterConfigsRequest *in = session_request(t, API_IncrementalAlterConfigs);
    /* Only the broker itself can validate its settings. With --bootstrap-controller, all changes go to the
     * active controller. */
    const bool goes_to_owner = v->type == SETTING_BROKER && v->of.len > 0 && !t->to_controllers;
    struct client_route to;

    if (goes_to_owner)
        to = client_node(atoi(arena_str(&t->arena, v->of)));
    else
        to = session_controller_route(t);
    PROTO_ARRAY_NEW(session_arena(t), IncrementalAlterConfigsRequest_AlterConfigsResource, in->resources, 1);
    in->validate_only = validate_only;
    in->resources.v[0].resource_type = (int8_t)v->type;
    in->resources.v[0].resource_name = v->of;
    PROTO_ARRAY_NEW(session_arena(t), IncrementalAlterConfigsRequest_AlterableConfig,
                    in->resources.v[0].configs, n);
    for (int i = 0; i < n; i++) {
        in->resources.v[0].configs.v[i].name = v[i].name;
        in->resources.v[0].configs.v[i].value = v[i].value;
        in->resources.v[0].configs.v[i].config_operation = (int8_t)(v[i].value.p ? op : OP_DELETE);
    }
    return session_queue_call(t, to, API_IncrementalAlterConfigs, in);
}

/* Sends the changes, with one request for each run of changes that belong to the same topic or broker.
 * Returns NULL, or why the first failed request has failed. */
static const char *send_changes(struct tool *t, const struct setting_change *v, int n, enum operation op,
                                bool validate_only)
{
    struct client_call **calls = arena_array(session_arena(t), struct client_call *, n + 1);
    const char *why = NULL;
    int n_calls = 0;

    for (int i = 0, next; i < n; i = next) {
        next = i + 1;
        while (next < n && v[next].type == v[i].type && slice_eq(v[next].of, v[i].of))
            next++;
        calls[n_calls++] = queue_setting_changes(t, v + i, next - i, op, validate_only);
    }
    session_wait(t);
    for (int i = 0; i < n_calls && !why; i++) {
        const struct IncrementalAlterConfigsResponse *out = calls[i]->err ? NULL : calls[i]->out;

        if (!out)
            return arena_printf(&t->arena, "the cluster doesn't respond: %s", err_text(calls[i]->err));
        each (result, out->responses)
            if (result->error_code)
                why = arena_printf(&t->arena, "the settings of %s can't be changed: %s",
                                   owner_text(t, result->resource_type, result->resource_name),
                                   tool_error_text(t, result->error_code, result->error_message));
    }
    return why;
}

const char *settings_try_change(struct tool *t, const struct setting_change *v, int n, bool validate_only)
{
    return send_changes(t, v, n, OP_SET, validate_only);
}

bool settings_change(struct tool *t, const struct setting_change *v, int n, bool validate_only)
{
    const char *why = settings_try_change(t, v, n, validate_only);

    if (why)
        tool_fail(t, "%s", why);
    return !why;
}

bool setting_change_list(struct tool *t, const struct setting_change *c, bool adds)
{
    const char *why = send_changes(t, c, 1, adds ? OP_APPEND : OP_SUBTRACT, false);

    if (why)
        tool_fail(t, "%s", why);
    return !why;
}

bool setting_read(struct tool *t, enum setting_owner type, struct slice of, const char *name,
                  struct slice *value)
{
    struct DescribeConfigsRequest *in = session_request(t, API_DescribeConfigs);
    struct slice key = SLICE(name);

    PROTO_ARRAY_NEW(session_arena(t), DescribeConfigsRequest_DescribeConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = (int8_t)type;
    in->resources.v[0].resource_name = of;
    in->resources.v[0].configuration_keys.v = &key;
    in->resources.v[0].configuration_keys.n = 1;
    const struct client_call *call = session_try(t, client_any(), API_DescribeConfigs, in);
    const struct DescribeConfigsResponse *out = tool_response_or_fail(t, call);
    if (!out || !tool_response_check(t, call, out->results.n == 1))
        return false;
    const struct DescribeConfigsResponse_DescribeConfigsResult *r = &out->results.v[0];
    if (r->error_code)
        tool_fail(t, "the settings of %s can't be read: %s", owner_text(t, type, of),
                  tool_error_text(t, r->error_code, r->error_message));
    *value = r->configs.n == 1 ? r->configs.v[0].value : SLICE_NULL;
    return !r->error_code;
}
