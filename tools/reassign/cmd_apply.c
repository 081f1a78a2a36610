/* `weir apply`: changes the topics of a cluster so that they match a file. It shows all changes and lets the
 * cluster validate them before it makes the first one. With --export it prints the file that matches the
 * cluster. */
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/ListPartitionReassignments.h"
#include "proto/schema/Metadata.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/doomed_records.h"
#include "tools/reassign/declared.h"
#include "tools/reassign/moves.h"
#include <stdlib.h>

/* clang-format off */
const struct flag flags_apply[] = {
    {"export", 0, FLAG_BOOL, NULL, NULL, NULL, "change nothing, but print the file that declares the cluster's present topics and their own settings"},
    {"prune", 0, FLAG_BOOL, NULL, NULL, NULL, "delete the topics that the file doesn't name, with all their records"},
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { TIMEOUT_MS = 30000 };
enum { OF_TOPIC = 2, SET_FOR_TOPIC = 1 }; /* DescribeConfigs' resource type, and its source of a value */

struct apply {
    struct declared want;
    VECTOR(struct present_topic) have; /* sorted by name */
};

/* ---- read the cluster ---- */

static int topic_order(const void *a, const void *b)
{
    return strcmp(((const struct present_topic *)a)->name, ((const struct present_topic *)b)->name);
}

static int setting_order(const void *a, const void *b)
{
    return strcmp(((const struct present_setting *)a)->name, ((const struct present_setting *)b)->name);
}

static struct present_topic *find_topic(struct tool *t, struct apply *s, struct slice name)
{
    return (struct present_topic *)present_topic_find(s->have.v, s->have.n, arena_str(&t->arena, name));
}

/* As for `weir topics --describe`, the replication factor of a topic is that of its partition 0. */
static int replication_factor(const struct MetadataResponse_MetadataResponseTopic *topic)
{
    each (partition, topic->partitions)
        if (partition->partition_index == 0)
            return partition->replica_nodes.n;
    return 0;
}

/* Sends the request, and adds the topics that exist to s->have, unless they are there already. A request for
 * all topics leaves out the internal ones, so that --prune never deletes those. Returns false after printing
 * an error. */
static bool topics_add(struct tool *t, struct apply *s, struct MetadataRequest *in)
{
    const int known = s->have.n;

    in->allow_auto_topic_creation = false;
    const struct MetadataResponse *m = session_send(t, client_any(), API_Metadata, in);
    if (!m)
        return false;
    each (topic, m->topics) {
        const char *name = arena_str(&t->arena, topic->name);

        if (topic->error_code == err_wire(E_UNKNOWN_TOPIC_OR_PARTITION) ||
            (in->topics.n < 0 && topic->is_internal) || present_topic_find(s->have.v, known, name))
            continue;
        if (topic->error_code && topic->error_code != err_wire(E_LEADER_NOT_AVAILABLE)) {
            tool_fail(t, "topic %s can't be described: %s; nothing was changed", name,
                      tool_error_text(t, topic->error_code, SLICE_NULL));
            return false;
        }
        *vector_add(&t->arena, &s->have) = (struct present_topic){
            .name = name, .partitions = topic->partitions.n, .replicas = replication_factor(topic)};
    }
    if (s->have.n)
        qsort(s->have.v, (size_t)s->have.n, sizeof(*s->have.v), topic_order);
    return true;
}

/* Asks for the file's topics by name. A request for all topics would omit those that this user may not
 * describe, so they would look new. */
static bool read_declared_topics(struct tool *t, struct apply *s)
{
    struct MetadataRequest *in = session_request(t, API_Metadata);

    PROTO_ARRAY_NEW(session_arena(t), MetadataRequest_MetadataRequestTopic, in->topics, s->want.n);
    for (int i = 0; i < s->want.n; i++)
        in->topics.v[i].name = SLICE(s->want.v[i].name);
    return s->want.n == 0 || topics_add(t, s, in);
}

static bool read_all_topics(struct tool *t, struct apply *s)
{
    struct MetadataRequest *in = session_request(t, API_Metadata);

    in->topics.n = -1;
    return topics_add(t, s, in);
}

/* Corrects the replication factor of topics whose partition 0 is being moved. That partition has its old and
 * its new replicas meanwhile, and only the new ones count. If the user may not list the moves, both stay
 * counted. */
static void discount_leaving_replicas(struct tool *t, struct apply *s)
{
    struct ListPartitionReassignmentsRequest *in = session_request(t, API_ListPartitionReassignments);

    in->topics.n = -1;
    struct client_call *call = session_try(t, client_any(), API_ListPartitionReassignments, in);
    if (call->err)
        return;
    const struct ListPartitionReassignmentsResponse *out = call->out;
    each (moving, out->topics) {
        struct present_topic *topic = find_topic(t, s, moving->name);

        each (move, moving->partitions)
            if (topic && move->partition_index == 0)
                topic->replicas = move->replicas.n - move->removing_replicas.n;
    }
}

static bool settings_read(struct tool *t, struct apply *s)
{
    struct DescribeConfigsRequest *in = session_request(t, API_DescribeConfigs);

    if (s->have.n == 0)
        return true;
    PROTO_ARRAY_NEW(session_arena(t), DescribeConfigsRequest_DescribeConfigsResource, in->resources,
                    s->have.n);
    for (int i = 0; i < s->have.n; i++) {
        in->resources.v[i].resource_type = OF_TOPIC;
        in->resources.v[i].resource_name = SLICE(s->have.v[i].name);
        in->resources.v[i].configuration_keys.n = -1;
    }
    const struct DescribeConfigsResponse *out = session_send(t, client_any(), API_DescribeConfigs, in);
    if (!out)
        return false;
    each (r, out->results) {
        if (r->error_code) {
            tool_fail(t, "the settings of %.*s can't be read: %s; nothing was changed", STR(r->resource_name),
                      tool_error_text(t, r->error_code, r->error_message));
            return false;
        }
        struct present_topic *topic = find_topic(t, s, r->resource_name);
        if (!topic)
            continue;
        topic->n_settings = 0; /* the response may name the topic twice */
        topic->settings = arena_array(&t->arena, *topic->settings, r->configs.n + 1);
        each (config, r->configs)
            topic->settings[topic->n_settings++] = (struct present_setting){
                .name = arena_str(&t->arena, config->name),
                .value = config->value.p ? arena_str(&t->arena, config->value) : NULL,
                .own = config->config_source == SET_FOR_TOPIC};
        qsort(topic->settings, (size_t)topic->n_settings, sizeof(*topic->settings), setting_order);
    }
    return true;
}

/* Reads the file's topics and their settings into s->have. With `all`, the topics that the file doesn't name
 * are read too. Returns false after printing an error. */
static bool cluster_read(struct tool *t, struct apply *s, bool all)
{
    if (!session_begin(t) || !read_declared_topics(t, s) || (all && !read_all_topics(t, s)))
        return false;
    discount_leaving_replicas(t, s);
    return settings_read(t, s);
}

/* ---- show the changes ---- */

static void difference_print(struct rows *r, const struct difference *d)
{
    static const struct {
        const char *name, *text;
    } kinds[] = {[TOPIC_CREATE] = {"create", "+ {topic}"},
                 [TOPIC_GROW] = {"grow", "~ {topic}  partitions: {from} -> {to}"},
                 [SETTING_SET] = {"set", "~ {topic}  {setting}: {from|(none)} -> {to}"},
                 [SETTING_UNSET] = {"unset", "~ {topic}  {setting}: {from|(none)} -> {to|(the default)}"},
                 [TOPIC_DELETE] = {"delete", "- {topic}"}};

    row_begin(r, NULL);
    row_str(r, "change", kinds[d->kind].name);
    row_str(r, "topic", d->topic);
    if (d->name)
        row_str(r, "setting", d->name);
    if (d->kind == TOPIC_GROW || d->name) {
        row_str(r, "from", d->from);
        row_str(r, "to", d->to);
    }
    row_print(r, kinds[d->kind].text);
    if (d->kind == SETTING_SET && d->from && strcmp(d->from, d->to) == 0)
        row_print(r, "  (was inherited)");
    if (d->may_delete_records) {
        row_bool(r, "mayDeleteRecords", true);
        row_print(r, "  (may delete records)");
    }
    if (d->kind == TOPIC_CREATE) {
        if (d->declared->partitions)
            rows_printf(r, "  %d partitions", d->declared->partitions);
        if (d->declared->replicas)
            rows_printf(r, "  %d replicas", d->declared->replicas);
        each (setting, d->declared->settings)
            rows_printf(r, "  %s=%s", setting->name, setting->value);
    }
    row_end(r);
}

static void differences_print(struct tool *t, const struct differences *d)
{
    static const struct layout layout = {.line = "\n", .empty = "The cluster is already as the file says.\n"};

    rows_begin(&t->rows, NULL, &layout);
    each (difference, *d)
        difference_print(&t->rows, difference);
    rows_end(&t->rows);
}

/* ---- make the changes ---- */

static int count_differences(const struct differences *d, int kind)
{
    int n = 0;

    each (difference, *d)
        n += (int)difference->kind == kind;
    return n;
}

static void fail_if_topic_error(struct tool *t, struct slice topic, const char *what, int16_t code,
                                struct slice message)
{
    if (code)
        tool_fail(t, "topic %.*s %s: %s", STR(topic), what, tool_error_text(t, code, message));
}

/* Creates the new topics. With `check`, here and in the next two functions, the cluster only validates. */
static void create_topics(struct tool *t, const struct differences *d, bool check)
{
    struct CreateTopicsRequest *in = session_request(t, API_CreateTopics);
    int at = 0;

    PROTO_ARRAY_NEW(session_arena(t), CreateTopicsRequest_CreatableTopic, in->topics,
                    count_differences(d, TOPIC_CREATE));
    in->timeout_ms = TIMEOUT_MS;
    in->validate_only = check;
    each (difference, *d) {
        if (difference->kind != TOPIC_CREATE)
            continue;
        const struct declared_topic *from = difference->declared;
        struct CreateTopicsRequest_CreatableTopic *topic = &in->topics.v[at++];
        topic->name = SLICE(from->name);
        topic->num_partitions = from->partitions ? from->partitions : -1;
        topic->replication_factor = from->replicas ? (int16_t)from->replicas : -1;
        PROTO_ARRAY_NEW(session_arena(t), CreateTopicsRequest_CreatableTopicConfig, topic->configs,
                        from->settings.n);
        for (int k = 0; k < from->settings.n; k++) {
            topic->configs.v[k].name = SLICE(from->settings.v[k].name);
            topic->configs.v[k].value = SLICE(from->settings.v[k].value);
        }
    }
    if (at == 0)
        return;
    const struct CreateTopicsResponse *out = session_send(t, client_any(), API_CreateTopics, in);
    if (out)
        each (result, out->topics)
            fail_if_topic_error(t, result->name, "can't be created", result->error_code,
                                result->error_message);
}

static void add_partitions(struct tool *t, const struct differences *d, bool check)
{
    struct CreatePartitionsRequest *in = session_request(t, API_CreatePartitions);
    int at = 0;

    PROTO_ARRAY_NEW(session_arena(t), CreatePartitionsRequest_CreatePartitionsTopic, in->topics,
                    count_differences(d, TOPIC_GROW));
    in->timeout_ms = TIMEOUT_MS;
    in->validate_only = check;
    each (difference, *d)
        if (difference->kind == TOPIC_GROW) {
            in->topics.v[at].name = SLICE(difference->topic);
            in->topics.v[at].count = difference->declared->partitions;
            in->topics.v[at++].assignments.n = -1;
        }
    if (at == 0)
        return;
    const struct CreatePartitionsResponse *out = session_send(t, client_any(), API_CreatePartitions, in);
    if (out)
        each (result, out->results)
            fail_if_topic_error(t, result->name, "can't get more partitions", result->error_code,
                                result->error_message);
}

/* Returns the changes of settings, and their number in *count. */
static const struct setting_change *list_setting_changes(struct tool *t, const struct differences *d,
                                                         int *count)
{
    struct setting_change *c = arena_array(&t->arena, struct setting_change, d->n + 1);
    int n = 0;

    each (difference, *d)
        if (difference->kind == SETTING_SET || difference->kind == SETTING_UNSET)
            c[n++] = (struct setting_change){SETTING_TOPIC, SLICE(difference->topic), SLICE(difference->name),
                                             difference->to ? SLICE(difference->to) : SLICE_NULL};
    *count = n;
    return c;
}

static void alter_topic_settings(struct tool *t, const struct differences *d, bool check)
{
    int n;
    const struct setting_change *changes = list_setting_changes(t, d, &n);

    settings_change(t, changes, n, check);
}

static void delete_pruned_topics(struct tool *t, const struct differences *d)
{
    struct DeleteTopicsRequest *in = session_request(t, API_DeleteTopics);
    int at = 0;

    PROTO_ARRAY_NEW(session_arena(t), DeleteTopicsRequest_DeleteTopicState, in->topics,
                    count_differences(d, TOPIC_DELETE));
    in->timeout_ms = TIMEOUT_MS;
    each (difference, *d)
        if (difference->kind == TOPIC_DELETE)
            in->topics.v[at++].name = SLICE(difference->topic);
    if (at == 0)
        return;
    const struct DeleteTopicsResponse *out = session_send(t, client_any(), API_DeleteTopics, in);
    if (out)
        each (result, out->responses)
            fail_if_topic_error(t, result->name, "can't be deleted", result->error_code,
                                result->error_message);
}

static void show_losses(struct tool *t, const struct differences *d)
{
    VECTOR(struct slice) deleted = {0};
    int n;
    const struct setting_change *changes = list_setting_changes(t, d, &n);

    each (difference, *d)
        if (difference->kind == TOPIC_DELETE)
            *vector_add(&t->arena, &deleted) = SLICE(difference->topic);
    (void)doomed_show_topics(t, deleted.v, deleted.n);
    (void)doomed_show_settings(t, changes, n);
}

/* Asks for confirmation if the changes delete topics, or may delete records. Returns true if they may be
 * made. */
static bool confirm_losses(struct tool *t, const struct differences *d)
{
    const int topics = count_differences(d, TOPIC_DELETE);
    int settings = 0;
    const char *text = "";

    each (difference, *d)
        settings += difference->may_delete_records;
    if (topics)
        text = arena_printf(&t->arena, "%d topic%s will be deleted, with all records.", topics,
                            topics == 1 ? "" : "s");
    if (settings)
        text = arena_printf(&t->arena, "%s%s%d changed setting%s may delete records.", text,
                            topics ? " " : "", settings, settings == 1 ? "" : "s");
    if (!*text)
        return true;
    show_losses(t, d);
    return screen_confirm(t, CONFIRM_REQUIRED, "%s", text);
}

/* Has the cluster validate all changes, and only then makes them, so that a mistake in the file changes
 * nothing. Topics are deleted last. */
static void differences_apply(struct tool *t, const struct differences *d)
{
    create_topics(t, d, true);
    if (!t->ended)
        add_partitions(t, d, true);
    if (!t->ended)
        alter_topic_settings(t, d, true);
    if (t->ended || flag_given(&t->flags, "dry-run") || !confirm_losses(t, d))
        return;
    create_topics(t, d, false);
    if (!t->ended)
        add_partitions(t, d, false);
    if (!t->ended)
        alter_topic_settings(t, d, false);
    if (!t->ended)
        delete_pruned_topics(t, d);
    if (!t->ended && d->n)
        rows_printf(&t->rows, "Done.\n");
}

static void apply_file(struct tool *t, const char *path)
{
    bool prune = flag_given(&t->flags, "prune");
    struct apply s = {0};
    struct slice text;
    const char *why;

    if (tool_read_file(t, path, &text) && !declared_parse(&t->arena, text, &s.want, &why))
        tool_fail(t, "%s: %s", path, why);
    if (t->ended || !cluster_read(t, &s, prune))
        return;
    const struct differences d = differences_find(&t->arena, &s.want, s.have.v, s.have.n, prune);
    if (d.why) {
        tool_fail(t, "%s: %s; nothing was changed", path, d.why);
        return;
    }
    differences_print(t, &d);
    differences_apply(t, &d);
}

static void export_topics(struct tool *t)
{
    struct apply s = {0};

    if (cluster_read(t, &s, true))
        declared_write(s.have.v, s.have.n, &t->out);
}

void cmd_apply(struct tool *t)
{
    const char *path = tool_first_argument(t);
    bool exports = flag_given(&t->flags, "export");

    if (exports && (*path || flag_given(&t->flags, "prune")))
        tool_usage(t, "--export takes no file and no --prune: `weir apply --export > topics.json`");
    else if (exports)
        export_topics(t);
    else if (*path)
        apply_file(t, path);
    else
        tool_usage(t, "apply needs a file; `weir apply --export > topics.json` writes one");
}
