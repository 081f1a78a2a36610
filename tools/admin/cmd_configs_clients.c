/* `weir configs` for users, clients and IP addresses: their quotas, and the passwords of users. Also
 * `weir quotas`, which does the same for quotas with fewer words. */
#include "base/check.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "metadata/quota.h"
#include "proto/schema/AlterClientQuotas.h"
#include "proto/schema/DescribeClientQuotas.h"
#include "tools/admin/cmd_configs.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/scram_users.h"
#include "tools/client/session.h"
#include <ctype.h>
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

/* Asks for the quotas of the entities that have the parts in `s`; if `is_strict`, they must have no others. */
static const struct client_call *quotas_ask(struct tool *t, const struct client_configs *s, bool is_strict)
{
    enum { EXACT, DEFAULT, SPECIFIED }; /* a part matches one name, only the default, or any name */
    struct DescribeClientQuotasRequest *in = session_request(t, API_DescribeClientQuotas);

    in->strict = is_strict;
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
    return session_try(t, client_any(), API_DescribeClientQuotas, in);
}

/* Like quotas_ask(), but returns the response, or NULL after printing an error. */
static const struct DescribeClientQuotasResponse *quotas_read(struct tool *t, const struct client_configs *s,
                                                              bool is_strict)
{
    const struct DescribeClientQuotasResponse *out = tool_response_or_fail(t, quotas_ask(t, s, is_strict));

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

static void add_entity_field(struct rows *r, const quotas_entry *e)
{
    enum quota_entity type;

    row_begin(r, "entity");
    each (part, e->entity)
        if (quota_entity_find(part->entity_type, &type))
            row_text(r, quota_entity_name(type), part->entity_name);
    row_end(r);
}

static void print_quota_row(struct tool *t, const quotas_entry *e)
{
    struct rows *r = &t->rows;

    row_begin(r, NULL);
    add_entity_field(r, e);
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
    const struct DescribeClientQuotasResponse *out = quotas_read(t, s, true);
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

/* Adds each quota in `now` to s->remove. Returns false after printing an error. */
static bool remove_all_quotas(struct tool *t, struct client_configs *s,
                              const struct DescribeClientQuotasResponse *now)
{
    each (entry, now->entries)
        each (value, entry->values)
            vector_add(&t->arena, &s->remove)->name = arena_str(&t->arena, value->key);
    if (s->remove.n == 0)
        tool_fail(t, "no quota is set here, so none can be deleted; `weir quotas` lists all quotas");
    return !t->ended;
}

/* Sets and removes quotas. Removing a quota that isn't set is an error, but only a broker can tell that:
 * controllers don't describe quotas. If `s` has no change, all quotas of the entity are removed. */
static void quotas_alter(struct tool *t, struct client_configs *s)
{
    const struct DescribeClientQuotasResponse *now = NULL;

    if (!session_begin(t))
        return;
    if (!t->to_controllers) {
        now = quotas_read(t, s, true);
        if (!now)
            return;
        if (s->add.n + s->remove.n == 0 && !remove_all_quotas(t, s, now))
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

/* ---- weir quotas ---- */

/* clang-format off */
const struct flag flags_quotas[] = {
    {"list", 0, FLAG_BOOL, NULL, NULL, NULL, "list all quotas, or those of the named user, client id or address"},
    {"set", 0, FLAG_BOOL, NULL, NULL, NULL, "set quotas, each for one broker and one second: " QUOTA_PRODUCE " and " QUOTA_FETCH " (such as 10MB), " QUOTA_REQUESTS ", " QUOTA_MUTATIONS "; for an address, " QUOTA_CONNECTS},
    {"delete", 0, FLAG_BOOL, NULL, NULL, NULL, "delete the named quotas, or else all quotas of the user, client id or address"},
    {"user", 0, FLAG_LIST, "NAME", NULL, NULL, "a user; the quotas may follow the name"},
    {"user-defaults", 0, FLAG_BOOL, NULL, NULL, NULL, "each user who has no such quota"},
    {"client", 0, FLAG_TEXT, "NAME", NULL, NULL, "a client id; together with a user, only that user's clients"},
    {"client-defaults", 0, FLAG_BOOL, NULL, NULL, NULL, "each client id that has no such quota"},
    {"ip", 0, FLAG_TEXT, "ADDRESS", NULL, NULL, "an IP address"},
    {"ip-defaults", 0, FLAG_BOOL, NULL, NULL, NULL, "each address that has no such quota"},
    FLAG_DRY_RUN,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

static const char *const quota_names[QUOTAS_OF_ENTITY_MAX] = {QUOTA_PRODUCE, QUOTA_FETCH, QUOTA_REQUESTS,
                                                              QUOTA_MUTATIONS, QUOTA_CONNECTS};

static bool is_byte_rate(struct slice quota)
{
    return slice_is(quota, QUOTA_PRODUCE) || slice_is(quota, QUOTA_FETCH);
}

struct quota_line {
    const quotas_entry *entry;
    const struct DescribeClientQuotasResponse_ValueData *value;
    const char *order;
};

static int compare_quota_lines(const void *a, const void *b)
{
    return strcmp(((const struct quota_line *)a)->order, ((const struct quota_line *)b)->order);
}

static void print_quota_line(struct tool *t, const struct quota_line *line)
{
    struct rows *r = &t->rows;
    const double value = line->value->value;
    const bool has_unit =
        screen_is_terminal(t) && is_byte_rate(line->value->key) && value >= 0 && value < 1e18;

    row_begin(r, NULL);
    add_entity_field(r, line->entry);
    for (int i = 0; i < N_TYPES; i++) {
        struct slice name = SLICE("-");

        each (part, line->entry->entity)
            if (slice_is(part->entity_type, quota_entity_name(types[i].type)))
                name = part->entity_name.p ? part->entity_name : SLICE("(default)");
        row_label(r, types[i].plural, "%.*s", STR(name));
    }
    row_text(r, "name", line->value->key);
    row_number(r, "value", value, 3);
    if (has_unit)
        row_label(r, "value", "%s/s", text_of_bytes(&t->arena, (int64_t)value));
    else
        row_label(r, "value", "%.15g", value);
    row_end(r);
}

/* Prints a table with a line for each quota, and returns the number of lines. */
static int print_quota_table(struct tool *t, const char *key, const struct DescribeClientQuotasResponse *out)
{
    static const struct column columns[] = {
        COLUMN("USER", "{users}"), COLUMN("CLIENT-ID", "{clients}"), COLUMN("ADDRESS", "{ips}"),
        COLUMN("QUOTA", "{name}"), COLUMN("VALUE", "{value}"),       {0},
    };
    static const struct layout layout = {.columns = columns, .empty = "No quotas.\n"};
    VECTOR(struct quota_line) lines = {0};

    each (entry, out->entries)
        each (value, entry->values)
            *vector_add(&t->arena, &lines) = (struct quota_line){
                entry, value, arena_printf(&t->arena, "%s\n%.*s", entity_text(t, entry), STR(value->key))};
    if (lines.n > 0)
        qsort(lines.v, (size_t)lines.n, sizeof(*lines.v), compare_quota_lines);
    rows_begin(&t->rows, key, &layout);
    each (line, lines)
        print_quota_line(t, line);
    rows_end(&t->rows);
    return lines.n;
}

int quotas_print_of_user(struct tool *t, const char *user)
{
    const struct client_configs s = {.parts = {{.type = find_entity_type("users"), .name = user}}, .n = 1};

    ASSERT(s.parts[0].type);
    const struct client_call *call = quotas_ask(t, &s, false);
    const struct DescribeClientQuotasResponse *out = call->out;

    if (!call->err && !out->error_code)
        return print_quota_table(t, "quotas", out);
    tool_warn(t, "The quotas can't be read: %s",
              call->err ? tool_call_error_text(t, call)
                        : tool_error_text(t, out->error_code, out->error_message));
    return 0;
}

/* Turns a value such as 10MB or 1.5GiB/s into bytes. Returns NULL after printing an error. */
static const char *convert_byte_rate(struct tool *t, const char *text)
{
    static const struct {
        const char *name;
        double bytes;
    } units[] = {{"B", 1},    {"KB", 1e3},      {"kB", 1e3},      {"MB", 1e6},
                 {"GB", 1e9}, {"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}};
    char *end;
    const double number = strtod(text, &end);
    const bool ends_with_second = strcmp(end + strcspn(end, "/"), "/s") == 0;
    const struct slice unit = slice_trim(slice_of(end, ends_with_second ? strcspn(end, "/") : strlen(end)));

    for (size_t i = 0; end != text && i < sizeof(units) / sizeof(units[0]); i++)
        if (slice_is(unit, units[i].name))
            return arena_printf(&t->arena, "%.0f", number * units[i].bytes);
    if (end != text && !*end)
        return text;
    tool_usage(
        t, "\"%s\" is no rate of bytes; write a number, with or without a unit: KB, MB, GB, KiB, MiB or GiB",
        text);
    return NULL;
}

/* Adds QUOTA=VALUE to s->add, or QUOTA to s->remove. */
static void add_quota_word(struct tool *t, struct client_configs *s, const char *word)
{
    struct property quota = {.name = word};
    const bool has_value = property_split(&t->arena, word, &quota);
    const char *near = closest_spelling(quota.name, quota_names, QUOTAS_OF_ENTITY_MAX);

    if (flag_given(&t->flags, "list"))
        tool_usage(t, "\"%s\" is an unexpected argument; `weir quotas set` and `delete` change quotas", word);
    else if (!near)
        tool_usage(t,
                   "there is no quota \"%s\"; the quotas are " QUOTA_PRODUCE ", " QUOTA_FETCH
                   ", " QUOTA_REQUESTS ", " QUOTA_MUTATIONS " and " QUOTA_CONNECTS,
                   quota.name);
    else if (strcmp(near, quota.name) != 0)
        tool_usage(t, "there is no quota \"%s\"; did you mean %s?", quota.name, near);
    else if (has_value != flag_given(&t->flags, "set"))
        tool_usage(t, "set takes %s=VALUE, and delete takes only the name %s", near, near);
    if (!t->ended && has_value && is_byte_rate(SLICE(quota.name)))
        quota.value = convert_byte_rate(t, quota.value);
    *vector_add(&t->arena, has_value ? &s->add : &s->remove) = quota;
}

/* Returns false if the word is meant as a quota. The name from a certificate, such as CN=app, is a user. */
static bool is_user_name(const char *word)
{
    for (int i = 0; i < QUOTAS_OF_ENTITY_MAX; i++)
        if (strcmp(word, quota_names[i]) == 0)
            return false;
    return !strchr(word, '=') || isupper((unsigned char)*word);
}

/* Returns true for the words by which people try to set a quota for everybody. A cluster takes each for a name. */
static bool is_meant_as_default(const char *name)
{
    return strcmp(name, "*") == 0 || strcmp(name, "default") == 0 || strcmp(name, "<default>") == 0 ||
           strcmp(name, "(default)") == 0;
}

/* Reads the entity and the quotas into `s`. Returns false after printing an error. */
static bool read_quota_arguments(struct tool *t, struct client_configs *s)
{
    const struct flag_value *words = flag_list(&t->flags, "user");
    const char *user = words->n > 0 && is_user_name(words->list[0]) ? words->list[0] : NULL;

    for (int i = 0; i < N_TYPES && !t->ended; i++) {
        const char *name = types[i].type == QUOTA_USER ? user : flag_text(&t->flags, types[i].named);
        const bool is_default = flag_given(&t->flags, types[i].defaults);

        if (name && is_default)
            tool_usage(t, "give either \"%s\" or --%s, not both", name, types[i].defaults);
        else if (name && !*name) /* An unset variable of a script must not change the default. */
            tool_usage(t, "the name of the %s is empty", types[i].singular);
        else if (name && is_meant_as_default(name) && flag_given(&t->flags, "set"))
            tool_usage(t,
                       "\"%s\" would limit only the %s of that very name; to limit each %s, give --%s. `weir "
                       "configs` takes any name",
                       name, types[i].singular, types[i].singular, types[i].defaults);
        else if (name || is_default)
            s->parts[s->n++] = (struct entity_part){.type = &types[i], .name = name ?: ""};
    }
    if (user && slice_starts_with(SLICE(user), "User:") && flag_given(&t->flags, "set"))
        tool_usage(t, "only ACLs write User: before a name; did you mean %s?", user + strlen("User:"));
    for (int i = user ? 1 : 0; i < words->n && !t->ended; i++)
        add_quota_word(t, s, words->list[i]);
    return !t->ended;
}

void cmd_quotas(struct tool *t)
{
    const bool lists = flag_given(&t->flags, "list"), sets = flag_given(&t->flags, "set");
    struct client_configs *s = &(struct client_configs){0};

    if (lists + sets + flag_given(&t->flags, "delete") != 1)
        tool_usage(t, "quotas needs one of list, set and delete");
    if (t->ended || !read_quota_arguments(t, s))
        return;
    if (!lists && s->n == 0) {
        tool_usage(t, "name a user, or give --client, --ip or --user-defaults");
    } else if (sets && s->add.n == 0) {
        tool_usage(t, "set needs a quota, as in `weir quotas set alice " QUOTA_PRODUCE "=10MB`");
    } else if (!lists) {
        quotas_alter(t, s);
    } else if (session_begin(t)) {
        const struct DescribeClientQuotasResponse *out = quotas_read(t, s, false);

        if (out)
            (void)print_quota_table(t, NULL, out);
    }
}
