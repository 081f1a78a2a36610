/* --reset-offsets: first works out all new offsets, then, with --execute, commits them. */
#include "proto/schema/Metadata.h"
#include "proto/schema/OffsetCommit.h"
#include "tools/cli/commands.h"
#include "tools/cli/moment.h"
#include "tools/cli/screen.h"
#include "tools/groups/share_groups.h"
#include "tools/groups/streams_groups.h"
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

/* The new offset of a partition for a group. Each line of --from-file is parsed into one. */
struct move {
    struct slice group;
    struct position to;
};

typedef VECTOR(struct move) moves;

/* The arguments. */
struct reset {
    enum target target;
    const struct flag_value *groups;
    struct positions named; /* by --topic */
    int64_t time;           /* the timestamp of --to-datetime or --by-duration */
    moves file;
};

/* The first and the end offsets of the partitions' logs, and their offsets at reset.time. */
struct log_offsets {
    struct positions first, last, timed;
};

/* ---- Selecting partitions ---- */

/* Only a group without members can be reset: a member would commit its own position again. */
static bool is_inactive(const struct group *group)
{
    return !group->exists || slice_eq(group->state, SLICE("Empty"));
}

/* Returns the partitions whose offsets are reset for a group. With --from-file, they already carry their new
 * offsets. */
static struct positions partitions_to_reset(struct tool *t, const struct reset *r, const struct group *group,
                                            const struct MetadataResponse *m)
{
    struct positions out = {0};

    if (!is_inactive(group))
        return out;
    if (flag_is_present(&t->flags, "all-input-topics"))
        return streams_group_input_offsets(t, group);
    if (r->target != FROM_FILE)
        return flag_is_present(&t->flags, "all-topics") ? group->committed
                                                        : positions_expand_topics(t, &r->named, m);
    for (int i = 0; i < r->file.n; i++)
        if (slice_eq(r->file.v[i].group, group->id))
            *vector_add(session_arena(t), &out) = r->file.v[i].to;
    positions_sort(&out);
    return out;
}

/* Returns the union of partitions_to_reset() for all groups. */
static struct positions all_partitions_to_reset(struct tool *t, const struct reset *r, const struct groups *g,
                                                const struct MetadataResponse *m)
{
    struct positions out = {0};

    for (int i = 0; i < g->n; i++) {
        struct positions scope = partitions_to_reset(t, r, &g->v[i], m);

        for (int k = 0; k < scope.n; k++)
            *vector_add(session_arena(t), &out) = (struct position){
                .topic = scope.v[k].topic, .partition = scope.v[k].partition, .leader = NO_PARTITION};
    }
    positions_sort(&out);
    return out;
}

/* Prints a warning for each group that has members, and returns their number. */
static int active_groups_warn(struct tool *t, const struct groups *g)
{
    int n = 0;

    for (int i = 0; i < g->n; i++)
        if (!is_inactive(&g->v[i])) {
            tool_warn(t,
                      "weir: the offsets of group %.*s were not changed, because it has members (%.*s); stop "
                      "its consumers first",
                      STR(g->v[i].id), STR(g->v[i].state));
            n++;
        }
    return n;
}

static bool log_offsets_read(struct tool *t, const struct reset *r, const struct groups *g,
                             const struct MetadataResponse *m, struct log_offsets *out)
{
    struct positions at = all_partitions_to_reset(t, r, g, m);

    positions_set_leaders(&at, m);
    for (int i = 0; i < at.n && !t->ended; i++)
        if (at.v[i].partition < 0)
            tool_fail(t, "there is no topic %.*s; `weir topics --list` shows all topics", STR(at.v[i].topic));
        else if (at.v[i].leader == NO_PARTITION)
            tool_fail(t, "there is no partition %.*s-%d", STR(at.v[i].topic), at.v[i].partition);
    if (!t->ended)
        out->first = positions_list_offsets(t, &at, POSITION_EARLIEST);
    if (!t->ended)
        out->last = positions_list_offsets(t, &at, POSITION_LATEST);
    if (!t->ended && (r->target == TO_DATETIME || r->target == BY_DURATION))
        out->timed = positions_list_offsets(t, &at, r->time);
    return !t->ended;
}

/* ---- Computing the new offsets ---- */

/* Clamps an offset to the range of the log, with a warning if it was outside. */
static int64_t offset_clamp(struct tool *t, const struct position *p, int64_t offset, int64_t first,
                            int64_t last)
{
    int64_t out = offset < first ? first : offset > last ? last : offset;

    if (out != offset)
        tool_warn(t, "%.*s-%d has no offset %" PRId64 "; using the nearest one, %" PRId64, STR(p->topic),
                  p->partition, offset, out);
    return out;
}

static int64_t choose_new_offset(struct tool *t, const struct reset *r, const struct log_offsets *log,
                                 const struct group *group, const struct position *p)
{
    const struct position *committed = positions_find(&group->committed, p->topic, p->partition);
    int64_t first = positions_find(&log->first, p->topic, p->partition)->offset,
            last = positions_find(&log->last, p->topic, p->partition)->offset, timed;

    if (first < 0 || last < 0) {
        tool_fail(t, "nothing was changed, because the offsets of %.*s-%d can't be read", STR(p->topic),
                  p->partition);
        return -1;
    }
    if (is_streams_command(t) && r->named.n > 0 && !committed) {
        tool_fail(t, "nothing was changed, because group %.*s has no committed offset of %.*s-%d",
                  STR(group->id), STR(p->topic), p->partition);
        return -1;
    }
    switch (r->target) {
    case TO_EARLIEST:
        return first;
    case TO_CURRENT:
        return committed && committed->offset >= 0 ? committed->offset : last;
    case TO_OFFSET:
        return offset_clamp(t, p, flag_number(&t->flags, "to-offset"), first, last);
    case FROM_FILE:
        return offset_clamp(t, p, p->offset, first, last);
    case SHIFT_BY:
        if (committed)
            return offset_clamp(t, p, committed->offset + flag_number(&t->flags, "shift-by"), first, last);
        tool_fail(t, "nothing was changed, because group %.*s has no committed offset of %.*s-%d to shift",
                  STR(group->id), STR(p->topic), p->partition);
        return -1;
    case TO_DATETIME:
    case BY_DURATION:
        timed = positions_find(&log->timed, p->topic, p->partition)->offset;
        if (timed < 0 && t->as_script)
            bytes_printf(
                &t->out,
                "\nWarn: Partition %d from topic %.*s is empty. Falling back to latest known offset.\n",
                p->partition, STR(p->topic));
        else if (timed < 0)
            tool_warn(t, "%.*s-%d has no record from that time on; using its end", STR(p->topic),
                      p->partition);
        return timed < 0 ? last : timed;
    default:
        return last;
    }
}

static bool plan_new_offsets(struct tool *t, const struct reset *r, const struct groups *g, moves *out)
{
    struct positions topics = r->named.n ? r->named : all_partitions_to_reset(t, r, g, NULL);
    const struct MetadataResponse *m = positions_fetch_metadata(t, &topics);
    struct log_offsets log = {0};

    if (!m || !log_offsets_read(t, r, g, m, &log))
        return false;
    for (const struct group *group = g->v; group < g->v + g->n && !t->ended; group++) {
        const struct positions scope = partitions_to_reset(t, r, group, m);

        if (r->target == FROM_FILE && is_inactive(group) && scope.n == 0)
            tool_fail(t, "nothing was changed, because %s doesn't mention group %.*s",
                      flag_text(&t->flags, "from-file"), STR(group->id));
        for (int k = 0; k < scope.n && !t->ended; k++) {
            struct move *move = vector_add(session_arena(t), out);

            *move = (struct move){group->id, scope.v[k]};
            move->to.offset = choose_new_offset(t, r, &log, group, &scope.v[k]);
        }
    }
    return !t->ended;
}

/* ---- Committing ---- */

static struct client_call *queue_offset_commit(struct tool *t, const struct group *group,
                                               const struct move *v, int n)
{
    struct OffsetCommitRequest *in = session_request(t, API_OffsetCommit);
    struct OffsetCommitRequest_OffsetCommitRequestTopic *topic = NULL;
    struct OffsetCommitRequest_OffsetCommitRequestPartition *partitions =
        proto_new(&OffsetCommitRequest_OffsetCommitRequestPartition_type, session_arena(t), n);

    in->group_id = group->id;
    PROTO_ARRAY_NEW(session_arena(t), OffsetCommitRequest_OffsetCommitRequestTopic, in->topics, n);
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
    struct client_call *call =
        session_queue_call(t, client_node(group->coordinator->node_id), API_OffsetCommit, in);
    call->version_max = 9; /* later versions identify topics by id */
    return call;
}

static bool commit_new_offsets(struct tool *t, const struct groups *g, const moves *m)
{
    VECTOR(struct client_call *) calls = {0};

    for (int i = 0, n; i < m->n; i += n) {
        for (n = 0; i + n < m->n && slice_eq(m->v[i].group, m->v[i + n].group);)
            n++;
        *vector_add(session_arena(t), &calls) =
            queue_offset_commit(t, group_named(g, m->v[i].group), &m->v[i], n);
    }
    session_wait(t);
    each_value (call, calls) {
        const struct OffsetCommitRequest *in = call->in;
        const struct OffsetCommitResponse *out = tool_response_or_fail(t, call);

        for (int i = 0; out && i < out->topics.n; i++)
            each (partition, out->topics.v[i].partitions) {
                const struct OffsetCommitResponse_OffsetCommitResponsePartition *p = partition;

                if (p->error_code)
                    tool_fail(t, "the offset of %.*s-%d in group %.*s wasn't changed: %s",
                              STR(out->topics.v[i].name), p->partition_index, STR(in->group_id),
                              tool_error_text(t, p->error_code, SLICE_NULL));
            }
    }
    return !t->ended;
}

/* The internal topics hold what the application has computed from its input, so they may be deleted with the
 * reset. */
static bool reset_application(struct tool *t, const struct groups *g, const moves *m)
{
    int topics = 0;

    if (!streams_groups_choose_internal_topics(t, g))
        return false;
    for (int i = 0; i < g->n; i++)
        topics += g->v[i].topics_to_delete.n;
    if (topics > 0 &&
        !screen_confirm(t, CONFIRM_AT_TERMINAL, "%d internal topic%s will be deleted with all records.",
                        topics, topics == 1 ? "" : "s"))
        return false;
    if (!commit_new_offsets(t, g, m))
        return false;
    for (int i = 0; i < g->n; i++)
        (void)streams_group_delete_internal_topics(t, &g->v[i]);
    return true;
}

static bool store_new_offsets(struct tool *t, const struct groups *g, const moves *m)
{
    struct positions offsets = {0};

    if (is_streams_command(t))
        return reset_application(t, g, m);
    if (!is_share_command(t))
        return commit_new_offsets(t, g, m);
    for (int i = 0; i < m->n; i++)
        *vector_add(session_arena(t), &offsets) = m->v[i].to;
    return m->n == 0 || share_group_alter_offsets(t, &g->v[0], &offsets); /* share-groups resets one group */
}

/* ---- Results ---- */

/* Writes a CSV field as Kafka's tool does: in quotes if it has special characters or is long. */
static void write_csv_field(struct bytes *out, struct slice text)
{
    bool quoted = text.len > 24;

    for (size_t i = 0; i < text.len; i++)
        quoted = quoted || text.p[i] <= ',' || text.p[i] == '\\';
    for (size_t i = 0; quoted && i < text.len; i++)
        bytes_printf(out, "%s%s%c", i ? "" : "\"", text.p[i] == '"' ? "\"" : "", text.p[i]);
    if (quoted)
        bytes_printf(out, "\",");
    else
        bytes_printf(out, "%.*s,", STR(text));
}

/* With --export the text is CSV, which has a column for the group only if there are several. */
static void print_new_offsets(struct tool *t, const moves *m, bool one_group)
{
    const bool wide = is_streams_command(t);
    const struct column columns[] = {COLUMN("GROUP", "{group}", wide ? 30 : 15),
                                     COLUMN("TOPIC", "{topic}", wide ? 30 : 15),
                                     COLUMN("PARTITION", "{partition}", 10),
                                     COLUMN("NEW-OFFSET", "{newOffset}", wide ? 15 : 0),
                                     {0}};
    const struct layout table = {.columns = columns, .padding = PAD_WIDTHS};
    bool csv = flag_given(&t->flags, "export");
    struct rows *r = &t->rows;

    rows_begin(r, NULL, csv ? NULL : &table);
    for (const struct move *move = m->v; move < m->v + m->n; move++) {
        row_begin(r, NULL);
        row_text(r, "group", move->group);
        row_text(r, "topic", move->to.topic);
        row_int(r, "partition", move->to.partition);
        row_int(r, "newOffset", move->to.offset);
        if (csv) {
            if (!one_group)
                write_csv_field(rows_text_buffer(r), move->group);
            write_csv_field(rows_text_buffer(r), move->to.topic);
            row_print(r, "{partition},{newOffset}\n");
        }
        row_end(r);
    }
    rows_printf(r, "\n"); /* after the CSV, before the table */
    rows_end(r);
}

static void reset_offsets(struct tool *t, const struct reset *r)
{
    bool execute = flag_given(&t->flags, "execute");
    struct groups g;
    moves m = {0};

    if (!groups_read_details(t, &g))
        return;
    if (active_groups_warn(t, &g) > 0) {
        t->exit = EXIT_FAILED;
        if (is_share_command(t))
            return;
    }
    if (!plan_new_offsets(t, r, &g, &m) || (execute && !store_new_offsets(t, &g, &m)))
        return;
    print_new_offsets(t, &m, r->groups->n == 1);
    if (!execute && !flag_given(&t->flags, "dry-run"))
        tool_warn(t, "nothing was changed, because --execute is missing; --dry-run hides this warning");
}

/* ---- Arguments ---- */

/* Returns the next field of a line, quoted or not, and moves *at past its comma. */
static struct slice read_csv_field(struct tool *t, const char **at)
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

/* Parses a line of --from-file: [group,]topic,partition,offset. */
static bool line_parse(struct tool *t, const struct reset *r, const char *line, struct move *m)
{
    struct slice fields[5];
    int n = 0;
    char *end[2];

    while (*line && n < 5)
        fields[n++] = read_csv_field(t, &line);
    if (n != 4 && (n != 3 || r->groups->n != 1))
        return false;
    m->group = n == 4 ? fields[0] : SLICE(r->groups->list[0]);
    m->to = (struct position){.topic = fields[n - 3],
                              .partition = (int32_t)strtol((const char *)fields[n - 2].p, &end[0], 10),
                              .offset = strtoll((const char *)fields[n - 1].p, &end[1], 10)};
    return fields[n - 2].len && fields[n - 1].len && *end[0] == 0 && *end[1] == 0 && m->to.partition >= 0;
}

static void read_offsets_file(struct tool *t, struct reset *r)
{
    const char *path = flag_text(&t->flags, "from-file");
    struct slice text;

    if (!tool_read_file(t, path, &text))
        return;
    char *rest = arena_str(&t->arena, text), *line;
    for (int i = 1; !t->ended && (line = strsep(&rest, "\n")); i++) {
        line[strcspn(line, "\r")] = 0;
        if (*line && !line_parse(t, r, line, vector_add(&t->arena, &r->file)))
            tool_fail(t, "%s, line %d: \"%s\" isn't topic,partition,offset, nor group,topic,partition,offset",
                      path, i, line);
    }
}

static bool target_parse(struct tool *t, struct reset *r)
{
    int n = 0;

    for (int i = 0; i < TARGETS; i++)
        if (flag_is_present(&t->flags, targets[i])) {
            r->target = (enum target)i;
            n++;
        }
    const char *text = flag_text(&t->flags, targets[r->target]);
    int64_t ago = 0;

    if (n != 1) {
        tool_usage(t,
                   "--reset-offsets needs one of --to-earliest, --to-latest, --to-current, --to-offset, "
                   "%s and --from-file",
                   is_share_command(t) ? "--to-datetime" : "--shift-by, --to-datetime, --by-duration");
    } else if (r->target == TO_DATETIME && (!moment_parse_date(text, &r->time) || r->time < 0)) {
        tool_usage(t, "--to-datetime takes a time as 2026-11-21T10:15:02.123, not \"%s\"", text);
    } else if (r->target == BY_DURATION) {
        if (!duration_parse(text, &ago))
            tool_usage(t, "--by-duration takes a duration as PT1H30M or P7D, not \"%s\"", text);
        r->time = io_wall_ms(t->io) - ago;
    } else if (r->target == FROM_FILE) {
        read_offsets_file(t, r);
    }
    return !t->ended;
}

void groups_run_reset(struct tool *t)
{
    const char *topic = group_kind(t)->topic_flag, *all = group_kind(t)->all_topics_flag;
    const int scopes = flag_given(&t->flags, topic) + flag_given(&t->flags, all);
    struct reset r = {.groups = flag_list(&t->flags, "group")};

    if (!target_parse(t, &r))
        return;
    if (flag_given(&t->flags, "dry-run") && flag_given(&t->flags, "execute"))
        tool_usage(t, "--dry-run can't be combined with --execute");
    else if (r.target == FROM_FILE && scopes > 0)
        tool_usage(t, "--from-file can't be combined with --%s and --%s, because the file names the topics",
                   topic, all);
    else if (r.target != FROM_FILE && scopes != 1)
        tool_usage(t, "--reset-offsets needs --%s NAME, --%s NAME:0,1 or --%s", topic, topic, all);
    if (t->ended || !positions_parse(t, flag_list(&t->flags, topic), &r.named) || !session_begin(t))
        return;
    do
        reset_offsets(t, &r);
    while (session_should_repeat(t));
}
