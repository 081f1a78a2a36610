#include "metadata/record_text.h"
#include "metadata/image.h"

/* Returns NULL for a type of resource that this node doesn't know. */
static const char *resource_type_text(int8_t type)
{
    switch (type) {
    case CONFIG_TOPIC:
        return "topic";
    case CONFIG_BROKER:
        return "broker";
    case CONFIG_BROKER_LOGGER:
        return "loggers of broker";
    case CONFIG_CLIENT_METRICS:
        return "client metrics";
    case CONFIG_GROUP:
        return "group";
    default:
        return NULL;
    }
}

const char *meta_resource_text(int8_t type, struct slice name, struct arena *a)
{
    const char *kind = resource_type_text(type);

    if (type == CONFIG_BROKER && name.len == 0)
        return "all brokers";
    if (!kind)
        return arena_printf(a, "resource %d %.*s", type, STR(name));
    return arena_printf(a, "%s %.*s", kind, STR(name));
}

static const char *name_or_number(const char *name, int number, struct arena *a)
{
    if (name)
        return name;
    return arena_printf(a, "%d", number);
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

    for (enum quota_entity entity = 0; entity < QUOTA_ENTITIES; entity++) {
        const struct quota_part *part = &q->of[entity];
        const struct slice name = part->how == QUOTA_NAMED ? part->name : SLICE("default");
        const char *separator = *text ? ", " : "";

        if (part->how != QUOTA_ANY)
            text = arena_printf(a, "%s%s%s %.*s", text, separator, quota_entity_name(entity), STR(name));
    }
    return text;
}
