#include "tools/client/membership.h"
#include "base/text/text.h"
#include "metadata/balancing.h"
#include "proto/schema/UnregisterBroker.h"
#include "tools/client/settings.h"

bool membership_read(struct tool *t, struct membership *out)
{
    int32_t *ids = arena_array(session_arena(t), int32_t, LEAVING_BROKERS_MAX);
    struct slice leaving, growing;

    if (!setting_read(t, SETTING_BROKER, SLICE(""), SETTING_BALANCER_LEAVING, &leaving) ||
        !setting_read(t, SETTING_BROKER, SLICE(""), SETTING_CLUSTER_GROWING, &growing))
        return false;
    *out = (struct membership){leaving_brokers_decode(leaving, ids), slice_is(growing, "true")};
    return true;
}

bool membership_set_leaving(struct tool *t, struct ids brokers, bool is_leaving)
{
    const struct setting_change c = {.type = SETTING_BROKER,
                                     .of = SLICE(""),
                                     .name = SLICE(SETTING_BALANCER_LEAVING),
                                     .value = SLICE(ids_text(session_arena(t), brokers.v, brokers.n))};

    return brokers.n == 0 || setting_change_list(t, &c, is_leaving);
}

bool membership_set_growing(struct tool *t, bool is_growing)
{
    const struct setting_change c = {SETTING_BROKER, SLICE(""), SLICE(SETTING_CLUSTER_GROWING),
                                     is_growing ? SLICE("true") : SLICE_NULL};

    return settings_change(t, &c, 1, false);
}

bool membership_unregister(struct tool *t, int32_t broker, bool is_leaving)
{
    struct UnregisterBrokerRequest *in = session_request(t, API_UnregisterBroker);

    in->broker_id = broker;
    const struct UnregisterBrokerResponse *out = session_send(t, client_any(), API_UnregisterBroker, in);
    if (!out)
        return false;
    const bool is_gone_already = is_leaving && out->error_code == err_wire(E_BROKER_ID_NOT_REGISTERED);
    if (out->error_code && !is_gone_already) {
        tool_fail(
            t,
            "broker %d stays registered: %s; `weir cluster list-endpoints --include-fenced-brokers` shows "
            "the brokers",
            broker, tool_error_text(t, out->error_code, out->error_message));
        return false;
    }
    return !is_leaving || membership_set_leaving(t, (struct ids){&broker, 1}, false);
}
