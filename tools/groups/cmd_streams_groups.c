/* streams-groups: flags, and the tables of --describe. The actions are those of consumer-groups. */
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/StreamsGroupDescribe.h"
#include "tools/cli/commands.h"
#include "tools/groups/lag_causes.h"
#include "tools/groups/streams_groups.h"

/* clang-format off */
const struct flag flags_streams_groups[] = {
    {"list", 0, FLAG_BOOL, NULL, NULL, NULL, "list the names of all streams groups"},
    {"describe", 0, FLAG_BOOL, NULL, NULL, NULL, "show the lag of the groups' active tasks, or their --members or --state"},
    {"reset-offsets", 0, FLAG_BOOL, NULL, NULL, NULL, "move the committed offsets of groups without members; --to-..., --shift-by, --by-duration or --from-file say where to"},
    {"delete", 0, FLAG_BOOL, NULL, NULL, NULL, "delete groups without members, with their committed offsets"},
    {"delete-offsets", 0, FLAG_BOOL, NULL, NULL, NULL, "delete the committed offsets of a group in its input topics"},
    {"group", 0, FLAG_LIST, "NAME", NULL, NULL, "the name of a group, which is its application.id; may be repeated"},
    {"all-groups", 0, FLAG_BOOL, NULL, NULL, NULL, "all streams groups"},
    {"input-topic", 0, FLAG_LIST, "NAME[:0,1,...]", NULL, NULL, "with --reset-offsets and --delete-offsets: a topic, or some of its partitions; may be repeated"},
    {"all-input-topics", 0, FLAG_BOOL, NULL, NULL, NULL, "instead: all partitions of input topics that have a committed offset"},
    {"delete-internal-topic", 0, FLAG_LIST, "NAME", NULL, NULL, "with --reset-offsets --execute: also delete this changelog or repartition topic; may be repeated"},
    {"delete-all-internal-topics", 0, FLAG_BOOL, NULL, NULL, NULL, "with --delete, or --reset-offsets --execute: also delete all changelog and repartition topics"},
    {"offsets", 0, FLAG_BOOL, NULL, NULL, NULL, "with --describe: the lag (the default)"},
    {"members", 0, FLAG_BOOL, NULL, NULL, NULL, "with --describe: the members of groups, and their tasks"},
    {"state", 0, FLAG_MAYBE, "STATE,...", "", NULL, "with --describe: the state of groups. With --list: show it too, or list only groups in these states"},
    {"topology", 0, FLAG_BOOL, NULL, NULL, "A broker needs a Java plug-in to store that description; print Topology.describe() in the application", NULL},
    {"verbose", 0, FLAG_BOOL, NULL, NULL, NULL, "with --describe: also show offsets, epochs and target assignments"},
    FLAGS_RESET_COMMITTED,
    {"dry-run", 0, FLAG_BOOL, NULL, NULL, NULL, "only show the new offsets"},
    {"execute", 0, FLAG_BOOL, NULL, NULL, NULL, "commit the new offsets"},
    {"export", 0, FLAG_BOOL, NULL, NULL, NULL, "print the new offsets as CSV, for --from-file"},
    FLAG_YES,
    {"timeout", 0, FLAG_NUMBER, "MS", "30000", NULL, "how long to wait for the cluster"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

static void offsets_print(struct rows *r, const struct group *group, bool verbose)
{
    const struct column columns[] = {COLUMN("GROUP", "{group}", 15),
                                     COLUMN("TOPIC", "{topic}", 15),
                                     COLUMN("PARTITION", "{partition}", 10),
                                     COLUMN("CURRENT-OFFSET", "{currentOffset|-}", 15, .hidden = !verbose),
                                     COLUMN("LEADER-EPOCH", "{leaderEpoch|-}", 15, .hidden = !verbose),
                                     COLUMN("LOG-END-OFFSET", "{logEndOffset|-}", 15, .hidden = !verbose),
                                     COLUMN("OFFSET-LAG", "{lag|-}", verbose ? 15 : 0),
                                     {0}};
    const struct layout layout = {.columns = columns, .padding = PAD_WIDTHS};

    rows_begin(r, "partitions", group->streams->members.n > 0 ? &layout : NULL);
    each (p, group->active) {
        const struct position *committed = positions_find(&group->committed, p->topic, p->partition);

        row_begin(r, NULL);
        row_text(r, "topic", p->topic);
        row_int(r, "partition", p->partition);
        row_optional(r, "currentOffset", committed, committed ? committed->offset : 0);
        row_optional(r, "leaderEpoch", committed && committed->epoch >= 0, committed ? committed->epoch : 0);
        row_optional(r, "logEndOffset", p->offset >= 0, p->offset);
        row_optional(r, "lag", p->lag >= 0, p->lag);
        row_end(r);
    }
    rows_end(r);
}

/* Adds a list of tasks. Its text is "ACTIVE: 0:[0,1]; 1:[0]; STANDBY: 1:[1]; ", with `prefix` before each
 * role. */
static void add_tasks_field(struct tool *t, const char *key, const char *prefix,
                            const struct StreamsGroupDescribeResponse_Assignment *a)
{
    const struct {
        const char *name;
        const struct StreamsGroupDescribeResponse_TaskIds *v;
        int n;
    } roles[] = {{"ACTIVE", a->active_tasks.v, a->active_tasks.n},
                 {"STANDBY", a->standby_tasks.v, a->standby_tasks.n},
                 {"WARMUP", a->warmup_tasks.v, a->warmup_tasks.n}};
    struct rows *r = &t->rows;
    struct bytes text;

    bytes_init(&text, t->heap);
    rows_begin(r, key, NULL);
    for (size_t role = 0; role < sizeof(roles) / sizeof(roles[0]); role++) {
        if (roles[role].n > 0)
            bytes_printf(&text, "%s%s: ", prefix, roles[role].name);
        each (tasks, roles[role]) {
            row_begin(r, NULL);
            row_str(r, "role", roles[role].name);
            row_text(r, "subtopology", tasks->subtopology_id);
            row_ids(r, "partitions", tasks->partitions.v, tasks->partitions.n);
            row_end(r);
            bytes_printf(&text, "%.*s:[", STR(tasks->subtopology_id));
            for (int k = 0; k < tasks->partitions.n; k++)
                bytes_printf(&text, "%s%d", k ? "," : "", tasks->partitions.v[k]);
            bytes_printf(&text, "]; ");
        }
    }
    rows_end(r);
    row_label(r, key, "%s", arena_str(session_arena(t), bytes_slice(&text)));
    bytes_drop(&text);
}

static void members_print(struct tool *t, const struct StreamsGroupDescribeResponse_DescribedGroup *group,
                          bool verbose)
{
    const struct column columns[] = {
        COLUMN("GROUP", "{group}", 15),
        COLUMN("TARGET-ASSIGNMENT-EPOCH", "{targetAssignmentEpoch}", 25, .hidden = !verbose),
        COLUMN("TOPOLOGY-EPOCH", "{topologyEpoch|-}", 14, .hidden = !verbose),
        COLUMN("MEMBER", "{memberId}", 15),
        COLUMN("MEMBER-PROTOCOL", "{protocol}", 15, .hidden = !verbose),
        COLUMN("MEMBER-EPOCH", "{epoch}", 15, .hidden = !verbose),
        COLUMN("PROCESS", "{processId}", 15),
        COLUMN("CLIENT-ID", "{clientId}", 15),
        COLUMN("ASSIGNMENTS", verbose ? "{assignment}{targetAssignment}" : "{assignment}"),
        {0}};
    const struct layout layout = {.columns = columns, .padding = PAD_WIDTHS, .empty = ""};
    struct rows *r = &t->rows;

    rows_begin(r, "members", &layout);
    each (m, group->members) {
        row_begin(r, NULL);
        row_text(r, "memberId", m->member_id);
        row_str(r, "protocol", m->is_classic ? "classic" : "streams");
        row_int(r, "epoch", m->member_epoch);
        row_text(r, "processId", m->process_id);
        row_text(r, "clientId", m->client_id);
        add_tasks_field(t, "assignment", "", &m->assignment);
        add_tasks_field(t, "targetAssignment", "TARGET-", &m->target_assignment);
        row_end(r);
    }
    rows_end(r);
}

static void state_print(struct rows *r, const struct group *group, bool verbose)
{
    const struct FindCoordinatorResponse_Coordinator *c = group->coordinator;
    const struct column columns[] = {
        COLUMN("GROUP", "{group}", 15),
        COLUMN("COORDINATOR (ID)", "{address} ({coordinator})", 25),
        COLUMN("ASSIGNOR", "{assignor}", 15),
        COLUMN("STATE", "{state}", 25),
        COLUMN("GROUP-EPOCH", "{groupEpoch}", 15, .hidden = !verbose),
        COLUMN("TARGET-ASSIGNMENT-EPOCH", "{targetAssignmentEpoch}", 25, .hidden = !verbose),
        COLUMN("#MEMBERS", "{memberCount}"),
        {0}};

    row_label(r, "address", "%.*s:%d", STR(c->host), c->port);
    row_print_table(r, &(struct layout){.columns = columns, .padding = PAD_WIDTHS});
}

void streams_group_print(struct tool *t, const struct group *group)
{
    const struct StreamsGroupDescribeResponse_DescribedGroup *d = group->streams;
    const bool verbose = flag_given(&t->flags, "verbose");
    struct rows *r = &t->rows;

    row_begin(r, NULL);
    row_text(r, "group", group->id);
    row_text(r, "state", group->state);
    row_int(r, "coordinator", group->coordinator->node_id);
    row_text(r, "assignor", d->assignor_name);
    row_int(r, "groupEpoch", d->group_epoch);
    row_int(r, "targetAssignmentEpoch", d->assignment_epoch);
    row_optional(r, "topologyEpoch", d->topology, d->topology ? d->topology->epoch : 0);
    row_int(r, "memberCount", d->members.n);
    if (flag_given(&t->flags, "state"))
        state_print(r, group, verbose);
    else if (flag_given(&t->flags, "members"))
        members_print(t, d, verbose);
    else
        offsets_print(r, group, verbose);
    lag_cause_print(t, group);
    row_end(r);
}

void cmd_streams_groups(struct tool *t)
{
    const struct flags *f = &t->flags;
    const bool only_shows = flag_given(f, "reset-offsets") && !flag_given(f, "execute");

    if (only_shows && !flag_given(f, "dry-run"))
        tool_usage(t, "--reset-offsets needs --dry-run or --execute");
    else if (only_shows &&
             (flag_given(f, "delete-internal-topic") || flag_given(f, "delete-all-internal-topics")))
        tool_usage(t, "--reset-offsets deletes internal topics only with --execute");
    else
        groups_run_action(t);
}
