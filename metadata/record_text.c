#include "metadata/record_text.h"
#include "metadata/image.h"

const char *meta_resource_text(int8_t type, struct slice name, struct arena *a)
{
    const char *kind = type == CONFIG_TOPIC            ? "topic"
                       : type == CONFIG_BROKER         ? "broker"
                       : type == CONFIG_BROKER_LOGGER  ? "loggers of broker"
                       : type == CONFIG_CLIENT_METRICS ? "client metrics"
                       : type == CONFIG_GROUP          ? "group"
                                                       : NULL;

    if (type == CONFIG_BROKER && name.len == 0)
        return "all brokers";
    return kind ? arena_printf(a, "%s %.*s", kind, STR(name))
                : arena_printf(a, "resource %d %.*s", type, STR(name));
}

static const char *name_or_number(const char *name, int number, struct arena *a)
{
    return name ? name : arena_printf(a, "%d", number);
}

const char *meta_acl_text(const struct AccessControlEntryRecord *acl, struct arena *a)
{
    return arena_printf(a, "%s %.*s from %.*s: %s on %s%s %.*s",
                        name_or_number(acl_permission_name(acl->permission_type), acl->permission_type, a),
                        STR(acl->principal), STR(acl->host),
                        name_or_number(acl_operation_name(acl->operation), acl->operation, a),
                        acl->pattern_type == ACL_PREFIXED ? "PREFIXED " : "",
                        name_or_number(acl_resource_name(acl->resource_type), acl->resource_type, a),
                        STR(acl->resource_name));
}

const char *meta_quota_entity_text(const struct record_quota *q, struct arena *a)
{
    const char *text = "";

    for (int i = 0; i < QUOTA_ENTITIES; i++)
        if (q->of[i].how != QUOTA_ANY)
            text = arena_printf(a, "%s%s%s %.*s", text, *text ? ", " : "",
                                quota_entity_name((enum quota_entity)i),
                                STR(q->of[i].how == QUOTA_NAMED ? q->of[i].name : SLICE("default")));
    return text;
}
