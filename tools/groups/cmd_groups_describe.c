/* consumer-groups --describe: offsets and lag, members, state; and --watch, the lag as it changes.
 * share-groups and streams-groups run here too, but have tables of their own. */
#include "base/time.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/Metadata.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/groups/lag_causes.h"
#include "tools/groups/streams_groups.h"
#include <stdlib.h>

enum { WATCH_MS = 1000, HOT_MIN_PERCENT = 80 };

/* A partition that is assigned to a member of the group, or for which the group has a committed offset. */
struct lag {
    const struct group *group;
    const struct group_member *member; /* NULL if the partition isn't assigned */
    const struct position *committed;  /* NULL if there is no committed offset */
    struct slice topic;
    int32_t partition;
    int64_t end; /* the log end offset; -1 if unknown */
};

struct lags { /* a vector */
    struct lag *v;
    int n, capacity;
};

/* ---- Offsets and lag ---- */

static int most_partitions_first(const void *a, const void *b)
{
    const struct group_member *x = a, *y = b;

    return x->assigned.n != y->assigned.n ? y->assigned.n - x->assigned.n : slice_cmp(x->id, y->id);
}

static void lag_add(struct tool *t, struct lags *lags, const struct group *group,
                    const struct group_member *m, const struct position *p)
{
    *vector_add(session_arena(t), lags) =
        (struct lag){.group = group,
                     .member = m,
                     .committed = positions_find(&group->committed, p->topic, p->partition),
                     .topic = p->topic,
                     .partition = p->partition,
                     .end = -1};
}

static bool is_assigned(const struct group *group, const struct position *p)
{
    for (int i = 0; i < group->n_members; i++)
        if (positions_find(&group->members[i].assigned, p->topic, p->partition))
            return true;
    return false;
}

/* Lists the partitions of all groups, group by group, and reads the end offsets of their logs. An end offset
 * stays unknown if its leader doesn't respond. */
static bool lags_read(struct tool *t, const struct groups *g, struct lags *lags)
{
    struct positions ends = {0};

    each (group, *g) {
        for (int i = 0; i < group->n_members; i++)
            each (p, group->members[i].assigned)
                lag_add(t, lags, group, &group->members[i], p);
        each (p, group->committed)
            if (!is_assigned(group, p))
                lag_add(t, lags, group, NULL, p);
    }
    each (lag, *lags)
        *vector_add(session_arena(t), &ends) =
            (struct position){.topic = lag->topic, .partition = lag->partition, .leader = NO_PARTITION};
    positions_sort(&ends);
    const struct MetadataResponse *m = positions_fetch_metadata(t, &ends);
    if (!m)
        return false;
    positions_set_leaders(&ends, m);
    ends = positions_list_offsets(t, &ends, POSITION_LATEST);
    each (lag, *lags)
        lag->end = positions_find(&ends, lag->topic, lag->partition)->offset;
    return true;
}

/* Takes the partitions of a group from the front of the list. */
static struct lags lags_take(struct lags *rest, const struct group *group)
{
    struct lags own = {.v = rest->v};

    for (; rest->n > 0 && rest->v->group == group; rest->v++, rest->n--)
        own.n++;
    return own;
}

static int64_t committed_offset(const struct lag *r)
{
    return r->committed ? r->committed->offset : -1;
}

static bool has_lag(const struct lag *r)
{
    return r->committed && r->end >= 0;
}

/* Returns the partition that has at least HOT_MIN_PERCENT of a group's lag, or zeros if there is none, or if
 * an end offset is unknown. Only partitions that a member reads count, and there must be two of them. A
 * partition without a committed offset may be entirely unread, so all its records count towards the group's
 * lag. */
static struct hot_partition find_hot_partition(struct lags lags)
{
    const struct lag *hottest = NULL;
    double sum = 0;
    double most = 0;
    int n_assigned = 0;

    each (l, lags) {
        if (!l->member)
            continue;
        if (l->end < 0)
            return (struct hot_partition){0};
        const int64_t next = max(committed_offset(l), 0);
        const double lag = l->end > next ? (double)(l->end - next) : 0;

        n_assigned++;
        sum += lag;
        if (has_lag(l) && lag > most) {
            most = lag;
            hottest = l;
        }
    }
    if (!hottest || n_assigned < 2 || 100 * most < HOT_MIN_PERCENT * sum)
        return (struct hot_partition){0};
    return (struct hot_partition){hottest->topic, hottest->partition, (int)(100 * most / sum),
                                  hottest->member};
}

/* Adds a number to the row, or null if it is negative (unknown). */
static void row_number_if_known(struct rows *r, const char *key, int64_t number)
{
    row_optional(r, key, number >= 0, number);
}

static void add_lag_fields(struct rows *r, const struct lag *l)
{
    row_text(r, "topic", l->topic);
    row_int(r, "partition", l->partition);
    row_number_if_known(r, "leaderEpoch", l->committed ? l->committed->epoch : -1);
    row_number_if_known(r, "currentOffset", committed_offset(l));
    row_number_if_known(r, "logEndOffset", l->end);
    row_optional(r, "lag", has_lag(l), l->end - committed_offset(l));
    row_text(r, "consumerId", l->member ? l->member->id : SLICE_NULL);
    row_text(r, "host", l->member ? l->member->host : SLICE_NULL);
    row_text(r, "clientId", l->member ? l->member->client : SLICE_NULL);
}

static void offsets_print(struct tool *t, struct lags lags)
{
    const struct column columns[] = {
        COLUMN("GROUP", "{group}", 15),
        COLUMN("TOPIC", "{topic}", 15),
        COLUMN("PARTITION", "{partition}", 10),
        COLUMN("LEADER-EPOCH", "{leaderEpoch|-}", 15, .hidden = !flag_given(&t->flags, "verbose")),
        COLUMN("CURRENT-OFFSET", "{currentOffset|-}", 15),
        COLUMN("LOG-END-OFFSET", "{logEndOffset|-}", 15),
        COLUMN("LAG", "{lag|-}", 15),
        COLUMN("CONSUMER-ID", "{consumerId|-}", 15),
        COLUMN("HOST", "{host|-}", 15),
        COLUMN("CLIENT-ID", "{clientId|-}"),
        {0}};
    const struct layout layout = {.columns = columns, .padding = PAD_WIDTHS, .empty = ""};
    struct rows *r = &t->rows;

    if (lags.n)
        rows_printf(r, "\n");
    rows_begin(r, "partitions", &layout);
    each (lag, lags) {
        row_begin(r, NULL);
        add_lag_fields(r, lag);
        row_end(r);
    }
    rows_end(r);
}

/* ---- Members ---- */

/* Formats an assignment as "orders:0,2;payments:1". */
static const char *assignment_text(struct tool *t, const struct positions *p)
{
    struct bytes out;

    bytes_init(&out, t->heap);
    for (int i = 0; i < p->n; i++)
        if (i > 0 && slice_eq(p->v[i - 1].topic, p->v[i].topic))
            bytes_printf(&out, ",%d", p->v[i].partition);
        else
            bytes_printf(&out, "%s%.*s:%d", i ? ";" : "", STR(p->v[i].topic), p->v[i].partition);
    const char *text = arena_str(session_arena(t), bytes_slice(&out));
    bytes_drop(&out);
    return text;
}

struct member_columns {
    bool instance; /* a member is static */
    bool verbose;
    bool upgraded; /* the group mixes classic and consumer protocol members */
};

static struct member_columns choose_member_columns(const struct tool *t, const struct group *group)
{
    struct member_columns c = {.verbose = flag_given(&t->flags, "verbose")};
    bool classic = false;
    bool consumer = false;

    for (int i = 0; i < group->n_members; i++) {
        c.instance = c.instance || group->members[i].instance.len;
        classic = classic || group->members[i].upgraded == 0;
        consumer = consumer || group->members[i].upgraded == 1;
    }
    c.upgraded = c.verbose && classic && consumer;
    return c;
}

void group_add_assignment_field(struct tool *t, const char *key, const struct positions *p, const char *none)
{
    struct rows *r = &t->rows;

    rows_begin(r, key, NULL);
    each (assigned, *p) {
        row_begin(r, NULL);
        row_text(r, "topic", assigned->topic);
        row_int(r, "partition", assigned->partition);
        row_end(r);
    }
    rows_end(r);
    row_label(r, key, "%s", p->n ? assignment_text(t, p) : none);
}

/* Adds the group's members. Text output shows them only with --members. */
static void members_print(struct tool *t, const struct group *group)
{
    struct member_columns c = choose_member_columns(t, group);
    const struct column columns[] = {
        COLUMN("GROUP", "{group}", 15),
        COLUMN("CONSUMER-ID", "{consumerId}", 15),
        COLUMN("GROUP-INSTANCE-ID", "{groupInstanceId}", 17, .hidden = !c.instance),
        COLUMN("HOST", "{host}", 15),
        COLUMN("CLIENT-ID", "{clientId}", 15),
        COLUMN("#PARTITIONS", "{count}", c.verbose ? 15 : 16),
        COLUMN("CURRENT-EPOCH", "{epoch|-}", 15, .hidden = !c.verbose),
        COLUMN("CURRENT-ASSIGNMENT", "{assignment}", 20, .hidden = !c.verbose),
        COLUMN("TARGET-EPOCH", "{targetAssignmentEpoch|-}", 15, .hidden = !c.verbose),
        COLUMN("TARGET-ASSIGNMENT", "{targetAssignment}", 20, .hidden = !c.verbose),
        COLUMN("UPGRADED", "{upgraded}", .hidden = !c.upgraded),
        {0}};
    const struct layout layout = {.columns = columns, .padding = PAD_WIDTHS};
    bool table = flag_given(&t->flags, "members");
    struct rows *r = &t->rows;

    if (table)
        rows_printf(r, "\n");
    rows_begin(r, "members", table ? &layout : NULL);
    for (int i = 0; i < group->n_members; i++) {
        const struct group_member *m = &group->members[i];

        row_begin(r, NULL);
        row_text(r, "consumerId", m->id);
        row_text(r, "groupInstanceId", m->instance);
        row_text(r, "host", m->host);
        row_text(r, "clientId", m->client);
        row_number_if_known(r, "epoch", m->epoch);
        group_add_assignment_field(t, "assignment", &m->assigned, "-");
        group_add_assignment_field(t, "targetAssignment", &m->target, "-");
        row_label(r, "count", "%d", m->assigned.n);
        if (m->upgraded < 0)
            row_label(r, "upgraded", "-");
        else
            row_label(r, "upgraded", "%s", m->upgraded ? "true" : "false");
        row_end(r);
    }
    rows_end(r);
}

/* ---- State ---- */

static void state_print(struct tool *t, const struct group *group)
{
    bool verbose = flag_given(&t->flags, "verbose");
    const struct column columns[] = {
        COLUMN("GROUP", "{group}", 15),
        COLUMN("COORDINATOR (ID)", "{address}  ({coordinator})", 25),
        COLUMN("ASSIGNMENT-STRATEGY", "{assignmentStrategy|-}", 20),
        COLUMN("STATE", "{state}", 20),
        COLUMN("GROUP-EPOCH", "{groupEpoch|-}", 15, .hidden = !verbose),
        COLUMN("TARGET-ASSIGNMENT-EPOCH", "{targetAssignmentEpoch|-}", 25, .hidden = !verbose),
        COLUMN("#MEMBERS", "{count}"),
        {0}};

    group_print_state_table(t, group, columns);
}

void group_print_state_table(struct tool *t, const struct group *group, const struct column *columns)
{
    const struct FindCoordinatorResponse_Coordinator *c = group->coordinator;
    struct rows *r = &t->rows;

    row_label(r, "address", "%.*s:%d", STR(c->host), c->port);
    row_label(r, "count", "%d", group->n_members);
    rows_printf(r, "\n");
    row_print_table(r, &(struct layout){.columns = columns, .padding = PAD_WIDTHS});
}

/* ---- All groups ---- */

static void warn_unless_stable(struct tool *t, const struct group *group)
{
    if (slice_eq(group->state, SLICE("Empty")))
        tool_warn(t, "\n%s group '%.*s' has no active members.", group_kind(t)->title, STR(group->id));
    else if (is_consumer_command(t) && !slice_eq(group->state, SLICE("Stable")))
        tool_warn(t, "\nWarning: Consumer group '%.*s' is rebalancing.", STR(group->id));
}

static void group_print(struct tool *t, const struct group *group, struct lags lags)
{
    struct rows *r = &t->rows;

    row_begin(r, NULL);
    row_text(r, "group", group->id);
    row_text(r, "state", group->state);
    row_int(r, "coordinator", group->coordinator->node_id);
    row_text(r, "assignmentStrategy", group->assignor.len ? group->assignor : SLICE_NULL);
    row_number_if_known(r, "groupEpoch", group->epoch);
    row_number_if_known(r, "targetAssignmentEpoch", group->target_epoch);
    if (flag_given(&t->flags, "state")) {
        state_print(t, group);
    } else {
        members_print(t, group);
        if (!flag_given(&t->flags, "members"))
            offsets_print(t, lags);
    }
    lag_cause_print(t, group);
    row_end(r);
}

static void print_described_groups(struct tool *t, struct groups *g, struct lags lags)
{
    rows_begin(&t->rows, NULL, NULL);
    each (group, *g) {
        struct lags own = lags_take(&lags, group);

        group->hot = find_hot_partition(own);
        if (!group->exists) {
            tool_fail(t, "there is no %s group %.*s; `weir groups --list` shows groups of all types",
                      group_kind(t)->name, STR(group->id));
            continue;
        }
        if (rows_are_text(&t->rows))
            warn_unless_stable(t, group);
        if (is_share_command(t))
            share_group_print(t, group);
        else if (is_streams_command(t))
            streams_group_print(t, group);
        else
            group_print(t, group, own);
    }
    rows_end(&t->rows);
}

/* ---- Watching ---- */

/* The offsets of a partition at the last refresh. */
struct sample {
    struct slice group;
    struct position at; /* with the committed offset */
    int64_t end;
};

/* What --watch remembers from one refresh to the next, in order to compute rates. */
struct watch {
    struct arena arenas[2]; /* one has the last samples, the other the new ones */
    int turn;               /* the index of the arena that has `v` */
    struct sample *v;       /* sorted */
    int n;
    int64_t taken; /* when the samples were taken, in ns */
};

static int sample_order(const void *a, const void *b)
{
    const struct sample *x = a, *y = b;
    int order = slice_cmp(x->group, y->group);

    return order ? order : position_order(&x->at, &y->at);
}

static const struct sample *sample_find(const struct watch *w, const struct lag *r)
{
    struct sample key = {r->group->id, {.topic = r->topic, .partition = r->partition}, 0};

    return w->n ? bsearch(&key, w->v, (size_t)w->n, sizeof(key), sample_order) : NULL;
}

static void samples_take(struct tool *t, struct watch *w, struct lags lags)
{
    w->turn ^= 1;
    struct arena *a = &w->arenas[w->turn];
    arena_reset(a);
    w->v = arena_array(a, *w->v, lags.n + 1);
    w->n = lags.n;
    for (int i = 0; i < lags.n; i++)
        w->v[i] = (struct sample){.group = arena_copy(a, lags.v[i].group->id),
                                  .at = {.topic = arena_copy(a, lags.v[i].topic),
                                         .partition = lags.v[i].partition,
                                         .offset = committed_offset(&lags.v[i])},
                                  .end = lags.v[i].end};
    qsort(w->v, (size_t)w->n, sizeof(*w->v), sample_order);
    w->taken = session_now(t);
}

static void add_rate_label(struct rows *r, const char *key, int64_t records, double seconds)
{
    if (seconds > 0)
        row_label(r, key, "%.0f", (double)records / seconds);
    else
        row_label(r, key, "-");
}

/* A partition's lag, and how many records were consumed and written in the `seconds` since the last refresh.
 * `seconds` is 0 if there is nothing to compare with. */
struct progress {
    int64_t lag, consumed, written;
    double seconds;
};

static struct progress progress_since_sample(const struct watch *w, const struct lag *r, double seconds)
{
    const struct sample *before = sample_find(w, r);
    struct progress p = {.lag = has_lag(r) ? r->end - r->committed->offset : 0};

    if (!before || before->end < 0 || r->end < 0)
        return p;
    p.seconds = seconds;
    p.written = r->end - before->end;
    if (r->committed && before->at.offset >= 0)
        p.consumed = r->committed->offset - before->at.offset;
    return p;
}

static void print_group_rates(struct arena *a, struct rows *r, const struct watch *w, const struct groups *g,
                              struct lags lags, double seconds)
{
    static const struct column columns[] = {
        COLUMN("GROUP", "{group}"),         COLUMN("STATE", "{state}"),
        COLUMN("#MEMBERS", "{members}"),    COLUMN("LAG", "{lag|-}"),
        COLUMN("CONSUMED/S", "{consumed}"), COLUMN("WRITTEN/S", "{written}"),
        COLUMN("BEHIND", "{behind}"),       {0}};
    static const struct layout layout = {.columns = columns};

    rows_begin(r, NULL, &layout);
    each (group, *g) {
        struct lags own = lags_take(&lags, group);
        struct progress sum = {0};

        each (lag, own) {
            struct progress p = progress_since_sample(w, lag, seconds);

            sum.lag += p.lag;
            sum.consumed += p.consumed;
            sum.written += p.written;
        }
        row_begin(r, NULL);
        row_text(r, "group", group->id);
        row_text(r, "state", group->exists ? group->state : SLICE("doesn't exist yet"));
        row_int(r, "members", group->n_members);
        row_number_if_known(r, "lag", sum.lag);
        add_rate_label(r, "consumed", sum.consumed, seconds);
        add_rate_label(r, "written", sum.written, seconds);
        row_label(r, "behind", "%s", lag_cause_in_short(a, group));
        row_end(r);
    }
    rows_end(r);
}

static void print_partition_rates(struct rows *r, const struct watch *w, struct lags lags, double seconds)
{
    static const struct column columns[] = {COLUMN("GROUP", "{group}"),
                                            COLUMN("TOPIC", "{topic}"),
                                            COLUMN("PARTITION", "{partition}"),
                                            COLUMN("CURRENT-OFFSET", "{currentOffset|-}"),
                                            COLUMN("LOG-END-OFFSET", "{logEndOffset|-}"),
                                            COLUMN("LAG", "{lag|-}"),
                                            COLUMN("CONSUMED/S", "{consumed}"),
                                            COLUMN("WRITTEN/S", "{written}"),
                                            COLUMN("CLIENT-ID", "{clientId|-}"),
                                            {0}};
    static const struct layout layout = {.columns = columns};

    rows_begin(r, NULL, &layout);
    each (l, lags) {
        struct progress p = progress_since_sample(w, l, seconds);

        row_begin(r, NULL);
        row_text(r, "group", l->group->id);
        add_lag_fields(r, l);
        add_rate_label(r, "consumed", p.consumed, p.seconds);
        add_rate_label(r, "written", p.written, p.seconds);
        row_end(r);
    }
    rows_end(r);
}

static void watch_print(struct tool *t, struct watch *w, const struct groups *g, struct lags lags)
{
    int lines = t->world->terminal_lines(t->world->arg);
    double seconds = w->taken ? (double)(session_now(t) - w->taken) / NS_PER_S : 0;
    struct rows plain; /* plain format, because screen_redraw() truncates long lines */

    rows_init(&plain, &t->out, ROWS_PLAIN, 0);
    print_group_rates(session_arena(t), &plain, w, g, lags, seconds);
    rows_printf(&plain, "\n");
    print_partition_rates(&plain, w, lags, seconds);
    rows_drop(&plain);
    samples_take(t, w, lags);
    if (lines)
        screen_redraw(t, lines);
    else
        bytes_printf(&t->out, "\n");
}

/* ---- The action ---- */

/* Reads the groups and prints them once. `w` is NULL without --watch. */
static void describe_groups(struct tool *t, struct watch *w)
{
    struct lags lags = {0};
    struct groups g;

    if (!groups_read_details(t, &g))
        return;
    each (group, g)
        if (group->n_members)
            qsort(group->members, (size_t)group->n_members, sizeof(*group->members), most_partitions_first);
    /* The lag of a share group comes with its offsets. */
    if (!is_share_command(t) && !flag_given(&t->flags, "state") && !flag_given(&t->flags, "members")) {
        if (is_streams_command(t)) {
            if (!streams_groups_read_lags(t, &g))
                return;
        } else if (!lags_read(t, &g, &lags)) {
            return;
        }
        if (!t->as_script)
            lag_causes_read(t, &g);
    }
    if (w && rows_are_text(&t->rows))
        watch_print(t, w, &g, lags);
    else
        print_described_groups(t, &g, lags);
}

/* Describes the groups every WATCH_MS until Ctrl-C. An error doesn't end the loop, because the cluster may
 * recover. */
static void watch_forever(struct tool *t)
{
    struct watch w = {0};

    arena_init(&w.arenas[0], t->heap, SIZE_MAX);
    arena_init(&w.arenas[1], t->heap, SIZE_MAX);
    for (;;) {
        describe_groups(t, &w);
        if (!session_should_repeat(t))
            session_restart(t, WATCH_MS);
    }
}

void groups_run_describe(struct tool *t)
{
    const bool state = flag_given(&t->flags, "state");
    const bool members = flag_given(&t->flags, "members");
    const bool watch = flag_is_present(&t->flags, "watch");

    if (state + members + (flag_given(&t->flags, "offsets") || watch) > 1)
        tool_usage(t, "--describe shows one of --offsets, --members and --state%s",
                   watch ? "; --watch shows offsets" : "");
    else if (state && *flag_text(&t->flags, "state"))
        tool_usage(t, "--describe --state takes no value: --state %s lists groups, with --list",
                   flag_text(&t->flags, "state"));
    if (t->ended || !session_begin(t))
        return;
    if (watch)
        watch_forever(t);
    do
        describe_groups(t, NULL);
    while (session_should_repeat(t));
}
