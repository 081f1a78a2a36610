/* consumer-groups --describe: offsets and lag, members, state; and --watch, the lag as it changes. */
#include "base/utf8.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/groups/groups.h"
#include <inttypes.h>
#include <stdlib.h>

enum { WATCH_MS = 1000 };

/* A partition that a member has, or that the group has committed an offset of. */
struct row {
    const struct group *group;
    const struct group_member *member; /* NULL: no member has it */
    const struct position *committed;  /* NULL: nothing */
    struct slice topic;
    int32_t partition;
    int64_t end; /* of the log; -1: unknown */
};

struct lag_rows {
    struct row *v;
    int n;
};

/* ---- Offsets and lag ---- */

static int most_partitions_first(const void *a, const void *b)
{
    const struct group_member *x = a, *y = b;

    return x->assigned.n != y->assigned.n ? y->assigned.n - x->assigned.n : slice_cmp(x->id, y->id);
}

static void row_add(struct lag_rows *rows, const struct group *group, const struct group_member *m,
                    const struct position *p)
{
    rows->v[rows->n++] = (struct row){.group = group,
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

static struct lag_rows rows_of(struct tool *t, const struct group *group)
{
    struct lag_rows rows = {0};
    size_t room = (size_t)group->committed.n;

    for (int i = 0; i < group->n_members; i++)
        room += (size_t)group->members[i].assigned.n;
    rows.v = arena_alloc(&t->arena, (room + 1) * sizeof(*rows.v));
    for (int i = 0; i < group->n_members; i++)
        for (int k = 0; k < group->members[i].assigned.n; k++)
            row_add(&rows, group, &group->members[i], &group->members[i].assigned.v[k]);
    for (int i = 0; i < group->committed.n; i++)
        if (!is_assigned(group, &group->committed.v[i]))
            row_add(&rows, group, NULL, &group->committed.v[i]);
    return rows;
}

static void ends_topics(struct tool *t)
{
    struct groups *g = t->state;
    struct positions all = {0};
    size_t room = 0;

    for (int i = 0; i < g->n; i++)
        room += (size_t)rows_of(t, &g->v[i]).n;
    all.v = arena_alloc(&t->arena, (room + 1) * sizeof(*all.v));
    for (int i = 0; i < g->n; i++) {
        struct lag_rows rows = rows_of(t, &g->v[i]);

        for (int k = 0; k < rows.n; k++)
            all.v[all.n++] = (struct position){
                .topic = rows.v[k].topic, .partition = rows.v[k].partition, .leader = NO_PARTITION};
    }
    positions_sort(&all);
    g->ends.at = all;
    g->topics = positions_topics(t, &all);
}

static void ends_ask(struct tool *t)
{
    struct groups *g = t->state;
    const struct MetadataResponse *m = tool_answer(t, g->topics);

    if (!m)
        return;
    positions_place(&g->ends.at, m);
    positions_ask(t, &g->ends, g->ends.at, POSITION_LATEST);
}

static void number_cell(struct table *table, int64_t number)
{
    table_cell(table, number < 0 ? "-" : "%" PRId64, number);
}

static void text_cell(struct table *table, struct slice text)
{
    table_cell(table, "%.*s", (int)text.len, text.p);
}

static int64_t committed_of(const struct row *r)
{
    return r->committed ? r->committed->offset : -1;
}

static bool has_lag(const struct row *r)
{
    return r->committed && r->end >= 0;
}

static void lag_cell(struct table *table, const struct row *r)
{
    if (has_lag(r))
        table_cell(table, "%" PRId64, r->end - r->committed->offset);
    else
        table_cell(table, "-");
}

static void offsets_text(struct tool *t, struct lag_rows rows)
{
    static const char *const names[] = {"GROUP",          "TOPIC",          "PARTITION", "LEADER-EPOCH",
                                        "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG",       "CONSUMER-ID",
                                        "HOST",           "CLIENT-ID"};
    static const int widths[] = {15, 15, 10, 15, 15, 15, 15, 15, 15, 0};
    enum { N = 10, EPOCH = 3 };
    bool verbose = flag_given(&t->flags, "verbose");
    int shown[N], n = 0;
    struct table table;

    table_init(&table, t->heap, verbose ? N : N - 1);
    for (int c = 0; c < N; c++)
        if (c != EPOCH || verbose) {
            shown[n++] = widths[c];
            table_cell(&table, "%s", names[c]);
        }
    for (int i = 0; i < rows.n; i++) {
        const struct row *r = &rows.v[i];

        text_cell(&table, r->group->id);
        text_cell(&table, r->topic);
        number_cell(&table, r->partition);
        if (verbose)
            number_cell(&table, r->committed ? r->committed->epoch : -1);
        number_cell(&table, committed_of(r));
        number_cell(&table, r->end);
        lag_cell(&table, r);
        text_cell(&table, r->member ? r->member->id : SLICE("-"));
        text_cell(&table, r->member ? r->member->host : SLICE("-"));
        text_cell(&table, r->member ? r->member->client : SLICE("-"));
    }
    bytes_printf(&t->out, "\n");
    screen_table_wide(t, &table, shown);
    table_drop(&table);
}

static void offset_json(struct json *j, const char *name, int64_t offset)
{
    if (offset < 0)
        json_str(j, name, NULL);
    else
        json_int(j, name, offset);
}

static void offsets_json(struct json *j, struct lag_rows rows)
{
    json_open(j, "partitions", '[');
    for (int i = 0; i < rows.n; i++) {
        const struct row *r = &rows.v[i];

        json_open(j, NULL, '{');
        json_text(j, "topic", r->topic);
        json_int(j, "partition", r->partition);
        offset_json(j, "leaderEpoch", r->committed ? r->committed->epoch : -1);
        offset_json(j, "currentOffset", committed_of(r));
        offset_json(j, "logEndOffset", r->end);
        if (has_lag(r))
            json_int(j, "lag", r->end - r->committed->offset);
        else
            json_str(j, "lag", NULL);
        json_text(j, "consumerId", r->member ? r->member->id : SLICE_NULL);
        json_text(j, "host", r->member ? r->member->host : SLICE_NULL);
        json_text(j, "clientId", r->member ? r->member->client : SLICE_NULL);
        json_close(j, '}');
    }
    json_close(j, ']');
}

/* The partitions of a group, with the end offsets of their logs. */
static struct lag_rows rows_complete(struct tool *t, const struct group *group)
{
    const struct groups *g = t->state;
    struct lag_rows rows = rows_of(t, group);

    for (int i = 0; i < rows.n; i++)
        rows.v[i].end = positions_find(&g->ends.at, rows.v[i].topic, rows.v[i].partition)->offset;
    return rows;
}

/* ---- Members ---- */

/* orders:0,2;payments:1 */
static const char *assignment_text(struct tool *t, const struct positions *p)
{
    struct bytes out;

    if (p->n == 0)
        return "-";
    bytes_init(&out, t->heap);
    for (int i = 0; i < p->n; i++)
        if (i > 0 && slice_eq(p->v[i - 1].topic, p->v[i].topic))
            bytes_printf(&out, ",%d", p->v[i].partition);
        else
            bytes_printf(&out, "%s%.*s:%d", i ? ";" : "", (int)p->v[i].topic.len, p->v[i].topic.p,
                         p->v[i].partition);
    const char *text = arena_str(&t->arena, bytes_slice(&out));
    bytes_drop(&out);
    return text;
}

struct member_columns {
    bool instance; /* a member is static */
    bool verbose;
    bool upgraded; /* members of both protocols */
};

static struct member_columns member_columns(const struct tool *t, const struct group *group)
{
    struct member_columns c = {.verbose = flag_given(&t->flags, "verbose")};
    bool classic = false, consumer = false;

    for (int i = 0; i < group->n_members; i++) {
        c.instance = c.instance || group->members[i].instance.len;
        classic = classic || group->members[i].upgraded == 0;
        consumer = consumer || group->members[i].upgraded == 1;
    }
    c.upgraded = c.verbose && classic && consumer;
    return c;
}

static void member_cells(struct tool *t, struct table *table, struct member_columns c,
                         const struct group *group, const struct group_member *m)
{
    text_cell(table, group->id);
    text_cell(table, m->id);
    if (c.instance)
        text_cell(table, m->instance);
    text_cell(table, m->host);
    text_cell(table, m->client);
    number_cell(table, m->assigned.n);
    if (c.verbose) {
        number_cell(table, m->epoch);
        table_cell(table, "%s", assignment_text(t, &m->assigned));
        number_cell(table, group->target_epoch);
        table_cell(table, "%s", assignment_text(t, &m->target));
    }
    if (c.upgraded)
        table_cell(table, "%s", m->upgraded < 0 ? "-" : m->upgraded ? "true" : "false");
}

static void members_text(struct tool *t, const struct group *group)
{
    struct member_columns c = member_columns(t, group);
    const struct {
        const char *name;
        int width;
        bool shown;
    } columns[] = {{"GROUP", 15, true},
                   {"CONSUMER-ID", 15, true},
                   {"GROUP-INSTANCE-ID", 17, c.instance},
                   {"HOST", 15, true},
                   {"CLIENT-ID", 15, true},
                   {"#PARTITIONS", c.verbose ? 15 : 16, true},
                   {"CURRENT-EPOCH", 15, c.verbose},
                   {"CURRENT-ASSIGNMENT", 20, c.verbose},
                   {"TARGET-EPOCH", 15, c.verbose},
                   {"TARGET-ASSIGNMENT", 20, c.verbose},
                   {"UPGRADED", 0, c.upgraded}};
    enum { N = sizeof(columns) / sizeof(columns[0]) };
    int widths[N], n = 0;
    struct table table;

    for (int i = 0; i < N; i++)
        n += columns[i].shown;
    table_init(&table, t->heap, n);
    n = 0;
    for (int i = 0; i < N; i++)
        if (columns[i].shown) {
            widths[n++] = columns[i].width;
            table_cell(&table, "%s", columns[i].name);
        }
    for (int i = 0; i < group->n_members; i++)
        member_cells(t, &table, c, group, &group->members[i]);
    bytes_printf(&t->out, "\n");
    screen_table_wide(t, &table, widths);
    table_drop(&table);
}

static void assignment_json(struct json *j, const char *name, const struct positions *p)
{
    json_open(j, name, '[');
    for (int i = 0; i < p->n; i++) {
        json_open(j, NULL, '{');
        json_text(j, "topic", p->v[i].topic);
        json_int(j, "partition", p->v[i].partition);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void members_json(struct json *j, const struct group *group)
{
    json_open(j, "members", '[');
    for (int i = 0; i < group->n_members; i++) {
        const struct group_member *m = &group->members[i];

        json_open(j, NULL, '{');
        json_text(j, "consumerId", m->id);
        json_text(j, "groupInstanceId", m->instance);
        json_text(j, "host", m->host);
        json_text(j, "clientId", m->client);
        offset_json(j, "epoch", m->epoch);
        assignment_json(j, "assignment", &m->assigned);
        assignment_json(j, "targetAssignment", &m->target);
        json_close(j, '}');
    }
    json_close(j, ']');
}

/* ---- State ---- */

static void state_text(struct tool *t, const struct group *group)
{
    static const char *const names[] = {"GROUP",   "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY",
                                        "STATE",   "GROUP-EPOCH",      "TARGET-ASSIGNMENT-EPOCH",
                                        "#MEMBERS"};
    static const int wide[] = {15, 25, 20, 20, 15, 25, 0}, narrow[] = {15, 25, 20, 20, 0};
    const struct FindCoordinatorResponse_Coordinator *c = group->coordinator;
    bool verbose = flag_given(&t->flags, "verbose");
    struct table table;

    table_init(&table, t->heap, verbose ? 7 : 5);
    for (int i = 0; i < 7; i++)
        if (verbose || i < 4 || i == 6)
            table_cell(&table, "%s", names[i]);
    text_cell(&table, group->id);
    table_cell(&table, "%.*s:%d  (%d)", (int)c->host.len, c->host.p, c->port, c->node_id);
    text_cell(&table, group->assignor.len ? group->assignor : SLICE("-"));
    text_cell(&table, group->state);
    if (verbose) {
        number_cell(&table, group->epoch);
        number_cell(&table, group->target_epoch);
    }
    table_cell(&table, "%d", group->n_members);
    bytes_printf(&t->out, "\n");
    screen_table_wide(t, &table, verbose ? wide : narrow);
    table_drop(&table);
}

static void state_json(struct json *j, const struct group *group)
{
    json_text(j, "group", group->id);
    json_text(j, "state", group->state);
    json_int(j, "coordinator", group->coordinator->node_id);
    json_text(j, "assignmentStrategy", group->assignor.len ? group->assignor : SLICE_NULL);
    offset_json(j, "groupEpoch", group->epoch);
    offset_json(j, "targetAssignmentEpoch", group->target_epoch);
}

/* ---- All groups ---- */

static void state_tell(struct tool *t, const struct group *group)
{
    if (slice_eq(group->state, SLICE("Empty")))
        tool_warn(t, "\nConsumer group '%.*s' has no active members.", (int)group->id.len, group->id.p);
    else if (!slice_eq(group->state, SLICE("Stable")))
        tool_warn(t, "\nWarning: Consumer group '%.*s' is rebalancing.", (int)group->id.len, group->id.p);
}

static void group_json(struct tool *t, struct json *j, const struct group *group)
{
    json_open(j, NULL, '{');
    state_json(j, group);
    if (!flag_given(&t->flags, "state"))
        members_json(j, group);
    if (!flag_given(&t->flags, "state") && !flag_given(&t->flags, "members"))
        offsets_json(j, rows_complete(t, group));
    json_close(j, '}');
}

static void group_text(struct tool *t, const struct group *group)
{
    state_tell(t, group);
    if (flag_given(&t->flags, "state")) {
        state_text(t, group);
    } else if (flag_given(&t->flags, "members")) {
        members_text(t, group);
    } else {
        struct lag_rows rows = rows_complete(t, group);

        if (rows.n)
            offsets_text(t, rows);
    }
}

static void describe_print(struct tool *t)
{
    const struct groups *g = t->state;
    struct json j = tool_json(t);

    positions_read(t, &g->ends);
    if (t->json)
        json_open(&j, NULL, '[');
    for (int i = 0; i < g->n; i++) {
        struct group *group = &g->v[i];

        if (!group->exists) {
            tool_fail(t, "there is no consumer group %.*s; `weir consumer-groups --list` shows all groups",
                      (int)group->id.len, group->id.p);
            continue;
        }
        qsort(group->members, (size_t)group->n_members, sizeof(*group->members), most_partitions_first);
        if (t->json)
            group_json(t, &j, group);
        else
            group_text(t, group);
    }
    if (t->json) {
        json_close(&j, ']');
        bytes_printf(&t->out, "\n");
    }
}

/* ---- Watching ---- */

/* The offsets of a partition at the last refresh. */
struct sample {
    struct slice group;
    struct position at; /* offset: the committed one */
    int64_t end;
};

struct watch {
    struct arena arenas[2]; /* one has the last samples, the other the new ones */
    int turn;
    struct sample *v; /* sorted */
    int n;
    int64_t taken; /* ns */
};

static int sample_order(const void *a, const void *b)
{
    const struct sample *x = a, *y = b;
    int order = slice_cmp(x->group, y->group);

    return order ? order : position_order(&x->at, &y->at);
}

static const struct sample *sample_find(const struct watch *w, const struct row *r)
{
    struct sample key = {r->group->id, {.topic = r->topic, .partition = r->partition}, 0};

    return w->n ? bsearch(&key, w->v, (size_t)w->n, sizeof(key), sample_order) : NULL;
}

static void samples_take(struct tool *t, struct watch *w, struct lag_rows rows)
{
    struct arena *a = &w->arenas[w->turn ^= 1];

    arena_reset(a);
    w->v = arena_alloc(a, ((size_t)rows.n + 1) * sizeof(*w->v));
    w->n = rows.n;
    for (int i = 0; i < rows.n; i++)
        w->v[i] = (struct sample){.group = arena_copy(a, rows.v[i].group->id),
                                  .at = {.topic = arena_copy(a, rows.v[i].topic),
                                         .partition = rows.v[i].partition,
                                         .offset = committed_of(&rows.v[i])},
                                  .end = rows.v[i].end};
    qsort(w->v, (size_t)w->n, sizeof(*w->v), sample_order);
    w->taken = loop_now(t->net);
}

static void rate_cell(struct table *table, int64_t records, double seconds)
{
    if (seconds > 0)
        table_cell(table, "%.0f", (double)records / seconds);
    else
        table_cell(table, "-");
}

/* What has changed since the last refresh. seconds is 0 at the first one. */
struct progress {
    int64_t lag, consumed, written;
    double seconds;
};

static struct progress progress_of(const struct watch *w, const struct row *r, double seconds)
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

static void titles(struct table *table, const char *const *names)
{
    for (; *names; names++)
        table_cell(table, "%s", *names);
}

static void watch_text(struct tool *t, struct lag_rows rows)
{
    static const char *const sums[] = {"GROUP", "STATE", "#MEMBERS", "LAG", "CONSUMED/S", "WRITTEN/S", NULL};
    static const char *const parts[] = {"GROUP",          "TOPIC", "PARTITION",  "CURRENT-OFFSET",
                                        "LOG-END-OFFSET", "LAG",   "CONSUMED/S", "WRITTEN/S",
                                        "CLIENT-ID",      NULL};
    const struct groups *g = t->state;
    double seconds = g->watch->taken ? (double)(loop_now(t->net) - g->watch->taken) / 1e9 : 0;
    struct table groups, partitions;

    table_init(&groups, t->heap, 6);
    table_init(&partitions, t->heap, 9);
    titles(&groups, sums);
    titles(&partitions, parts);
    for (int i = 0, at = 0; i < g->n; i++) {
        struct progress sum = {0};

        for (; at < rows.n && rows.v[at].group == &g->v[i]; at++) {
            const struct row *r = &rows.v[at];
            struct progress p = progress_of(g->watch, r, seconds);

            text_cell(&partitions, r->group->id);
            text_cell(&partitions, r->topic);
            number_cell(&partitions, r->partition);
            number_cell(&partitions, committed_of(r));
            number_cell(&partitions, r->end);
            lag_cell(&partitions, r);
            rate_cell(&partitions, p.consumed, p.seconds);
            rate_cell(&partitions, p.written, p.seconds);
            text_cell(&partitions, r->member ? r->member->client : SLICE("-"));
            sum.lag += p.lag;
            sum.consumed += p.consumed;
            sum.written += p.written;
        }
        text_cell(&groups, g->v[i].id);
        text_cell(&groups, g->v[i].exists ? g->v[i].state : SLICE("doesn't exist yet"));
        number_cell(&groups, g->v[i].n_members);
        number_cell(&groups, sum.lag);
        rate_cell(&groups, sum.consumed, seconds);
        rate_cell(&groups, sum.written, seconds);
    }
    table_print(&groups, &t->out);
    bytes_printf(&t->out, "\n");
    table_print(&partitions, &t->out);
    table_drop(&groups);
    table_drop(&partitions);
}

/* Overwrites the screen with t->out, without flicker. Lines are cut at its edge, and those below it are left out. */
static void screen_draw(struct tool *t, int lines)
{
    const uint8_t *line = t->out.p, *end = line + t->out.len;
    struct bytes screen;

    bytes_init(&screen, t->heap);
    bytes_printf(&screen, "\033[H\033[?7l");
    for (int n = 1; line < end && n < lines; n++) {
        const uint8_t *next = memchr(line, '\n', (size_t)(end - line));

        utf8_escape(&screen, slice_of(line, (size_t)(next - line)), "");
        bytes_printf(&screen, "\033[K\n");
        line = next + 1;
    }
    bytes_printf(&screen, "\033[J\033[?7h");
    t->out.len = 0;
    tool_control(t, bytes_slice(&screen));
    bytes_drop(&screen);
}

static void watch_print(struct tool *t)
{
    const struct groups *g = t->state;
    int lines = t->world->terminal_lines(t->world->arg);
    struct lag_rows all = {0};
    size_t room = 0;

    if (t->json) {
        describe_print(t);
        tool_flush(t);
        return;
    }
    positions_read(t, &g->ends);
    for (int i = 0; i < g->n; i++)
        room += (size_t)rows_of(t, &g->v[i]).n;
    all.v = arena_alloc(&t->arena, (room + 1) * sizeof(*all.v));
    for (int i = 0; i < g->n; i++) {
        struct lag_rows rows = rows_complete(t, &g->v[i]);

        memcpy(all.v + all.n, rows.v, (size_t)rows.n * sizeof(*rows.v));
        all.n += rows.n;
    }
    watch_text(t, all);
    samples_take(t, g->watch, all);
    if (lines)
        screen_draw(t, lines);
    else
        bytes_printf(&t->out, "\n");
    tool_flush(t);
}

/* This is the first step, so that there is another refresh even if this one fails. */
static void watch_again(struct tool *t)
{
    tool_repeat(t, WATCH_MS);
}

static void watch_begin(struct tool *t, const tool_step *steps)
{
    struct groups *g = t->state;

    g->watch = arena_alloc(&t->arena, sizeof(*g->watch));
    arena_init(&g->watch->arenas[0], t->heap, SIZE_MAX);
    arena_init(&g->watch->arenas[1], t->heap, SIZE_MAX);
    tool_steps(t, steps);
}

void consumer_groups_describe(struct tool *t)
{
    static const tool_step steps[] = {STEPS_DESCRIBE, ends_topics, ends_ask, describe_print, NULL};
    static const tool_step members_steps[] = {STEPS_DESCRIBE, describe_print, NULL};
    static const tool_step watch_steps[] = {watch_again, STEPS_DESCRIBE, ends_topics,
                                            ends_ask,    watch_print,    NULL};
    bool state = flag_given(&t->flags, "state"), members = flag_given(&t->flags, "members"),
         watch = flag_given(&t->flags, "watch");

    if (state + members + (flag_given(&t->flags, "offsets") || watch) > 1)
        tool_usage(t, "--describe shows one of --offsets, --members and --state; --watch shows offsets");
    else if (state && *flag_text(&t->flags, "state"))
        tool_usage(t, "--describe --state takes no value: --state %s lists groups, with --list",
                   flag_text(&t->flags, "state"));
    else if (watch)
        watch_begin(t, watch_steps);
    else
        tool_steps(t, state || members ? members_steps : steps);
}
