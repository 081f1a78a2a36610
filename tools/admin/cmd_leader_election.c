/* `weir leader-election`: asks the controller to elect leaders. The user names one partition, a file with
 * partitions, or all partitions that need an election. */
#include "proto/schema/ElectLeaders.h"
#include "tools/cli/commands.h"
#include "tools/cli/partitions_file.h"
#include "tools/cli/screen.h"
#include "tools/client/view_reader.h"
#include <strings.h>

/* clang-format off */
const struct flag flags_leader_election[] = {
    {"election-type", 0, FLAG_TEXT, "preferred|unclean", NULL, NULL, "preferred: the first replica leads again, if it is in sync; unclean: where no replica in sync is alive, another one leads, and records may be lost"},
    {"topic", 0, FLAG_TEXT, "NAME", NULL, NULL, "the topic of --partition"},
    {"partition", 0, FLAG_NUMBER, "N", NULL, NULL, "the partition of --topic"},
    {"path-to-json-file", 0, FLAG_TEXT, "FILE", NULL, NULL, "a file such as {\"partitions\": [{\"topic\": \"t\", \"partition\": 0}]}"},
    {"all-topic-partitions", 0, FLAG_BOOL, NULL, NULL, NULL, "all partitions that need such an election"},
    FLAG_DRY_RUN,
    FLAG_YES,
    {"admin.config", 0, FLAG_TEXT, "FILE", NULL, NULL, "the older name of --command-config"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { PREFERRED = 0, UNCLEAN = 1, TIMEOUT_MS = 30000 };
static const char *const TYPES[] = {"PREFERRED", "UNCLEAN"};

struct election {
    int8_t type;
    bool all;
    struct named_partitions of;
};

/* Builds the request, with the partitions grouped by topic. A null list of topics asks for all partitions. */
static struct ElectLeadersRequest *build_election_request(struct tool *t, const struct election *s)
{
    struct ElectLeadersRequest *in = session_request(t, API_ElectLeaders);

    in->election_type = s->type;
    in->timeout_ms = TIMEOUT_MS;
    in->topic_partitions.n = -1;
    if (!s->all) {
        PROTO_ARRAY_NEW(&t->arena, ElectLeadersRequest_TopicPartitions, in->topic_partitions, s->of.n);
        in->topic_partitions.n = 0;
    }
    each (wanted, s->of) {
        struct ElectLeadersRequest_TopicPartitions *topic = NULL;

        each (known, in->topic_partitions)
            if (slice_eq(known->topic, wanted->topic))
                topic = known;
        if (!topic) {
            topic = &in->topic_partitions.v[in->topic_partitions.n++];
            topic->topic = wanted->topic;
            topic->partitions.v = arena_array(&t->arena, *topic->partitions.v, s->of.n);
        }
        topic->partitions.v[topic->partitions.n++] = wanted->partition;
    }
    return in;
}

/* Kafka's text groups the partitions by their result. */
struct outcomes {
    struct bytes elected, not_needed; /* partitions, separated by commas */
    struct bytes failed;              /* a line each */
    int failures;
};

static void record_election_result(struct tool *t, const struct election *s, struct outcomes *o,
                                   struct slice topic, const struct ElectLeadersResponse_PartitionResult *p)
{
    const char *name = arena_printf(&t->arena, "%.*s-%d", STR(topic), p->partition_id);
    const char *why = NULL;
    struct bytes *list = p->error_code ? &o->not_needed : &o->elected;
    struct rows *r = &t->rows;

    if (p->error_code && p->error_code != err_wire(E_ELECTION_NOT_NEEDED)) {
        why = tool_error_text(t, p->error_code, p->error_message);
        o->failures++;
        bytes_printf(&o->failed, "Error completing leader election (%s) for partition: %s: %s\n",
                     TYPES[s->type], name, why);
    } else {
        bytes_printf(list, "%s%s", list->len ? ", " : "", name);
    }
    row_begin(r, NULL);
    row_text(r, "topic", topic);
    row_int(r, "partition", p->partition_id);
    row_bool(r, "elected", p->error_code == 0);
    row_str(r, "error", why);
    row_end(r);
}

/* Returns the message of the first partition. An error of the whole request has no field for a message, but
 * each partition repeats that error with one. */
static struct slice first_message(const struct ElectLeadersResponse *out)
{
    const struct ElectLeadersResponse_ReplicaElectionResult *topic = out->replica_election_results.v;

    if (out->replica_election_results.n == 0 || topic->partition_result.n == 0)
        return SLICE_NULL;
    return topic->partition_result.v[0].error_message;
}

static void leaders_elect(struct tool *t, const struct election *s)
{
    struct outcomes o = {.failures = 0};
    struct rows *r = &t->rows;

    if (!session_begin(t))
        return;
    const struct ElectLeadersResponse *out =
        session_send(t, client_any(), API_ElectLeaders, build_election_request(t, s));
    if (!out)
        return;
    if (out->error_code) {
        tool_fail(t, "no election was held: %s", tool_error_text(t, out->error_code, first_message(out)));
        return;
    }
    bytes_init(&o.elected, t->heap);
    bytes_init(&o.not_needed, t->heap);
    bytes_init(&o.failed, t->heap);
    rows_begin(r, NULL, NULL);
    each (topic, out->replica_election_results)
        each (result, topic->partition_result)
            record_election_result(t, s, &o, topic->topic, result);
    rows_end(r);
    if (o.elected.len)
        rows_printf(r, "Successfully completed leader election (%s) for partitions %.*s\n", TYPES[s->type],
                    STR(o.elected));
    if (o.not_needed.len)
        rows_printf(r, "Valid replica already elected for partitions %.*s\n", STR(o.not_needed));
    if (o.failures) {
        bytes_printf(rows_text_buffer(r), "%.*s", STR(o.failed));
        tool_fail(t, "%d replica(s) could not be elected", o.failures);
    }
    bytes_drop(&o.elected);
    bytes_drop(&o.not_needed);
    bytes_drop(&o.failed);
}

/* ---- --dry-run ---- */

static bool is_partition_selected(const struct election *s, const struct view_partition *p)
{
    each (named, s->of)
        if (slice_eq(named->topic, p->topic) && named->partition == p->id)
            return true;
    return s->all;
}

/* Returns the broker that would be elected, or -1 if the partition needs no such election, or if no replica
 * can be elected. A preferred election considers only the first replica. An unclean election considers all
 * replicas, but only of a partition without a leader. */
static int32_t next_leader(const struct view *v, const struct view_partition *p, int type)
{
    const int n_candidates = type == PREFERRED ? 1 : p->n;

    if (type == UNCLEAN && p->leader >= 0)
        return -1;
    for (int i = 0; i < n_candidates; i++) {
        const struct view_broker *b = view_broker(v, p->v[i].broker);

        if (b && !b->fenced && b->id != p->leader && (type == UNCLEAN || p->v[i].in_sync))
            return b->id;
    }
    return -1;
}

static void elections_preview(struct tool *t, const struct election *s)
{
    static const struct layout layout = {.line = "Broker {leader} would lead {topic}-{partition}.\n",
                                         .empty = "No leader would change.\n"};
    struct rows *r = &t->rows;
    struct view v;

    if (!session_begin(t) || !view_read(t, &v))
        return;
    rows_begin(r, NULL, &layout);
    for (int i = 0; i < v.n_partitions; i++) {
        const struct view_partition *p = &v.partitions[i];
        int32_t leader = is_partition_selected(s, p) ? next_leader(&v, p, s->type) : -1;

        if (leader < 0)
            continue;
        row_begin(r, NULL);
        row_text(r, "topic", p->topic);
        row_int(r, "partition", p->id);
        row_int(r, "leader", leader);
        row_end(r);
    }
    rows_end(r);
}

/* ---- the command ---- */

/* Reads the partitions from the arguments, which may name them in one of three ways. */
static void partitions_choose(struct tool *t, struct election *s)
{
    const char *topic = flag_text(&t->flags, "topic");
    const char *path = flag_text(&t->flags, "path-to-json-file");
    const bool has_partition = flag_given(&t->flags, "partition");

    s->all = flag_given(&t->flags, "all-topic-partitions");
    if (!!topic + !!path + s->all != 1)
        tool_usage(t, "leader-election needs one of --topic with --partition, --path-to-json-file and "
                      "--all-topic-partitions");
    else if (!!topic != has_partition)
        tool_usage(t, "--topic and --partition must be given together");
    else if (path)
        partitions_file_read(t, path, false, &s->of);
    else if (topic) {
        s->of = (struct named_partitions){arena_alloc(&t->arena, sizeof(*s->of.v)), 1};
        s->of.v[0] = (struct named_partition){SLICE(topic), (int32_t)flag_number(&t->flags, "partition"), -1};
    }
}

void cmd_leader_election(struct tool *t)
{
    struct election *s = &(struct election){0};
    const char *type = flag_text(&t->flags, "election-type");

    flag_apply_alias(&t->flags, "admin.config", "command-config");
    if (!type || (strcasecmp(type, "preferred") && strcasecmp(type, "unclean"))) {
        tool_usage(t, "--election-type must be preferred or unclean");
        return;
    }
    s->type = strcasecmp(type, "preferred") ? UNCLEAN : PREFERRED;
    partitions_choose(t, s);
    if (t->ended)
        return;
    if (flag_given(&t->flags, "dry-run"))
        elections_preview(t, s);
    else if (s->type == PREFERRED ||
             screen_confirm(t, CONFIRM_AT_TERMINAL,
                            "If no replica in sync is alive, another one will lead, and the records that "
                            "it lacks are lost for good."))
        leaders_elect(t, s);
}
