/* share-groups: flags, --describe and --delete-offsets. The other actions are those of consumer-groups. */
#include "proto/schema/DeleteShareGroupOffsets.h"
#include "tools/cli/commands.h"
#include "tools/groups/share_groups.h"
#include <stdlib.h>

/* clang-format off */
const struct flag flags_share_groups[] = {
    {"list", 0, FLAG_BOOL, NULL, NULL, NULL, "list the names of all share groups"},
    {"describe", 0, FLAG_BOOL, NULL, NULL, NULL, "show the start offsets and lag of groups, or their --members or --state"},
    {"reset-offsets", 0, FLAG_BOOL, NULL, NULL, NULL, "move the start offsets of a group without members, and forget what it has acknowledged beyond them; --to-... or --from-file say where to"},
    {"delete", 0, FLAG_BOOL, NULL, NULL, NULL, "delete groups without members, with their offsets"},
    {"delete-offsets", 0, FLAG_BOOL, NULL, NULL, NULL, "delete the offsets of a group without members in some topics"},
    {"group", 0, FLAG_LIST, "NAME", NULL, NULL, "the name of a group; may be repeated with --describe and --delete"},
    {"all-groups", 0, FLAG_BOOL, NULL, NULL, NULL, "with --describe and --delete: all share groups"},
    {"topic", 0, FLAG_LIST, "NAME[:0,1,...]", NULL, NULL, "with --delete-offsets: a topic. With --reset-offsets: a topic, or some of its partitions. May be repeated"},
    {"all-topics", 0, FLAG_BOOL, NULL, NULL, NULL, "with --reset-offsets: all partitions of the group"},
    {"offsets", 0, FLAG_BOOL, NULL, NULL, NULL, "with --describe: start offsets and lag (the default)"},
    {"members", 0, FLAG_BOOL, NULL, NULL, NULL, "with --describe: the members of groups"},
    {"state", 0, FLAG_MAYBE, "STATE,...", "", NULL, "with --describe: the state of groups. With --list: show it too, or list only groups in these states"},
    {"verbose", 0, FLAG_BOOL, NULL, NULL, NULL, "with --describe: also show epochs"},
    {"to-earliest", 0, FLAG_BOOL, NULL, NULL, NULL, "reset to the first record"},
    {"to-latest", 0, FLAG_BOOL, NULL, NULL, NULL, "reset to the end of the log"},
    {"to-current", 0, FLAG_BOOL, NULL, NULL, NULL, "reset to the start offset; to the end of the log where there is none"},
    {"to-offset", 0, FLAG_NUMBER, "OFFSET", NULL, NULL, "reset to this offset"},
    {"to-datetime", 0, FLAG_TEXT, "YYYY-MM-DDThh:mm:ss.sss", NULL, NULL, "reset to the first record from this time on; UTC, unless a zone such as +02:00 follows"},
    {"from-file", 0, FLAG_TEXT, "FILE", NULL, NULL, "reset to the offsets in a file that --export has written"},
    {"dry-run", 0, FLAG_BOOL, NULL, NULL, NULL, "only show the new offsets"},
    {"execute", 0, FLAG_BOOL, NULL, NULL, NULL, "store the new offsets"},
    {"export", 0, FLAG_BOOL, NULL, NULL, NULL, "print the new offsets as CSV, for --from-file"},
    FLAG_YES,
    {"timeout", 0, FLAG_NUMBER, "MS", "30000", NULL, "how long to wait for the cluster"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

/* ---- describe ---- */

static void offsets_print(struct tool *t, const struct group *group)
{
    const struct column columns[] = {
        COLUMN("GROUP", "{group}", 15),
        COLUMN("TOPIC", "{topic}", 15),
        COLUMN("PARTITION", "{partition}", 10),
        COLUMN("LEADER-EPOCH", "{leaderEpoch|-}", 13, .hidden = !flag_given(&t->flags, "verbose")),
        COLUMN("START-OFFSET", "{startOffset|-}", 13),
        COLUMN("LAG", "{lag|-}"),
        {0}};
    const struct layout layout = {.columns = columns, .padding = PAD_WIDTHS, .empty = ""};
    struct rows *r = &t->rows;

    row_print(r, group->committed.n ? "\n" : "\nShare group '{group}' has no offset information.\n");
    rows_begin(r, "partitions", &layout);
    each (p, group->committed) {
        row_begin(r, NULL);
        row_text(r, "topic", p->topic);
        row_int(r, "partition", p->partition);
        row_optional(r, "leaderEpoch", p->offset >= 0 && p->epoch >= 0, p->epoch);
        row_optional(r, "startOffset", p->offset >= 0, p->offset);
        row_optional(r, "lag", p->offset >= 0 && p->lag >= 0, p->lag);
        row_end(r);
    }
    rows_end(r);
}

static int member_order(const void *a, const void *b)
{
    return slice_cmp(((const struct group_member *)a)->id, ((const struct group_member *)b)->id);
}

/* Adds the group's members. Text output shows them only with --members. */
static void members_print(struct tool *t, const struct group *group)
{
    const struct column columns[] = {
        COLUMN("GROUP", "{group}", 15),
        COLUMN("CONSUMER-ID", "{consumerId}", 15),
        COLUMN("HOST", "{host}", 15),
        COLUMN("CLIENT-ID", "{clientId}", 15),
        COLUMN("#PARTITIONS", "{count}", 12),
        COLUMN("MEMBER-EPOCH", "{epoch}", 13, .hidden = !flag_given(&t->flags, "verbose")),
        COLUMN("ASSIGNMENT", "{assignment}"),
        {0}};
    const struct layout layout = {.columns = columns, .padding = PAD_WIDTHS};
    const bool table = flag_given(&t->flags, "members") && group->n_members > 0;
    struct rows *r = &t->rows;

    qsort(group->members, (size_t)group->n_members, sizeof(*group->members), member_order);
    if (table)
        rows_printf(r, "\n");
    rows_begin(r, "members", table ? &layout : NULL);
    for (const struct group_member *m = group->members; m < group->members + group->n_members; m++) {
        row_begin(r, NULL);
        row_text(r, "consumerId", m->id);
        row_text(r, "host", m->host);
        row_text(r, "clientId", m->client);
        row_int(r, "epoch", m->epoch);
        group_add_assignment_field(t, "assignment", &m->assigned, "");
        row_label(r, "count", "%d", m->assigned.n);
        row_end(r);
    }
    rows_end(r);
}

static void state_print(struct tool *t, const struct group *group)
{
    const bool verbose = flag_given(&t->flags, "verbose");
    const struct column columns[] = {
        COLUMN("GROUP", "{group}", 15),
        COLUMN("COORDINATOR (ID)", "{address}  ({coordinator})", 25),
        COLUMN("STATE", "{state}", 15),
        COLUMN("GROUP-EPOCH", "{groupEpoch}", 12, .hidden = !verbose),
        COLUMN("ASSIGNMENT-EPOCH", "{targetAssignmentEpoch}", 17, .hidden = !verbose),
        COLUMN("#MEMBERS", "{count}"),
        {0}};

    group_print_state_table(t, group, columns);
}

void share_group_print(struct tool *t, const struct group *group)
{
    struct rows *r = &t->rows;

    row_begin(r, NULL);
    row_text(r, "group", group->id);
    row_text(r, "state", group->state);
    row_int(r, "coordinator", group->coordinator->node_id);
    row_int(r, "groupEpoch", group->epoch);
    row_int(r, "targetAssignmentEpoch", group->target_epoch);
    members_print(t, group);
    if (flag_given(&t->flags, "state"))
        state_print(t, group);
    else if (!flag_given(&t->flags, "members"))
        offsets_print(t, group);
    row_end(r);
}

/* ---- delete-offsets ---- */

typedef struct DeleteShareGroupOffsetsResponse_DeleteShareGroupOffsetsResponseTopic deleted_topic;

static int deleted_order(const void *a, const void *b)
{
    return slice_cmp(((const deleted_topic *)a)->topic_name, ((const deleted_topic *)b)->topic_name);
}

static void deleted_topics_print(struct tool *t, deleted_topic *v, int n)
{
    static const struct column columns[] = {
        COLUMN("TOPIC", "{topic}", 15), COLUMN("STATUS", "{error|Successful}"), {0}};
    static const struct layout layout = {.columns = columns, .padding = PAD_WIDTHS};
    struct rows *r = &t->rows;
    int failed = 0;

    qsort(v, (size_t)n, sizeof(*v), deleted_order);
    rows_printf(r, "\n");
    rows_begin(r, NULL, &layout);
    for (int i = 0; i < n; i++) {
        const char *why = v[i].error_code ? share_error_text(t, v[i].error_code, v[i].error_message) : NULL;

        failed += why != NULL;
        row_begin(r, NULL);
        row_text(r, "topic", v[i].topic_name);
        row_str(r, "error", why);
        if (why)
            row_label(r, "error", "Error: %s", why);
        row_end(r);
    }
    rows_end(r);
    if (failed)
        tool_fail(t, "the offsets of %d of %d topics weren't deleted", failed, n);
}

void share_group_delete_offsets(struct tool *t, const char *group, const struct positions *topics)
{
    struct DeleteShareGroupOffsetsRequest *in = session_request(t, API_DeleteShareGroupOffsets);
    struct groups g;

    in->group_id = SLICE(group);
    PROTO_ARRAY_NEW(session_arena(t), DeleteShareGroupOffsetsRequest_DeleteShareGroupOffsetsRequestTopic,
                    in->topics, topics->n);
    for (int i = 0; i < topics->n && !t->ended; i++) {
        in->topics.v[i].topic_name = topics->v[i].topic;
        if (topics->v[i].partition >= 0)
            tool_usage(t, "--delete-offsets takes whole topics, without partitions");
    }
    if (t->ended || !groups_find_coordinators(t, &g))
        return;
    const struct client_call *call =
        session_try(t, client_node(g.v[0].coordinator->node_id), API_DeleteShareGroupOffsets, in);
    const struct DeleteShareGroupOffsetsResponse *out = share_response(t, call);
    if (!out || coordinator_retry_if_unavailable(t, out->error_code))
        return;
    if (out->error_code)
        tool_fail(t, "no offset of group %s was deleted: %s", group,
                  share_error_text(t, out->error_code, out->error_message));
    else if (tool_response_check(t, call, out->responses.n > 0))
        deleted_topics_print(t, out->responses.v, out->responses.n);
}

void cmd_share_groups(struct tool *t)
{
    const bool resets = flag_given(&t->flags, "reset-offsets");

    if (resets && flag_list(&t->flags, "group")->n != 1)
        tool_usage(t, "--reset-offsets takes one --group NAME");
    else if (resets && !flag_given(&t->flags, "dry-run") && !flag_given(&t->flags, "execute"))
        tool_usage(t, "--reset-offsets needs --dry-run or --execute");
    else
        groups_run_action(t);
}
