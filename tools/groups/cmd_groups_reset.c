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

/* The parsed arguments of --reset-offsets. */
struct reset {
    enum target target;
    const struct flag_value *groups;
    struct positions named; /* by --topic */
    int64_t time;           /* the timestamp of --to-datetime or --by-duration */
    moves file;             /* the lines of --from-file */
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
    if (r->target != FROM_FILE) {
        if (flag_is_present(&t->flags, "all-topics"))
            return group->committed;
        return positions_expand_topics(t, &r->named, m);
    }
    each (line, r->file)
        if (slice_eq(line->group, group->id))
            *vector_add(session_arena(t), &out) = line->to;
    positions_sort(&out);
    return out;
}

/* Returns the union of partitions_to_reset() for all groups. */
static struct positions all_partitions_to_reset(struct tool *t, const struct reset *r, const struct groups *g,
                                                const struct MetadataResponse *m)
{
    struct positions out = {0};

    each (group, *g) {
        struct positions scope = partitions_to_reset(t, r, group, m);

        each (p, scope)
            *vector_add(session_arena(t), &out) =
                (struct position){.topic = p->topic, .partition = p->partition, .leader = NO_PARTITION};
    }
    positions_sort(&out);
    return out;
}

/* Prints a warning for each group that has members, and returns their number. */
static int active_groups_warn(struct tool *t, const struct groups *g)
{
    int n = 0;

    each (group, *g)
        if (!is_inactive(group)) {
            tool_warn(t,
                      "weir: the offsets of group %.*s were not changed, because it has members (%.*s); stop "
                      "its consumers first",
                      STR(group->id), STR(group->state));
            n++;
        }
    return n;
}

/* Checks that all partitions to reset exist, and reads the offsets of their logs. Returns false after
 * printing an error. */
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
    const int64_t out = offset < first ? first : min(offset, last);

    if (out != offset)
        tool_warn(t, "%.*s-%d has no offset %" PRId64 "; using the nearest one, %" PRId64, STR(p->topic),
                  p->partition, offset, out);
    return out;
}

/* Returns the offset of the partition's first record from the time of --to-datetime or --by-duration on. If
 * there is no such record, the function warns, and returns the log's end `last`. */
static int64_t offset_at_time(struct tool *t, const struct log_offsets *log, const struct position *p,
                              int64_t last)
{
    const int64_t timed = positions_find(&log->timed, p->topic, p->partition)->offset;

    if (timed >= 0)
        return timed;
    if (t->as_script)
        bytes_printf(&t->out,
                     "\nWarn: Partition %d from topic %.*s is empty. Falling back to latest known offset.\n",
                     p->partition, STR(p->topic));
    else
        tool_warn(t, "%.*s-%d has no record from that time on; using its end", STR(p->topic), p->partition);
    return last;
}

/* Returns the group's new offset in the partition `p`, or -1 after printing an error. */
static int64_t choose_new_offset(struct tool *t, const struct reset *r, const struct log_offsets *log,
                                 const struct group *group, const struct position *p)
{
    const struct position *committed = positions_find(&group->committed, p->topic, p->partition);
    const int64_t first = positions_find(&log->first, p->topic, p->partition)->offset;
    const int64_t last = positions_find(&log->last, p->topic, p->partition)->offset;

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
        return offset_at_time(t, log, p, last);
    default:
        return last;
    }
}

/* Computes the new offsets of all groups, group by group. Nothing is committed yet, so an error in any
 * partition leaves all offsets as they are. Returns false after printing an error. */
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

/* Queues the commit of one group's `n` new offsets, which are sorted by topic. */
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

/* Sends one OffsetCommit for each group; a group's moves are adjacent in `m`. Returns false after printing
 * errors. */
static bool commit_new_offsets(struct tool *t, const struct groups *g, const moves *m)
{
    VECTOR(struct client_call *) calls = {0};

    for (int i = 0, n; i < m->n; i += n) {
        n = 1;
        while (i + n < m->n && slice_eq(m->v[i].group, m->v[i + n].group))
            n++;
        *vector_add(session_arena(t), &calls) =
            queue_offset_commit(t, group_named(g, m->v[i].group), &m->v[i], n);
    }
    session_wait(t);
    each_value (call, calls) {
        const struct OffsetCommitRequest *in = call->in;
        const struct OffsetCommitResponse *out = tool_response_or_fail(t, call);

        if (!out)
            continue;
        each (topic, out->topics)
            each (p, topic->partitions)
                if (p->error_code)
                    tool_fail(t, "the offset of %.*s-%d in group %.*s wasn't changed: %s", STR(topic->name),
                              p->partition_index, STR(in->group_id),
                              tool_error_text(t, p->error_code, SLICE_NULL));
    }
    return !t->ended;
}

/* Commits the new offsets of streams groups, and then deletes the internal topics that the flags name. Those
 * topics hold what the application has computed from its input, which is out of date after a reset. */
static bool reset_application(struct tool *t, const struct groups *g, const moves *m)
{
    int topics = 0;

    if (!streams_groups_choose_internal_topics(t, g))
        return false;
    each (group, *g)
        topics += group->topics_to_delete.n;
    if (topics > 0 &&
        !screen_confirm(t, CONFIRM_AT_TERMINAL, "%d internal topic%s will be deleted with all records.",
                        topics, topics == 1 ? "" : "s"))
        return false;
    if (!commit_new_offsets(t, g, m))
        return false;
    each (group, *g)
        (void)streams_group_delete_internal_topics(t, group);
    return true;
}

static bool store_new_offsets(struct tool *t, const struct groups *g, const moves *m)
{
    struct positions offsets = {0};

    if (is_streams_command(t))
        return reset_application(t, g, m);
    if (!is_share_command(t))
        return commit_new_offsets(t, g, m);
    each (move, *m)
        *vector_add(session_arena(t), &offsets) = move->to;
    return m->n == 0 || share_group_alter_offsets(t, &g->v[0], &offsets); /* share-groups resets one group */
}

/* ---- Results ---- */

/* Writes a CSV field and its comma as Kafka's tool does: in quotes if the field has special characters or is
 * long. */
static void write_csv_field(struct bytes *out, struct slice text)
{
    enum { UNQUOTED_BYTES_MAX = 24 };
    bool quoted = text.len > UNQUOTED_BYTES_MAX;

    for (size_t i = 0; i < text.len; i++)
        quoted = quoted || text.p[i] <= ',' || text.p[i] == '\\';
    if (!quoted) {
        bytes_printf(out, "%.*s,", STR(text));
        return;
    }
    bytes_printf(out, "\"");
    for (size_t i = 0; i < text.len; i++)
        bytes_printf(out, "%s%c", text.p[i] == '"' ? "\"" : "", text.p[i]);
    bytes_printf(out, "\",");
}

/* Prints the new offsets as a table, or with --export as CSV. The CSV has a column for the group unless the
 * user has named exactly one group. */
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
    each (move, *m) {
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
        /* Within quotes, two quotes stand for one, and a single quote ends the field. */
        if (quoted && *p == '"' && *++p != '"')
            break;
        bytes_add(&out, p, 1);
    }
    *at = p + (*p == ',');
    struct slice field = SLICE(arena_str(&t->arena, bytes_slice(&out)));
    bytes_drop(&out);
    return field;
}

/* Parses a line of --from-file: [group,]topic,partition,offset. The group may be omitted only if the user has
 * named exactly one. Returns false if the line is invalid. */
static bool line_parse(struct tool *t, const struct reset *r, const char *line, struct move *m)
{
    struct slice fields[5]; /* one more than a valid line has */
    int n = 0;

    while (*line && n < 5)
        fields[n++] = read_csv_field(t, &line);
    if (n == 4)
        m->group = fields[0];
    else if (n == 3 && r->groups->n == 1)
        m->group = SLICE(r->groups->list[0]);
    else
        return false;
    const struct slice partition = fields[n - 2];
    const struct slice offset = fields[n - 1];
    char *after_partition, *after_offset;
    m->to = (struct position){.topic = fields[n - 3],
                              .partition = (int32_t)strtol((const char *)partition.p, &after_partition, 10),
                              .offset = strtoll((const char *)offset.p, &after_offset, 10)};
    const bool are_numbers = partition.len && offset.len && !*after_partition && !*after_offset;
    return are_numbers && m->to.partition >= 0;
}

static void read_offsets_file(struct tool *t, struct reset *r)
{
    const char *path = flag_text(&t->flags, "from-file");
    struct slice text;

    if (!tool_read_file(t, path, &text))
        return;
    char *rest = arena_str(&t->arena, text);
    char *line;
    for (int i = 1; !t->ended && (line = strsep(&rest, "\n")); i++) {
        line[strcspn(line, "\r")] = 0;
        if (*line && !line_parse(t, r, line, vector_add(&t->arena, &r->file)))
            tool_fail(t, "%s, line %d: \"%s\" isn't topic,partition,offset, nor group,topic,partition,offset",
                      path, i, line);
    }
}

/* Finds the one flag that says where the offsets go, and parses its value. Returns false after printing an
 * error. */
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
    const char *topic = group_kind(t)->topic_flag;
    const char *all = group_kind(t)->all_topics_flag;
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
