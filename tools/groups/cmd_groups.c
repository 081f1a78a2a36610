/* `weir groups --list` and `weir consumer-groups --list`: list the groups of a cluster. */
#include "base/text.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/groups/groups.h"

/* clang-format off */
const struct flag flags_groups[] = {
    {"list", 0, FLAG_BOOL, NULL, NULL, NULL, "list the groups; needed for compatibility"},
    {"group-type", 0, FLAG_TEXT, "TYPE", NULL, NULL, "only groups of this type: classic, consumer, share or streams"},
    {"protocol", 0, FLAG_TEXT, "NAME", NULL, NULL, "only groups of this protocol: consumer, connect, ..."},
    {"consumer", 0, FLAG_BOOL, NULL, NULL, NULL, "only groups of consumers, also those that only commit offsets"},
    {"share", 0, FLAG_BOOL, NULL, NULL, NULL, "only share groups"},
    {"streams", 0, FLAG_BOOL, NULL, NULL, NULL, "only streams groups"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

/* As Kafka's tools write them. */
static const char *const types[] = {"Classic", "Consumer", "Share", "Streams", NULL};
static const char *const states[] = {"PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty",
                                     "Assigning",          "Reconciling",         NULL};

/* Finds the word in the list, whatever its case. NULL: it isn't there. */
static const char *word_of(const char *const *words, struct slice text)
{
    while (*words && !slice_is_caseless(text, *words))
        words++;
    return *words;
}

static const char *known(const char *const *words, struct slice text)
{
    const char *word = word_of(words, text);

    return word ? word : "Unknown";
}

static void list_json(struct tool *t)
{
    const struct groups *g = t->state;
    struct json j = tool_json(t);

    json_open(&j, NULL, '[');
    for (int i = 0; i < g->n_listed; i++) {
        json_open(&j, NULL, '{');
        json_text(&j, "group", g->listed[i].group_id);
        json_str(&j, "type", known(types, g->listed[i].group_type));
        json_text(&j, "protocol", g->listed[i].protocol_type);
        json_str(&j, "state", known(states, g->listed[i].group_state));
        json_close(&j, '}');
    }
    json_close(&j, ']');
    bytes_printf(&t->out, "\n");
}

static void text_cell(struct table *table, struct slice text)
{
    table_cell(table, "%.*s", (int)text.len, text.p);
}

/* ---- groups ---- */

static bool is_shown(const struct tool *t, const listed_group *l)
{
    const char *type = flag_text(&t->flags, "group-type"), *protocol = flag_text(&t->flags, "protocol");

    if (flag_given(&t->flags, "consumer"))
        return is_consumers_group(l);
    if (flag_given(&t->flags, "share"))
        type = "share";
    if (flag_given(&t->flags, "streams"))
        type = "streams";
    return (!type || slice_is_caseless(l->group_type, type)) &&
           (!protocol || slice_eq(l->protocol_type, SLICE(protocol)));
}

static void all_print(struct tool *t)
{
    struct groups *g = t->state;
    struct table table;
    int n = 0;

    if (!groups_listed(t))
        return;
    for (int i = 0; i < g->n_listed; i++)
        if (is_shown(t, &g->listed[i]))
            g->listed[n++] = g->listed[i];
    g->n_listed = n;
    if (t->json) {
        list_json(t);
        return;
    }
    table_init(&table, t->heap, 3);
    table_cell(&table, "GROUP");
    table_cell(&table, "TYPE");
    table_cell(&table, "PROTOCOL");
    for (int i = 0; i < n; i++) {
        text_cell(&table, g->listed[i].group_id);
        table_cell(&table, "%s", known(types, g->listed[i].group_type));
        text_cell(&table, g->listed[i].protocol_type);
    }
    if (screen_shown(t))
        screen_table(t, &table);
    else
        table_print_even(&table, 20, &t->out);
    table_drop(&table);
}

void cmd_groups(struct tool *t)
{
    static const tool_step steps[] = {STEPS_LIST, all_print, NULL};
    const char *type = flag_text(&t->flags, "group-type");
    int kinds = flag_given(&t->flags, "consumer") + flag_given(&t->flags, "share") +
                flag_given(&t->flags, "streams") + (type || flag_given(&t->flags, "protocol"));

    t->state = arena_alloc(&t->arena, sizeof(struct groups));
    if (!flag_given(&t->flags, "list"))
        tool_usage(t, "groups does what? --list");
    else if (kinds > 1)
        tool_usage(t, "--consumer, --share, --streams, and --group-type with --protocol can't be combined");
    else if (type && !word_of(types, SLICE(type)))
        tool_usage(t, "--group-type takes classic, consumer, share or streams, not \"%s\"", type);
    else
        tool_steps(t, steps);
}

/* ---- consumer-groups --list ---- */

static bool filter_parse(struct tool *t, const char *flag, const char *const *words, struct slice **out,
                         int32_t *n)
{
    const char *text = flag_text(&t->flags, flag);
    char *rest = arena_str(&t->arena, SLICE(flag_given(&t->flags, flag) ? text : "")), *one;

    *out = arena_alloc(&t->arena, (strlen(rest) + 1) * sizeof(**out));
    while ((one = strsep(&rest, ", ")) && !t->ended) {
        const char *word = word_of(words, SLICE(one)), *all = "";

        if (word) {
            (*out)[(*n)++] = SLICE(word);
        } else if (*one) {
            for (; *words; words++)
                all = arena_printf(&t->arena, "%s%s%s", all, *all ? ", " : "", *words);
            tool_usage(t, "--%s takes some of %s, not \"%s\"", flag, all, one);
        }
    }
    return !t->ended;
}

static void list_print(struct tool *t)
{
    const struct groups *g = t->state;
    bool type = flag_given(&t->flags, "type"), state = flag_given(&t->flags, "state");
    int widths[3] = {25, 20, 20};
    struct table table;

    table_init(&table, t->heap, 1 + type + state);
    if (type || state) {
        table_cell(&table, "GROUP");
        if (type)
            table_cell(&table, "TYPE");
        if (state)
            table_cell(&table, "STATE");
    } else {
        widths[0] = 0;
    }
    for (int i = 0; i < g->n_listed; i++) {
        if (widths[0] && (int)g->listed[i].group_id.len + 10 > widths[0])
            widths[0] = (int)g->listed[i].group_id.len + 10;
        text_cell(&table, g->listed[i].group_id);
        if (type)
            table_cell(&table, "%s", known(types, g->listed[i].group_type));
        if (state)
            table_cell(&table, "%s", known(states, g->listed[i].group_state));
    }
    screen_table_wide(t, &table, widths);
    table_drop(&table);
}

static void consumers_print(struct tool *t)
{
    struct groups *g = t->state;
    int n = 0;

    if (!groups_listed(t))
        return;
    for (int i = 0; i < g->n_listed; i++)
        if (is_consumers_group(&g->listed[i]))
            g->listed[n++] = g->listed[i];
    g->n_listed = n;
    if (t->json)
        list_json(t);
    else
        list_print(t);
}

void consumer_groups_list(struct tool *t)
{
    static const tool_step steps[] = {STEPS_LIST, consumers_print, NULL};
    struct groups *g = t->state;

    if (filter_parse(t, "state", states, &g->states, &g->n_states) &&
        filter_parse(t, "type", types, &g->types, &g->n_types))
        tool_steps(t, steps);
}
