/* consumer-groups --reset-offsets: first works out all new offsets, then, with --execute, commits them. */
#include "broker/config/config.h"
#include "tools/cli/commands.h"
#include "tools/cli/moment.h"
#include "tools/cli/screen.h"
#include "tools/groups/groups.h"
#include <inttypes.h>
#include <stdlib.h>

enum target {
    TO_EARLIEST,
    TO_LATEST,
    TO_CURRENT,
    TO_OFFSET,
    SHIFT_BY,
    TO_DATETIME,
    BY_DURATION,
    FROM_FILE,
    TARGETS
};

static const char *const targets[TARGETS] = {"to-earliest", "to-latest",   "to-current",  "to-offset",
                                             "shift-by",    "to-datetime", "by-duration", "from-file"};

/* The new offset of a partition. Also a line of --from-file. */
struct move {
    struct slice group;
    struct position to;
};

struct reset {
    enum target target;
    struct positions typed; /* by --topic */
    int64_t time;           /* of --to-datetime, --by-duration */
    struct move *file;
    int n_file;
    /* of one run */
    struct client_call *topics;
    struct positions_asked first, last, timed;
    struct move *v; /* by group, in the order of g->v */
    int n;
    struct client_call **commits;
    int n_commits;
    bool skipped; /* a group has members */
};

/* ---- Which partitions ---- */

/* Only a group without members can be reset: a member would commit its own position again. */
static bool is_inactive(const struct group *group)
{
    return !group->exists || slice_eq(group->state, SLICE("Empty"));
}

/* The partitions of a group that get new offsets. With --from-file, they have these offsets already. */
static struct positions scope_of(struct tool *t, const struct group *group, const struct MetadataResponse *m)
{
    const struct groups *g = t->state;
    const struct reset *r = g->reset;
    struct positions out = {0};

    if (r->target != FROM_FILE)
        return flag_given(&t->flags, "all-topics") ? group->committed : positions_expand(t, &r->typed, m);
    out.v = arena_alloc(&t->arena, ((size_t)r->n_file + 1) * sizeof(*out.v));
    for (int i = 0; i < r->n_file; i++)
        if (slice_eq(r->file[i].group, group->id))
            out.v[out.n++] = r->file[i].to;
    positions_sort(&out);
    return out;
}

/* The same for all groups that can be reset. */
static struct positions scopes_join(struct tool *t, const struct MetadataResponse *m)
{
    const struct groups *g = t->state;
    struct positions *scopes = arena_alloc(&t->arena, ((size_t)g->n + 1) * sizeof(*scopes)), out = {0};
    size_t room = 0;

    for (int i = 0; i < g->n; i++)
        if (is_inactive(&g->v[i])) {
            scopes[i] = scope_of(t, &g->v[i], m);
            room += (size_t)scopes[i].n;
        }
    out.v = arena_alloc(&t->arena, (room + 1) * sizeof(*out.v));
    for (int i = 0; i < g->n; i++)
        for (int k = 0; k < scopes[i].n; k++) {
            out.v[out.n] = scopes[i].v[k];
            out.v[out.n++].leader = NO_PARTITION;
        }
    positions_sort(&out);
    return out;
}

static void topics_ask(struct tool *t)
{
    const struct groups *g = t->state;
    struct reset *r = g->reset;
    struct positions at = r->typed;

    r->n = r->n_commits = 0;
    r->skipped = false;
    for (int i = 0; i < g->n; i++)
        if (!is_inactive(&g->v[i])) {
            tool_warn(t,
                      "weir: the offsets of group %.*s were not changed, because it has members (%.*s); stop "
                      "its consumers first",
                      (int)g->v[i].id.len, g->v[i].id.p, (int)g->v[i].state.len, g->v[i].state.p);
            r->skipped = true;
        }
    if (!at.n)
        at = scopes_join(t, NULL);
    r->topics = positions_topics(t, &at);
}

static void offsets_ask(struct tool *t)
{
    const struct groups *g = t->state;
    struct reset *r = g->reset;
    const struct MetadataResponse *m = tool_answer(t, r->topics);
    struct positions at;

    if (!m)
        return;
    at = scopes_join(t, m);
    positions_place(&at, m);
    for (int i = 0; i < at.n && !t->ended; i++)
        if (at.v[i].partition < 0)
            tool_fail(t, "there is no topic %.*s; `weir topics --list` shows all topics",
                      (int)at.v[i].topic.len, at.v[i].topic.p);
        else if (at.v[i].leader == NO_PARTITION)
            tool_fail(t, "there is no partition %.*s-%d", (int)at.v[i].topic.len, at.v[i].topic.p,
                      at.v[i].partition);
    if (t->ended)
        return;
    positions_ask(t, &r->first, at, POSITION_EARLIEST);
    positions_ask(t, &r->last, at, POSITION_LATEST);
    if (r->target == TO_DATETIME || r->target == BY_DURATION)
        positions_ask(t, &r->timed, at, r->time);
}

/* ---- Where to ---- */

/* The nearest offset that the log has. */
static int64_t in_log(struct tool *t, const struct position *p, int64_t offset, int64_t first, int64_t last)
{
    int64_t out = offset < first ? first : offset > last ? last : offset;

    if (out != offset)
        tool_warn(t, "%.*s-%d has no offset %" PRId64 "; using the nearest one, %" PRId64, (int)p->topic.len,
                  p->topic.p, p->partition, offset, out);
    return out;
}

static int64_t target_of(struct tool *t, const struct group *group, const struct position *p)
{
    const struct reset *r = ((const struct groups *)t->state)->reset;
    const struct position *committed = positions_find(&group->committed, p->topic, p->partition);
    int64_t first = positions_find(&r->first.at, p->topic, p->partition)->offset,
            last = positions_find(&r->last.at, p->topic, p->partition)->offset, timed;

    if (first < 0 || last < 0) {
        tool_fail(t, "nothing was changed, because the offsets of %.*s-%d can't be read", (int)p->topic.len,
                  p->topic.p, p->partition);
        return -1;
    }
    switch (r->target) {
    case TO_EARLIEST:
        return first;
    case TO_CURRENT:
        return committed ? committed->offset : last;
    case TO_OFFSET:
        return in_log(t, p, flag_number(&t->flags, "to-offset"), first, last);
    case FROM_FILE:
        return in_log(t, p, p->offset, first, last);
    case SHIFT_BY:
        if (committed)
            return in_log(t, p, committed->offset + flag_number(&t->flags, "shift-by"), first, last);
        tool_fail(t, "nothing was changed, because group %.*s has no committed offset of %.*s-%d to shift",
                  (int)group->id.len, group->id.p, (int)p->topic.len, p->topic.p, p->partition);
        return -1;
    case TO_DATETIME:
    case BY_DURATION:
        timed = positions_find(&r->timed.at, p->topic, p->partition)->offset;
        if (timed < 0 && t->as_script)
            bytes_printf(
                &t->out,
                "\nWarn: Partition %d from topic %.*s is empty. Falling back to latest known offset.\n",
                p->partition, (int)p->topic.len, p->topic.p);
        else if (timed < 0)
            tool_warn(t, "%.*s-%d has no record from that time on; using its end", (int)p->topic.len,
                      p->topic.p, p->partition);
        return timed < 0 ? last : timed;
    default:
        return last;
    }
}

static void commit_ask(struct tool *t, const struct group *group, const struct move *v, int n)
{
    struct reset *r = ((const struct groups *)t->state)->reset;
    struct OffsetCommitRequest *in = tool_request(t, API_OffsetCommit);
    struct OffsetCommitRequest_OffsetCommitRequestTopic *topic = NULL;
    struct OffsetCommitRequest_OffsetCommitRequestPartition *partitions =
        proto_new(&OffsetCommitRequest_OffsetCommitRequestPartition_type, &t->arena, n);

    in->group_id = group->id;
    PROTO_ARRAY_NEW(&t->arena, OffsetCommitRequest_OffsetCommitRequestTopic, in->topics, n);
    in->topics.n = 0;
    for (int i = 0; i < n; i++) {
        if (!topic || !slice_eq(topic->name, v[i].to.topic)) {
            topic = &in->topics.v[in->topics.n++];
            topic->name = v[i].to.topic;
            topic->partitions.v = &partitions[i];
            topic->partitions.n = 0;
        }
        struct OffsetCommitRequest_OffsetCommitRequestPartition *p =
            &topic->partitions.v[topic->partitions.n++];
        p->partition_index = v[i].to.partition;
        p->committed_offset = v[i].to.offset;
        p->committed_metadata = SLICE("");
    }
    r->commits[r->n_commits] = tool_ask(t, client_node(group->coordinator->node_id), API_OffsetCommit, in);
    r->commits[r->n_commits++]->version_max = 9; /* the last that names topics */
}

static void offsets_choose(struct tool *t)
{
    const struct groups *g = t->state;
    struct reset *r = g->reset;
    struct positions *scopes = arena_alloc(&t->arena, ((size_t)g->n + 1) * sizeof(*scopes));
    size_t room = 0;

    positions_read(t, &r->first);
    positions_read(t, &r->last);
    if (r->timed.n_calls)
        positions_read(t, &r->timed);
    for (int i = 0; i < g->n && !t->ended; i++)
        if (is_inactive(&g->v[i])) {
            scopes[i] = scope_of(t, &g->v[i], r->topics->out);
            room += (size_t)scopes[i].n;
        }
    r->v = arena_alloc(&t->arena, (room + 1) * sizeof(*r->v));
    r->commits = arena_alloc(&t->arena, ((size_t)g->n + 1) * sizeof(struct client_call *));
    for (int i = 0; i < g->n && !t->ended; i++) {
        const struct positions scope = scopes[i];

        if (r->target == FROM_FILE && is_inactive(&g->v[i]) && scope.n == 0)
            tool_fail(t, "nothing was changed, because %s doesn't mention group %.*s",
                      flag_text(&t->flags, "from-file"), (int)g->v[i].id.len, g->v[i].id.p);
        for (int k = 0; k < scope.n && !t->ended; k++) {
            struct move *m = &r->v[r->n++];

            *m = (struct move){g->v[i].id, scope.v[k]};
            m->to.offset = target_of(t, &g->v[i], &scope.v[k]);
        }
    }
    if (t->ended || !flag_given(&t->flags, "execute"))
        return;
    for (int i = 0, n; i < r->n; i += n) {
        for (n = 0; i + n < r->n && slice_eq(r->v[i].group, r->v[i + n].group);)
            n++;
        commit_ask(t, group_named(g, r->v[i].group), &r->v[i], n);
    }
}

/* ---- Results ---- */

static bool commits_read(struct tool *t)
{
    const struct reset *r = ((const struct groups *)t->state)->reset;

    for (int c = 0; c < r->n_commits; c++) {
        const struct OffsetCommitRequest *in = r->commits[c]->in;
        const struct OffsetCommitResponse *out = tool_answer(t, r->commits[c]);

        for (int i = 0; out && i < out->topics.n; i++)
            for (int k = 0; k < out->topics.v[i].partitions.n; k++) {
                const struct OffsetCommitResponse_OffsetCommitResponsePartition *p =
                    &out->topics.v[i].partitions.v[k];

                if (p->error_code)
                    tool_fail(t, "the offset of %.*s-%d in group %.*s wasn't changed: %s",
                              (int)out->topics.v[i].name.len, out->topics.v[i].name.p, p->partition_index,
                              (int)in->group_id.len, in->group_id.p,
                              tool_error(t, p->error_code, SLICE_NULL));
            }
    }
    return !t->ended;
}

/* As the library of Kafka's tool writes a field: quoted if it has to be, or if it is long. */
static void csv_field(struct bytes *out, struct slice text)
{
    bool quoted = text.len > 24;

    for (size_t i = 0; i < text.len; i++)
        quoted = quoted || text.p[i] <= ',' || text.p[i] == '\\';
    for (size_t i = 0; quoted && i < text.len; i++)
        bytes_printf(out, "%s%s%c", i ? "" : "\"", text.p[i] == '"' ? "\"" : "", text.p[i]);
    if (quoted)
        bytes_printf(out, "\",");
    else
        bytes_printf(out, "%.*s,", (int)text.len, text.p);
}

static void export_print(struct tool *t, const struct reset *r, bool one_group)
{
    for (int i = 0; i < r->n; i++) {
        if (!one_group)
            csv_field(&t->out, r->v[i].group);
        csv_field(&t->out, r->v[i].to.topic);
        bytes_printf(&t->out, "%d,%" PRId64 "\n", r->v[i].to.partition, r->v[i].to.offset);
    }
    bytes_printf(&t->out, "\n");
}

static void moves_json(struct tool *t, const struct reset *r)
{
    struct json j = tool_json(t);

    json_open(&j, NULL, '[');
    for (int i = 0; i < r->n; i++) {
        json_open(&j, NULL, '{');
        json_text(&j, "group", r->v[i].group);
        json_text(&j, "topic", r->v[i].to.topic);
        json_int(&j, "partition", r->v[i].to.partition);
        json_int(&j, "newOffset", r->v[i].to.offset);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    bytes_printf(&t->out, "\n");
}

static void moves_text(struct tool *t, const struct reset *r)
{
    static const int widths[] = {15, 15, 10, 0};
    struct table table;

    table_init(&table, t->heap, 4);
    table_cell(&table, "GROUP");
    table_cell(&table, "TOPIC");
    table_cell(&table, "PARTITION");
    table_cell(&table, "NEW-OFFSET");
    for (int i = 0; i < r->n; i++) {
        table_cell(&table, "%.*s", (int)r->v[i].group.len, r->v[i].group.p);
        table_cell(&table, "%.*s", (int)r->v[i].to.topic.len, r->v[i].to.topic.p);
        table_cell(&table, "%d", r->v[i].to.partition);
        table_cell(&table, "%" PRId64, r->v[i].to.offset);
    }
    bytes_printf(&t->out, "\n");
    screen_table_wide(t, &table, widths);
    table_drop(&table);
}

static void moves_print(struct tool *t)
{
    const struct groups *g = t->state;
    const struct reset *r = g->reset;

    if (!commits_read(t))
        return;
    if (t->json)
        moves_json(t, r);
    else if (flag_given(&t->flags, "export"))
        export_print(t, r, g->names->n == 1);
    else
        moves_text(t, r);
    if (!flag_given(&t->flags, "execute") && !flag_given(&t->flags, "dry-run"))
        tool_warn(t, "nothing was changed, because --execute is missing; --dry-run hides this warning");
    if (r->skipped)
        t->exit = EXIT_FAILED;
}

/* ---- Arguments ---- */

/* Returns the next field of a line, quoted or not, and moves *at behind its comma. */
static struct slice csv_next(struct tool *t, const char **at)
{
    struct bytes out;
    bool quoted = **at == '"';
    const char *p = *at + quoted;

    bytes_init(&out, t->heap);
    for (; *p && (quoted || *p != ','); p++) {
        if (quoted && *p == '"' && *++p != '"')
            break;
        bytes_add(&out, p, 1);
    }
    *at = p + (*p == ',');
    struct slice field = SLICE(arena_str(&t->arena, bytes_slice(&out)));
    bytes_drop(&out);
    return field;
}

/* [group,]topic,partition,offset */
static bool line_parse(struct tool *t, const char *line, struct move *m)
{
    const struct groups *g = t->state;
    struct slice fields[5];
    int n = 0;
    char *end[2];

    while (*line && n < 5)
        fields[n++] = csv_next(t, &line);
    if (n != 4 && (n != 3 || g->names->n != 1))
        return false;
    m->group = n == 4 ? fields[0] : SLICE(g->names->list[0]);
    m->to = (struct position){.topic = fields[n - 3],
                              .partition = (int32_t)strtol((const char *)fields[n - 2].p, &end[0], 10),
                              .offset = strtoll((const char *)fields[n - 1].p, &end[1], 10)};
    return fields[n - 2].len && fields[n - 1].len && *end[0] == 0 && *end[1] == 0 && m->to.partition >= 0;
}

static void plan_read(struct tool *t, struct reset *r)
{
    const char *path = flag_text(&t->flags, "from-file");
    struct bytes text;

    bytes_init(&text, t->heap);
    enum err err = config_read_file(t->io, path, &text);
    char *rest = arena_str(&t->arena, bytes_slice(&text)), *line;
    bytes_drop(&text);
    if (err)
        tool_fail(t, "%s can't be read: %s", path, err_text(err));
    r->file = arena_alloc(&t->arena, (strlen(rest) + 1) * sizeof(*r->file));
    for (int i = 1; !t->ended && (line = strsep(&rest, "\n")); i++) {
        line[strcspn(line, "\r")] = 0;
        if (*line && !line_parse(t, line, &r->file[r->n_file++]))
            tool_fail(t, "%s, line %d: \"%s\" isn't topic,partition,offset, nor group,topic,partition,offset",
                      path, i, line);
    }
}

static bool target_parse(struct tool *t, struct reset *r)
{
    int n = 0;

    for (int i = 0; i < TARGETS; i++)
        if (flag_given(&t->flags, targets[i])) {
            r->target = (enum target)i;
            n++;
        }
    const char *text = flag_text(&t->flags, targets[r->target]);
    int64_t ago;

    if (n != 1) {
        tool_usage(t, "--reset-offsets needs one of --to-earliest, --to-latest, --to-current, --to-offset, "
                      "--shift-by, --to-datetime, --by-duration and --from-file");
    } else if (r->target == TO_DATETIME && !date_parse(text, &r->time)) {
        tool_usage(t, "--to-datetime takes a time as 2026-11-21T10:15:02.123, not \"%s\"", text);
    } else if (r->target == BY_DURATION) {
        if (!duration_parse(text, &ago))
            tool_usage(t, "--by-duration takes a duration as PT1H30M or P7D, not \"%s\"", text);
        r->time = io_wall_ms(t->io) - ago;
    } else if (r->target == FROM_FILE) {
        plan_read(t, r);
    }
    return !t->ended;
}

void consumer_groups_reset(struct tool *t)
{
    static const tool_step steps[] = {STEPS_DESCRIBE, topics_ask,  offsets_ask,
                                      offsets_choose, moves_print, NULL};
    struct groups *g = t->state;
    struct reset *r = g->reset = arena_alloc(&t->arena, sizeof(*r));

    if (!target_parse(t, r))
        return;
    if (flag_given(&t->flags, "dry-run") && flag_given(&t->flags, "execute"))
        tool_usage(t, "--dry-run can't be combined with --execute");
    else if (flag_given(&t->flags, "topic") + flag_given(&t->flags, "all-topics") != (r->target != FROM_FILE))
        tool_usage(t, r->target == FROM_FILE
                          ? "--from-file can't be combined with --topic and --all-topics, because the file "
                            "names the topics"
                          : "--reset-offsets needs --topic NAME, --topic NAME:0,1 or --all-topics");
    else if (positions_parse(t, flag_list(&t->flags, "topic"), &r->typed))
        tool_steps(t, steps);
}
