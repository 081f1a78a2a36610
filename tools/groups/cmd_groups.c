/* --list of `groups`, `consumer-groups`, `share-groups` and `streams-groups`: lists the groups of a
 * cluster. */
#include "base/text/text.h"
#include "tools/cli/commands.h"
#include "tools/groups/groups.h"

/* clang-format off */
const struct flag flags_groups[] = {
    {"list", 0, FLAG_BOOL, NULL, NULL, NULL, "list the groups; only kafka-groups.sh needs it"},
    {"group-type", 0, FLAG_TEXT, "TYPE", NULL, NULL, "only groups of this type: classic, consumer, share or streams"},
    {"protocol", 0, FLAG_TEXT, "NAME", NULL, NULL, "only groups of this protocol: consumer, connect, ..."},
    {"consumer", 0, FLAG_BOOL, NULL, NULL, NULL, "only groups of consumers, also those that only commit offsets"},
    {"share", 0, FLAG_BOOL, NULL, NULL, NULL, "only share groups"},
    {"streams", 0, FLAG_BOOL, NULL, NULL, NULL, "only streams groups"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

/* Group types, spelled as in Kafka's tools. */
static const char *const types[] = {"Classic", "Consumer", "Share", "Streams", NULL};

/* Returns the word of the list that equals `text` apart from case, or NULL if there is none. */
static const char *find_word_caseless(const char *const *words, struct slice text)
{
    while (*words && !slice_is_caseless(text, *words))
        words++;
    return *words;
}

static const char *name_or_unknown(const char *const *words, struct slice text)
{
    const char *word = find_word_caseless(words, text);

    return word ? word : "Unknown";
}

static void groups_print(struct rows *r, const listed_groups *g, const struct layout *layout)
{
    rows_begin(r, NULL, layout);
    each (group, *g) {
        row_begin(r, NULL);
        row_text(r, "group", group->group_id);
        row_str(r, "type", name_or_unknown(types, group->group_type));
        row_text(r, "protocol", group->protocol_type);
        row_text(r, "state", group->group_state.len ? group->group_state : SLICE("Unknown"));
        row_end(r);
    }
    rows_end(r);
}

/* ---- groups ---- */

static bool matches_group_filters(const struct tool *t, const listed_group *l)
{
    const char *type = flag_text(&t->flags, "group-type");
    const char *protocol = flag_text(&t->flags, "protocol");

    if (flag_given(&t->flags, "consumer"))
        return is_consumers_group(l);
    if (flag_given(&t->flags, "share"))
        type = "share";
    if (flag_given(&t->flags, "streams"))
        type = "streams";
    return (!type || slice_is_caseless(l->group_type, type)) &&
           (!protocol || slice_eq(l->protocol_type, SLICE(protocol)));
}

static void list_groups(struct tool *t)
{
    static const struct column columns[] = {
        COLUMN("GROUP", "{group}", 20), COLUMN("TYPE", "{type}"), COLUMN("PROTOCOL", "{protocol}"), {0}};
    listed_groups all, selected = {0};

    if (!groups_read_list(t, &(struct group_filter){0}, &all))
        return;
    each (group, all)
        if (matches_group_filters(t, group))
            *vector_add(session_arena(t), &selected) = *group;
    groups_print(&t->rows, &selected, &(struct layout){.columns = columns, .padding = PAD_EVEN});
}

void cmd_groups(struct tool *t)
{
    const char *type = flag_text(&t->flags, "group-type");
    int kinds = flag_given(&t->flags, "consumer") + flag_given(&t->flags, "share") +
                flag_given(&t->flags, "streams") + (type || flag_given(&t->flags, "protocol"));

    if (!flag_given(&t->flags, "list"))
        tool_usage(t, "groups needs --list");
    else if (kinds > 1)
        tool_usage(t, "--consumer, --share, --streams, and --group-type with --protocol can't be combined");
    else if (type && !find_word_caseless(types, SLICE(type)))
        tool_usage(t, "--group-type takes classic, consumer, share or streams, not \"%s\"", type);
    if (t->ended || !session_begin(t))
        return;
    do
        list_groups(t);
    while (session_should_repeat(t));
}

/* ---- consumer-groups, share-groups and streams-groups ---- */

/* Parses the value of --state or --type, a list of some of `words`, into *out and *n. The result is spelled
 * as in `words`. Returns false after printing an error. */
static bool filter_parse(struct tool *t, const char *flag, const char *const *words, struct slice **out,
                         int32_t *n)
{
    const char *text = flag_is_present(&t->flags, flag) ? flag_text(&t->flags, flag) : "";
    char *rest = arena_str(&t->arena, SLICE(text));
    char *one;

    *out = arena_array(&t->arena, **out, strlen(rest) + 1);
    while ((one = strsep(&rest, ", ")) && !t->ended) {
        const char *word = find_word_caseless(words, SLICE(one));

        if (word) {
            (*out)[(*n)++] = SLICE(word);
        } else if (*one) {
            const char *all = "";

            for (; *words; words++)
                all = arena_printf(&t->arena, "%s%s%s", all, *all ? ", " : "", *words);
            tool_usage(t, "--%s takes some of %s, not \"%s\"", flag, all, one);
        }
    }
    return !t->ended;
}

/* Lists the groups of the command's kind: only their names, or a table with --type or --state. The widths are
 * those of Kafka's tools, of which kafka-consumer-groups.sh has the wider columns. */
static void list_groups_of_command(struct tool *t, const struct group_filter *filter)
{
    const bool wide = is_consumer_command(t);
    const bool type = flag_is_present(&t->flags, "type");
    const bool state = flag_given(&t->flags, "state");
    struct column columns[] = {COLUMN("GROUP", "{group}", wide ? 25 : 15),
                               COLUMN("TYPE", "{type}", 20, .hidden = !type),
                               COLUMN("STATE", "{state}", wide ? 20 : 0, .hidden = !state),
                               {0}};
    const struct layout table = {.columns = columns, .padding = PAD_WIDTHS};
    const struct layout names = {.line = "{group}\n"};
    listed_groups all, selected = {0};

    if (!groups_read_list(t, filter, &all))
        return;
    each (group, all) {
        if (!is_group_of_command(t, group))
            continue;
        *vector_add(session_arena(t), &selected) = *group;
        if (wide)
            columns[0].width = max(columns[0].width, (int)group->group_id.len + 10);
    }
    groups_print(&t->rows, &selected, type || state ? &table : &names);
}

void groups_run_list(struct tool *t)
{
    struct group_filter filter = {0};

    if (!filter_parse(t, "state", group_kind(t)->states, &filter.states, &filter.n_states) ||
        !filter_parse(t, "type", types, &filter.types, &filter.n_types) || !session_begin(t))
        return;
    do
        list_groups_of_command(t, &filter);
    while (session_should_repeat(t));
}
