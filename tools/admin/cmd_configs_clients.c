/* `weir configs` for users, clients and IP addresses: their quotas, and the passwords of users. */
#include "metadata/quota.h"
#include "tools/admin/cmd_configs.h"
#include "tools/cli/commands.h"
#include "tools/client/scram_users.h"
#include <math.h>
#include <stdlib.h>

/* The entity of a quota may have several parts: --entity-type users --entity-name alice --entity-type clients
 * --entity-default. */
static const struct part_type {
    const char *plural, *singular; /* the value of --entity-type, and the word in the output */
    const char *named, *defaults;  /* the short flags, such as --user and --user-defaults */
    const char *shown;
    enum quota_entity type;
} types[] = {{"users", "user", "user", "user-defaults", "user-principal", QUOTA_USER},
             {"clients", "client", "client", "client-defaults", "client-id", QUOTA_CLIENT},
             {"ips", "ip", "ip", "ip-defaults", "ip", QUOTA_IP}};
enum { N_TYPES = sizeof(types) / sizeof(types[0]), PARTS_MAX = 6 };

struct entity_part {
    const struct part_type *type;
    const char *name; /* NULL: all entities with a quota; "": the default entity */
};

struct client_configs {
    struct entity_part parts[PARTS_MAX];
    int n;
    struct properties add, remove;
    struct client_call *described, *altered;
};

typedef struct DescribeClientQuotasResponse_EntryData quotas_entry;

/* ---- which entity ---- */

static const struct part_type *type_find(const char *plural)
{
    for (int i = 0; i < N_TYPES; i++)
        if (strcmp(plural, types[i].plural) == 0)
            return &types[i];
    return NULL;
}

/* Reads --entity-name and --entity-default in the order in which they were given. */
static int names_typed(struct tool *t, const char **names)
{
    const struct flag_value *given = flag_list(&t->flags, "entity-name");
    int n = 0, at = 0;

    for (int i = 0; i < t->argc && n < PARTS_MAX; i++) {
        if (strcmp(t->argv[i], "--entity-default") == 0)
            names[n++] = "";
        else if (strncmp(t->argv[i], "--entity-name", strlen("--entity-name")) == 0 && at < given->n)
            names[n++] = given->list[at++];
    }
    return n;
}

static bool parts_read(struct tool *t, struct client_configs *s)
{
    const struct flag_value *wanted = flag_list(&t->flags, "entity-type");
    const char *names[PARTS_MAX];
    int n_names = names_typed(t, names);

    for (int i = 0; i < wanted->n && s->n < PARTS_MAX; i++) {
        const struct part_type *type = type_find(wanted->list[i]);

        if (type)
            s->parts[s->n++] = (struct entity_part){.type = type, .name = i < n_names ? names[i] : NULL};
        else if (s->n > 0)
            tool_usage(t, "quotas are for users, clients or ips, not for %s", wanted->list[i]);
    }
    for (int i = 0; i < N_TYPES && s->n < PARTS_MAX; i++) {
        if (flag_given(&t->flags, types[i].named))
            s->parts[s->n++] =
                (struct entity_part){.type = &types[i], .name = flag_text(&t->flags, types[i].named)};
        else if (flag_given(&t->flags, types[i].defaults))
            s->parts[s->n++] = (struct entity_part){.type = &types[i], .name = ""};
    }
    return s->n > 0 && !t->ended;
}

/* ---- --describe ---- */

static void describe_ask(struct tool *t)
{
    enum { EXACT, DEFAULT, SPECIFIED };
    struct client_configs *s = t->state;
    struct DescribeClientQuotasRequest *in = tool_request(t, API_DescribeClientQuotas);

    in->strict = true;
    PROTO_ARRAY_NEW(&t->arena, DescribeClientQuotasRequest_ComponentData, in->components, s->n);
    for (int i = 0; i < s->n; i++) {
        const char *name = s->parts[i].name;

        in->components.v[i] = (struct DescribeClientQuotasRequest_ComponentData){
            .entity_type = SLICE(quota_entity_name(s->parts[i].type->type)),
            .match_type = !name   ? SPECIFIED
                          : *name ? EXACT
                                  : DEFAULT,
            .match = name && *name ? SLICE(name) : SLICE_NULL};
    }
    s->described = tool_ask(t, client_any(), API_DescribeClientQuotas, in);
}

static const struct DescribeClientQuotasResponse *described(struct tool *t)
{
    const struct client_configs *s = t->state;
    const struct DescribeClientQuotasResponse *out = tool_answer(t, s->described);

    if (out && out->error_code) {
        tool_fail(t, "the quotas can't be read: %s", tool_error(t, out->error_code, out->error_message));
        return NULL;
    }
    return out;
}

/* Prints a number as Java prints a double: 1024.0, 1.048576E7. */
static const char *java_double(struct arena *a, double v)
{
    bool scientific = v != 0 && (v < 1e-3 || v >= 1e7);
    char *text = NULL, *e;

    if (!isfinite(v))
        return isnan(v) ? "NaN" : v > 0 ? "Infinity" : "-Infinity";
    for (int digits = 1; digits <= 17; digits++) {
        text = arena_printf(a, "%.*e", digits - 1, v);
        if (strtod(text, &e) == v)
            break;
    }
    e = strchr(text, 'e');
    if (scientific)
        return arena_printf(a, "%.*s%sE%d", (int)(e - text), text,
                            memchr(text, '.', (size_t)(e - text)) ? "" : ".0", atoi(e + 1));
    for (int places = 1; places <= 20; places++) {
        text = arena_printf(a, "%.*f", places, v);
        if (strtod(text, &e) == v)
            break;
    }
    return text;
}

static const char *entity_text(struct tool *t, const quotas_entry *e)
{
    const char *text = "";

    for (int i = 0; i < N_TYPES; i++)
        for (int k = 0; k < e->entity.n; k++) {
            struct slice name = e->entity.v[k].entity_name;

            if (!slice_eq(e->entity.v[k].entity_type, SLICE(quota_entity_name(types[i].type))))
                continue;
            text = name.p ? arena_printf(&t->arena, "%s%s%s '%.*s'", text, *text ? ", " : "", types[i].shown,
                                         (int)name.len, name.p)
                          : arena_printf(&t->arena, "%s%sthe default %s", text, *text ? ", " : "",
                                         types[i].shown);
        }
    return text;
}

static void entry_json(struct json *j, const quotas_entry *e)
{
    json_open(j, NULL, '{');
    json_open(j, "entity", '{');
    for (int i = 0; i < e->entity.n; i++) {
        enum quota_entity type;

        if (quota_entity_find(e->entity.v[i].entity_type, &type))
            json_text(j, quota_entity_name(type), e->entity.v[i].entity_name);
    }
    json_close(j, '}');
    json_open(j, "quotas", '[');
    for (int i = 0; i < e->values.n; i++) {
        json_open(j, NULL, '{');
        json_text(j, "name", e->values.v[i].key);
        json_number(j, "value", e->values.v[i].value, 3);
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
}

static void describe_print(struct tool *t)
{
    const struct DescribeClientQuotasResponse *out = described(t);
    struct json j = tool_json(t);

    if (!out)
        return;
    if (t->json)
        json_open(&j, NULL, '[');
    for (int i = 0; i < out->entries.n; i++) {
        const quotas_entry *e = &out->entries.v[i];

        if (t->json) {
            entry_json(&j, e);
            continue;
        }
        bytes_printf(&t->out, "Quota configs for %s are ", entity_text(t, e));
        for (int k = 0; k < e->values.n; k++)
            bytes_printf(&t->out, "%s%.*s=%s", k ? ", " : "", (int)e->values.v[k].key.len,
                         e->values.v[k].key.p, java_double(&t->arena, e->values.v[k].value));
        bytes_printf(&t->out, "\n");
    }
    if (t->json) {
        json_close(&j, ']');
        bytes_printf(&t->out, "\n");
    }
}

/* ---- --alter ---- */

static bool is_set(const struct DescribeClientQuotasResponse *now, const char *name)
{
    for (int i = 0; i < now->entries.n; i++)
        for (int k = 0; k < now->entries.v[i].values.n; k++)
            if (slice_eq(now->entries.v[i].values.v[k].key, SLICE(name)))
                return true;
    return false;
}

static void alter_ask(struct tool *t)
{
    struct client_configs *s = t->state;
    const struct DescribeClientQuotasResponse *now = described(t);
    struct AlterClientQuotasRequest *in = tool_request(t, API_AlterClientQuotas);
    struct AlterClientQuotasRequest_EntryData *e;

    if (!now)
        return;
    in->validate_only = flag_given(&t->flags, "dry-run");
    PROTO_ARRAY_NEW(&t->arena, AlterClientQuotasRequest_EntryData, in->entries, 1);
    e = &in->entries.v[0];
    PROTO_ARRAY_NEW(&t->arena, AlterClientQuotasRequest_EntityData, e->entity, s->n);
    for (int i = 0; i < s->n; i++) {
        e->entity.v[i].entity_type = SLICE(quota_entity_name(s->parts[i].type->type));
        e->entity.v[i].entity_name = *s->parts[i].name ? SLICE(s->parts[i].name) : SLICE_NULL;
    }
    PROTO_ARRAY_NEW(&t->arena, AlterClientQuotasRequest_OpData, e->ops, s->add.n + s->remove.n);
    for (int i = 0; i < s->add.n; i++) {
        char *end;

        e->ops.v[i].key = SLICE(s->add.v[i].name);
        e->ops.v[i].value = strtod(s->add.v[i].value, &end);
        if (*end || end == s->add.v[i].value) {
            tool_fail(t, "%s must be a number, not \"%s\"", s->add.v[i].name, s->add.v[i].value);
            return;
        }
    }
    for (int i = 0; i < s->remove.n; i++) {
        e->ops.v[s->add.n + i].key = SLICE(s->remove.v[i].name);
        e->ops.v[s->add.n + i].remove = true;
        if (!is_set(now, s->remove.v[i].name)) {
            tool_fail(t, "%s isn't set here, so it can't be deleted", s->remove.v[i].name);
            return;
        }
    }
    s->altered = tool_ask(t, client_any(), API_AlterClientQuotas, in);
}

static void alter_print(struct tool *t)
{
    const struct client_configs *s = t->state;
    const struct AlterClientQuotasResponse *out = tool_answer(t, s->altered);
    struct json j = tool_json(t);

    if (!out)
        return;
    if (out->entries.n && out->entries.v[0].error_code) {
        tool_fail(t, "nothing was changed: %s",
                  tool_error(t, out->entries.v[0].error_code, out->entries.v[0].error_message));
    } else if (configs_only_checked(t)) {
        return;
    } else if (t->json) {
        json_open(&j, NULL, '{');
        json_str(&j, "entityType", s->parts[0].type->plural);
        json_str(&j, "entityName", s->parts[0].name);
        json_int(&j, "changed", s->add.n + s->remove.n);
        json_close(&j, '}');
        bytes_printf(&t->out, "\n");
    } else if (*s->parts[0].name) {
        bytes_printf(&t->out, "Completed updating config for %s %s.\n", s->parts[0].type->singular,
                     s->parts[0].name);
    } else {
        bytes_printf(&t->out, "Completed updating default config for %s in the cluster.\n",
                     s->parts[0].type->plural);
    }
}

/* ---- passwords of users ---- */

static bool of_passwords(const struct client_configs *s)
{
    const char *name = s->add.n ? s->add.v[0].name : s->remove.v[0].name;

    return strncmp(name, "SCRAM-", 6) == 0;
}

static void passwords_ask(struct tool *t)
{
    struct client_configs *s = t->state;

    s->described = NULL;
    if (!t->json && s->n == 1 && s->parts[0].type->type == QUOTA_USER &&
        (!s->parts[0].name || *s->parts[0].name))
        s->described = scram_users_ask(t, s->parts[0].name);
}

static void passwords_print(struct tool *t)
{
    const struct client_configs *s = t->state;

    if (s->described)
        scram_users_print(t, s->described);
}

bool configs_of_clients(struct tool *t)
{
    static const tool_step describe[] = {describe_ask, describe_print, passwords_ask, passwords_print, NULL},
                           alter[] = {describe_ask, alter_ask, alter_print, NULL};
    struct client_configs *s = arena_alloc(&t->arena, sizeof(*s));

    if (!parts_read(t, s))
        return t->ended;
    t->state = s;
    if (!flag_given(&t->flags, "alter")) {
        tool_steps(t, describe);
        return true;
    }
    for (int i = 0; i < s->n && !t->ended; i++)
        if (!s->parts[i].name)
            tool_usage(t, "--entity-type %s also needs --entity-name NAME or --entity-default",
                       s->parts[i].type->plural);
    if (!t->ended)
        configs_changes(t, &s->add, &s->remove);
    if (t->ended)
        return true;
    if (s->n != 1 || s->parts[0].type->type != QUOTA_USER || !of_passwords(s))
        tool_steps(t, alter);
    else if (flag_given(&t->flags, "dry-run"))
        tool_usage(
            t, "--dry-run has no meaning for passwords: the cluster can't check them without setting them");
    else
        scram_users_alter(t, s->parts[0].name, &s->add, &s->remove);
    return true;
}
