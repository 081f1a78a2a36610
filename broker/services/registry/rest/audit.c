/* The audit log's lines for changes of the registry. A schema that its subject has already is no change.
 *
 *   changed: User:ann from 192.0.2.8: REGISTER SUBJECT orders-value version=2 id=7
 *   changed: User:ann from 192.0.2.8: SET_MODE REGISTRY mode=READONLY (unconfirmed) */
#include "broker/request/audit.h"
#include "broker/services/registry/rest/rest_internal.h"
#include "proto/schema/Registry.h"

/* Returns the audit log's word for the request, or NULL if the request only reads. */
static const char *change_name(const struct RegistryRequest *in)
{
    switch (in->operation) {
    case REGISTRY_REGISTER:
        return "REGISTER";
    case REGISTRY_DELETE:
        return in->permanent ? "DELETE_PERMANENTLY" : "DELETE";
    case REGISTRY_SET_CONFIG:
        return request_has_settings(in) ? "SET_CONFIG" : "DELETE_CONFIG";
    case REGISTRY_SET_MODE:
        return in->mode ? "SET_MODE" : "DELETE_MODE";
    case REGISTRY_TAKE_OVER:
        return "TAKE_OVER";
    default:
        return NULL;
    }
}

bool exchange_may_change(struct exchange *x)
{
    return !change_name(&x->call.in) || audit_admits_change(&x->caller) ||
           exchange_fail(x, SR_STORE_FAILED, "The broker's audit log is behind. Try again");
}

/* Adds only the settings' names, because a value may be long or hold a secret. The names were checked when
 * the request was read. */
static void add_setting_names(struct arena *a, struct slice settings, struct bytes *text)
{
    const struct doc *all = settings_parse_object(a, settings);

    for (int i = 0; all && i < all->n; i++)
        bytes_printf(text, " %s=%s", (const char *)all->v[i].name.p,
                     all->v[i].kind == DOC_NULL ? "(removed)" : "(set)");
}

void exchange_audit_call(struct exchange *x)
{
    const struct RegistryRequest *in = &x->call.in;
    const bool is_confirmed = x->call.out.may_have_written;
    struct bytes text = {.heap = x->body.heap};
    char name[CLIENT_NAME_MAX];

    if (!change_name(in) || !(is_confirmed || x->call.is_in_doubt))
        return;

    /* The deletion of a whole subject has one result for each version, and the line names none of them. */
    const bool deletes_subject = in->operation == REGISTRY_DELETE && !in->version;
    const registry_entry *e = deletes_subject ? NULL : exchange_first_result(x);

    if (in->subject.p)
        bytes_printf(&text, "%s SUBJECT %s", change_name(in), client_name_text(name, in->subject));
    else
        bytes_printf(&text, "%s REGISTRY", change_name(in));
    if (e)
        bytes_printf(&text, " version=%d id=%d", e->version, e->id);
    else if (in->version)
        bytes_printf(&text, " version=%d", in->version);
    if (in->level)
        bytes_printf(&text, " compatibility=%s", compatibility_name(in->level));
    if (in->normalize)
        bytes_printf(&text, " normalize=%s", in->normalize == NORMALIZE_YES ? "true" : "false");
    add_setting_names(&x->call_arena, in->settings, &text);
    if (in->mode)
        bytes_printf(&text, " mode=%s", registry_mode_name(in->mode));
    if (x->is_served_trusted)
        bytes_printf(&text, " for %s", audit_caller_text(&x->call_arena, &x->served));
    if (!is_confirmed)
        bytes_printf(&text, " (unconfirmed)");
    audit_change(&x->caller, arena_str(&x->call_arena, bytes_slice(&text)));
    bytes_drop(&text);
}
