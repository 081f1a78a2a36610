/* consumer-groups: flags, --delete, --delete-offsets and --validate-regex. The other actions are in cmd_groups.c (--list),
 * cmd_groups_describe.c (--describe, --watch) and cmd_groups_reset.c. */
#include "base/regex.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/groups/groups.h"

/* clang-format off */
const struct flag flags_consumer_groups[] = {
    {"list", 0, FLAG_BOOL, NULL, NULL, NULL, "the names of all consumer groups"},
    {"describe", 0, FLAG_BOOL, NULL, NULL, NULL, "offsets and lag of groups; or --members, or --state"},
    {"watch", 0, FLAG_BOOL, NULL, NULL, NULL, "show the lag of groups every second, until Ctrl-C"},
    {"reset-offsets", 0, FLAG_BOOL, NULL, NULL, NULL, "move the committed offsets of groups without members; --to-..., --shift-by, --by-duration or --from-file say where to"},
    {"delete", 0, FLAG_BOOL, NULL, NULL, NULL, "delete groups without members, with their committed offsets"},
    {"delete-offsets", 0, FLAG_BOOL, NULL, NULL, NULL, "delete the committed offsets of a group in some topics"},
    {"validate-regex", 0, FLAG_TEXT, "REGEX", NULL, NULL, "check whether consumers can subscribe with this regular expression"},
    {"group", 0, FLAG_LIST, "NAME", NULL, NULL, "the name of a group; may be repeated"},
    {"all-groups", 0, FLAG_BOOL, NULL, NULL, NULL, "all consumer groups"},
    {"topic", 0, FLAG_LIST, "NAME[:0,1,...]", NULL, NULL, "with --reset-offsets and --delete-offsets: a topic, or some of its partitions; may be repeated"},
    {"all-topics", 0, FLAG_BOOL, NULL, NULL, NULL, "with --reset-offsets: all partitions with a committed offset"},
    {"offsets", 0, FLAG_BOOL, NULL, NULL, NULL, "with --describe: offsets and lag (the default)"},
    {"members", 0, FLAG_BOOL, NULL, NULL, NULL, "with --describe: the members of groups"},
    {"state", 0, FLAG_MAYBE, "STATE,...", "", NULL, "with --describe: the state of groups. With --list: show it too, or list only groups in these states"},
    {"type", 0, FLAG_MAYBE, "TYPE,...", "", NULL, "with --list: show the type too, or list only groups of these types: classic, consumer"},
    {"verbose", 0, FLAG_BOOL, NULL, NULL, NULL, "with --describe: epochs and assignments too"},
    {"to-earliest", 0, FLAG_BOOL, NULL, NULL, NULL, "to the first record"},
    {"to-latest", 0, FLAG_BOOL, NULL, NULL, NULL, "to the end of the log"},
    {"to-current", 0, FLAG_BOOL, NULL, NULL, NULL, "to the committed offset; to the end of the log where there is none"},
    {"to-offset", 0, FLAG_NUMBER, "OFFSET", NULL, NULL, "to this offset"},
    {"shift-by", 0, FLAG_NUMBER, "N", NULL, NULL, "forward by N offsets; backward if N is negative"},
    {"to-datetime", 0, FLAG_TEXT, "YYYY-MM-DDThh:mm:ss.sss", NULL, NULL, "to the first record from this time on; UTC, unless a zone such as +02:00 follows"},
    {"by-duration", 0, FLAG_TEXT, "PnDTnHnMnS", NULL, NULL, "to the first record that isn't older than this: PT1H30M"},
    {"from-file", 0, FLAG_TEXT, "FILE", NULL, NULL, "to the offsets in a file that --export has written"},
    {"dry-run", 0, FLAG_BOOL, NULL, NULL, NULL, "only show the new offsets (the default)"},
    {"execute", 0, FLAG_BOOL, NULL, NULL, NULL, "commit the new offsets"},
    {"export", 0, FLAG_BOOL, NULL, NULL, NULL, "print the new offsets as CSV, for --from-file"},
    FLAG_YES,
    {"timeout", 0, FLAG_NUMBER, "MS", "30000", NULL, "how long to wait for the cluster"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

/* ---- delete ---- */

static void delete_ask(struct tool *t)
{
    const struct groups *g = t->state;

    if (!groups_located(t) || !screen_confirm(t, "The groups will be deleted with their committed offsets."))
        return;
    for (int i = 0; i < g->n_coordinators; i++) {
        struct coordinator *c = &g->coordinators[i];
        struct DeleteGroupsRequest *in = tool_request(t, API_DeleteGroups);

        in->groups_names.v = c->ids;
        in->groups_names.n = c->n;
        c->deleted = tool_ask(t, client_node(c->node), API_DeleteGroups, in);
    }
}

static const char *delete_error(struct tool *t, int16_t code)
{
    switch (err_of_wire(code)) {
    case E_NON_EMPTY_GROUP:
        return "it has members; stop its consumers first";
    case E_GROUP_ID_NOT_FOUND:
        return "there is no such group; `weir consumer-groups --list` shows all groups";
    default:
        return tool_error(t, code, SLICE_NULL);
    }
}

static void delete_print(struct tool *t)
{
    const struct groups *g = t->state;
    struct bytes done;
    struct json j = tool_json(t);

    bytes_init(&done, t->arena.heap);
    if (t->json)
        json_open(&j, NULL, '[');
    for (int i = 0; i < g->n_coordinators; i++) {
        const struct DeleteGroupsResponse *out = tool_answer(t, g->coordinators[i].deleted);

        for (int k = 0; out && k < out->results.n; k++) {
            const struct DeleteGroupsResponse_DeletableGroupResult *r = &out->results.v[k];

            if (r->error_code)
                tool_fail(t, "group %.*s wasn't deleted: %s", (int)r->group_id.len, r->group_id.p,
                          delete_error(t, r->error_code));
            else if (t->json)
                json_text(&j, NULL, r->group_id);
            else
                bytes_printf(&done, "%s%.*s", done.len ? ", " : "", (int)r->group_id.len, r->group_id.p);
        }
    }
    if (t->json) {
        json_close(&j, ']');
        bytes_printf(&t->out, "\n");
    } else if (done.len) {
        bytes_printf(&t->out, "Deletion of requested consumer groups ('%.*s') was successful.\n",
                     (int)done.len, done.p);
    }
    bytes_drop(&done);
}

/* ---- delete-offsets ---- */

struct offset_deletion {
    struct positions typed, at;
    struct client_call *topics, *call;
};

static void topics_ask(struct tool *t)
{
    struct groups *g = t->state;

    g->deletion->topics = positions_topics(t, &g->deletion->typed);
}

static void offset_delete_ask(struct tool *t)
{
    struct groups *g = t->state;
    struct offset_deletion *f = g->deletion;
    const struct MetadataResponse *m = tool_answer(t, f->topics);
    struct OffsetDeleteRequest *in;
    struct OffsetDeleteRequest_OffsetDeleteRequestTopic *topic = NULL;

    if (!m || !groups_located(t))
        return;
    f->at = positions_expand(t, &f->typed, m);
    in = tool_request(t, API_OffsetDelete);
    in->group_id = g->v[0].id;
    PROTO_ARRAY_NEW(&t->arena, OffsetDeleteRequest_OffsetDeleteRequestTopic, in->topics, f->at.n);
    in->topics.n = 0;
    for (int i = 0; i < f->at.n; i++) {
        if (f->at.v[i].partition < 0)
            continue;
        if (!topic || !slice_eq(topic->name, f->at.v[i].topic)) {
            topic = &in->topics.v[in->topics.n++];
            topic->name = f->at.v[i].topic;
            PROTO_ARRAY_NEW(&t->arena, OffsetDeleteRequest_OffsetDeleteRequestPartition, topic->partitions,
                            f->at.n - i);
            topic->partitions.n = 0;
        }
        topic->partitions.v[topic->partitions.n++].partition_index = f->at.v[i].partition;
    }
    f->call = tool_ask(t, client_node(g->v[0].coordinator->node_id), API_OffsetDelete, in);
}

/* Why a partition's offset wasn't deleted. NULL: it was. */
static const char *offset_delete_error(struct tool *t, const struct OffsetDeleteResponse *out,
                                       const struct position *p)
{
    for (int i = 0; i < out->topics.n; i++)
        for (int k = 0; slice_eq(out->topics.v[i].name, p->topic) && k < out->topics.v[i].partitions.n; k++) {
            int16_t code = out->topics.v[i].partitions.v[k].error_code;

            if (out->topics.v[i].partitions.v[k].partition_index != p->partition)
                continue;
            if (err_of_wire(code) == E_GROUP_SUBSCRIBED_TO_TOPIC)
                return "the group consumes this topic; stop its consumers first";
            return code ? tool_error(t, code, SLICE_NULL) : NULL;
        }
    return "there is no such topic";
}

static void offset_delete_print(struct tool *t)
{
    static const int widths[] = {15, 10, 15};
    const struct groups *g = t->state;
    const struct offset_deletion *f = g->deletion;
    const struct OffsetDeleteResponse *out = tool_answer(t, f->call);
    struct table table;
    struct json j = tool_json(t);
    int failed = 0;

    if (!out || coordinator_retry(t, out->error_code))
        return;
    if (out->error_code) {
        tool_fail(t, "no offset of group %s was deleted: %s", g->names->list[0],
                  delete_error(t, out->error_code));
        return;
    }
    table_init(&table, t->heap, 3);
    table_cell(&table, "TOPIC");
    table_cell(&table, "PARTITION");
    table_cell(&table, "STATUS");
    if (t->json)
        json_open(&j, NULL, '[');
    for (int i = 0; i < f->at.n; i++) {
        const struct position *p = &f->at.v[i];
        const char *why = offset_delete_error(t, out, p);

        failed += why != NULL;
        if (t->json) {
            json_open(&j, NULL, '{');
            json_text(&j, "topic", p->topic);
            json_int(&j, "partition", p->partition);
            json_str(&j, "error", why);
            json_close(&j, '}');
        }
        table_cell(&table, "%.*s", (int)p->topic.len, p->topic.p);
        table_cell(&table, p->partition < 0 ? "-" : "%d", p->partition);
        table_cell(&table, "%s%s", why ? "Error: " : "Successful", why ? why : "");
    }
    if (t->json) {
        json_close(&j, ']');
        bytes_printf(&t->out, "\n");
    } else {
        if (!failed)
            bytes_printf(&t->out, "Request succeeded for deleting offsets from group %s.\n",
                         g->names->list[0]);
        bytes_printf(&t->out, "\n");
        screen_table_wide(t, &table, widths);
    }
    table_drop(&table);
    if (failed)
        tool_fail(t, "%d of %d offsets weren't deleted", failed, f->at.n);
}

static void offsets_delete(struct tool *t)
{
    static const tool_step steps[] = {STEPS_LOCATE, topics_ask, offset_delete_ask, offset_delete_print, NULL};
    struct groups *g = t->state;

    g->deletion = arena_alloc(&t->arena, sizeof(*g->deletion));
    if (g->names->n != 1 || !flag_given(&t->flags, "topic"))
        tool_usage(t, "--delete-offsets takes one --group NAME, and --topic NAME or NAME:0,1");
    else if (positions_parse(t, flag_list(&t->flags, "topic"), &g->deletion->typed))
        tool_steps(t, steps);
}

/* ---- Arguments ---- */

static void regex_validate(struct tool *t)
{
    const char *text = flag_text(&t->flags, "validate-regex");

    if (!regex_is_valid(t->heap, SLICE(text), REGEX_RE2)) {
        tool_fail(t, "`%s` is not a valid regular expression; subscriptions use RE2's syntax", text);
        return;
    }
    bytes_printf(&t->out, "The regular expression `%s` is valid.\n", text);
}

static void groups_delete(struct tool *t)
{
    static const tool_step steps[] = {STEPS_LOCATE, delete_ask, delete_print, NULL};

    tool_steps(t, steps);
}

enum { LIST = 1, DESCRIBE = 2, RESET = 4, DELETE = 8, DELETE_OFFSETS = 16, REGEX = 32 };

static const struct action {
    const char *flag;
    int bit;
    void (*run)(struct tool *t);
} actions[] = {{"list", LIST, consumer_groups_list},
               {"describe", DESCRIBE, consumer_groups_describe},
               {"watch", DESCRIBE, consumer_groups_describe},
               {"reset-offsets", RESET, consumer_groups_reset},
               {"delete", DELETE, groups_delete},
               {"delete-offsets", DELETE_OFFSETS, offsets_delete},
               {"validate-regex", REGEX, regex_validate}};

/* Flags that only some actions take. */
static const struct {
    const char *flag;
    int actions;
} flag_actions[] = {{"group", DESCRIBE | RESET | DELETE | DELETE_OFFSETS},
                    {"all-groups", DESCRIBE | RESET | DELETE},
                    {"topic", RESET | DELETE_OFFSETS},
                    {"all-topics", RESET},
                    {"offsets", DESCRIBE},
                    {"members", DESCRIBE},
                    {"state", LIST | DESCRIBE},
                    {"type", LIST},
                    {"verbose", DESCRIBE},
                    {"dry-run", RESET},
                    {"execute", RESET},
                    {"export", RESET}};

static const struct action *action_find(struct tool *t)
{
    const struct action *found = NULL;
    bool several = false;

    for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++)
        if (flag_given(&t->flags, actions[i].flag)) {
            several = several || (found && found->bit != actions[i].bit);
            found = &actions[i];
        }
    if (!found || several) {
        tool_usage(t, "consumer-groups needs one of --list, --describe, --watch, --reset-offsets, --delete, "
                      "--delete-offsets and --validate-regex");
        return NULL;
    }
    for (size_t i = 0; i < sizeof(flag_actions) / sizeof(flag_actions[0]); i++)
        if (flag_given(&t->flags, flag_actions[i].flag) && !(flag_actions[i].actions & found->bit)) {
            tool_usage(t, "--%s can't be combined with --%s", flag_actions[i].flag, found->flag);
            return NULL;
        }
    return found;
}

void cmd_consumer_groups(struct tool *t)
{
    struct groups *g = t->state = arena_alloc(&t->arena, sizeof(*g));
    const struct action *action = action_find(t);
    int64_t timeout = flag_number(&t->flags, "timeout");

    g->names = flag_list(&t->flags, "group");
    t->timeout_ms = (int)timeout;
    if (!action)
        return;
    if (timeout <= 0 || timeout > INT32_MAX)
        tool_usage(t, "--timeout must be at least 1 (milliseconds)");
    else if (action->bit & (DESCRIBE | RESET | DELETE | DELETE_OFFSETS) &&
             flag_given(&t->flags, "group") == flag_given(&t->flags, "all-groups"))
        tool_usage(t, "--%s needs --group NAME or --all-groups", action->flag);
    else
        action->run(t);
}
