/* consumer-groups: flags, --delete, --delete-offsets and --validate-regex. The other actions are in
 * cmd_groups.c (--list), cmd_groups_describe.c (--describe, --watch) and cmd_groups_reset.c. share-groups and
 * streams-groups use them too. */
#include "base/text/regex.h"
#include "proto/schema/DeleteGroups.h"
#include "proto/schema/Metadata.h"
#include "proto/schema/OffsetDelete.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/groups/streams_groups.h"

/* clang-format off */
const struct flag flags_consumer_groups[] = {
    {"list", 0, FLAG_BOOL, NULL, NULL, NULL, "list the names of all consumer groups"},
    {"describe", 0, FLAG_BOOL, NULL, NULL, NULL, "show the offsets and lag of groups, or their --members or --state"},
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
    {"verbose", 0, FLAG_BOOL, NULL, NULL, NULL, "with --describe: also show epochs and assignments"},
    FLAGS_RESET_COMMITTED,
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

static const char *delete_error_text(struct tool *t, int16_t code, struct slice message)
{
    switch (err_of_wire(code)) {
    case E_NON_EMPTY_GROUP:
        return "it has members; stop its consumers first";
    case E_GROUP_ID_NOT_FOUND:
        return arena_printf(&t->arena, "there is no such group; `weir %s --list` shows all groups",
                            t->command->name);
    default:
        return tool_error_text(t, code, message);
    }
}

/* Removes from the coordinators' lists the groups that aren't of the command's kind, and reports them.
 * DeleteGroups deletes a group of any type, so `share-groups --delete` could otherwise delete a consumer
 * group. */
static void keep_groups_of_command(struct tool *t, struct groups *g, const listed_groups *listed)
{
    each (known, *listed) {
        struct group *group = group_named(g, known->group_id);

        if (group)
            group->exists = is_group_of_command(t, known);
    }
    each (c, g->coordinators) {
        int kept = 0;

        each_value (id, c->ids)
            if (group_named(g, id)->exists)
                c->ids.v[kept++] = id;
            else
                tool_fail(t, "there is no %s group %.*s; `weir groups --list` shows groups of all types",
                          group_kind(t)->name, STR(id));
        c->ids.n = kept;
    }
}

static void add_group_name(const struct tool *t, struct bytes *list, struct slice id)
{
    bytes_printf(list, "%s%.*s", list->len ? group_kind(t)->separator : "", STR(id));
}

/* Finds the groups to delete, and asks the user to confirm. With `with_topics`, the groups' internal topics
 * are chosen too. Returns false if nothing may be deleted. The commands for share and streams groups
 * delete only groups of their own type, and so need the list of all groups. `consumer-groups` deletes any. */
static bool prepare_deletion(struct tool *t, bool with_topics, struct groups *g)
{
    listed_groups listed = {0};

    if (with_topics) {
        if (!groups_read_details(t, g) || !streams_groups_choose_internal_topics(t, g))
            return false;
    } else if (!groups_find_coordinators(t, g)) {
        return false;
    }
    if (!is_consumer_command(t) && !groups_read_list(t, &(struct group_filter){0}, &listed))
        return false;
    if (!screen_confirm(t, CONFIRM_AT_TERMINAL, "The groups will be deleted with their committed offsets%s.",
                        with_topics ? " and their internal topics" : ""))
        return false;
    if (!is_consumer_command(t))
        keep_groups_of_command(t, g, &listed);
    return true;
}

/* Sends one DeleteGroups request to each coordinator. A group's internal topics are deleted only once the
 * group itself is gone. */
static void delete_groups(struct tool *t)
{
    const bool with_topics = flag_is_present(&t->flags, "delete-all-internal-topics");
    VECTOR(struct client_call *) calls = {0};
    struct groups g;
    struct bytes done, done_with_topics; /* the names of the deleted groups */

    if (!prepare_deletion(t, with_topics, &g))
        return;
    each (c, g.coordinators) {
        struct DeleteGroupsRequest *in = session_request(t, API_DeleteGroups);

        in->groups_names.v = c->ids.v;
        in->groups_names.n = c->ids.n;
        *vector_add(session_arena(t), &calls) =
            session_queue_call(t, client_node(c->node), API_DeleteGroups, in);
    }
    session_wait(t);
    bytes_init(&done, t->arena.heap);
    bytes_init(&done_with_topics, t->arena.heap);
    rows_begin(&t->rows, NULL, NULL);
    each_value (call, calls) {
        const struct DeleteGroupsResponse *out = tool_response_or_fail(t, call);

        if (!out)
            continue;
        each (r, out->results) {
            const struct group *group = group_named(&g, r->group_id);

            if (r->error_code) {
                tool_fail(t, "group %.*s wasn't deleted: %s", STR(r->group_id),
                          delete_error_text(t, r->error_code, r->error_message));
                continue;
            }
            row_text(&t->rows, NULL, r->group_id);
            add_group_name(t, &done, r->group_id);
            if (with_topics && group && streams_group_delete_internal_topics(t, group))
                add_group_name(t, &done_with_topics, r->group_id);
        }
    }
    rows_end(&t->rows);
    if (done.len)
        rows_printf(&t->rows, "Deletion of requested %s groups ('%.*s') was successful.\n",
                    group_kind(t)->name, STR(done));
    if (done_with_topics.len)
        rows_printf(&t->rows,
                    "Deletion of associated internal topics of the streams groups ('%.*s') was successful.\n",
                    STR(done_with_topics));
    bytes_drop(&done);
    bytes_drop(&done_with_topics);
}

static void groups_run_delete(struct tool *t)
{
    if (!session_begin(t))
        return;
    do
        delete_groups(t);
    while (session_should_repeat(t));
}

/* ---- delete-offsets ---- */

/* Builds the request for the sorted partitions `at`. An entry without a partition stands for a topic that
 * doesn't exist, and is left out. */
static struct OffsetDeleteRequest *build_offset_delete_request(struct tool *t, struct slice group,
                                                               const struct positions *at)
{
    struct OffsetDeleteRequest *in = session_request(t, API_OffsetDelete);
    struct OffsetDeleteRequest_OffsetDeleteRequestTopic *topic = NULL;

    in->group_id = group;
    PROTO_ARRAY_NEW(session_arena(t), OffsetDeleteRequest_OffsetDeleteRequestTopic, in->topics, at->n);
    in->topics.n = 0;
    for (int i = 0; i < at->n; i++) {
        if (at->v[i].partition < 0)
            continue;
        if (!topic || !slice_eq(topic->name, at->v[i].topic)) {
            topic = &in->topics.v[in->topics.n++];
            topic->name = at->v[i].topic;
            PROTO_ARRAY_NEW(session_arena(t), OffsetDeleteRequest_OffsetDeleteRequestPartition,
                            topic->partitions, at->n - i);
            topic->partitions.n = 0;
        }
        topic->partitions.v[topic->partitions.n++].partition_index = at->v[i].partition;
    }
    return in;
}

/* Returns why a partition's offset wasn't deleted, or NULL if it was. */
static const char *offset_delete_error(struct tool *t, const struct OffsetDeleteResponse *out,
                                       const struct position *p)
{
    each (topic, out->topics) {
        if (!slice_eq(topic->name, p->topic))
            continue;
        each (partition, topic->partitions) {
            const int16_t code = partition->error_code;

            if (partition->partition_index != p->partition)
                continue;
            if (err_of_wire(code) == E_GROUP_SUBSCRIBED_TO_TOPIC)
                return "the group consumes this topic; stop its consumers first";
            return code ? tool_error_text(t, code, SLICE_NULL) : NULL;
        }
    }
    return "there is no such topic";
}

static void offset_delete_print(struct tool *t, const char *group, const struct positions *at,
                                const struct OffsetDeleteResponse *out)
{
    static const struct column columns[] = {COLUMN("TOPIC", "{topic}", 15),
                                            COLUMN("PARTITION", "{partition}", 10),
                                            COLUMN("STATUS", "{error|Successful}", 15),
                                            {0}};
    static const struct layout layout = {.columns = columns, .padding = PAD_WIDTHS};
    struct rows *r = &t->rows;
    int failed = 0;

    rows_begin(r, NULL, &layout);
    each (p, *at) {
        const char *why = offset_delete_error(t, out, p);

        failed += why != NULL;
        row_begin(r, NULL);
        row_text(r, "topic", p->topic);
        row_int(r, "partition", p->partition);
        row_str(r, "error", why);
        if (p->partition < 0)
            row_label(r, "partition", "-");
        if (why)
            row_label(r, "error", "Error: %s", why);
        row_end(r);
    }
    if (!failed)
        rows_printf(r, "Request succeeded for deleting offsets from group %s.\n", group);
    rows_printf(r, "\n");
    rows_end(r); /* prints the table */
    if (failed)
        tool_fail(t, "%d of %d offsets weren't deleted", failed, at->n);
}

/* Deletes the group's committed offsets in the partitions `named`. With --all-input-topics, `named` is empty,
 * and the offsets in all input topics of the streams group are deleted. */
static void delete_offsets(struct tool *t, const char *group, const struct positions *named)
{
    struct positions at;
    struct groups g;

    if (named->n == 0) {
        if (!groups_read_details(t, &g))
            return;
        at = streams_group_input_offsets(t, &g.v[0]);
    } else {
        if (!groups_find_coordinators(t, &g))
            return;
        const struct MetadataResponse *m = positions_fetch_metadata(t, named);
        if (!m)
            return;
        at = positions_expand_topics(t, named, m);
    }
    if (t->ended)
        return;
    const struct OffsetDeleteResponse *out =
        session_send(t, client_node(g.v[0].coordinator->node_id), API_OffsetDelete,
                     build_offset_delete_request(t, SLICE(group), &at));
    if (!out || coordinator_retry_if_unavailable(t, out->error_code))
        return;
    if (out->error_code)
        tool_fail(t, "no offset of group %s was deleted: %s", group,
                  delete_error_text(t, out->error_code, SLICE_NULL));
    else
        offset_delete_print(t, group, &at, out);
}

static void groups_run_delete_offsets(struct tool *t)
{
    const struct flag_value *groups = flag_list(&t->flags, "group");
    const char *topic = group_kind(t)->topic_flag;
    struct positions named;
    const char *alternative = "";

    if (is_streams_command(t))
        alternative = " or --all-input-topics";
    else if (!is_share_command(t))
        alternative = " or NAME:0,1";
    if (groups->n != 1 || flag_given(&t->flags, topic) == flag_is_present(&t->flags, "all-input-topics"))
        tool_usage(t, "--delete-offsets takes one --group NAME, and --%s NAME%s", topic, alternative);
    if (t->ended || !positions_parse(t, flag_list(&t->flags, topic), &named) || !session_begin(t))
        return;
    do {
        if (is_share_command(t))
            share_group_delete_offsets(t, groups->list[0], &named);
        else
            delete_offsets(t, groups->list[0], &named);
    } while (session_should_repeat(t));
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

enum { LIST = 1, DESCRIBE = 2, RESET = 4, DELETE = 8, DELETE_OFFSETS = 16, REGEX = 32 };

static const struct action {
    const char *flag;
    int bit;
    void (*run)(struct tool *t);
} actions[] = {
    {"list", LIST, groups_run_list},          {"describe", DESCRIBE, groups_run_describe},
    {"watch", DESCRIBE, groups_run_describe}, {"reset-offsets", RESET, groups_run_reset},
    {"delete", DELETE, groups_run_delete},    {"delete-offsets", DELETE_OFFSETS, groups_run_delete_offsets},
    {"validate-regex", REGEX, regex_validate}};

/* Flags that only some actions take. */
static const struct {
    const char *flag;
    int actions;
} flag_actions[] = {{"group", DESCRIBE | RESET | DELETE | DELETE_OFFSETS},
                    {"all-groups", DESCRIBE | RESET | DELETE},
                    {"topic", RESET | DELETE_OFFSETS},
                    {"all-topics", RESET},
                    {"input-topic", RESET | DELETE_OFFSETS},
                    {"all-input-topics", RESET | DELETE_OFFSETS},
                    {"delete-internal-topic", RESET},
                    {"delete-all-internal-topics", RESET | DELETE},
                    {"offsets", DESCRIBE},
                    {"members", DESCRIBE},
                    {"state", LIST | DESCRIBE},
                    {"type", LIST},
                    {"verbose", DESCRIBE},
                    {"dry-run", RESET},
                    {"execute", RESET},
                    {"export", RESET}};

/* Returns the one action that the flags name, after checking that the other flags suit it. --watch and
 * --describe count as one action. Returns NULL after printing an error. */
static const struct action *action_find(struct tool *t)
{
    const struct action *found = NULL;
    bool several = false;

    for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++)
        if (flag_is_present(&t->flags, actions[i].flag)) {
            several = several || (found && found->bit != actions[i].bit);
            found = &actions[i];
        }
    if (!found || several) {
        tool_usage(t, "%s needs one of --list, --describe, %s", t->command->name,
                   is_consumer_command(t)
                       ? "--watch, --reset-offsets, --delete, --delete-offsets and --validate-regex"
                       : "--reset-offsets, --delete and --delete-offsets");
        return NULL;
    }
    for (size_t i = 0; i < sizeof(flag_actions) / sizeof(flag_actions[0]); i++)
        if (flag_is_present(&t->flags, flag_actions[i].flag) && !(flag_actions[i].actions & found->bit)) {
            tool_usage(t, "--%s can't be combined with --%s", flag_actions[i].flag, found->flag);
            return NULL;
        }
    return found;
}

void groups_run_action(struct tool *t)
{
    const struct action *action = action_find(t);
    int64_t timeout = flag_number(&t->flags, "timeout");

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

void cmd_consumer_groups(struct tool *t)
{
    groups_run_action(t);
}
