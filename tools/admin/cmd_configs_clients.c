/* `weir configs` for users, clients and IP addresses: their quotas, and the passwords of users. */
#include "metadata/quota.h"
#include "proto/schema/AlterClientQuotas.h"
#include "proto/schema/DescribeClientQuotas.h"
#include "tools/admin/cmd_configs.h"
#include "tools/cli/commands.h"
#include "tools/client/scram_users.h"
#include "tools/client/session.h"
#include <math.h>
#include <stdlib.h>

/* The entity of a quota may have several parts: --entity-type users --entity-name alice --entity-type clients
 * --entity-default. */
static const struct part_type {
    const char *plural, *singular; /* the value of --entity-type, and the word in the output */
    const char *named, *defaults;  /* the short flags, such as --user and --user-defaults */
    const char *label;             /* the type's name in the description of a quota */
    enum quota_entity type;
} types[] = {{"users", "user", "user", "user-defaults", "user-principal", QUOTA_USER},
             {"clients", "client", "client", "client-defaults", "client-id", QUOTA_CLIENT},
             {"ips", "ip", "ip", "ip-defaults", "ip", QUOTA_IP}};
enum { N_TYPES = sizeof(types) / sizeof(types[0]), PARTS_MAX = 6 };

struct entity_part {
    const struct part_type *type;
    const char *name; /* NULL for all entities with a quota; "" for the default entity */
};

struct client_configs {
    struct entity_part parts[PARTS_MAX];
    int n;
    struct properties add, remove;
};

typedef struct DescribeClientQuotasResponse_EntryData quotas_entry;

/* ---- selecting the entity ---- */

static const struct part_type *find_entity_type(const char *plural)
{
    for (int i = 0; i < N_TYPES; i++)
        if (strcmp(plural, types[i].plural) == 0)
            return &types[i];
    return NULL;
}

/* Stores the values of --entity-name, and "" for each --entity-default, in `names`, and returns their number.
 * The first name belongs to the first --entity-type, and so on. The parsed flags have lost that order, so the
 * function looks at argv. */
static int read_entity_names(struct tool *t, const char **names)
{
    const struct flag_value *given = flag_list(&t->flags, "entity-name");
    int n = 0;
    int at = 0;

    for (int i = 0; i < t->argc && n < PARTS_MAX; i++) {
        if (strcmp(t->argv[i], "--entity-default") == 0)
            names[n++] = "";
        else if (strncmp(t->argv[i], "--entity-name", strlen("--entity-name")) == 0 && at < given->n)
            names[n++] = given->list[at++];
    }
    return n;
}

/* Reads the parts of the entity into `s`. Returns false if the flags name no user, client or IP address, or
 * after printing an error. */
static bool read_entity_flags(struct tool *t, struct client_configs *s)
{
    const struct flag_value *wanted = flag_list(&t->flags, "entity-type");
    const char *names[PARTS_MAX];
    int n_names = read_entity_names(t, names);

    for (int i = 0; i < wanted->n && s->n < PARTS_MAX; i++) {
        const struct part_type *type = find_entity_type(wanted->list[i]);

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

/* Reads the quotas of the entities that have exactly the parts in `s`. Returns NULL after printing an
 * error. */
static const struct DescribeClientQuotasResponse *quotas_read(struct tool *t, const struct client_configs *s)
{
    enum { EXACT, DEFAULT, SPECIFIED }; /* a part matches one name, only the default, or any name */
    struct DescribeClientQuotasRequest *in = session_request(t, API_DescribeClientQuotas);

    in->strict = true;
    PROTO_ARRAY_NEW(&t->arena, DescribeClientQuotasRequest_ComponentData, in->components, s->n);
    for (int i = 0; i < s->n; i++) {
        const char *name = s->parts[i].name;
        struct DescribeClientQuotasRequest_ComponentData *component = &in->components.v[i];

        *component = (struct DescribeClientQuotasRequest_ComponentData){
            .entity_type = SLICE(quota_entity_name(s->parts[i].type->type))};
        if (!name) {
            component->match_type = SPECIFIED;
        } else if (!*name) {
            component->match_type = DEFAULT;
        } else {
            component->match_type = EXACT;
            component->match = SLICE(name);
        }
    }
    const struct DescribeClientQuotasResponse *out =
        session_send(t, client_any(), API_DescribeClientQuotas, in);
    if (out && out->error_code) {
        tool_fail(t, "the quotas can't be read: %s", tool_error_text(t, out->error_code, out->error_message));
        return NULL;
    }
    return out;
}

/* Formats a number as Java prints a double, because Kafka's tool does: 1024.0, 1.048576E7. Java uses the
 * fewest digits that give the same number when they are parsed, and an exponent outside the range from 0.001
 * to 10 million. */
static const char *format_like_java_double(struct arena *a, double v)
{
    const bool scientific = v != 0 && (v < 1e-3 || v >= 1e7);
    const char *text = NULL;

    if (isnan(v))
        return "NaN";
    if (isinf(v))
        return v > 0 ? "Infinity" : "-Infinity";
    if (scientific) {
        for (int digits = 1; digits <= 17; digits++) {
            text = arena_printf(a, "%.*e", digits - 1, v);
            if (strtod(text, NULL) == v)
                break;
        }
        const char *e = strchr(text, 'e');
        return arena_printf(a, "%.*s%sE%d", (int)(e - text), text,
                            memchr(text, '.', (size_t)(e - text)) ? "" : ".0", atoi(e + 1));
    }
    for (int places = 1; places <= 20; places++) {
        text = arena_printf(a, "%.*f", places, v);
        if (strtod(text, NULL) == v)
            break;
    }
    return text;
}

/* Names the entity in Kafka's words and order, such as "user-principal 'alice', the default client-id". */
static const char *entity_text(struct tool *t, const quotas_entry *e)
{
    const char *text = "";

    for (int i = 0; i < N_TYPES; i++)
        each (part, e->entity) {
            const char *comma = *text ? ", " : "";

            if (!slice_eq(part->entity_type, SLICE(quota_entity_name(types[i].type))))
                continue;
            if (part->entity_name.p)
                text = arena_printf(&t->arena, "%s%s%s '%.*s'", text, comma, types[i].label,
                                    STR(part->entity_name));
            else
                text = arena_printf(&t->arena, "%s%sthe default %s", text, comma, types[i].label);
        }
    return text;
}

static void print_quota_row(struct tool *t, const quotas_entry *e)
{
    struct rows *r = &t->rows;

    row_begin(r, NULL);
    row_begin(r, "entity");
    each (part, e->entity) {
        enum quota_entity type;

        if (quota_entity_find(part->entity_type, &type))
            row_text(r, quota_entity_name(type), part->entity_name);
    }
    row_end(r);
    rows_printf(r, "Quota configs for %s are ", entity_text(t, e));
    rows_begin(r, "quotas", NULL);
    for (int i = 0; i < e->values.n; i++) {
        row_begin(r, NULL);
        row_text(r, "name", e->values.v[i].key);
        row_number(r, "value", e->values.v[i].value, 3);
        row_label(r, "value", "%s", format_like_java_double(&t->arena, e->values.v[i].value));
        row_print(r, i ? ", {name}={value}" : "{name}={value}");
        row_end(r);
    }
    rows_end(r);
    row_print(r, "\n");
    row_end(r);
}

static void clients_describe(struct tool *t, const struct client_configs *s)
{
    const struct entity_part *part = &s->parts[0];
    const bool has_passwords = s->n == 1 && part->type->type == QUOTA_USER && (!part->name || *part->name);

    if (flag_given(&t->flags, "scram") && !has_passwords)
        tool_usage(t, "--scram needs --user NAME, or --entity-type users and no other type");
    if (t->ended || !session_begin(t))
        return;
    if (flag_given(&t->flags, "scram")) {
        scram_users_describe(t, part->name);
        return;
    }
    const struct DescribeClientQuotasResponse *out = quotas_read(t, s);
    if (!out)
        return;
    rows_begin(&t->rows, NULL, NULL);
    each (entry, out->entries)
        print_quota_row(t, entry);
    rows_end(&t->rows);
    /* Text output goes on with the SCRAM credentials. JSON must stay one list, so it has them only with
     * --scram. */
    if (rows_are_text(&t->rows) && has_passwords)
        scram_users_describe(t, part->name);
}

/* ---- --alter ---- */

static bool is_quota_set(const struct DescribeClientQuotasResponse *now, const char *name)
{
    each (entry, now->entries)
        each (value, entry->values)
            if (slice_eq(value->key, SLICE(name)))
                return true;
    return false;
}

/* Sets and removes quotas. Removing a quota that isn't set is an error, but only a broker can tell that:
 * controllers don't describe quotas. */
static void quotas_alter(struct tool *t, const struct client_configs *s)
{
    const struct DescribeClientQuotasResponse *now = NULL;

    if (!session_begin(t))
        return;
    if (!t->to_controllers) {
        now = quotas_read(t, s);
        if (!now)
            return;
    }
    struct AlterClientQuotasRequest *in = session_request(t, API_AlterClientQuotas);
    in->validate_only = flag_given(&t->flags, "dry-run");
    PROTO_ARRAY_NEW(&t->arena, AlterClientQuotasRequest_EntryData, in->entries, 1);
    struct AlterClientQuotasRequest_EntryData *e = &in->entries.v[0];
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
        if (now && !is_quota_set(now, s->remove.v[i].name)) {
            tool_fail(t, "%s isn't set here, so it can't be deleted", s->remove.v[i].name);
            return;
        }
    }
    const struct AlterClientQuotasResponse *out =
        session_send(t, session_controller_route(t), API_AlterClientQuotas, in);
    if (out && out->entries.n && out->entries.v[0].error_code)
        tool_fail(t, "nothing was changed: %s",
                  tool_error_text(t, out->entries.v[0].error_code, out->entries.v[0].error_message));
    else if (out)
        configs_print_altered(t, s->parts[0].type->plural, s->parts[0].type->singular, s->parts[0].name,
                              s->add.n + s->remove.n);
}

static bool changes_passwords(const struct client_configs *s)
{
    const char *name = s->add.n ? s->add.v[0].name : s->remove.v[0].name;

    return strncmp(name, "SCRAM-", 6) == 0;
}

bool configs_handle_client_entities(struct tool *t)
{
    struct client_configs *s = &(struct client_configs){0};

    if (!read_entity_flags(t, s))
        return t->ended;
    if (!flag_given(&t->flags, "alter")) {
        clients_describe(t, s);
        return true;
    }
    for (int i = 0; i < s->n && !t->ended; i++)
        if (!s->parts[i].name)
            tool_usage(t, "--entity-type %s also needs --entity-name NAME or --entity-default",
                       s->parts[i].type->plural);
    if (!t->ended)
        configs_parse_changes(t, &s->add, &s->remove);
    if (t->ended)
        return true;
    if (s->n != 1 || s->parts[0].type->type != QUOTA_USER || !changes_passwords(s))
        quotas_alter(t, s);
    else if (flag_given(&t->flags, "dry-run"))
        tool_usage(
            t, "--dry-run isn't supported for passwords: the cluster can't check them without setting them");
    else
        scram_users_alter(t, s->parts[0].name, &s->add, &s->remove);
    return true;
}
